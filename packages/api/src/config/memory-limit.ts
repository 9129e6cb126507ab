import { totalmem } from 'node:os'
import { ConfigError } from './errors.ts'

/** The memory for which the full default budgets are sized. */
const FULL_BUDGETS_BYTES = 4 * 2 ** 30

/** Budgets get no smaller than this fraction, so that they still hold the largest transaction of a default channel. */
const MIN_SCALE = 1 / 8

/**
 * Returns the bytes of memory that this process may use: the least of the machine's memory, the limit of its container, and the
 * environment variable HEDDLE_MEMORY_LIMIT.
 *
 * @throws ConfigError CONFIG_INVALID if the variable is not a size
 */
export function memoryLimit(): number {
  const system = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
  const given = process.env.HEDDLE_MEMORY_LIMIT
  if (!given) return system
  const [, amount, unit] = /^(\d+(?:\.\d+)?) ?([MG])iB?$/.exec(given) ?? []
  if (!(Number(amount) > 0)) {
    const problem = { path: 'HEDDLE_MEMORY_LIMIT', message: `expected a size such as 768MiB or 2GiB, but found '${given}'` }
    throw new ConfigError('CONFIG_INVALID', `${problem.path}: ${problem.message}`, { problems: [problem] })
  }
  return Math.min(system, Number(amount) * (unit === 'M' ? 2 ** 20 : 2 ** 30))
}

/**
 * Returns a default budget, in bytes or slots, for the memory that this process may use.
 *
 * @param full the budget with 4 GiB or more. With less memory it shrinks in proportion, down to an eighth.
 * @throws ConfigError CONFIG_INVALID if the environment variable HEDDLE_MEMORY_LIMIT is not a size
 */
export function scaledToMemory(full: number): number {
  return Math.ceil(full * Math.min(1, Math.max(MIN_SCALE, memoryLimit() / FULL_BUDGETS_BYTES)))
}
