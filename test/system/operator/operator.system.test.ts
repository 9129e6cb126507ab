import { describe, it } from 'vitest'
import { mutantProcess } from '../../../packages/testkit/sim/mutations.ts'
import { shrink } from '../../../packages/testkit/sim/scenarios.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { isFull, seedRange } from '../support/settings.ts'
import scenario from './scenario.ts'

const SIM = new URL('../../../packages/testkit/sim/main.ts', import.meta.url)

// The scenario limits the time of each seed, and reports the step that hangs.
describe('a random operator administers a network under load', { timeout: 0 }, () => {
  for (const seed of seedRange(isFull ? 500 : 3))
    it.concurrent(`seed ${seed}`, { tags: seed > 0 ? ['extended'] : [] }, async ({ expect }) => {
      const plan = scenario.planOf(seed)
      const { violations } = await scenario.run(plan, mutantProcess())
      const shortest = violations[0] && (await shrink(scenario, plan, violations[0].checker, () => {}))
      expect(violations, JSON.stringify(shortest)).toEqual([])
    })

  if (isFull)
    for (const { name } of scenario.mutants)
      it.concurrent(`the mutant ${name} is detected`, async () => {
        await Child.node('the simulator', SIM, ['--scenario', 'operator', '--mutations', '--only', name]).output()
      })
})
