import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { type HeightMessage, UNSIGNED, type VoteMessage } from '../format/messages.ts'
import type { VoteRecord } from '../format/records.ts'
import { namedBatch, toValue } from '../format/values.ts'
import { MAX_EXTENSION_TIMEOUTS } from '../limits.ts'
import type { QuorumHost, QuorumProtocol, Value, Vote } from '../protocol/ports.ts'
import { Committee } from './committee.ts'
import { OpenHeights } from './open-heights.ts'

const TIMEOUT_TICKS = 4
const TICK_MS = 100
/** Steps whose votes only make the protocol run a task. */
const WAKES = [...'abcdefgh']
const named = (digit: string, proposer: number): Value => toValue({ digest: digit.repeat(64), proposer, isConfig: false })
/** Consenter 1 leads round 0, and consenter 2 round 1. */
const [X, Y] = [named('a', 1), named('b', 1)]
const batch = namedBatch(X, [Uint8Array.of(1)])
const { ids } = batch

const vote = (step: string, value: Value | undefined, rest: Partial<VoteMessage> = {}): VoteMessage => ({
  type: 'vote',
  height: 1,
  step,
  round: 0,
  value,
  lockRound: undefined,
  signature: UNSIGNED,
  proof: [],
  ids: step === 'proposal' ? ids : [],
  ...rest,
})
const quote = (signers: number[], step: string, value: Value | undefined, round = 0): Vote[] =>
  signers.map((signer) => ({ signer, step, round, value, lockRound: undefined, signature: UNSIGNED }))

/** One of four consenters, with an immediate disk. The test plays its protocol at height 1. */
class Consenter {
  readonly records: VoteRecord[]
  readonly received: string[] = []
  readonly accused: number[] = []
  readonly core: OpenHeights
  readonly id: number
  host!: QuorumHost
  isValid = true
  failures = 0
  halted: Error | undefined
  private wakes = 0
  private task: ((host: QuorumHost) => unknown) | undefined

  constructor(id: number, records: readonly VoteRecord[] = [], overrides: Partial<QuorumProtocol> = {}) {
    this.id = id
    this.records = [...records]
    const join = (host: QuorumHost): QuorumProtocol => {
      if (host.height === 1) this.host = host
      return {
        leaderOf: (round) => 1 + (round % 4),
        start() {},
        receive: ({ signer, step, round }) => {
          if (!WAKES.includes(step)) this.received.push(`${step} r${round} from ${signer}`)
          else if (this.task !== undefined) return this.task(host) as undefined
        },
        leaderFailed: () => void this.failures++,
        ...overrides,
      }
    }
    const setup = {
      steps: ['yes', ...WAKES],
      isChained: false,
      consentersPerFault: 3,
      join,
      halt: (error: Error) => {
        this.halted = error
      },
      environment: { logger: silentLogger, random: seededRandom('') },
    }
    const tip = { number: 0, lastConfig: 0, proposer: undefined }
    this.core = new OpenHeights({
      self: id,
      committee: new Committee([1, 2, 3, 4]),
      timeoutTicks: TIMEOUT_TICKS,
      tickMs: TICK_MS,
      tip,
      records,
      setup,
    })
  }

  /** Runs a task as the protocol, and returns what was sent. */
  act(task: (host: QuorumHost) => unknown): string[] {
    this.task = task
    return this.receive(3, vote(WAKES[this.wakes++]!, undefined))
  }

  receive(senders: number | number[], message: HeightMessage): string[] {
    return [senders].flat().flatMap((from) => {
      const dropped = this.core.step(from, message)
      return dropped === undefined ? this.drain() : [`dropped: ${dropped}`, ...this.drain()]
    })
  }

  tick(count: number, hasWork = true, hearsLeader = true, isTransferring = false): string[] {
    return Array.from({ length: count }, () => {
      if (hearsLeader) this.core.heard(this.core.first.leader)
      this.core.tick({ hasWork, isTransferring })
      return this.drain()
    }).flat()
  }

