import { expect, it } from 'vitest'
import { defaultThreadCount } from './thread-count.ts'

it.each([
  { processors: 1, mib: 8_192, threads: 0 },
  { processors: 4, mib: 8_192, threads: 3 },
  { processors: 192, mib: 65_536, threads: 8 },
  { processors: 64, mib: 1_024, threads: 4 },
  { processors: 64, mib: 200, threads: 0 },
])('starts $threads workers with $processors processors and $mib MiB', ({ processors, mib, threads }) => {
  expect(defaultThreadCount(processors, mib * 2 ** 20)).toBe(threads)
})
