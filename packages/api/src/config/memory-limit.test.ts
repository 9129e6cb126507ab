import { totalmem } from 'node:os'
import { afterEach, expect, it, vi } from 'vitest'
import { memoryLimit, scaledToMemory } from './memory-limit.ts'

const MIB = 2 ** 20

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

it.each([
  [0, '', totalmem()],
  [2 ** 64, '', totalmem()],
  [1024 * MIB, '', 1024 * MIB],
  [1024 * MIB, '1.5GiB', 1024 * MIB],
  [1024 * MIB, '768Mi', 768 * MIB],
])("takes the least of the machine, a container of %d bytes and the variable '%s'", (container, variable, expected) => {
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(container)
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', variable)
  expect(memoryLimit()).toBe(expected)
})

it.each([
  ['1GiB', 200],
  ['0.5GiB', 100],
  ['64MiB', 100],
])('scales a budget of 800 in %s to %d', (variable, expected) => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', variable)
  expect(scaledToMemory(800)).toBe(expected)
})

it.each(['1024', '0GiB', '1GB', 'much'])("refuses the limit '%s'", (variable) => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', variable)
  expect(memoryLimit).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }))
})