  drain(): string[] {
    const { records, votes, messages, validations, equivocations } = this.core.takeOutput()
    this.records.push(...records)
    this.accused.push(...equivocations.map(({ consenter }) => consenter))
    for (const { message } of votes) this.core.step(this.id, message)
    for (const each of validations) this.core.validated(each, this.isValid ? batch : undefined)
    const lines = [...messages, ...votes].map(
      ({ message, to }) =>
        (message.type === 'vote' ? `${message.step} r${message.round}` : message.type) + (to ? ` to ${to}` : ''),
    )
    return votes.length + validations.length > 0 ? [...lines, ...this.drain()] : lines
  }

  decide(value: Value): string[] {
    this.receive([1, 2, 3], vote('yes', value))
    return this.act((host) => host.decide(host.certificate('yes', 0)!))
  }
}

/** Returns a consenter that has heard of each value from one other. */
function knowing(id: number, records: readonly VoteRecord[] = []): Consenter {
  const node = new Consenter(id, records)
  node.drain()
  for (const [round, value] of [X, Y].entries()) node.receive(2, vote('yes', value, { round }))
  node.receive(3, vote('yes', named('a', 2), { round: 1 }))
  return node
}

describe('a protocol that breaks a rule', () => {
  const yes = { step: 'yes', value: X }
  it.each<[rule: string, what: string, consenter: number, (host: QuorumHost) => unknown]>([
    ['one-vote', 'two new proposals', 1, (host) => [host.propose(), host.propose()]],
    ['one-vote', 'a new proposal and a value', 1, (host) => [host.propose(), host.propose({ value: Y })]],
    ['one-vote', 'a value and nil', 4, (host) => [host.vote(yes), host.vote({ step: 'yes' })]],
    ['one-vote', 'two lock rounds', 4, (host) => [host.vote(yes), host.vote({ ...yes, lockRound: 0 })]],
    ['leader-proposes', 'a proposal by a follower', 4, (host) => host.propose()],
    ['leader-proposes', "another's value without proof", 1, (host) => host.propose({ value: named('a', 2) })],
    ['quorum-decides', 'listed votes', 4, (host) => host.decide({ ...yes, round: 0, votes: quote([1, 2, 3], 'yes', X) })],
    ['quorum-decides', 'nil', 4, (host) => host.decide({ step: 'yes', value: undefined, round: 0, votes: [] })],
    ['rounds-increase', 'an earlier round', 4, (host) => [host.enterRound(2), host.enterRound(1)]],
    ['well-formed', 'a fractional round', 4, (host) => host.enterRound(0.5)],
    ['well-formed', 'an undeclared step', 4, (host) => host.vote({ step: 'decision' })],
    ['well-formed', 'an invented value', 4, (host) => host.vote({ step: 'yes', value: 'x' as Value })],
    ['well-formed', 'a later lock round', 4, (host) => host.vote({ ...yes, lockRound: 1 })],
    ['well-formed', 'an unknown receiver', 4, (host) => host.vote({ ...yes, to: 0 })],
    ['well-formed', 'a state that is no plain data', 4, (host) => host.save(new Map())],
    ['well-formed', 'a delay that is no number', 4, (host) => host.setTimer('t', Number.NaN, () => {})],
    ['well-formed', 'no argument', 4, (host) => host.vote(undefined as never)],
    ['quorum-decides', 'a missing certificate', 4, (host) => host.decide(host.certificate('yes', 0)!)],
    ['genuine', 'a value that no vote has had', 4, (host) => host.vote({ step: 'yes', value: named('f', 1) })],
    ['genuine', 'an invented quote', 4, (host) => host.vote({ ...yes, proof: quote([3], 'yes', X) })],
    ['genuine', 'an invented vote in its state', 4, (host) => host.save({ lock: { votes: quote([3], 'yes', X) } })],
    ['synchronous', 'a promise', 4, async () => {}],
  ])('gets %s for %s', (rule, _, id, task) => {
    const error = expect.objectContaining({ code: 'ORDER_PROTOCOL_VIOLATION', data: { rule } })
    expect(() => knowing(id).act(task)).toThrow(error)
    const catching = (host: QuorumHost): unknown => {
      try {
        return task(host)
      } catch {
        return undefined
      }
    }
    expect(() => knowing(id).act(catching), 'although it catches the error').toThrow(error)
  })

  it('cannot decide with one vote too few, nor add up rounds', () => {
    const node = new Consenter(4)
    node.receive([1, 2], vote('yes', X))
    node.receive(3, vote('yes', X, { round: 1 }))
    expect(() => node.act((host) => host.decide({ ...yes, round: 0, votes: [] }))).toThrow(/quorum-decides/)
  })

  it('cannot vote otherwise after a restart', () => {
    const before = knowing(4)
    before.act((host) => host.vote(yes))
    expect(new Consenter(4, before.records).drain()).toEqual(['yes r0'])
    const node = knowing(4, before.records)
    expect(node.act((host) => host.vote(yes))).toEqual([])
    expect(() => node.act((host) => host.vote({ step: 'yes', value: Y }))).toThrow(/one-vote/)
  })

  it('leaves no record of a vote with a false proof, which would halt a corrected plugin too', () => {
    const node = knowing(4)
    expect(() => node.act((host) => host.vote({ ...yes, proof: quote([3], 'yes', X) }))).toThrow(/genuine/)
    expect(node.core.takeOutput().records).toEqual([])
  })

  it('halts its channel if it acts while the host is not calling it', () => {
    const node = knowing(4)
    node.host.vote(yes)
    expect([node.halted, node.drain()]).toEqual([expect.objectContaining({ data: { rule: 'synchronous' } }), []])
  })

  it('must name a consenter as the leader', () => {
    expect(() => new Consenter(4, [], { leaderOf: () => 0 })).toThrow(/leaderOf\(0\) returns 0, which is not among 1, 2, 3, 4/)
  })
})

