// The mutants of the system suite match source text. This runs with `npm test`, so that an edit that breaks one fails early.
import { expect, it } from 'vitest'
import { MUTANTS as COST_MUTANTS, STATE_MUTANTS } from '../../packages/sdk/test/fuzz/cost/mutants.ts'
import { checkMutant } from '../../packages/testkit/sim/mutations.ts'
import { MUTANTS as FLOOD_MUTANTS } from './flood/mutants.ts'
import hostileMember from './hostile-member/scenario.ts'
import operator from './operator/scenario.ts'

it('every mutant still applies to the code', () => {
  for (const mutant of [...COST_MUTANTS, ...STATE_MUTANTS, ...FLOOD_MUTANTS, ...hostileMember.mutants, ...operator.mutants])
    expect.soft(() => checkMutant(mutant)).not.toThrow()
})
