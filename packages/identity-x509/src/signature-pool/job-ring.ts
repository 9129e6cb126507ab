import { copyBytes } from '@heddle/api/internal/model/byte-slab'
import { MAX_SIGNATURE_LENGTH } from '@heddle/api/internal/model/der-signature'
import * as ring from './ring.ts'

/**
 * A job in the ring, with its completion handlers. It is a single object because each transaction creates about a dozen
 * jobs.
 */
export abstract class RingJob {
  /** The position up to which the byte ring is freed when this job is settled. */
  end = 0
  settled = false

  /** Settles the job with a worker's result. `signature` reads the signature that the worker produced. */
  abstract done(good: boolean, signature: () => Uint8Array): void
  /** Runs the job on the main thread and settles it. */
  abstract runOnMain(): void
}

/** The main thread's side of the ring. It enqueues jobs, runs some itself, and collects the results in slot order. */
export class JobRing {
  readonly buffers: ring.RingBuffers
  private readonly memory: ring.RingMemory
  /** A Buffer view of the byte ring. */
  private readonly copier: Buffer
  private readonly jobs: (RingJob | undefined)[]
  private readonly mask: number
  /** Positions in the byte ring. The offset is the position modulo the ring's size. */
  private written = 0
  private freed = 0
  private tail = 0
  private oldest = 0
  private published = 0
  outstanding = 0
  /** The slot offset of the job whose signature is being read. */
  private reading = 0
  private readonly signature = (): Uint8Array => this.signatureIn(this.reading)

  constructor(slots: number, bytes: number, threads: number) {
    if (!Number.isInteger(Math.log2(slots))) throw new RangeError('the number of slots must be a power of two')
    this.buffers = ring.createBuffers(slots, bytes, threads)
    this.memory = ring.viewBuffers(this.buffers)
    this.copier = Buffer.from(this.buffers.bytes, 0, bytes)
    this.jobs = new Array<RingJob | undefined>(slots)
    this.mask = slots - 1
  }

  get threadNanoseconds(): number {
    return this.memory.busy.reduce((sum, value) => sum + value, 0)
  }

  get hasUnclaimed(): boolean {
    return Atomics.load(this.memory.control, ring.HEAD) !== Atomics.load(this.memory.control, ring.TAIL)
  }

  /** Enqueues a job, which workers see after `publish`. Returns false if there is no room. */
  put(
    kind: number,
    provider: number,
    keyId: number,
    publicKey: Uint8Array,
    message: Uint8Array,
    signature: Uint8Array | undefined,
    job: RingJob,
  ): boolean {
    const { slots, bytes } = this.memory
    const length = (ring.MESSAGE_AT + message.length + 7) & ~7
    const size = bytes.length
    if (length > size >> 2) return false
    // An empty ring starts over, so that only the pages that the load needs become resident.
    if (this.outstanding === 0) this.written = this.freed = 0
    let start = this.written
    const position = start % size
    // A record never wraps around. The rest of the ring is skipped, and freed with this job.
    if (position + length > size) start += size - position
    if (this.isFull(start + length)) {
      // If the caller never yields to the event loop, finished jobs would otherwise fill the ring and starve the
      // workers.
      this.publish()
      this.reap()
      if (this.isFull(start + length)) return false
    }
    const offset = start % size
    bytes.set(publicKey, offset + ring.KEY_AT)
    if (signature !== undefined) bytes.set(signature, offset + ring.SIGNATURE_AT)
    const messageAt = offset + ring.MESSAGE_AT
    // `set` copies into shared memory byte by byte, ten times slower than `fill`. No worker reads the record before its
    // slot is READY.
    if (message.length > 0) this.copier.fill(message, messageAt, messageAt + message.length)
    const slot = this.tail & this.mask
    const at = slot * ring.SLOT_FIELDS
    slots[at + ring.Field.KIND] = kind
    slots[at + ring.Field.PROVIDER] = provider
    slots[at + ring.Field.KEY] = keyId
    slots[at + ring.Field.KEY_LENGTH] = publicKey.length
    slots[at + ring.Field.OFFSET] = offset
    slots[at + ring.Field.LENGTH] = message.length
    slots[at + ring.Field.SIGNATURE_LENGTH] = signature?.length ?? 0
    Atomics.store(slots, at + ring.Field.STATE, ring.State.READY)
    this.written = start + length
    job.end = this.written
    this.jobs[slot] = job
    this.tail = (this.tail + 1) | 0
    this.outstanding++
    return true
  }