describe('a restart', () => {
  it('keeps the round, the state and the batch of each value that the consenter has voted for', () => {
    const before = new Consenter(4)
    before.receive(1, vote('proposal', X))
    before.act((host) => [
      host.vote({ step: 'yes', value: X }),
      host.enterRound(3),
      host.save({ lock: X, bytes: Uint8Array.of(1) }),
    ])
    const node = new Consenter(4, before.records)
    node.drain()
    expect(node.host).toMatchObject({ round: 3, state: { lock: X } })
    const request = { type: 'batch-request', height: 1, value: X } as const
    expect(node.receive(2, request), 'a height that has just begun needs no help').toEqual(['dropped: late'])
    node.tick(1)
    expect(node.receive([2, 2], request)).toEqual(['batch to 2', 'dropped: late'])
  })

  it('lets the protocol quote the votes in its state', () => {
    const before = knowing(4)
    before.act((host) => host.save(host.votes('yes', 0)))
    const node = new Consenter(4, before.records)
    expect(node.act((host) => host.vote({ step: 'yes', value: X, proof: host.state as Vote[] }))).toEqual(['yes r0'])
  })

  it('keeps the decision, so that the consenter can still show it to others', () => {
    const before = new Consenter(4)
    expect(before.decide(X)).toEqual(['seal'])
    expect(before.tick(1)).toContain('decision r0')
    expect(new Consenter(4, before.records).drain()).toEqual(['decision r0', 'seal'])
  })

  it('keeps the decision at once if the saved state may count on it', () => {
    const before = new Consenter(4)
    before.decide(X)
    before.act((host) => host.save({ isDone: true }))
    expect(new Consenter(4, before.records).drain()).toEqual(['decision r0', 'seal'])
  })
})

