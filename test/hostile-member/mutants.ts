import type { ScenarioMutant } from '../../packages/testkit/sim/scenarios.ts'
import type { Plan } from './plan.ts'

const core = 'packages/core/src'

/** Each mutant disables one defense against a hostile member. */
export const MUTANTS: readonly ScenarioMutant<Plan>[] = [
  {
    name: "the transport guesses a caller's MSP from the lists of nodes",
    file: `${core}/adapters/transport/msp-admission.ts`,
    find: 'claim.node === undefined ? claim.mspId : nodes[0]?.mspId',
    replace: 'nodes[0]?.mspId',
    isExposedBy: ({ attacks }) => attacks.includes('claimIdentities'),
  },
]
