// Imported rather than global, so that a test with fake global timers does not stall the pool.
import { setImmediate } from 'node:timers'
import type { PrivateKey, PublicKey, SignaturePool, VerifyJob } from '@heddle/api/identity'
import { MAX_SIGNATURE_LENGTH } from '@heddle/api/internal/model/der-signature'
import type { Awaitable } from '@heddle/api/utilities'
import { poolProviders } from '../crypto/providers.ts'
import { InlineSignaturePool } from './inline-signature-pool.ts'
import { JobRing, RingJob } from './job-ring.ts'
import {
  BUSY_WINDOW_MS,
  MAIN_THREAD_JOBS_PER_TICK,
  MAX_INLINE_JOBS,
  MAX_PRIVATE_KEYS,
  START_WORKERS_AFTER_JOBS,
  START_WORKERS_GAP_MS,
} from './limits.ts'
import { SIGN, VERIFY } from './ring.ts'
import { defaultThreadCount } from './thread-count.ts'
import { type SpawnThread, WorkerGroup } from './worker-group.ts'

export interface SignaturePoolOptions {
  /**
   * The number of worker threads. Default: the number of processors minus one, but at most 8, and one for each 256 MiB that the process may
   * use. With 0, all work runs on the main thread.
   */
  readonly threads?: number
  /**
   * The maximum number of jobs in flight, a power of two. Default: 8,192. When the ring is full, the main thread runs
   * the next job.
   */
  readonly slots?: number
  /**
   * The memory for keys, signatures and messages in flight. Default: 16 MB. A message larger than a quarter of it is
   * handled on the main thread.
   */
  readonly bytes?: number
  /** Called when a worker dies or fails to start. The main thread takes over its jobs. */
  readonly onThreadLost?: (reason: unknown) => void
  readonly spawn?: SpawnThread
}

/** Collects the results of one call, and resolves when the last one arrives. */
class Batch<T> {
  readonly promise: Promise<readonly T[]>
  private readonly results: T[]
  private remaining: number
  private resolve!: (results: readonly T[]) => void
  private reject!: (error: unknown) => void

  constructor(size: number) {
    this.results = new Array<T>(size)
    this.remaining = size
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
    })
  }

  settle(index: number, result: T): void {
    this.results[index] = result
    if (--this.remaining === 0) this.resolve(this.results)
  }

  fail(error: unknown): void {
    this.reject(error)
  }
}

interface Counts {
  signatures: number
  verifications: number
}

class Verification extends RingJob {
  private readonly inline: InlineSignaturePool
  private readonly counts: Counts
  private readonly job: VerifyJob
  private readonly batch: Batch<boolean>
  private readonly index: number

  constructor(inline: InlineSignaturePool, counts: Counts, job: VerifyJob, batch: Batch<boolean>, index: number) {
    super()
    this.inline = inline
    this.counts = counts
    this.job = job
    this.batch = batch
    this.index = index
  }

  done(good: boolean): void {
    this.counts.verifications++
    this.batch.settle(this.index, good)
  }

  runOnMain(): void {
    let good: boolean
    try {
      good = this.inline.verify(this.job)
    } catch (error) {
      this.batch.fail(error)
      return
    }
    this.batch.settle(this.index, good)
  }
}

class Signing extends RingJob {
  private readonly inline: InlineSignaturePool
  private readonly counts: Counts
  readonly #key: PrivateKey
  private readonly message: Uint8Array
  private readonly resolve: (signature: Uint8Array) => void
  private readonly reject: (error: unknown) => void

  constructor(
    inline: InlineSignaturePool,
    counts: Counts,
    key: PrivateKey,
    message: Uint8Array,
    resolve: (signature: Uint8Array) => void,
    reject: (error: unknown) => void,
  ) {
    super()
    this.inline = inline
    this.counts = counts
    this.#key = key
    this.message = message
    this.resolve = resolve
    this.reject = reject
  }

  done(good: boolean, signature: () => Uint8Array): void {
    // A worker reports BAD for a signing job only if it could not sign.
    if (!good) {
      this.runOnMain()
      return
    }
    this.counts.signatures++
    this.resolve(signature())
  }

  runOnMain(): void {
    let signature: Uint8Array
    try {
      signature = this.inline.sign(this.#key, this.message)
    } catch (error) {
      this.reject(error)
      return
    }
    this.resolve(signature)
  }
}

/**
 * Signs and verifies on several cores, through a ring in shared memory. The main thread also runs up to eight jobs per
 * event loop iteration.
 *
 * Under light load jobs run inline, because waking a worker costs more. Workers start only under load, and keep the
 * process alive only while a caller is waiting. The main thread takes over the jobs of a dead worker.
 */
export class ThreadedSignaturePool implements SignaturePool {
  private readonly inline = new InlineSignaturePool()
  private readonly ring: JobRing
  private readonly workers: WorkerGroup
  private readonly threadCount: number
  private readonly keyIds = new WeakMap<PublicKey | PrivateKey, number>()
  private nextKey = 1
  private privateKeys = 0
  private jobsThisTick = 0
  private busyUntil = 0
  private queuedWhileBusy = 0
  private started = false
  private scheduled = false
  private watching = false
  private tickResetPending = false
  /** The operations that workers completed. */
  private readonly counts = { signatures: 0, verifications: 0 }

  constructor(options: SignaturePoolOptions = {}) {
    this.threadCount = options.threads ?? defaultThreadCount()
    this.ring = new JobRing(options.slots ?? 8192, options.bytes ?? 16 << 20, Math.max(1, this.threadCount))
    this.workers = new WorkerGroup(
      this.ring.buffers,
      (thread, reason) => {
        options.onThreadLost?.(reason)
        this.ring.handBack(thread)
        if (this.ring.outstanding > 0) this.schedule()
      },
      options.spawn,
    )
  }

