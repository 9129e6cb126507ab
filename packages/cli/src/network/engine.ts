import process from 'node:process'
import { setFlagsFromString } from 'node:v8'

/**
 * Node 24 lets the young generation grow to 128 MiB. The objects of in-flight transactions outlive it at either size, so
 * a quarter of that costs a node little CPU time. V8 reads this flag only when the process starts.
 */
const SEMI_SPACE = '--max-semi-space-size=16'

const FLAGS = [
  // Much of a node's memory is outside the V8 heap. Unless it counts toward the heap limit, every 64 MB of it triggers a
  // full collection.
  '--external-memory-accounted-in-global-limit',
  // By default the old generation may grow to four times its live objects before it is collected. When memory is short, the overload
  // monitor collects earlier.
  '--heap-growing-percent=150',
  // Most code runs once per transaction, and Maglev compiles it well enough. At the default of 3,000 calls, TurboFan
  // would compile all of it again just when a new node is slowest.
  '--invocation-count-for-turbofan=30000',
]

/** Heaps are sized when their thread starts, so this affects only workers, which keep little alive. */
const WORKER_SEMI_SPACE = '--max-semi-space-size=4'

/**
 * Once a large buffer has been freed, glibc by default takes buffers of up to 32 MiB from heaps that it can rarely shrink (mallopt(3)). A
 * few large blocks then leave a peer at twice the size that it needs. With fixed thresholds, large buffers go back to the system.
 * A lower threshold would also map and fault in the pages of every ordinary block and of zstd's tables, which takes 3% of a node's CPU time.
 */
const ALLOCATOR = { MALLOC_MMAP_THRESHOLD_: `${1024 * 1024}`, MALLOC_TRIM_THRESHOLD_: `${8 * 1024 * 1024}` }

/** Node takes this locale as `en-US`. */
const LOCALE = 'C.UTF-8'

const isNode24OrLater = (): boolean => Number.parseInt(process.versions.node, 10) >= 24

/** Returns whether the user has set a flag, on the command line or in NODE_OPTIONS. */
function isGiven(flag: string): boolean {
  const given = [...process.execArgv, process.env.NODE_OPTIONS ?? ''].join(' ').replaceAll('_', '-')
  return given.includes(flag.slice('--'.length).split('=')[0]!)
}

/** Tunes V8 for a process that runs nodes, as far as that is possible after its start. */
export function setUpEngine(): void {
  if (!isNode24OrLater()) return
  for (const flag of FLAGS) if (!isGiven(flag)) setFlagsFromString(flag)
  if (process.execArgv.includes(SEMI_SPACE) || !isGiven(SEMI_SPACE)) setFlagsFromString(WORKER_SEMI_SPACE)
  // The first detached buffer makes V8 discard all optimized code that uses buffers. Packing a block file would do that under load.
  new ArrayBuffer(0).transfer()
}

/**
 * Gives this process the time zone and locale of Fabric's chaincode containers, because chaincode may run in it or in its threads. Node
 * reads the locale and the settings for memory only at its start, so this may replace the process by a new one. The process ID
 * and the standard streams stay the same.
 *
 * @param wantsSmallerHeap whether the young generation should shrink too, and the allocator return what is freed
 * @returns whether the locale is right. Windows takes it from the user's settings.
 */
export function setUpProcess(wantsSmallerHeap: boolean): boolean {
  const { execPath, execArgv, argv, env } = process
  const isLocaleRight = new Intl.Collator().resolvedOptions().locale === 'en-US'
  const flags = wantsSmallerHeap && isNode24OrLater() && !isGiven(SEMI_SPACE) ? [SEMI_SPACE] : []
  const tunesAllocator = wantsSmallerHeap && process.platform === 'linux' && env.MALLOC_MMAP_THRESHOLD_ === undefined
  const needsRestart = flags.length > 0 || tunesAllocator || (!isLocaleRight && env.LC_ALL !== LOCALE)
  env.TZ = 'UTC'
  if (!isLocaleRight) env.LC_ALL = LOCALE
  // An IPC channel would not survive, and the permission model may forbid the call.
  const isPossible = process.platform !== 'win32' && process.send === undefined && process.permission === undefined
  if (needsRestart && isPossible)
    process.execve?.(execPath, [execPath, ...flags, ...execArgv, ...argv.slice(1)], { ...(tunesAllocator && ALLOCATOR), ...env })
  return isLocaleRight
}
