import { MessageChannel, type MessagePort, Worker, type WorkerOptions } from 'node:worker_threads'
import { MAX_WORKER_REPLACEMENTS } from './limits.ts'
import type { KeyMessage, RingBuffers, ThreadData } from './ring.ts'

/** Creates a worker. Tests substitute their own. */
export type SpawnThread = (url: URL, options: WorkerOptions) => Worker

interface Member {
  readonly worker: Worker
  readonly keys: MessagePort
}

/** The workers of a pool. They start and stop together, and a dead one is replaced. */
export class WorkerGroup {
  private readonly members = new Map<number, Member>()
  private readonly buffers: RingBuffers
  private readonly spawn: SpawnThread
  private readonly onLost: (thread: number, reason: unknown) => void
  readonly #keys: KeyMessage[] = []
  private replacements = 0
  private closing = false
  private keepsAlive = false

  /** `onLost` is called when a worker has died and can no longer claim jobs. */
  constructor(buffers: RingBuffers, onLost: (thread: number, reason: unknown) => void, spawn?: SpawnThread) {
    this.buffers = buffers
    this.onLost = onLost
    this.spawn = spawn ?? ((url, options) => new Worker(url, options))
  }

  get size(): number {
    return this.members.size
  }

  start(threads: number): void {
    for (let thread = 0; thread < threads; thread++) this.startOne(thread)
  }

  private startOne(thread: number): void {
    const { port1, port2 } = new MessageChannel()
    const workerData: ThreadData = { buffers: this.buffers, thread, keys: port2 }
    let worker: Worker
    try {
      // In a CommonJS bundle this module has no URL, so no workers can be started.
      const url = new URL(import.meta.url.endsWith('.ts') ? './worker.ts' : './worker.js', import.meta.url)
      worker = this.spawn(url, { workerData, transferList: [port2], execArgv: [], name: 'heddle-signatures' })
    } catch (error) {
      this.onWorkerLost(thread, error)
      return
    }
    port1.unref()
    if (!this.keepsAlive) worker.unref()
    for (const key of this.#keys) port1.postMessage(key)
    this.members.set(thread, { worker, keys: port1 })
    let reason: unknown
    worker.on('error', (error) => {
      reason = error
    })
    worker.on('exit', (code) => {
      port1.close()
      this.members.delete(thread)
      if (!this.closing) this.onWorkerLost(thread, reason ?? new Error(`the worker exited with code ${code}`))
    })
  }

  private onWorkerLost(thread: number, reason: unknown): void {
    this.onLost(thread, reason)
    if (this.replacements++ < MAX_WORKER_REPLACEMENTS) this.startOne(thread)
  }

  /** Sends a private key to every worker, including those that start later. */
  addKey(key: KeyMessage): void {
    this.#keys.push(key)
    for (const { keys } of this.members.values()) keys.postMessage(key)
  }

  /** Sets whether the workers keep the process alive. They must while a caller is waiting for a job. */
  keepAlive(enabled: boolean): void {
    // A terminating worker keeps the process alive until it has exited.
    if (this.keepsAlive === enabled || this.closing) return
    this.keepsAlive = enabled
    for (const { worker } of this.members.values()) {
      if (enabled) worker.ref()
      else worker.unref()
    }
  }

  /** Resolves when all workers have exited. The caller must have set STOP and woken them. */
  async close(): Promise<void> {
    this.closing = true
    await Promise.all([...this.members.values()].map(({ worker }) => worker.terminate()))
    this.members.clear()
  }
}
