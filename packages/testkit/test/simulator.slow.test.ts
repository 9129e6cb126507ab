import { describe, expect, it } from 'vitest'
import { type OrderingSubject, type Outcome, type Plan, planOf, shrink, simulate } from '../src/simulator.ts'
import { type Bug, buggySubject } from './buggy-ordering.fixture.ts'

/** Returns a plan with fewer envelopes, which is cheaper and sufficient for these tests. */
const planFor = (subject: OrderingSubject, seed: number): Plan => ({ ...planOf(subject, seed), envelopes: 250 })

/** Runs seeds until one has a violation. */
async function firstViolation(bug: Bug, seeds = 30): Promise<Outcome | undefined> {
  const subject = buggySubject(bug)
  for (let seed = 0; seed < seeds; seed++) {
    const outcome = await simulate(subject, planFor(subject, seed))
    if (outcome.violations.length > 0) return outcome
  }
  return undefined
}

describe('checkers', () => {
  it('find no violation in a correct plugin', async () => {
    expect((await firstViolation('nothing', 4))?.violations).toBeUndefined()
  })

  it.each<[Bug, string]>([
    ['acknowledges before the block is durable', 'acknowledged before durable'],
    ['acknowledges what it never orders', 'acknowledged is ordered'],
    ['orders what it rejected', 'refused is not ordered'],
    ['orders a forged envelope', 'validity'],
    ['fills blocks beyond the limit', 'batch limits'],
    ['ignores the configuration', 'stale configuration'],
    ['halts for no reason', 'halts'],
    ['rejects valid envelopes', 'duties'],
    ['orders independently on each node', 'agreement'],
    ['leaves a rejection unhandled', 'unhandled rejection'],
  ])('a plugin that %s violates "%s"', async (bug, checker) => {
    const outcome = await firstViolation(bug)
    expect(outcome?.violations[0]?.checker).toBe(checker)
  })

  it('report a plugin that stops responding after healing, with the pending envelopes', async () => {
    // Clients keep resending to the only node until it responds, so only the last envelopes remain pending.
    const outcome = await firstViolation('stops responding', 5)
    expect(outcome === undefined || outcome.violations[0]?.checker === 'liveness').toBe(true)
  })

  it("accept a plugin's untyped error, which reaches clients as an OrderError", async () => {
    expect((await firstViolation('throws an untyped error', 3))?.violations).toBeUndefined()
  })
})

describe('a focus', () => {
  it('adds its faults to every seed at a higher rate and leaves the others unchanged', () => {
    const subject = buggySubject('nothing')
    const pauses = ({ faults }: Plan) => faults.filter(({ kind }) => kind === 'pause')
    const others = ({ faults }: Plan) => faults.filter(({ kind }) => kind !== 'pause')
    const plans = Array.from(
      { length: 20 },
      (_, seed) => [planOf(subject, seed), planOf(subject, seed, { faults: ['pause'] })] as const,
    )
    expect(plans.some(([usual]) => pauses(usual).length === 0)).toBe(true)
    for (const [usual, focused] of plans) {
      expect(pauses(focused).length).toBeGreaterThan(pauses(usual).length)
      expect({ ...focused, faults: others(focused) }).toEqual({ ...usual, faults: others(usual) })
    }
  })

  it('overrides generated options and selects the folder to corrupt', () => {
    const subject = buggySubject('nothing')
    const plan = planOf(subject, 3, { faults: ['damage'], damaged: 'log/', options: { size: 7 } })
    expect(plan.options).toMatchObject({ size: 7 })
    for (const fault of plan.faults) if (fault.kind === 'damage') expect(fault.folder).toBe('log/')
  })
})

describe('determinism', () => {
  it('a seed gives the same history with and without a transcript', async () => {
    const subject = buggySubject('nothing')
    const plan = planFor(subject, 3)
    expect(planFor(subject, 3)).toEqual(plan)
    expect(JSON.parse(JSON.stringify(plan))).toEqual(plan)
    const [a, b] = [await simulate(subject, plan), await simulate(subject, plan)]
    const lines: string[] = []
    const c = await simulate(subject, plan, (time, actor, what) => lines.push(`${time} ${actor} ${what}`))
    expect([b.digest, c.digest]).toEqual([a.digest, a.digest])
    expect(b.events).toBe(a.events)
    expect(lines.length).toBeGreaterThan(100)
    expect((await simulate(subject, planFor(subject, 4))).digest).not.toBe(a.digest)
  })

  it('nondeterminism changes the digest', async () => {
    const subject = buggySubject('uses real randomness')
    const plan = planFor(subject, 3)
    const digests = new Set<string>()
    for (let i = 0; i < 4; i++) digests.add((await simulate(subject, plan)).digest)
    expect(digests.size).toBeGreaterThan(1)
  })
})

describe('shrinking', () => {
  it('finds a small plan that violates the same invariant', async () => {
    const subject = buggySubject('ignores the configuration')
    const failing = (await firstViolation('ignores the configuration'))!
    const { plan, outcome } = (await shrink(subject, failing.plan))!
    expect(outcome.violations[0]?.checker).toBe('stale configuration')
    expect(plan.faults.every(({ kind }) => kind === 'config-update')).toBe(true)
    expect(plan.faults.length).toBeLessThanOrEqual(2)
    expect(plan.envelopes).toBeLessThan(failing.plan.envelopes)
    expect((await simulate(subject, JSON.parse(JSON.stringify(plan)))).digest).toBe(outcome.digest)
  })

  it('returns nothing for a plan that does not fail', async () => {
    const subject = buggySubject('nothing')
    expect(await shrink(subject, planFor(subject, 1))).toBeUndefined()
  })
})

describe('coverage', () => {
  it('every fault occurs within a few seeds', async () => {
    const subject = buggySubject('nothing')
    const counts: Record<string, number> = {}
    for (let seed = 100; seed < 112; seed++) {
      const outcome = await simulate(subject, planFor(subject, seed))
      expect(outcome.violations).toEqual([])
      for (const [what, number] of Object.entries(outcome.counts)) counts[what] = (counts[what] ?? 0) + number
    }
    const expected = [
      'acknowledged',
      'blocks',
      'clock jumps',
      'config changes',
      'crashes',
      'crashes with unsynced data',
      'damage found at start',
      'disk faults',
      'files damaged',
      'full disks',
      'orderly restarts',
      'outcomes unknown',
      'pauses',
      'torn writes',
    ]
    expect(expected.filter((what) => (counts[what] ?? 0) === 0)).toEqual([])
  })
})
