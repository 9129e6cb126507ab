import { describe, expect, it } from 'vitest'
import { draw, Scenario } from '../../test/support/core/sim-scenario.fixture.ts'
import { type Coverage, noCoverage, seeded } from '../../test/support/core/sim-world.fixture.ts'

const SEEDS = 400
const FIRST_SEED = Number(process.env.HEDDLE_TEST_SEED ?? 0)

/** The minimum coverage over all seeds. Without it, finding no violation would prove nothing. */
const MINIMUM: Partial<Coverage> = {
  elections: 3000,
  leaders: 1500,
  truncations: 100,
  installs: 400,
  changes: 800,
  joint: 700,
  crashes: 3000,
  unsyncedLost: 150,
  wipes: 200,
  partitions: 3000,
  transfers: 600,
  blocks: 100_000,
  disowned: 50,
  restoreBackup: 100,
}

describe('a random network', () => {
  it('stays safe under message loss, crashes, partitions, lost disks and membership changes, and converges when healed', () => {
    const coverage = noCoverage()
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      const drawn = draw(seed, seeded(seed ^ 0x5eed))
      const details = JSON.stringify(drawn)
      try {
        new Scenario(drawn, coverage).run()
      } catch (error) {
        throw new Error(`seed ${seed} failed: ${(error as Error).message}\n${details}`, { cause: error })
      }
    }
    for (const [name, least] of Object.entries(MINIMUM))
      expect(coverage[name as keyof Coverage], name).toBeGreaterThanOrEqual(least)
    // An initial member that loses its disk during bootstrap can prevent the cluster from forming, but rarely does.
    expect(coverage.failedBootstraps).toBeLessThan(SEEDS / 50)
  })

  it('is deterministic for a given seed', () => {
    const first = noCoverage()
    const second = noCoverage()
    for (const coverage of [first, second]) new Scenario(draw(7, seeded(7)), coverage).run()
    expect(first).toEqual(second)
    expect(first.messages).toBeGreaterThan(100)
  })
})
