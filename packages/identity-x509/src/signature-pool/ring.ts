import { MAX_SIGNATURE_LENGTH } from '@heddle/api/internal/model/der-signature'

/**
 * The layout of the memory shared between the main thread, which enqueues jobs and collects results, and the workers.
 *
 * A job consists of a slot (state, kind, key, offset and length) and a record in the byte ring (public key, signature,
 * message). Slots are published in order by advancing TAIL. A thread claims a job by changing its state from READY to
 * the thread's own ID, which records the claim and its owner in one atomic step. HEAD is only a hint at the first
 * unclaimed slot. Counters wrap, so they are compared only for equality.
 */
export const HEAD = 0
export const TAIL = 16
/** The number of workers waiting for TAIL to advance. */
export const SLEEPERS = 32
/** Incremented when the main thread should collect results. */
export const WAKE = 48
export const STOP = 64
const CONTROL_LENGTH = 80

export const State = {
  FREE: 0,
  READY: 1,
  /** Verified and valid, or signed. */
  GOOD: 2,
  BAD: 3,
  /** The main thread must run the job, because of an unknown key, an error or a dead worker. */
  HANDED_BACK: 4,
  /** Claimed by the main thread (15) or by worker n (16 + n). */
  MAIN: 15,
  THREAD: 16,
} as const

export const VERIFY = 0
export const SIGN = 1

/** The fields of a slot. */
export const Field = { STATE: 0, KIND: 1, PROVIDER: 2, KEY: 3, OFFSET: 4, LENGTH: 5, SIGNATURE_LENGTH: 6, KEY_LENGTH: 7 } as const
export const SLOT_FIELDS = 8

/** The offsets within a record. */
export const KEY_AT = 0
export const SIGNATURE_AT = 72
export const MESSAGE_AT = SIGNATURE_AT + MAX_SIGNATURE_LENGTH

/**
 * Views of the shared buffers. `busy` holds each worker's signing and verification time in nanoseconds, and only that
 * worker writes it.
 */
export interface RingMemory {
  readonly control: Int32Array
  readonly slots: Int32Array
  readonly bytes: Uint8Array
  readonly busy: Float64Array
}

export interface RingBuffers {
  readonly control: SharedArrayBuffer
  readonly slots: SharedArrayBuffer
  readonly bytes: SharedArrayBuffer
  readonly busy: SharedArrayBuffer
}

/** The `workerData` of a worker. */
export interface ThreadData {
  readonly buffers: RingBuffers
  /** The worker's index. */
  readonly thread: number
  /** Receives each private key before the first job that needs it. */
  readonly keys: import('node:worker_threads').MessagePort
}

/** A message that carries a private key to a worker. */
export interface KeyMessage {
  readonly id: number
  readonly pkcs8: Uint8Array
}

/** `slots` must be a power of two. */
export function createBuffers(slots: number, bytes: number, threads: number): RingBuffers {
  return {
    control: new SharedArrayBuffer(CONTROL_LENGTH * 4),
    slots: new SharedArrayBuffer(slots * SLOT_FIELDS * 4),
    // A growable buffer is memory-mapped rather than allocated with malloc, so untouched pages cost no memory. Small
    // test networks use only the start of the ring.
    bytes: new SharedArrayBuffer(bytes, { maxByteLength: bytes }),
    busy: new SharedArrayBuffer(threads * 64),
  }
}

export function viewBuffers(buffers: RingBuffers): RingMemory {
  return {
    control: new Int32Array(buffers.control),
    slots: new Int32Array(buffers.slots),
    bytes: new Uint8Array(buffers.bytes, 0, buffers.bytes.byteLength),
    busy: new Float64Array(buffers.busy),
  }
}

/** Returns a worker's index into `busy`. Each worker has its own cache line. */
export const busyIndex = (thread: number): number => thread * 8

/** Claims the next unclaimed slot for `owner`. Returns −1 if there is none. */
export function claim({ control, slots }: RingMemory, owner: number): number {
  const mask = slots.length / SLOT_FIELDS - 1
  for (;;) {
    const head = Atomics.load(control, HEAD)
    if (head === Atomics.load(control, TAIL)) return -1
    const slot = head & mask
    const mine = Atomics.compareExchange(slots, slot * SLOT_FIELDS + Field.STATE, State.READY, owner) === State.READY
    Atomics.compareExchange(control, HEAD, head, (head + 1) | 0)
    if (mine) return slot
  }
}
