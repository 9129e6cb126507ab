import { Committee, UNSIGNED } from '@heddle/consensus-kit/quorum'
import { describe, expect, it } from 'vitest'
import { type Core, createCore, type Message } from '../test/support/qbft.fixture.ts'
import type { Certificate, Lock, Proposal, Value, VoteRecord } from './types.ts'

const TIMEOUT = 6
const batch = [Uint8Array.of(1)]
const signature = UNSIGNED
const X: Value = { digest: 'x', proposer: 1, isConfig: false }
const Y: Value = { digest: 'y', proposer: 2, isConfig: false }
const Z: Value = { digest: 'z', proposer: 3, isConfig: false }

const prepare = (value: Value, round = 0, height = 1): Message => ({ type: 'prepare', height, round, value, signature })
const commit = (value: Value, round = 0): Message => ({ type: 'commit', height: 1, round, value })
const seal = (value: Value): Message => ({ type: 'seal', height: 1, value, nonce: UNSIGNED, signature })
const complaint = (round: number): Message => ({ type: 'complaint', height: 1, round })
const certify = (value: Value, round: number, signers = [1, 2, 3]): Certificate => ({
  round,
  value,
  prepares: signers.map((signer) => ({ signer, signature })),
})
const roundChange = (round: number, certificate?: Certificate): Message => ({
  type: 'round-change',
  height: 1,
  round,
  prepared: certificate && { certificate, batch },
  signature,
})
/** `locks` are the reports of consenters 1, 2, 3 and so on. */
const proposal = (value: Value, round = 0, locks: (Lock | undefined)[] = [], certificate?: Certificate): Proposal => ({
  type: 'proposal',
  height: 1,
  round,
  value,
  batch,
  reports: locks.map((lock, i) => ({ signer: i + 1, lock, signature })),
  certificate,
  signature,
})
const NO_LOCKS = [undefined, undefined, undefined]

/** A core with an immediate disk. Each method returns a transcript of what the core sent in response. */
class Consenter {
  readonly core: Core
  readonly records: VoteRecord[]
  readonly accused: number[] = []
  isValid = true

  constructor(
    readonly id: number,
    { size = 4, records = [] as VoteRecord[] } = {},
  ) {
    const consenters = Array.from({ length: size }, (_, i) => i + 1)
    this.records = [...records]
    this.core = createCore({ self: id, consenters, timeoutTicks: TIMEOUT, tip: { number: 0, proposer: undefined }, records })
  }

  receive(senders: number | number[], message: Message): string[] {
    return [senders].flat().flatMap((from) => {
      const dropped = this.core.step(from, message)
      return dropped === undefined ? this.drain() : [`dropped: ${dropped}`, ...this.drain()]
    })
  }

  tick(count: number, { hasWork = true, hearsLeader = true } = {}): string[] {
    const sent = Array.from({ length: count }, () => {
      if (hearsLeader) this.core.heard(this.core.leader)
      this.core.tick(hasWork)
      return this.drain()
    })
    return [...new Set(sent.flat())]
  }

  drain(): string[] {
    const { records, votes, messages, validations, equivocations } = this.core.takeOutput()
    this.records.push(...records)
    this.accused.push(...equivocations.map(({ consenter }) => consenter))
    for (const { message } of votes) this.core.step(this.id, message)
    for (const each of validations) this.core.validated(each, this.isValid)
    const lines = [...messages, ...votes].map(({ message, to }) => describeMessage(message) + (to ? ` to ${to}` : ''))
    return votes.length + validations.length > 0 ? [...lines, ...this.drain()] : lines
  }

  lockOn(value: Value): this {
    this.receive(1, proposal(value))
    expect(this.receive(this.id === 2 ? 3 : 2, prepare(value))).toEqual([`commit r0 ${value.digest}`])
    return this
  }
}

function describeMessage(message: Message): string {
  const value =
    message.type === 'round-change' ? message.prepared?.certificate.value : 'value' in message ? message.value : undefined
  const parts = [
    message.type,
    message.height > 1 && `h${message.height}`,
    'round' in message && `r${message.round}`,
    value?.digest,
  ]
  return parts.filter(Boolean).join(' ')
}

