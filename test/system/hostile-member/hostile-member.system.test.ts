// @module-tag extended
// `npm run sim -- --scenario hostile-member --seed N` replays a seed with a log of its steps.
import { describe, expect, it } from 'vitest'
import { mutantProcess } from '../../../packages/testkit/sim/mutations.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { once } from '../support/once.ts'
import { isFull, seedRange } from '../support/settings.ts'
import { SEEDS_FOR_ALL_ATTACKS } from './plan.ts'
import scenario from './scenario.ts'

const SIM = new URL('../../../packages/testkit/sim/main.ts', import.meta.url)

// The scenario limits the time of each seed, and reports the step that hangs.
describe('one organization attacks the others with all of its keys', { timeout: 0 }, () => {
  const runs = seedRange(isFull ? 200 : SEEDS_FOR_ALL_ATTACKS).map((seed) => {
    const run = once(() => scenario.run(scenario.planOf(seed), mutantProcess()))
    it.concurrent(`seed ${seed}`, async ({ expect }) => expect((await run()).violations).toEqual([]))
    return run
  })

  it('the seeds reach each event often enough', async () => {
    const counts: Record<string, number>[] = []
    for (const run of runs) counts.push((await run()).counts)
    for (const [event, minimum] of Object.entries(scenario.minimum(runs.length)))
      expect
        .soft(
          counts.reduce((sum, each) => sum + (each[event] ?? 0), 0),
          event,
        )
        .toBeGreaterThanOrEqual(minimum)
  })

  if (isFull)
    for (const { name } of scenario.mutants)
      it.concurrent(`the mutant ${name} is detected`, async () => {
        await Child.node('the simulator', SIM, ['--scenario', 'hostile-member', '--mutations', '--only', name]).output()
      })
})
