import type { Readable } from 'node:stream'
import { Worker } from 'node:worker_threads'
import { forEachLine } from './console-lines.ts'
import type { IsolateKind } from './isolate.ts'
import { IS_BLOCKED } from './protocol.ts'
import { threadOptions } from './thread-options.ts'

const MEGABYTE = 1024 * 1024

/**
 * The factor by which V8's heap limit is set above the configured one. V8 terminates the entire process when a single
 * allocation jumps past its limit, as that of a growing Map does, so the configured limit is enforced from outside the
 * thread.
 */
const HARD_LIMIT_FACTOR = 4

/** This much of the buffers does not count against the limit, because it may be garbage that the thread has yet to collect. */
const UNCOLLECTED_MB = 64

/** Worker threads of the peer's process. */
export const THREADS: IsolateKind = {
  name: 'worker',
  start(setup, memoryLimit, events) {
    const file = import.meta.url.endsWith('.ts') ? './worker.ts' : './worker.js'
    const worker = new Worker(new URL(file, import.meta.url), {
      ...threadOptions(`chaincode ${setup.name}`),
      workerData: setup,
      stdout: true,
      stderr: true,
      resourceLimits: { maxOldGenerationSizeMb: memoryLimit * HARD_LIMIT_FACTOR, maxYoungGenerationSizeMb: 16 },
    })
    for (const stream of [worker.stdout, worker.stderr]) {
      unrefStream(stream)
      forEachLine(stream, events.line)
    }
    let cause: unknown
    worker.on('message', events.message)
    worker.on('error', (error) => {
      cause = error
    })
    worker.on('exit', (code) => events.exit(code, cause))
    return {
      hasReportedProgress: true,
      post: (messages) => worker.postMessage(messages),
      unblock() {
        Atomics.store(setup.progress, IS_BLOCKED, 0)
        Atomics.notify(setup.progress, IS_BLOCKED)
      },
      // Buffers are outside the heap, and V8 does not limit them. The limit applies to each separately.
      async usedMegabytes() {
        const { used_heap_size: heap, external_memory: buffers } = await worker.getHeapStatistics()
        return Math.max(heap / MEGABYTE, buffers / MEGABYTE - UNCOLLECTED_MB)
      },
      keepAlive: (isKept) => (isKept ? worker.ref() : worker.unref()),
      terminate: () => worker.terminate(),
    }
  },
}

/**
 * Stops a thread's output stream from keeping the process alive, which it does in spite of `unref` unless Node itself
 * reads it. This sets the flag that Node uses for that case (nodejs/node, lib/internal/worker/io.js).
 */
function unrefStream(stream: Readable): void {
  const flag = Object.getOwnPropertySymbols(stream).find(({ description }) => description === 'kIncrementsPortRef')
  if (flag !== undefined) Reflect.set(stream, flag, false)
}