describe('quorums', () => {
  it("match Fabric's, and any two share a correct consenter", () => {
    const committees = [4, 5, 6, 7, 10].map((n) => new Committee(Array.from({ length: n }, (_, i) => i)))
    expect(committees.map(({ quorum }) => quorum)).toEqual([3, 4, 4, 5, 7])
    for (const { ids, quorum, faults } of committees) expect(2 * quorum - ids.length).toBeGreaterThan(faults)
  })

  it('take four prepare votes of five consenters, not 2f + 1', () => {
    const node = new Consenter(5, { size: 5 })
    node.receive(1, proposal(X))
    expect(node.receive(2, prepare(X))).toEqual([])
    expect(node.receive(3, prepare(X))).toEqual(['commit r0 x'])
  })
})

describe('a round without faults', () => {
  it('prepares, commits and seals, with a record for each vote', () => {
    const node = new Consenter(4)
    expect(node.receive(1, proposal(X))).toEqual(['prepare r0 x'])
    expect(node.receive(2, prepare(X))).toEqual(['commit r0 x'])
    expect(node.records.map(({ type }) => type)).toEqual(['proposal', 'lock'])
    expect(node.receive(1, commit(X))).toEqual([])
    expect(node.receive(2, commit(X))).toEqual(['seal x'])
    node.receive(1, seal(X))
    expect(node.core.sealed).toBeUndefined()
    node.receive(3, seal(X))
    expect(node.core.sealed).toMatchObject({ height: 1, value: X, batch, seals: { length: 3 } })
  })

  it('opens the next height before the seals arrive, unless the block changes the configuration', () => {
    for (const isConfig of [false, true]) {
      const value = { ...X, isConfig }
      const node = new Consenter(4).lockOn(value)
      node.receive([1, 2], commit(value))
      expect(node.receive(1, { ...proposal(X), height: 2 })).toEqual([isConfig ? 'dropped: early' : 'prepare h2 r0 x'])
    }
  })

  it('sends nothing while idle', () => {
    expect(new Consenter(4).tick(10 * TIMEOUT, { hasWork: false })).toEqual([])
  })

  it('repeats the proposal only for consenters that have not voted', () => {
    const node = new Consenter(1)
    node.core.propose('x', false, batch)
    expect(node.drain()).toEqual(['proposal r0 x'])
    node.receive(2, prepare(X))
    expect(node.tick(2)).toEqual(['prepare r0 x', 'proposal r0 x to 3', 'proposal r0 x to 4'])
  })
})

describe('sealing', () => {
  it('does not add up commit votes of different rounds', () => {
    const node = new Consenter(4).lockOn(X)
    expect([...node.receive(1, commit(X, 0)), ...node.receive(2, commit(X, 2))]).toEqual([])
  })

  it('follows f + 1 seals without the batch, and completes the block when the proposal arrives', () => {
    const node = new Consenter(4)
    expect(node.receive(1, seal(X))).toEqual([])
    expect(node.receive(2, seal(X))).toEqual(['seal x'])
    expect(node.core.sealed).toBeUndefined()
    node.receive(1, proposal(X))
    expect(node.core.sealed?.batch).toBe(batch)
  })

  it('keeps voting after its own decision, for consenters that missed the commit votes', () => {
    const node = new Consenter(4).lockOn(X)
    node.receive([1, 2], commit(X))
    expect(node.receive([2, 3], complaint(1))).toContain('round-change r1 x to 2')
  })
})

