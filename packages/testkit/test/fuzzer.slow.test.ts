// @module-tag extended
// What the fuzzer reports, on variations of the template. The Byzantine example tests how well it searches.
import { definePlugin } from '@heddle/consensus-kit'
import { orderingFromQuorum, type QuorumHost, type QuorumProtocol, type Value } from '@heddle/consensus-kit/quorum'
import { describe, expect, it } from 'vitest'
import template from '../../cli/templates/byzantine-ordering.ts'
import fileLog from '../../cli/templates/ordering.ts'
import { type Action, blockOf, type Schedule } from '../src/fuzzer/schedule.ts'
import { fuzzProtocol, orderingConformance, type TestBody } from '../src/index.ts'

const pluginOf = (steps: string[], join: (host: QuorumHost) => Partial<QuorumProtocol>) =>
  definePlugin<'ordering'>({
    name: 'specimen',
    provides: 'ordering',
    capabilities: { faultModel: 'byzantine', simulable: false, nodes: { min: 4 } },
    create: () =>
      orderingFromQuorum({
        steps,
        join: (host) => ({ leaderOf: () => host.consenters[0]!, start() {}, receive() {}, ...join(host) }),
      }),
  })

/** One round, which the first consenter leads. It is safe, and stalls if that consenter is faulty. */
function oneRound(host: QuorumHost, to?: number): Partial<QuorumProtocol> {
  return {
    start: () => void (host.self === host.consenters[0] && !host.hasVoted('proposal') && host.propose()),
    receive() {
      if (host.proposal(0) && !host.hasVoted('vote', 0)) host.vote({ step: 'vote', round: 0, value: host.proposal(0)!.value, to })
      const certificate = host.certificate('vote', 0)
      if (certificate?.value !== undefined) host.decide(certificate)
    },
  }
}

const scheduleOf = (...actions: Action[]): Schedule => ({
  height: 1,
  consenters: [1, 2, 3, 4],
  faulty: [4],
  previousProposer: undefined,
  seed: '0',
  actions,
})
const deliver = (at: number, signer: number, step: string): Action => ({ type: 'deliver', at, signer, step, round: 0 })
const voteOf = (signer: number, value: Value | undefined) => ({ signer, step: 'vote', round: 0, value, lockRound: undefined })
const firstViolation = async (...args: Parameters<typeof fuzzProtocol>) => (await fuzzProtocol(...args)).violations[0]

it('finds nothing in the template, even if votes are lost', async () => {
  expect(await fuzzProtocol(template, { schedules: 1_000 })).toMatchObject({ schedules: 1_000, violations: [], warnings: [] })
})

describe('a violation', () => {
  it.each<[checker: string, message: RegExp, join: (host: QuorumHost) => Partial<QuorumProtocol>]>([
    ['progress', /no timer is running: .*\d is in round 0/, oneRound],
    [
      'progress',
      /100 more rounds have passed: proposals get no certificate. For that of round \d+, nobody voted, and nobody has sent vote/,
      (host) => ({
        leaderOf: (round) => host.consenters[round % host.consenters.length]!,
        start: function next() {
          host.enterRound(host.round + 1)
          if (host.consenters[host.round % host.consenters.length] === host.self) host.propose()
          host.setTimer('next', 1, next)
        },
      }),
    ],
    [
      'progress',
      /100 more rounds have passed: .*most rounds have no proposal/,
      (host) => ({
        start: function next() {
          host.enterRound(host.round + 1)
          host.setTimer('next', 1, next)
        },
      }),
    ],
    [
      'progress',
      /keep voting in later rounds/,
      (host) => ({
        start: () => host.vote({ step: 'vote', round: 0 }),
        receive: ({ round, signer }) => void (signer !== host.self && host.vote({ step: 'vote', round: round + 1 })),
      }),
    ],
    [
      'progress',
      /without any effect/,
      (host) => ({
        start: function again() {
          host.setTimer('again', 1_000, again)
        },
      }),
    ],
    ['error', /throws TypeError.*fuzzer\.slow\.test\.ts/, (host) => ({ start: () => void host.proposal(0)!.value })],
    [
      'one-vote',
      /second, different vote/,
      (host) => ({ start: () => [undefined, 0].map((lockRound) => host.vote({ step: 'vote', lockRound })) }),
    ],
    [
      'hang',
      /loops forever/,
      (host) => ({
        start: () =>
          host.setTimer('spin', 1, () => {
            while (host.round === 0);
          }),
      }),
    ],
    [
      'determinism',
      /not deterministic/,
      (host) => ({ start: () => host.vote({ step: 'vote', round: Math.floor(Math.random() * 1e9) }) }),
    ],
    [
      'synchronous',
      /while the host is not calling it/,
      (host) => ({ start: () => queueMicrotask(() => host.vote({ step: 'vote' })) }),
    ],
    [
      'error',
      /throws \[Object: null prototype\]/,
      () => ({
        start() {
          throw Object.create(null)
        },
      }),
    ],
  ])('of %s says %s', async (checker, message, join) => {
    expect(await firstViolation(pluginOf(['vote'], join), { schedules: 100 })).toMatchObject({
      checker,
      message: expect.stringMatching(message),
    })
  })

  it('is shrunk to the steps that cause it, and is the same for the same seed', async () => {
    const plugin = pluginOf(['vote'], (host) => ({
      ...oneRound(host),
      leaderFailed: () => expect.unreachable(),
    }))
    const violation = await firstViolation(plugin, { seed: 1 })
    expect(violation!.schedule.actions).toHaveLength(1)
    expect(violation!.explanation).toMatch(
      /^The consenters 1, 2, 3, 4 work on block \d\. Faulty: \d\.\n {2}1\. All start\n[\s\S]* {2}2\. /,
    )
    expect(await firstViolation(plugin, { seed: 1 })).toEqual(violation)
  })

  it('of safety is not hidden by a stall', async () => {
    // This protocol never proposes, and trips only over a vote of a far round.
    const plugin = pluginOf(['vote'], (host) => ({
      leaderFailed: () => void (host.roundOf(1) >= 1_000 && expect.unreachable()),
      start: () => host.setTimer('t', 1, () => {}),
    }))
    const { violations } = await fuzzProtocol(plugin, { schedules: 2_000 })
    expect(violations.map(({ checker }) => checker)).toEqual(['error', 'progress'])
  })

  it('fails the conformance suite', async () => {
    const tests = new Map<string, TestBody>()
    const api = {
      describe: (_: string, body: () => void) => body(),
      it: (title: string, body: TestBody) => void tests.set(title, body),
    }
    orderingConformance(api, { name: 'one round', plugin: pluginOf(['vote'], oneRound) })
    await expect(tests.get('a protocol on orderingFromQuorum withstands the fuzzer')!()).rejects.toThrow('do not all get a block')
  })
})

