import { availableParallelism } from 'node:os'
import { memoryLimit } from '@heddle/api/internal/config/memory-limit'

/** One thread prepares all jobs, and does about 40% of a peer's work, so it cannot keep more workers busy even in a burst. */
const MAX_THREADS = 8
/** A worker takes about 15 MiB, so all of them take 6% of the memory at most. */
const BYTES_PER_THREAD = 256 << 20

/** Returns the number of signature workers that suits this process. A container without a CPU limit sees all processors of its host. */
export function defaultThreadCount(processors = availableParallelism(), memoryBytes = memoryLimit()): number {
  return Math.min(processors - 1, MAX_THREADS, Math.floor(memoryBytes / BYTES_PER_THREAD))
}
