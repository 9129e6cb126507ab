import { concentrate, planOf, recordDiagram, simulate } from '@heddle/testkit/simulator'
import { describe, expect, it } from 'vitest'
import subject from '../sim/subject.ts'

// Every test run covers a few seeds; `npm run sim -- --plugin raft --seeds 0..2000` runs thousands.
describe('Raft under simulation', () => {
  it.each(Array.from({ length: 10 }, (_, seed) => seed))('seed %i', async (seed) => {
    const { violations } = await simulate(subject, concentrate(planOf(subject, seed)))
    expect(violations).toEqual([])
  })

  // These seeds pull blocks while a node opens its log, remove and re-add a node, interrupt a node before it has a log, and fail
  // to store the last block that a restored node fetches.
  it.each([2, 15, 1647, 622])('seed %i, in full', async (seed) => {
    const { violations } = await simulate(subject, planOf(subject, seed))
    expect(violations).toEqual([])
  })

  it('is deterministic for a given seed, also while its messages are decoded for a diagram', async () => {
    const plan = { ...planOf(subject, 5), envelopes: 300 }
    const { outcome, diagram } = await recordDiagram(subject, plan)
    expect(outcome.digest).toBe((await simulate(subject, plan)).digest)
    expect(diagram.events.find(({ kind }) => kind === 'append')?.text).toMatch(/^append term=\d+ index=\d+ /)
  })
})
