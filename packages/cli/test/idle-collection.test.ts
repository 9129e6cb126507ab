import process from 'node:process'
import type { Logger } from '@heddle/api/utilities'
import { afterEach, expect, it, vi } from 'vitest'
import { shrinkHeapWhenIdle } from '../src/network/idle-collection.ts'

const MIB = 1024 * 1024

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

it('collects after the start and after each burst, and only when the process is idle and its heap is small', () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  const debug = vi.fn()
  shrinkHeapWhenIdle({ debug } as unknown as Logger)
  const usage = process.memoryUsage()
  const collectionsAfterMinute = (utilization: number, heapMiB: number): number => {
    vi.spyOn(performance, 'eventLoopUtilization').mockReturnValue({ idle: 0, active: 0, utilization })
    vi.spyOn(process, 'memoryUsage').mockReturnValue({ ...usage, heapUsed: heapMiB * MIB })
    vi.advanceTimersByTime(60_000)
    return debug.mock.calls.length
  }

  expect(collectionsAfterMinute(0.2, 40)).toBe(0)
  expect(collectionsAfterMinute(0.005, 500)).toBe(0)
  expect(collectionsAfterMinute(0.005, 40)).toBe(1)
  // Light traffic must not be interrupted again and again.
  expect([0.2, 0.005].map((utilization) => collectionsAfterMinute(utilization, 40))).toEqual([1, 1])
  expect([0.9, 0.2, 0.005, 0.005].map((utilization) => collectionsAfterMinute(utilization, 40))).toEqual([1, 1, 2, 2])
})