describe('proposals', () => {
  it('are built when the host has a batch, unless the round has ended', () => {
    const node = new Consenter(1)
    expect(node.act((host) => host.propose())).toEqual([])
    node.core.propose('a'.repeat(64), batch)
    expect(node.drain()).toEqual(['proposal r0'])
    expect(node.host.proposal(0)?.value).toBe(X)
    node.act((host) => [host.enterRound(4), host.propose(), host.enterRound(5)])
    expect(node.core.latest.opening).toBeUndefined()
  })

  it('of an earlier value wait for its batch, which the host fetches', () => {
    const node = new Consenter(2)
    node.receive([1, 3], vote('yes', X))
    expect(node.act((host) => [host.enterRound(1), host.propose({ value: X, proof: host.votes('yes', 0) })])).toEqual([])
    expect(node.tick(2, false)).toEqual([3, 4, 1, 3].map((id) => `batch-request to ${id}`))
    expect(node.receive(3, { type: 'batch', height: 1, value: Y, ids })).toEqual(['dropped: late'])
    expect(node.receive(3, { type: 'batch', height: 1, value: X, ids })).toEqual(['proposal r1'])
  })

  it('reach the protocol only if they are valid, and otherwise their leader has failed', () => {
    const node = new Consenter(4)
    node.isValid = false
    node.receive(1, vote('proposal', X))
    node.tick(3)
    expect([node.received, node.host.proposal(0), node.failures]).toEqual([[], undefined, 1])
  })

  it('of a censor are refused if they are new, and accepted if a correct consenter has voted for them', () => {
    const node = new Consenter(4)
    node.core.suspect(1)
    node.receive(1, vote('proposal', X))
    node.act((host) => host.enterRound(4))
    node.receive(1, vote('proposal', X, { round: 4, proof: quote([2, 3], 'yes', X) }))
    expect([node.host.proposal(0), node.host.proposal(4)?.value]).toEqual([undefined, X])
  })

  it('are requested by a consenter that lacks one, whatever it has voted, and served once per period', () => {
    const [leader, follower] = [new Consenter(1), knowing(4)]
    leader.act((host) => host.propose())
    leader.core.propose('a'.repeat(64), batch)
    leader.drain()
    follower.act((host) => host.vote({ step: 'yes', value: X }))
    expect(follower.tick(1)).toEqual(['proposal-request to 1', 'yes r0'])
    expect(leader.receive([4, 4], { type: 'proposal-request', height: 1, round: 0 })).toEqual([
      'proposal r0 to 4',
      'dropped: late',
    ])
    follower.receive(1, vote('proposal', X))
    expect(follower.tick(1)).toEqual(['yes r0'])
  })

  it('are logged as evidence without their batches', () => {
    const { core } = new Consenter(4)
    for (const value of [X, Y]) core.step(1, vote('proposal', value, { round: 1000 }))
    expect(core.takeOutput().equivocations[0]!.evidence).toMatchObject([X, Y].map((value) => ({ value, ids: [] })))
  })

  it('count once: a second one is evidence against its leader', () => {
    const node = new Consenter(4)
    node.receive(1, vote('proposal', X))
    expect(node.receive(1, vote('proposal', Y))).toEqual(['dropped: equivocation'])
    node.tick(1)
    expect([node.host.proposal(0)?.value, node.accused, node.failures]).toEqual([X, [1], 1])
  })
})