describe('the adversary cannot', () => {
  const value = blockOf(1, 0)
  const proposals = [deliver(2, 1, 'proposal'), deliver(3, 1, 'proposal')]
  const quoting = (...proof: ReturnType<typeof voteOf>[]): Action => ({
    type: 'forge',
    at: 3,
    vote: { ...voteOf(4, value), proof },
  })
  /** Returns whether consenter 3 gets to see the vote of consenter 2, which is addressed to `to`. */
  const reaches = async (to: number | undefined, action: Action): Promise<boolean> => {
    const plugin = pluginOf(['vote'], (host) => ({
      ...oneRound(host, to),
      receive(vote) {
        if (host.self === 3 && vote.signer === 2) throw new Error('seen')
        oneRound(host, to).receive!(vote)
      },
    }))
    return (await firstViolation(plugin, { replay: scheduleOf(...proposals, action) })) !== undefined
  }

  it('deliver a vote to another consenter than its addressee', async () => {
    expect([await reaches(3, deliver(3, 2, 'vote')), await reaches(1, deliver(3, 2, 'vote'))]).toEqual([true, false])
  })

  it('quote a vote that no faulty consenter has received', async () => {
    const quote = quoting(voteOf(2, value))
    expect([await reaches(4, quote), await reaches(undefined, quote), await reaches(1, quote)]).toEqual([true, true, false])
  })

  it('alter a quote, or sign for a correct consenter', async () => {
    expect(await reaches(undefined, quoting(voteOf(2, undefined)))).toBe(false)
    expect(await reaches(undefined, { type: 'forge', at: 3, vote: { ...voteOf(2, value), proof: [] } })).toBe(false)
  })

  it('fire the timers of a consenter out of order', async () => {
    const plugin = pluginOf(['vote'], (host) => ({
      start() {
        host.setTimer('late', 1e12, () => expect.unreachable())
        host.setTimer('early', 1_000, () => {})
      },
    }))
    const timeout = { type: 'timeout', at: 1 } as const
    expect(await firstViolation(plugin, { replay: scheduleOf(timeout) })).toBeUndefined()
    expect(await firstViolation(plugin, { replay: scheduleOf(timeout, timeout) })).toMatchObject({ checker: 'error' })
  })
})

it('a crash loses what a slow consenter has not synced, and nothing else', async () => {
  const plugin = pluginOf(['vote'], (host) => ({
    ...oneRound(host),
    start: () => (host.self === 2 && host.hasVoted('vote') ? expect.unreachable() : oneRound(host).start!()),
    leaderFailed: () => host.vote({ step: 'vote' }),
  }))
  const at2 = (...types: ('pause' | 'suspect' | 'restart')[]) => scheduleOf(...types.map((type) => ({ type, at: 2 })))
  expect(await firstViolation(plugin, { replay: at2('pause', 'suspect', 'restart') })).toBeUndefined()
  expect(await firstViolation(plugin, { replay: at2('suspect', 'pause', 'restart') })).toMatchObject({ checker: 'error' })
})

