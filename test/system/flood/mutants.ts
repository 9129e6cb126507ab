import type { Mutant } from '@heddle/testkit/simulator'

/** Each mutant disables one defense against floods. */
export const MUTANTS: readonly Mutant[] = []
