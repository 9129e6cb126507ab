// A mutant replaces source text, so rewording a line can detach it. The searches that use the mutants run only with --full.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Mutant } from '@heddle/testkit/simulator'
import { expect, it } from 'vitest'
import { MUTANTS as COST_MUTANTS, STATE_MUTANTS } from '../../../packages/sdk/test/fuzz/cost/mutants.ts'
import { checkMutant } from '../../../packages/testkit/sim/mutations.ts'
import { filesBelow, root } from '../../source-tree.ts'
import { MUTANTS as FLOOD_MUTANTS } from '../flood/mutants.ts'
import hostileMember from '../hostile-member/scenario.ts'
import operator from '../operator/scenario.ts'

it('every mutant still applies to the code', async () => {
  const lists = filesBelow('packages').filter((file) => file.endsWith('/sim/mutants.ts'))
  expect(lists.length).toBeGreaterThan(0)
  const mutants: Mutant[] = [...COST_MUTANTS, ...STATE_MUTANTS, ...FLOOD_MUTANTS, ...hostileMember.mutants, ...operator.mutants]
  for (const list of lists) mutants.push(...(await import(pathToFileURL(join(root, list)).href)).mutants)
  for (const mutant of mutants) expect.soft(() => checkMutant(mutant)).not.toThrow()
})