  get work(): { readonly signatures: number; readonly verifications: number; readonly busyNanoseconds: number } {
    const { signatures, verifications, busyNanoseconds } = this.inline.work
    return {
      signatures: signatures + this.counts.signatures,
      verifications: verifications + this.counts.verifications,
      busyNanoseconds: busyNanoseconds + this.ring.threadNanoseconds,
    }
  }

  /** The number of running workers. */
  get threads(): number {
    return this.workers.size
  }

  /** The time that workers have spent signing and verifying, in nanoseconds. */
  get threadNanoseconds(): number {
    return this.ring.threadNanoseconds
  }

  verifyAll(jobs: readonly VerifyJob[]): Awaitable<readonly boolean[]> {
    if (jobs.length === 0 || this.shouldRunInline(jobs.length)) return this.inline.verifyAll(jobs)
    const batch = new Batch<boolean>(jobs.length)
    for (let i = 0; i < jobs.length; i++) this.enqueueVerify(jobs[i]!, batch, i)
    this.published()
    return batch.promise
  }

  verify(job: VerifyJob): Awaitable<boolean> {
    if (this.shouldRunInline(1)) return this.inline.verify(job)
    const batch = new Batch<boolean>(1)
    this.enqueueVerify(job, batch, 0)
    this.published()
    return batch.promise.then(first)
  }

  sign(key: PrivateKey, message: Uint8Array): Awaitable<Uint8Array> {
    if (this.shouldRunInline(1)) return this.inline.sign(key, message)
    return new Promise((resolve, reject) => {
      const signing = new Signing(this.inline, this.counts, key, message, resolve, reject)
      const provider = providerIndex(key)
      const id = provider < 0 ? undefined : this.privateKeyId(key, provider)
      if (id === undefined || !this.ring.put(SIGN, provider, id, key.publicKey.raw, message, undefined, signing))
        signing.runOnMain()
      this.published()
    })
  }

  private enqueueVerify(job: VerifyJob, batch: Batch<boolean>, index: number): void {
    const { key, message, signature } = job
    const provider = providerIndex(key)
    const verification = new Verification(this.inline, this.counts, job, batch, index)
    const fits = provider >= 0 && signature.length <= MAX_SIGNATURE_LENGTH
    if (!fits || !this.ring.put(VERIFY, provider, this.keyId(key), key.raw, message, signature, verification))
      verification.runOnMain()
  }

  /** Returns whether the load is light enough to run these jobs inline. */
  private shouldRunInline(jobs: number): boolean {
    if (this.threadCount === 0) return true
    this.jobsThisTick += jobs
    if (!this.tickResetPending) {
      this.tickResetPending = true
      setImmediate(() => {
        this.tickResetPending = false
        this.jobsThisTick = 0
      }).unref()
    }
    if (this.jobsThisTick > MAX_INLINE_JOBS) {
      const now = performance.now()
      if (now > this.busyUntil + START_WORKERS_GAP_MS) this.queuedWhileBusy = 0
      this.busyUntil = now + BUSY_WINDOW_MS
    } else if (this.ring.outstanding === 0 && (!this.started || performance.now() > this.busyUntil)) return true
    this.queuedWhileBusy += jobs
    if (!this.started && this.queuedWhileBusy > START_WORKERS_AFTER_JOBS) {
      this.started = true
      this.workers.start(this.threadCount)
    }
    return false
  }

  private published(): void {
    this.ring.publish()
    if (this.ring.outstanding > 0) {
      this.workers.keepAlive(true)
      this.schedule()
    }
  }

  private schedule(): void {
    if (this.scheduled) return
    this.scheduled = true
    setImmediate(this.tick)
  }

  private readonly tick = (): void => {
    this.scheduled = false
    this.ring.reap()
    for (let i = 0; i < MAIN_THREAD_JOBS_PER_TICK && this.ring.runOne(); i++);
    this.ring.reap()
    if (this.ring.outstanding === 0) this.workers.keepAlive(false)
    else if (this.ring.hasUnclaimed) this.schedule()
    else this.watch()
  }

  /** Waits until a worker reports results. */
  private watch(): void {
    if (this.watching) return
    const woken = this.ring.nextWake()
    if (woken === undefined) {
      this.schedule()
      return
    }
    this.watching = true
    void woken.then(() => {
      this.watching = false
      this.tick()
    })
  }

  private keyId(key: PublicKey | PrivateKey): number {
    let id = this.keyIds.get(key)
    if (id === undefined) {
      id = this.nextKey++ | 0
      this.keyIds.set(key, id)
    }
    return id
  }

  private privateKeyId(key: PrivateKey, provider: number): number | undefined {
    const known = this.keyIds.get(key)
    if (known !== undefined) return known
    if (this.privateKeys >= MAX_PRIVATE_KEYS) return undefined
    this.privateKeys++
    const id = this.keyId(key)
    this.workers.addKey({ id, pkcs8: poolProviders[provider]!.exportPrivateKey(key) })
    return id
  }

  async close(): Promise<void> {
    // Run the queued jobs here, so that every caller gets a result.
    while (this.ring.runOne());
    this.ring.stop()
    await this.workers.close()
    this.ring.handBackAll()
    this.ring.reap()
  }
}

function first<T>(results: readonly T[]): T {
  return results[0]!
}

function providerIndex(key: PublicKey | PrivateKey): number {
  for (let i = 0; i < poolProviders.length; i++) if (poolProviders[i]!.name === key.provider) return i
  return -1
}

/** Creates the default pool, which uses worker threads if there is more than one processor. */
export function createSignaturePool(options: SignaturePoolOptions = {}): SignaturePool {
  return new ThreadedSignaturePool(options)
}
