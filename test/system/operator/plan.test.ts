import { expect, it } from 'vitest'
import { shrink } from '../../../packages/testkit/sim/scenarios.ts'
import { PAIRS, type Plan, planOf } from './plan.ts'
import scenario from './scenario.ts'

it('starts the plans of consecutive seeds with every ordered pair of operations', () => {
  const pairs = Array.from({ length: PAIRS.length }, (_, i) => planOf(100 + i).steps).map(
    ([a, b]) => `${a!.operation} ${b!.operation}`,
  )
  expect(new Set(pairs).size).toBe(PAIRS.length)
})

it('shrinks a failing plan to the steps that it needs', async () => {
  const plan = planOf(3)
  const needed = [plan.steps[1]!.seed, plan.steps[4]!.seed]
  const run = async ({ steps }: Plan) => {
    const fails = needed.every((seed) => steps.some((step) => step.seed === seed))
    return { counts: {}, violations: [{ checker: fails ? 'fork' : 'another', message: '' }] }
  }
  const shortest = await shrink({ ...scenario, run }, plan, 'fork', () => {})
  expect(shortest!.steps).toMatchObject(needed.map((seed) => ({ seed, crash: false })))
})