describe('votes', () => {
  it('that are quoted count, also if their signer has sent another one', () => {
    const node = new Consenter(4)
    node.receive(1, vote('yes', Y))
    node.receive(2, vote('decision', X, { proof: quote([1, 2, 3], 'yes', X) }))
    expect(node.received).toEqual([1, 1, 2, 3].map((id) => `yes r0 from ${id}`))
    expect(node.host.certificate('yes', 0)?.value).toBe(X)
    expect(node.host.votes('yes', 0).map(({ value }) => value)).toEqual([Y, X, X])
  })

  it('of far rounds wait, and only those of the highest round of each sender', () => {
    const node = new Consenter(4)
    for (let round = 0; round < 1000; round++) node.receive(2, vote('yes', X, { round }))
    const counted = () =>
      Array.from({ length: 1000 }, (_, round) => round).filter((round) => node.host.votes('yes', round).length > 0)
    expect(counted()).toEqual([0, 1])
    expect(node.receive(2, vote('yes', X, { round: 500 }))).toEqual(['dropped: late'])
    node.receive(3, vote('yes', X, { round: 998 }))
    expect(counted()).toEqual([0, 1, 998, 999])
    expect([1, 2, 3].map((count) => node.host.roundOf(count))).toEqual([999, 998, -1])
  })

  it('of a far round count at once if they quote f + 1 consenters there', () => {
    const node = new Consenter(4)
    node.receive(2, vote('yes', X, { round: 70, proof: quote([1, 2, 3], 'yes', undefined, 69) }))
    expect(node.host.certificate('yes', 69)?.votes).toHaveLength(3)
  })

  it('that wait raise roundOf, and the protocol is called to see that', () => {
    const node = new Consenter(4)
    node.receive(2, vote('yes', undefined, { round: 1 }))
    node.receive(3, vote('yes', undefined, { round: 16 }))
    expect([node.host.roundOf(2), node.host.roundOf(2, 'yes'), node.host.roundOf(1, 'a')]).toEqual([1, 1, -1])
    expect(node.received).toEqual(['yes r1 from 2', 'yes r1 from 2'])
  })

  it('that a faulty consenter invents for ever higher rounds call the protocol only while they tell it something', () => {
    const node = new Consenter(4)
    node.receive(2, vote('yes', undefined, { round: 1 }))
    for (let round = 5; round < 100; round++) node.receive(3, vote('yes', undefined, { round }))
    expect(node.received).toHaveLength(2)
  })

  it('do not grow the log of a protocol that saves the same state at each', () => {
    const node = new Consenter(4)
    for (const state of [1, 1, 1, 2]) node.act((host) => host.save({ state }))
    expect(node.records.filter(({ type }) => type === 'state')).toHaveLength(2)
  })

  it('of this consenter count in any round', () => {
    const node = new Consenter(4)
    node.act((host) => [2, 3].map((round) => host.vote({ step: 'yes', round })))
    node.receive([1, 3], vote('yes', undefined, { round: 2 }))
    expect(node.host.certificate('yes', 2)?.votes).toHaveLength(3)
  })

  it('that wait lose their batch if their signer turns out not to lead', () => {
    const node = new Consenter(4)
    node.receive(1, vote('proposal', X, { round: 2 }))
    node.act((host) => host.enterRound(2))
    node.act((host) => host.vote({ step: 'yes', value: X }))
    expect(node.records.map(({ type }) => type)).toEqual(['round', 'own-vote'])
  })

  it('cannot be withdrawn once the protocol has seen them', () => {
    const node = new Consenter(4)
    node.receive([1, 3], vote('yes', X))
    for (const round of [100, 101]) node.receive(2, vote('yes', Y, { round, proof: round === 100 ? quote([2], 'yes', X) : [] }))
    expect([...new Set(node.received)]).toEqual(['yes r0 from 1', 'yes r0 from 3'])
  })

  it('are repeated for the last two rounds, and while envelopes wait also for each older round in turn', () => {
    const node = new Consenter(1)
    for (const round of [1, 2, 3, 4, 5, 6, 7]) node.act((host) => [host.enterRound(round), host.vote({ step: 'yes' })])
    const repeated = (hasWork: boolean) =>
      node
        .tick(1, hasWork)
        .flatMap((line) => /^yes r(\d)/.exec(line)?.[1] ?? [])
        .join('')
    expect([false, true, true, true].map(repeated)).toEqual(['67', '34567', '1267', '34567'])
  })

  it('of older rounds make a consenter ask for the proposals that it has missed', () => {
    const node = new Consenter(4)
    node.receive(1, vote('proposal', X))
    for (const round of [1, 2]) node.act((host) => [host.enterRound(round), host.vote({ step: 'yes' })])
    expect(node.tick(1).filter((line) => line.includes('request'))).toEqual([3, 2].map((id) => `proposal-request to ${id}`))
  })

  it.each<[string, string, number, VoteMessage]>([
    ['wrong-leader', 'a proposal of a follower', 2, vote('proposal', named('a', 2))],
    [
      'unjustified',
      "a new value in another's name",
      1,
      vote('proposal', named('a', 2), { proof: quote([1], 'yes', named('a', 2)) }),
    ],
    ['unjustified', 'an unknown step', 2, vote('no', X)],
    ['unjustified', 'a huge round', 2, vote('yes', X, { round: 2 ** 32 })],
    ['unjustified', 'a later lock round', 2, vote('yes', X, { lockRound: 1 })],
    ['unjustified', 'a quote of a later round', 2, vote('yes', X, { proof: quote([1], 'yes', X, 1) })],
    ['unjustified', 'a quote of an outsider', 2, vote('yes', X, { proof: quote([9], 'yes', X) })],
    ['unjustified', 'a quoted proposal', 2, vote('yes', X, { proof: quote([1], 'proposal', X) })],
    ['unjustified', 'a repeated signer', 2, vote('yes', X, { proof: quote([1, 1, 1], 'yes', X) })],
    [
      'unjustified',
      'too many quotes',
      2,
      vote('yes', X, { round: 9, proof: [0, 1, 2, 3].flatMap((round) => quote([1, 2, 3, 4], 'yes', X, round)) }),
    ],
  ])('are dropped as %s: %s', (reason, _, from, message) => {
    const node = new Consenter(4)
    expect([node.receive(from, message), node.received]).toEqual([[`dropped: ${reason}`], []])
  })
})

