// `npm run sim -- --scenario hostile-member`: one organization uses all of its keys against the others. Each seed runs in its own process.
import type { Scenario } from '../../../packages/testkit/sim/scenarios.ts'
import { runInChild } from '../support/scenario-process.ts'
import { MUTANTS } from './mutants.ts'
import { ATTACKS, ORDERINGS, type Plan, planOf } from './plan.ts'

/** About three times what the nodes of a seed need, and far less than a request without a budget takes. */
const HEAP_MIB = 768

const scenario: Scenario<Plan> = {
  planOf,
  mutants: MUTANTS,

  minimum(seeds) {
    const often = ['honest commits', 'revocations', 'removals'].map((what) => [what, seeds])
    // An attack is in about a quarter of the plans. Few seeds prove nothing about the rarer events.
    const rare = [
      ...ORDERINGS,
      ...Object.keys(ATTACKS),
      'gossip',
      'restarts',
      'foreign roots committed',
      'foreign nodes committed',
      'padding committed',
      'padding refused',
      'update during removal committed',
      'unauthorized update refused',
      'forged block refused',
      'transport call answered',
      'transport call refused',
      'unread responses',
      'waiting stream',
      'waiting stream refused',
    ].map((what) => [what, Math.floor(seeds / 20)])
    return Object.fromEntries([...often, ...rare])
  },

  run: (plan, options) =>
    runInChild(new URL('./run-plan.ts', import.meta.url), plan, options, {
      execArgv: ['--expose-gc', `--max-old-space-size=${HEAP_MIB}`],
      counts: { [plan.ordering]: 1, [plan.dissemination]: 1 },
      isCounted: (step) => step in ATTACKS,
    }),
}

export default scenario
