// The environment variables that system tests read. test/README.md describes them.
import { randomInt } from 'node:crypto'
import { beforeEach } from 'vitest'

/** Selects the long forms. */
export const isFull: boolean = process.env.HEDDLE_TEST_FULL === '1'

/** Keeps data folders and logs for inspection. */
export const keepsFolders: boolean = process.env.HEDDLE_TEST_KEEP === '1'

/**
 * Returns the number in a variable.
 *
 * @throws RangeError unless it is above 0
 */
export function positiveNumber(variable: string, otherwise: number): number {
  const value = Number(process.env[variable] ?? otherwise)
  if (Number.isFinite(value) && value > 0) return value
  throw new RangeError(`${variable} must be a number above 0, not ${process.env[variable]}`)
}

/** Returns the seed of a suite's faults, and adds it to the report of each test. The exact timing still depends on the machine. */
export function suiteSeed(): string {
  const seed = process.env.HEDDLE_TEST_SEED ?? String(randomInt(2 ** 32))
  beforeEach(async ({ annotate }) => {
    await annotate(`HEDDLE_TEST_SEED=${seed}`)
  })
  return seed
}

/** Returns the seeds of a suite that has one test per seed: by default, the first `count`. */
export function seedRange(count: number): number[] {
  const range = process.env.HEDDLE_TEST_SEEDS ?? `0..${count}`
  const [from = 0, to = 0] = /^(\d+)\.\.(\d+)$/.exec(range)?.slice(1).map(Number) ?? []
  if (to <= from) throw new RangeError(`HEDDLE_TEST_SEEDS must be A..B with A < B, not ${range}`)
  return Array.from({ length: to - from }, (_, i) => from + i)
}
