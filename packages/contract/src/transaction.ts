import { type Caller, callerOf } from './caller.ts'
import { type BuiltInErrors, builtInError, type ContractError } from './errors.ts'
import { type EncodedEvent, packEvents } from './events.ts'
import { textOf } from './json.ts'
import { type Awaitable, andThen } from './schema.ts'
import { collect, type Entry, observed, type Stub } from './stub.ts'

/** Resolves when no promise can continue without the ledger or a timer. In the sandbox, `nextTick` is only one more microtask. */
const idle = (): Promise<void> =>
  new Promise((resolve) => (process.versions.node ? process.nextTick(resolve) : setTimeout(resolve)))

/** The state of one call: the order of its operations, what it has written, its events, and the errors that it has created. */
export class Transaction {
  readonly stub: Stub
  readonly events: EncodedEvent[] = []
  /** The errors that fail the call although it has not thrown them, oldest first. */
  readonly refusals = new Set<unknown>()
  /** For each table that the call has used, whether it has read a stored record that fits the table's key. */
  readonly hasFoundRecord = new Map<string, boolean>()
  /** Whether the contract may have seen private data, from which any key may then derive. */
  hasSecrets: boolean
  private parsedCaller: Caller | undefined
  private observedStub: Stub | undefined
  private readonly isReadOnly: boolean
  private readonly writes = new Map<string | undefined, Map<string, string>>()
  /** The contract's own calls of the stub that have not ended. */
  private readonly stubCalls = new Set<Promise<unknown>>()
  /** Resolves when the operation that was called last has ended. Undefined if none is running. */
  private last: Promise<void> | undefined
  private failure: { readonly error: unknown } | undefined

  constructor(stub: Stub, isReadOnly: boolean) {
    this.stub = stub
    this.isReadOnly = isReadOnly
    this.hasSecrets = stub.getTransient().size > 0
  }

  get caller(): Caller {
    this.parsedCaller ??= callerOf(this.stub.getCreator(), (error) => this.refuse(error))
    return this.parsedCaller
  }

  /** Returns the stub for the contract, which can read anything through it. */
  takeStub(): Stub {
    this.hasSecrets = true
    this.observedStub ??= observed(this.stub, {
      onThrow: (error) => this.refuse(error),
      onCall: (call) => {
        const pending: Promise<unknown> = call.catch((error) => this.refuse(error)).then(() => this.stubCalls.delete(pending))
        this.stubCalls.add(pending)
      },
    })
    return this.observedStub
  }

  /** Returns an object for the contract, whose errors are refusals. A client must not get past a forgotten `await` by making a check fail. */
  guard<T extends object>(target: T): T {
    return observed(target, { onThrow: (error) => this.refuse(error) })
  }

  /** Makes the call fail with an error even if nothing throws it, or if it is lost in a promise that nothing awaits. */
  refuse<E>(error: E): E {
    this.refusals.add(error)
    return error
  }

  /** Creates a built-in error, which fails the call like a declared one. */
  error<N extends keyof BuiltInErrors>(name: N, data: BuiltInErrors[N]): ContractError {
    return this.refuse(builtInError(name, data))
  }

  /** Returns the JSON that was written to a collection or the public state, by key. It is empty for a deleted key. */
  written(collection?: string): Map<string, string> {
    if (!this.writes.has(collection)) this.writes.set(collection, new Map())
    return this.writes.get(collection)!
  }

  /** Returns the JSON of a key, including the transaction's own write, or an empty text. */
  async load(key: string, collection?: string): Promise<string> {
    const { stub } = this
    const own = this.written(collection).get(key)
    return own ?? textOf(await (collection === undefined ? stub.getState(key) : stub.getPrivateData(collection, key)))
  }

  /** Writes JSON, or deletes the key if that is empty. */
  store(key: string, json: string, collection?: string): Promise<void> {
    const { stub } = this
    this.written(collection).set(key, json)
    if (collection === undefined) return json === '' ? stub.deleteState(key) : stub.putState(key, Buffer.from(json))
    return json === '' ? stub.deletePrivateData(collection, key) : stub.putPrivateData(collection, key, Buffer.from(json))
  }

  /**
   * Returns the first results of a range query, with the transaction's own writes.
   *
   * @param contains tells whether a key is in the range
   */
  async scan(
    query: ReturnType<Stub['getStateByRange']>,
    contains: (key: string) => boolean,
    { limit = Number.POSITIVE_INFINITY, collection }: { limit?: number; collection?: string | undefined } = {},
  ): Promise<Entry[]> {
    const own = [...this.written(collection)].filter(([key]) => contains(key))
    // Each own write may hide one stored entry.
    const stored = await collect(query, limit + own.length)
    if (own.length === 0) return stored
    const merged = [...new Map([...stored, ...own])].filter(([, json]) => json !== '')
    return merged.sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b))).slice(0, limit)
  }

  /**
   * Runs an operation after those that were called before it, so that the result does not depend on how fast the ledger answers. Its error
   * is a refusal.
   */
  async read<T>(operation: () => Awaitable<T>): Promise<T> {
    const previous = this.last
    let end!: () => void
    const ended = new Promise<void>((resolve) => (end = resolve))
    this.last = ended
    try {
      if (previous !== undefined) await previous
      return await operation()
    } catch (error) {
      throw this.refuse(error)
    } finally {
      if (this.last === ended) this.last = undefined
      end()
    }
  }

  /**
   * Like `read`, but its error cannot be dismissed.
   *
   * @param encode runs at once, because the contract may change its object afterward
   */
  write<T>(encode: () => Awaitable<T>, store: (encoded: T) => unknown): Promise<void> {
    let encoded: Awaitable<T>
    try {
      if (this.isReadOnly)
        throw new Error('a read-only function cannot write or emit events; remove its `readOnly`, and submit it')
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

  /** Waits until the contract has nothing left to do, including the work that it has started without `await`. */
  async settle(): Promise<void> {
    for (await idle(); this.last !== undefined || this.stubCalls.size > 0; await idle())
      await Promise.all([this.last, ...this.stubCalls])
  }

  /** Throws the first error that the call has created or that a write has met. Otherwise it sets the event. */
  finish(): void {
    for (const refusal of this.refusals) throw refusal
    if (this.failure !== undefined) throw this.failure.error
    if (this.events.length === 0) return
    const { name, json } = packEvents(this.events)
    this.stub.setEvent(name, Buffer.from(json))
  }
}
