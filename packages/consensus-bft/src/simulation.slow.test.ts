import { describe, expect, it } from 'vitest'
import { CoreSimulation } from '../test/support/core-simulation.fixture.ts'

const SEEDS = Number(process.env.BFT_SEEDS ?? 12)

describe('cores among liars', () => {
  it.each([4, 5, 7])(
    '%i consenters seal one value per height and make progress once the network heals',
    (size) => {
      const total = { laterRounds: 0, reproposals: 0, crashes: 0, equivocations: 0 }
      for (let seed = 0; seed < SEEDS; seed++) {
        const simulation = new CoreSimulation(seed, size)
        expect(() => simulation.run(250 * size * size), `seed ${seed}`).not.toThrow()
        for (const key of Object.keys(total) as (keyof typeof total)[]) total[key] += simulation.coverage[key]
      }
      for (const [name, count] of Object.entries(total)) expect(count, name).toBeGreaterThan(SEEDS)
    },
    600_000,
  )
})
