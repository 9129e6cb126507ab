import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import type { LedgerOperation, LedgerReply, PlainError } from '../../shim/ledger-messages.ts'
import type { PackedInvocation } from './packed-invocation.ts'

/** The messages between the host and a worker thread or process. They are tuples of plain data, which are the cheapest to clone. */

// The host always posts an array of these.
export type ToWorker =
  | readonly ['invoke', id: number, invocation: PackedInvocation]
  | readonly ['answers', id: number, answers: readonly LedgerReply[]]
  | readonly ['ping']

export type FromWorker =
  | readonly ['ready']
  | readonly ['failed', error: PlainError]
  | readonly ['operations', id: number, operations: readonly LedgerOperation[]]
  | readonly [
      'done',
      id: number,
      operations: readonly LedgerOperation[],
      response: ChaincodeResponse | undefined,
      error: PlainError | undefined,
    ]
  | readonly ['pong']
  // The thread is blocked until the host has dealt with all earlier messages.
  | readonly ['blocked']
  // Only from a process, which shares no memory with the host.
  | readonly ['progress', progress: Int32Array]
  | readonly ['batch', messages: readonly FromWorker[]]

type Batcher<T> = ((message: T) => void) & { flush(): void }

/**
 * Returns a function that collects messages and passes them to `send` together, in a microtask. A message between threads
 * costs far more than its content, and under load invocations proceed in groups.
 *
 * @param ready returns a promise for the moment at which to send, if that is later
 */
export function batching<T>(send: (messages: readonly T[]) => void, ready = () => Promise.resolve()): Batcher<T> {
  let queued: T[] = []
  const flush = (): void => {
    const messages = queued
    queued = []
    if (messages.length > 0) send(messages)
  }
  const add = (message: T): void => void (queued.push(message) === 1 && ready().then(flush))
  return Object.assign(add, { flush })
}

/** The index in `progress` of the invocation that called `process.exit`: -1 if other code did, and 0 if none did. */
export const EXITED_BY = 0
/** The index in `progress` that is 1 while the thread waits for the host. */
export const IS_BLOCKED = 1
/** The index in `progress` of the state of the thread's last garbage collection. The host resets FINISHED to NONE when it has seen it. */
export const COLLECTION = 2
export const Collection = { NONE: 0, RUNNING: 1, FINISHED: 2 } as const
/** The rest of `progress` is a ring with the numbers of the invocations that have started, since they do not start in order. */
const RING_START = 3
const RING_SIZE = 4096
export const PROGRESS_BYTES = 4 * (RING_START + RING_SIZE)

export function markStarted(progress: Int32Array, id: number): void {
  if (!mayHaveStarted(progress, id)) Atomics.store(progress, RING_START + (id % RING_SIZE), id)
}

/** Returns whether an invocation has started. One that thousands of later ones have passed also counts, and is then not run again. */
export function mayHaveStarted(progress: Int32Array, id: number): boolean {
  return Atomics.load(progress, RING_START + (id % RING_SIZE)) >= id
}

/** The data with which a worker is started. */
export interface WorkerSetup {
  /** Invocation numbers, which the host can read after the worker has ended. A thread has them in shared memory. */
  readonly progress: Int32Array
  readonly name: string
  readonly url: string
  readonly export: string | undefined
  readonly mspId: string
}
