// `npm run sim -- --scenario operator`: a random operator administers a network under load, while nodes and commands are killed.
import type { Scenario } from '../../../packages/testkit/sim/scenarios.ts'
import { runInChild } from '../support/scenario-process.ts'
import { MUTANTS } from './mutants.ts'
import { OPERATION_NAMES, PAIRS, type Plan, planOf, simpler } from './plan.ts'

const scenario: Scenario<Plan> = {
  planOf,
  simpler,
  mutants: MUTANTS,

  minimum(seeds) {
    const often = ['commits', 'settled'].map((what) => [what, seeds])
    // An operation is in a quarter of the plans, and may be refused in the state that it finds.
    const rare = [...OPERATION_NAMES, 'solo', 'raft', 'bft', 'crashes', 'refused'].map((what) => [what, Math.floor(seeds / 30)])
    const remedies = ['start', 'abort', 'recover', 'readmit', 'set aside'].map((what) => [
      `remedy: ${what}`,
      Math.floor(seeds / 200),
    ])
    const pairs = seeds < PAIRS ? [] : OPERATION_NAMES.flatMap((a) => OPERATION_NAMES.map((b) => [`${a}, ${b}`, 1]))
    return Object.fromEntries([...often, ...rare, ...remedies, ...pairs])
  },

  run: (plan, options) =>
    runInChild(new URL('./run-plan.ts', import.meta.url), plan, options, { counts: { [plan.ordering]: 1 } }),
}

export default scenario
