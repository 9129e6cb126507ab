import { GCProfiler, getHeapStatistics } from 'node:v8'
import { garbageCollector } from '@heddle/api/internal/environment/garbage-collector'
import { overload } from '@heddle/api/internal/transport/overload'
import { pacedReads } from '@heddle/api/internal/transport/paced-reads'
import { silentLogger } from '@heddle/api/utilities'
import { createNetwork, MemoryMetrics } from '@heddle/sdk'
import { afterEach, expect, it, vi } from 'vitest'
import { monitorOverload } from './overload-monitor.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

/** Returns a function that lets time pass in turns of the event loop, and returns the pressure from delay. */
function fakeLoop(): (turns: number, turnMs: number, run?: () => void) => number {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  let now = performance.now()
  vi.spyOn(performance, 'now').mockImplementation(() => now)
  return (turns, turnMs, run = () => void vi.advanceTimersToNextTimer()) => {
    for (let i = 0; i < turns; i++) {
      now += turnMs
      run()
    }
    return overload.pressure.delay
  }
}

it('ignores one long pause, rises with lasting delay, and recovers', () => {
  const pass = fakeLoop()
  using _ = monitorOverload(silentLogger, new MemoryMetrics())
  expect([pass(1, 60_000), pass(100, 60)]).toEqual([0, 0])
  expect(pass(5, 200)).toBeCloseTo(0.5)
  expect([pass(100, 200), pass(201, 50)]).toEqual([2, 0])
})

it('notices delay while a flood keeps its timer from running', () => {
  const pass = fakeLoop()
  using _ = monitorOverload(silentLogger, new MemoryMetrics())
  expect(pass(3_000, 1, () => overload.monitor!.poll())).toBe(2)
})

it('sheds only anonymous callers for reads that keep waiting while the timers are on time', () => {
  const pass = fakeLoop()
  using _ = monitorOverload(silentLogger, new MemoryMetrics())
  vi.spyOn(pacedReads, 'hasBacklog', 'get').mockReturnValue(true)
  expect([pass(5, 50), pass(500, 50)]).toEqual([0, 1])
})

it('reports and logs a process that is too large for its limit, until it is stopped', () => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '8MiB')
  const [metrics, warn] = [new MemoryMetrics(), vi.fn()]
  {
    using _ = monitorOverload({ ...silentLogger, warn }, metrics)
    expect(metrics.value('heddle_overload_pressure', { node: '', resource: 'memory' })).toBe(2)
    expect(warn).toHaveBeenCalledOnce()
  }
  expect(overload.pressure.memory).toBe(0)
})

it('keeps the highest pressure only while the process grows', () => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '8MiB')
  const pass = fakeLoop()
  using _ = monitorOverload(silentLogger, new MemoryMetrics())
  for (let i = 0; i < 10 && overload.pressure.memory === 2; i++) pass(1, 6_000)
  expect(overload.pressure.memory).toBe(1.9)
  const grown: Buffer[] = []
  while (grown.length < 32 && overload.pressure.memory < 2) {
    grown.push(Buffer.alloc(64 << 20, 1))
    pass(1, 50)
  }
  expect(overload.pressure.memory).toBe(2)
})

it('collects garbage once when buffers have grown much, however much memory is left', () => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '1024GiB')
  const pass = fakeLoop()
  for (let i = 0; i < 2; i++) garbageCollector()!()
  using _ = monitorOverload(silentLogger, new MemoryMetrics())
  const collects = (): boolean => {
    const profiler = new GCProfiler()
    profiler.start()
    pass(1, 50)
    return profiler.stop().statistics.some(({ gcType }) => gcType === 'MarkSweepCompact')
  }
  expect(collects()).toBe(false)
  const buffer = Buffer.allocUnsafeSlow((300 << 20) + 2 * getHeapStatistics().used_heap_size)
  expect([collects(), collects(), buffer.length > 0]).toEqual([true, false, true])
})

it('measures a program that serves others, until its last network has stopped', async () => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '8MiB')
  const start = () => createNetwork({ organizations: ['Org1'], operations: { port: 0 }, log: { level: 'silent' } })
  {
    await using second = await start()
    await (await start()).stop()
    const metrics = await (await fetch(`${second.operationsUrl}/metrics`)).text()
    expect(metrics).toMatch(/^heddle_overload_pressure\{.*resource="memory".*\} [12]/m)
    expect(metrics).toMatch(/^heddle_log_dropped_lines_total\{.*\} 0$/m)
    expect(overload.monitor).toBeDefined()
  }
  expect([overload.monitor, overload.pressure.memory]).toEqual([undefined, 0])
})

it('does not measure a test whose network is in memory and has no listeners', async () => {
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '8MiB')
  await using _ = await createNetwork({ organizations: ['Org1'] })
  expect([overload.monitor, overload.pressure.memory]).toEqual([undefined, 0])
})