describe('leader change', () => {
  it('complains when work waits for a timeout despite heartbeats, and keeps voting', () => {
    const node = new Consenter(4)
    expect(node.tick(TIMEOUT)).toEqual([])
    expect(node.tick(1)).toEqual(['complaint r1'])
    expect(node.tick(20 * TIMEOUT)).toEqual(['complaint r1'])
    expect(node.receive(1, proposal(X))).toEqual(['prepare r0 x'])
  })

  it('complains about a silent leader while idle', () => {
    expect(new Consenter(4).tick(TIMEOUT + 1, { hasWork: false, hearsLeader: false })).toEqual(['complaint r1'])
  })

  it('complains at once about an invalid batch or a leader that resigns', () => {
    const node = new Consenter(4)
    node.isValid = false
    expect(node.receive(1, proposal(X))).toEqual(['complaint r1'])
    expect(node.receive([2, 3], prepare(X))).toEqual([])
    expect(new Consenter(4).receive(1, complaint(1))).toContain('complaint r1')
  })

  it('ignores f complaints, joins f + 1, and changes the round with a quorum', () => {
    const node = new Consenter(7, { size: 7 })
    expect(node.receive([3, 6], complaint(1_000_000))).toEqual([])
    expect(node.receive(4, complaint(1))).toEqual(['complaint r1'])
    expect(node.receive(5, complaint(1))).toEqual(['round-change r1 to 2'])
    expect(node.receive(1, proposal(X))).toEqual(['dropped: late'])
  })

  it('doubles the timeout after a failed round', () => {
    const node = new Consenter(4)
    node.tick(TIMEOUT + 1)
    node.receive([2, 3], complaint(1))
    expect(node.tick(2 * TIMEOUT)).not.toContain('complaint r2')
    expect(node.tick(1)).toContain('complaint r2')
  })

  it('lets the new leader propose its own batch once a quorum reports no lock', () => {
    const node = new Consenter(2)
    node.receive([3, 4], complaint(1))
    node.receive(3, roundChange(1))
    expect(node.core.canPropose).toBe(false)
    node.receive(4, roundChange(1))
    expect(node.core.canPropose).toBe(true)
  })

  it('makes the new leader propose the highest lock', () => {
    const node = new Consenter(3).lockOn(X)
    node.receive(1, roundChange(2, certify(Y, 1)))
    expect(node.receive(2, roundChange(2, certify(X, 0)))).toContain('proposal r2 y')
  })

  it('does not return to a replaced leader whose block the next leader finished', () => {
    const node = new Consenter(4)
    node.receive(2, proposal(X, 1, [{ round: 0, value: X }, undefined, undefined], certify(X, 0)))
    node.receive(3, prepare(X, 1))
    expect(node.receive([2, 3], commit(X, 1))).toEqual(['complaint h2 r1', 'seal x'])
    expect(node.receive(1, { ...proposal(X), height: 2 })).toEqual([])
  })

  it('opposes a censor at every height that it leads', () => {
    const node = new Consenter(4)
    node.core.suspect(1)
    expect(node.receive(1, proposal(X))).toEqual(['complaint r1'])
    node.core.advance({ number: 1, proposer: 1 })
    expect(node.drain()).toEqual(['complaint h2 r1'])
    node.core.advance({ number: 2, proposer: 2 })
    expect(node.drain()).toEqual([])
  })
})

describe('the justification of a proposal in round 2', () => {
  const [x0, y1] = [
    { round: 0, value: X },
    { round: 1, value: Y },
  ]
  const repeated = proposal(Z, 2, NO_LOCKS)

  it.each<[string, Proposal]>([
    ['a new value after a quorum without locks', proposal(Z, 2, NO_LOCKS)],
    ['the value of the highest lock', proposal(Y, 2, [x0, y1, undefined], certify(Y, 1))],
  ])('may be %s, even at a consenter with another lock', (_, message) => {
    expect(new Consenter(4).lockOn(X).receive(3, message)).toContain(`prepare r2 ${message.value.digest}`)
  })

  it.each<[string, Proposal]>([
    ['no round changes', proposal(Z, 2)],
    ['too few round changes', proposal(Z, 2, [undefined, undefined])],
    ['a repeated round change', { ...repeated, reports: repeated.reports.with(2, repeated.reports[0]!) }],
    [
      'a round change of an outsider',
      { ...repeated, reports: repeated.reports.with(2, { signer: 9, lock: undefined, signature }) },
    ],
    ['a new value despite a lock', proposal(Z, 2, [x0, undefined, undefined])],
    ['a new value in the name of another proposer', proposal(X, 2, NO_LOCKS)],
    ['the value of a lower lock', proposal(X, 2, [x0, y1, undefined], certify(X, 0))],
    ['a certificate for another value', proposal(Z, 2, [y1, undefined, undefined], certify(Y, 1))],
    ['a certificate that no round change reports', proposal(Y, 2, NO_LOCKS, certify(Y, 1))],
    ['a certificate with too few signers', proposal(Y, 2, [y1, undefined, undefined], certify(Y, 1, [1, 2]))],
    ['a certificate with a repeated signer', proposal(Y, 2, [y1, undefined, undefined], certify(Y, 1, [1, 2, 2]))],
    ['a certificate of the same round', proposal(Y, 2, [{ round: 2, value: Y }, undefined, undefined], certify(Y, 2))],
  ])('is rejected with %s', (_, message) => {
    expect(new Consenter(4).receive(3, message)).toEqual(['dropped: unjustified'])
  })
})

