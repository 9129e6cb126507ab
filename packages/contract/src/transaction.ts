import { type Caller, callerOf } from './caller.ts'
import { type EncodedEvent, packEvents } from './events.ts'
import { type Awaitable, andThen } from './schema.ts'
import type { Stub } from './stub.ts'

/** The state of one call: the order of its operations, what it has written, and its events. */
export class Transaction {
  readonly stub: Stub
  readonly events: EncodedEvent[] = []
  private isStubUsed = false
  private parsedCaller: Caller | undefined
  private readonly isReadOnly: boolean
  private readonly writes = new Map<string | undefined, Map<string, string>>()
  /** Resolves when the operation that was called last has ended. Undefined if none is running. */
  private last: Promise<void> | undefined
  private failure: { readonly error: unknown } | undefined

  constructor(stub: Stub, isReadOnly: boolean) {
    this.stub = stub
    this.isReadOnly = isReadOnly
  }

  get caller(): Caller {
    this.parsedCaller ??= callerOf(this.stub.getCreator())
    return this.parsedCaller
  }

  /** Returns the stub for the contract, which can read anything through it. */
  takeStub(): Stub {
    this.isStubUsed = true
    return this.stub
  }

  /** Whether the contract may have seen private data, from which any key may then derive. */
  get hasSecrets(): boolean {
    return this.isStubUsed || this.stub.getTransient().size > 0 || [...this.writes.keys()].some(Boolean)
  }

  /** Returns the JSON of the records that were written to a collection or the public state, by key. It is empty for a deleted one. */
  written(collection: string | undefined): Map<string, string> {
    if (!this.writes.has(collection)) this.writes.set(collection, new Map())
    return this.writes.get(collection)!
  }

  /** Runs an operation after those that were called before it, so that the result does not depend on how fast the ledger answers. */
  async read<T>(operation: () => Awaitable<T>): Promise<T> {
    const previous = this.last
    let end!: () => void
    const ended = new Promise<void>((resolve) => (end = resolve))
    this.last = ended
    try {
      if (previous !== undefined) await previous
      return await operation()
    } finally {
      if (this.last === ended) this.last = undefined
      end()
    }
  }

  /**
   * Like `read`. If a write fails, so does the transaction, even if the contract forgets to await it.
   *
   * @param encode runs at once, because the contract may change its object afterward
   */
  write<T>(encode: () => Awaitable<T>, store: (encoded: T) => unknown): Promise<void> {
    let encoded: Awaitable<T>
    try {
      if (this.isReadOnly) throw new Error('a read-only function cannot write or emit events')
      encoded = encode()
    } catch (error) {
      encoded = Promise.reject(error)
    }
    if (encoded instanceof Promise) encoded.catch(() => {})
    const done: Promise<void> = this.read(async () => {
      try {
        await andThen(encoded, store)
      } catch (error) {
        this.failure ??= { error }
        // A second handler from the start would cut the contract's line from asynchronous stack traces.
        queueMicrotask(() => void done.catch(() => {}))
        throw error
      }
    })
    return done
  }

  /** Waits for the operations that are still running, and sets the event. */
  async finish(): Promise<void> {
    while (this.last !== undefined) await this.last
    if (this.failure !== undefined) throw this.failure.error
    if (this.events.length === 0) return
    const { name, json } = packEvents(this.events)
    this.stub.setEvent(name, Buffer.from(json))
  }
}
