import { generateKeyPairSync, sign, verify } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { GCProfiler, getHeapStatistics } from 'node:v8'

/** What a piece of work has used. */
export interface Usage {
  /** The CPU time of all threads, for the orderer and the peer together. */
  readonly cpuMs: number
  /** How far the heap grew, measured after each garbage collection. */
  readonly heapMiB: number
  /** The longest time for which the event loop was blocked, in CPU time. */
  readonly stallMs: number
}

/** The time that `referenceWork` takes on the machine for which the costs were chosen. */
const REFERENCE_MS = 30

function cpuMs(usage: NodeJS.CpuUsage = process.cpuUsage()): number {
  return (usage.user + usage.system) / 1000
}

export async function metered<T>(work: () => Promise<T>): Promise<Usage & { readonly result: T }> {
  const profiler = new GCProfiler()
  const heapBefore = getHeapStatistics().used_heap_size
  let [tick, stallMs] = [cpuMs(process.threadCpuUsage()), 0]
  const onTick = (): void => {
    const now = cpuMs(process.threadCpuUsage())
    stallMs = Math.max(stallMs, now - tick)
    tick = now
  }
  const timer = setInterval(onTick, 5)
  profiler.start()
  const started = cpuMs()
  try {
    const result = await work()
    onTick()
    const used = cpuMs() - started
    const collections = profiler.stop().statistics.map(({ afterGC }) => afterGC.heapStatistics.usedHeapSize)
    const peak = collections.length > 0 ? collections.reduce((a, b) => Math.max(a, b)) : getHeapStatistics().used_heap_size
    return { result, cpuMs: used, heapMiB: Math.max(0, peak - heapBefore) / 2 ** 20, stallMs }
  } finally {
    clearInterval(timer)
  }
}

/** Waits, for at most a few seconds, until background work such as a compaction has ended, which the next measurement would include. */
export async function idle(): Promise<void> {
  for (let left = 300, before = 0; left > 0 && cpuMs() - before > 2; left--) {
    before = cpuMs()
    await sleep(10)
  }
}

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const signature = sign('sha256', Buffer.alloc(0), privateKey)

/** A fixed mix of what a peer does: allocating, hashing strings, sorting and verifying. */
function referenceWork(): void {
  const map = new Map<string, object>()
  for (let i = 0; i < 30_000; i++) map.set(Math.imul(i, 0x9e3779b1).toString(36), { i })
  const first = [...map.keys()].sort()[0]!
  for (let i = 0; i < 50; i++) verify('sha256', Buffer.from(first), publicKey, signature)
}

/** Returns how many times slower this machine is right now than the reference machine, and at least 1. */
export function slowdown(): number {
  const times = [0, 1, 2].map(() => {
    const started = cpuMs(process.threadCpuUsage())
    referenceWork()
    return cpuMs(process.threadCpuUsage()) - started
  })
  return Math.max(1, times.sort((a, b) => a - b)[1]! / REFERENCE_MS)
}