describe('a restart', () => {
  it('repeats the votes and refuses another proposal in the same round', () => {
    const node = new Consenter(4, { records: new Consenter(4).lockOn(X).records })
    expect(node.drain()).toEqual(['prepare r0 x', 'commit r0 x'])
    expect(node.receive(1, proposal({ ...X, digest: 'other' }))).toEqual([])
  })

  it('keeps the round and the lock', () => {
    const before = new Consenter(4).lockOn(X)
    before.receive([2, 3], complaint(1))
    const node = new Consenter(4, { records: before.records })
    expect(node.drain()).toEqual(['complaint r1', 'round-change r1 x to 2'])
    expect(node.receive(1, proposal(X))).toEqual(['dropped: late'])
  })

  it('does not let a leader propose twice in a round', () => {
    const before = new Consenter(1)
    before.core.propose('x', false, batch)
    before.drain()
    const node = new Consenter(1, { records: before.records })
    expect(node.core.canPropose).toBe(false)
    expect(node.drain()).toEqual(['proposal r0 x'])
  })
})

describe('bad input', () => {
  it.each<[string, number, Message]>([
    ['not-consenter', 9, prepare(X)],
    ['wrong-leader', 2, proposal(Y)],
    ['wrong-leader', 2, roundChange(1)],
    ['unjustified', 2, roundChange(3, certify(X, 0, [1, 2]))],
    ['late', 2, prepare(X, 0, 0)],
    ['early', 2, prepare(X, 0, 3)],
    ['far-future', 2, prepare(X, 0, 1000)],
    ['far-future', 2, prepare(X, 1000)],
  ])('is dropped as %s', (reason, from, message) => {
    expect(new Consenter(4).receive(from, message)).toEqual([`dropped: ${reason}`])
  })

  it('does not count a replayed vote twice', () => {
    const node = new Consenter(4).lockOn(X)
    expect(node.receive([1, 1], commit(X))).toEqual(['dropped: duplicate'])
  })

  it('reports two votes of one round once, with both as evidence', () => {
    const { core } = new Consenter(4)
    core.step(2, prepare(X))
    expect([core.step(2, prepare(Y)), core.step(2, prepare(Z))]).toEqual(['equivocation', 'equivocation'])
    expect(core.takeOutput().equivocations).toEqual([
      { consenter: 2, evidence: [X, Y].map((value) => ({ from: 2, message: prepare(value) })) },
    ])
  })

  it('reports a leader that proposed another value to f + 1 others', () => {
    const node = new Consenter(4)
    node.receive(1, proposal(X))
    expect(node.receive([2, 3], prepare({ ...X, digest: 'other' }))).toEqual(['complaint r1'])
    expect(node.accused).toEqual([1])
  })

  it('complains about a leader that seals two values', () => {
    const node = new Consenter(4)
    node.receive(1, seal(X))
    expect([node.receive(1, seal(Y)), node.accused]).toEqual([['dropped: equivocation', 'complaint r1'], [1]])
  })

  it('reports a vote that a certificate contradicts', () => {
    const node = new Consenter(2)
    node.receive(3, prepare(Y))
    node.receive(4, roundChange(1, certify(X, 0, [1, 3, 4])))
    expect(node.accused).toEqual([3])
  })
})