describe('no violation is reported', () => {
  const healed = scheduleOf({ type: 'heal', isLossy: false })

  it('while a long timer is running beside a periodic one', async () => {
    const plugin = pluginOf(['vote'], (host) => ({
      ...oneRound(host),
      start() {
        const poll = (): void => host.setTimer('poll', 100, poll)
        poll()
        host.setTimer('begin', 1e9, () => oneRound(host).start!())
      },
    }))
    expect(await firstViolation(plugin, { replay: healed })).toBeUndefined()
  })

  it("for timers that only the channel's heartbeat tells apart", async () => {
    const join = (host: QuorumHost): QuorumProtocol => ({
      leaderOf: () => 1,
      receive: oneRound(host).receive!,
      start() {
        host.setTimer('late', 1_000, () => void (host.self === 1 && !host.hasVoted('proposal') && expect.unreachable()))
        host.setTimer('early', 200, () => oneRound(host).start!())
      },
    })
    const plugin = { ...pluginOf([], join), create: () => orderingFromQuorum({ roundTimeout: 60_000, steps: ['vote'], join }) }
    expect(await firstViolation(plugin, { replay: healed })).toBeUndefined()
  })

  it('if a protocol changes the votes that it receives', async () => {
    const plugin = pluginOf(['vote'], (host) => ({
      ...oneRound(host),
      receive(vote) {
        if (vote.signer !== host.self) Array.prototype.push.call(vote.proof, vote)
        oneRound(host).receive!(vote)
      },
    }))
    expect(await firstViolation(plugin, { replay: healed })).toBeUndefined()
  })
})

it('reports a stall whose run takes longer than the timeout for an endless loop', async () => {
  const plugin = pluginOf(['vote'], (host) => ({
    start: function next() {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 12)
      host.enterRound(host.round + 1)
      host.setTimer('next', 1, next)
    },
  }))
  const replay = scheduleOf({ type: 'heal', isLossy: false })
  expect(await firstViolation(plugin, { replay })).toMatchObject({ checker: 'progress' })
})

it('counts the actions of a replay that are not possible', async () => {
  const replay = scheduleOf(deliver(2, 1, 'proposal'), deliver(2, 3, 'vote'))
  expect(await fuzzProtocol(pluginOf(['vote'], oneRound), { replay })).toMatchObject({ skipped: 1, violations: [] })
})

it('reports no stall if the lost votes are of an old round, because the host repeats those too', async () => {
  const plugin = pluginOf(['vote', 'later'], (host) => ({
    ...oneRound(host),
    receive(vote) {
      oneRound(host).receive!(vote)
      if (!host.hasVoted('vote', 0) || host.round > 0) return
      host.enterRound(5)
      host.vote({ step: 'later' })
    },
  }))
  const replay = scheduleOf(deliver(2, 1, 'proposal'), deliver(3, 1, 'proposal'), { type: 'heal', isLossy: true })
  expect(await fuzzProtocol(plugin, { replay })).toMatchObject({ violations: [], skipped: 0 })
})

it.each<[string, Parameters<typeof fuzzProtocol>]>([
  ['must come from orderingFromQuorum', [fileLog]],
  ['with 4 to 13 consenters, not 3', [template, { consenters: 3 }]],
  ['must be positive', [template, { schedules: 0 }]],
  ['not a schedule', [template, { replay: {} as Schedule }]],
  [
    'not a schedule',
    [template, { replay: scheduleOf({ type: 'forge', at: 1, vote: { ...voteOf(4, 'A' as Value), proof: [] } }) }],
  ],
  ['fewer than one in 3', [template, { replay: { ...scheduleOf(), faulty: [3, 4] } }]],
])('refuses with "%s"', async (message, args) => {
  await expect(fuzzProtocol(...args)).rejects.toThrow(message)
})

describe('a protocol that needs 5f + 1 consenters', () => {
  const create = () =>
    orderingFromQuorum({
      steps: ['vote'],
      consentersPerFault: 5,
      join: (host) => ({ leaderOf: () => host.consenters[0]!, start() {}, receive() {}, ...oneRound(host) }),
    })
  const plugin = { ...pluginOf([], oneRound), create }

  it('is attacked by one of seven, and the stall names the votes that are missing', async () => {
    const violation = await firstViolation(plugin, { consenters: 7, schedules: 100 })
    expect(violation).toMatchObject({ schedule: { faulty: [1] }, message: expect.stringContaining('lacks the proposal of 1') })
  })

  it('cannot be fuzzed with four', () => expect(fuzzProtocol(plugin, { consenters: 4 })).rejects.toThrow('6 to 13 consenters'))
})