describe('time', () => {
  it('passes only while envelopes wait, and a new round cancels the timers', () => {
    const node = new Consenter(4)
    const fired: string[] = []
    node.act((host) => host.setTimer('a', 2 * TICK_MS, () => fired.push('a')))
    node.tick(100, false, false)
    node.tick(2)
    expect([fired, node.failures]).toEqual([[], 0])
    node.tick(1)
    node.act((host) => [host.setTimer('b', 0, () => fired.push('b')), host.enterRound(1)])
    node.tick(10)
    expect(fired).toEqual(['a'])
  })

  it('stands still while a batch is arriving, but only for so long in each round', () => {
    const node = new Consenter(4)
    let fired = 0
    for (const round of [1, 2]) {
      node.act((host) => [host.enterRound(round), host.setTimer('a', 0, () => fired++)])
      node.tick(MAX_EXTENSION_TIMEOUTS * TIMEOUT_TICKS, true, true, true)
      expect(fired).toBe(round - 1)
      node.tick(1, true, true, true)
      expect(fired).toBe(round)
    }
  })

  it('reports a leader that has left to an idle protocol only if it asks for that', () => {
    const nodes = [new Consenter(4), new Consenter(4, [], { replacesIdleLeader: true })]
    for (const node of nodes) node.core.left(1)
    expect(nodes.map((node) => [node.tick(1, false, false), node.failures])).toEqual([
      [[], 0],
      [[], 1],
    ])
  })

  it('reports a silent leader once per round', () => {
    const node = new Consenter(4)
    node.tick(3 * TIMEOUT_TICKS, true, false)
    expect(node.failures).toBe(1)
  })
})

it('a decided block is complete once its batch has been fetched and a quorum has sealed it', () => {
  const node = new Consenter(4)
  node.decide(X)
  for (const from of [1, 2]) node.core.step(from, { type: 'seal', height: 1, value: X, nonce: UNSIGNED, signature: UNSIGNED })
  expect([node.core.first.finality.block, node.tick(1, false)]).toEqual([
    undefined,
    expect.arrayContaining(['batch-request to 1']),
  ])
  node.receive(1, { type: 'batch', height: 1, value: X, ids })
  expect([node.core.first.finality.block, node.core.first.finality.next!.quorum?.length]).toEqual([{ value: X, batch }, 3])
})