  private isFull(end: number): boolean {
    return this.outstanding > this.mask || end - this.freed > this.memory.bytes.length
  }

  /** Publishes the enqueued jobs and wakes up to one worker for each. */
  publish(): void {
    const fresh = (this.tail - this.published) | 0
    if (fresh === 0) return
    this.published = this.tail
    const { control } = this.memory
    Atomics.store(control, ring.TAIL, this.tail)
    if (Atomics.load(control, ring.SLEEPERS) > 0) Atomics.notify(control, ring.TAIL, fresh)
  }

  /** Runs one unclaimed job on the main thread. Returns false if there is none. */
  runOne(): boolean {
    const slot = ring.claim(this.memory, ring.State.MAIN)
    if (slot < 0) return false
    this.settleOnMain(slot)
    return true
  }

  private settleOnMain(slot: number): void {
    const job = this.jobs[slot]!
    if (!job.settled) {
      job.settled = true
      job.runOnMain()
    }
    Atomics.store(this.memory.slots, slot * ring.SLOT_FIELDS + ring.Field.STATE, ring.State.GOOD)
  }

  /** Settles finished jobs and frees their slots. */
  reap(): void {
    const { slots } = this.memory
    while (this.outstanding > 0) {
      const slot = this.oldest & this.mask
      const at = slot * ring.SLOT_FIELDS
      const state = Atomics.load(slots, at + ring.Field.STATE)
      if (state !== ring.State.GOOD && state !== ring.State.BAD && state !== ring.State.HANDED_BACK) return
      if (state === ring.State.HANDED_BACK) this.settleOnMain(slot)
      const job = this.jobs[slot]!
      if (!job.settled) {
        job.settled = true
        this.reading = at
        job.done(state === ring.State.GOOD, this.signature)
      }
      slots[at + ring.Field.STATE] = ring.State.FREE
      this.jobs[slot] = undefined
      this.freed = job.end
      this.oldest = (this.oldest + 1) | 0
      this.outstanding--
    }
  }

  private signatureIn(at: number): Uint8Array {
    const { slots, bytes } = this.memory
    const start = slots[at + ring.Field.OFFSET]! + ring.SIGNATURE_AT
    const length = Math.min(slots[at + ring.Field.SIGNATURE_LENGTH]!, MAX_SIGNATURE_LENGTH)
    // Copy to ordinary memory, because shared memory must not reach callers.
    return copyBytes(bytes.subarray(start, start + length))
  }

  /** Returns a promise that resolves when a worker reports results, or undefined if one has just done so. */
  nextWake(): Promise<unknown> | undefined {
    const { control, slots } = this.memory
    const seen = Atomics.load(control, ring.WAKE)
    const state = Atomics.load(slots, (this.oldest & this.mask) * ring.SLOT_FIELDS + ring.Field.STATE)
    if (state < ring.State.MAIN) return undefined
    const waiting = Atomics.waitAsync(control, ring.WAKE, seen)
    return waiting.async ? waiting.value : undefined
  }

  /** Hands the jobs that a dead worker had claimed to the main thread. */
  handBack(thread: number): void {
    const { slots } = this.memory
    const claimed = ring.State.THREAD + thread
    for (let at = 0; at < slots.length; at += ring.SLOT_FIELDS)
      Atomics.compareExchange(slots, at + ring.Field.STATE, claimed, ring.State.HANDED_BACK)
    this.wakeSelf()
  }

  /** Hands all claimed jobs to the main thread. No worker may be running. */
  handBackAll(): void {
    const { slots } = this.memory
    for (let at = 0; at < slots.length; at += ring.SLOT_FIELDS)
      if (slots[at + ring.Field.STATE]! >= ring.State.THREAD) slots[at + ring.Field.STATE] = ring.State.HANDED_BACK
  }

  stop(): void {
    Atomics.store(this.memory.control, ring.STOP, 1)
    Atomics.notify(this.memory.control, ring.TAIL)
    this.wakeSelf()
  }

  private wakeSelf(): void {
    Atomics.add(this.memory.control, ring.WAKE, 1)
    Atomics.notify(this.memory.control, ring.WAKE)
  }
}
