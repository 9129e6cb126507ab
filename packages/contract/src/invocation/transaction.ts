import { type BuiltInErrors, builtInError, type ContractError } from '../errors.ts'
import type { EncodedEvent } from '../events.ts'
import { textOf } from '../values/json.ts'
import { type Awaitable, andThen } from '../values/schema.ts'
import { type Caller, callerOf } from './caller.ts'
import { Disclosure } from './disclosure.ts'
import { type Joined, join } from './peer.ts'
import { Salts } from './salts.ts'
import { collect, type Entry, observed, type Stub } from './stub.ts'

/** Resolves when no promise can continue without the ledger or a timer. In the sandbox, `nextTick` is only one more microtask. */
const idle = (): Promise<void> =>
  new Promise((resolve) => (process.versions.node ? process.nextTick(resolve) : setTimeout(resolve)))

/** Fabric silently ends a query after `totalQueryLimit` results. These are its default, and the value in its sample configuration. */
const FABRIC_QUERY_LIMITS = [10_000, 100_000]

/** The state of one call: the order of its operations, what it has written, its events, and the errors that it has created. */
export class Transaction {
  readonly stub: Stub
  readonly events: EncodedEvent[] = []
  readonly disclosure = new Disclosure()
  readonly salts: Salts
  /** The errors that fail the call although it has not thrown them, oldest first. */
  readonly refusals = new Set<unknown>()
  /** For each table that the call has used, whether it has read a stored record that fits the table's key. */
  readonly hasFoundRecord = new Map<string, boolean>()
  /** Whether the contract may have seen private data, from which any key may then derive. */
  hasSecrets: boolean
  readonly isReadOnly: boolean
  /** Whether another chaincode has called this one. */
  isCalled = false
  /** The peer's answer to `join`. Undefined before that, and on a peer that cannot treat a transaction as one unit. */
  peer: Joined | undefined
  /** Whether this call has sent the peer a write. */
  hasWritten = false
  hasStubEvent = false
  /** The name of a read whose result no peer checks when the transaction commits, if the call has made one. */
  uncheckedRead: string | undefined
  /** The time after which orderers must refuse the transaction, in epoch milliseconds. */
  deadline = Number.POSITIVE_INFINITY
  /** The chaincodes that this call has entered, at any depth, and those of them whose writes may be part of the transaction. */
  callees: { readonly entered: Set<string>; readonly written: Set<string> } | undefined
  /** The keys that have got a policy, and have not been written since. Each has the error for the case that it has no value. */
  policies: Map<string, { readonly key: string; readonly collection: string | undefined; absent(): Error }> | undefined
  private joining: Promise<Joined | undefined> | undefined
  /** By collection and key, whether the stub's last write has left a value. */
  private stubWrites: Map<string | undefined, Map<string, boolean>> | undefined
  private purged: Set<string> | undefined
  private parsedCaller: Caller | undefined
  private observedStub: Stub | undefined
  private readonly writes = new Map<string | undefined, Map<string, string>>()
  /** The contract's own calls of the stub that have not ended. */
  private readonly stubCalls = new Set<Promise<unknown>>()
  private lastRead: Entry | undefined
  /** Resolves when the operation that was called last has ended. Undefined if none is running. */
  private last: Promise<void> | undefined
  private failure: { readonly error: unknown } | undefined

  constructor(stub: Stub, isReadOnly: boolean) {
    this.stub = stub
    this.salts = new Salts(stub)
    this.isReadOnly = isReadOnly
    this.hasSecrets = stub.getTransient().size > 0
  }

  get caller(): Caller {
    this.parsedCaller ??= callerOf(this.stub.getCreator(), (error) => this.refuse(error))
    return this.parsedCaller
  }

  /** Asks the peer once, and only when something depends on it, so that a contract on its own pays nothing. */
  join(): Promise<Joined | undefined> {
    this.joining ??= join(this.stub, this.isReadOnly).then((peer) => (this.peer = peer))
    return this.joining
  }

  /**
   * Returns the stub for the contract, which can read anything through it.
   *
   * @param checked returns the stub with its checks
   */
  takeStub(checked: () => Stub): Stub {
    this.hasSecrets = true
    this.observedStub ??= observed(checked(), {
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

  /** Like `refuse`, but the error cannot be dismissed. */
  fail<E>(error: E): E {
    this.failure ??= { error }
    return error
  }

  checkWritable(): void {
    if (this.isReadOnly)
      throw this.fail(new Error('a read-only function cannot write or emit events; remove its `readOnly`, and submit it'))
  }

  /** Creates the error for a key that one of the stub and the tables has written, and the other uses. */
  mixedAccess(): Error {
    const problem = 'ctx.stub and ctx.tables do not see the writes of each other'
    return this.fail(new Error(`${problem}; use only one of them for a key that the call writes`))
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

  noteStubWrite(key: string, collection: string | undefined, hasValue: boolean, isPurge: boolean): void {
    this.stubWrites ??= new Map()
    this.stubWrites.set(collection, (this.stubWrites.get(collection) ?? new Map<string, boolean>()).set(key, hasValue))
    this.noteChange(key, collection, isPurge)
  }

  private noteChange(key: string, collection: string | undefined, isPurge: boolean): void {
    if (isPurge) this.purged = (this.purged ?? new Set<string>()).add(`${collection} ${key}`)
    // Only the last write of a key counts.
    else if (this.purged?.has(`${collection} ${key}`))
      throw this.fail(new Error('this write would cancel the purge of its key; write in a later transaction'))
    this.policies?.delete(`${collection} ${key}`)
    this.hasWritten = true
  }

  notePolicy(key: string, collection: string | undefined, absent: () => Error): void {
    this.policies ??= new Map()
    this.policies.set(`${collection} ${key}`, { key, collection, absent })
    this.hasWritten = true
  }

  isWrittenByStub(key: string, collection: string | undefined): boolean {
    return this.stubWrites?.get(collection)?.has(key) === true
  }

  /** Remembers the JSON that a table is about to write, which is empty for a deletion. */
  private noteWrite(key: string, json: string, collection: string | undefined, isPurge = false): void {
    if (this.isWrittenByStub(key, collection)) throw this.mixedAccess()
    this.written(collection).set(key, json)
    this.noteChange(key, collection, isPurge)
  }

  /** Returns whether a table has written a key, in any collection. */
  hasWrittenKey(key: string): boolean {
    for (const written of this.writes.values()) if (written.has(key)) return true
    return false
  }

  /** Returns whether the call's own write of a key has left a value, or undefined if it has made none. */
  hasOwnValue(key: string, collection: string | undefined): boolean | undefined {
    const json = this.written(collection).get(key)
    return json === undefined ? this.stubWrites?.get(collection)?.get(key) : json !== ''
  }

  /** Returns the JSON of a key, including the transaction's own write, or an empty text. */
  async load(key: string, collection?: string): Promise<string> {
    const { stub } = this
    if (this.isWrittenByStub(key, collection)) throw this.mixedAccess()
    const own = this.written(collection).get(key)
    if (own !== undefined) return own
    if (collection === undefined) {
      // A write reads its record once for the table and once for the indexes, and each read may be a round trip.
      const json = this.lastRead?.[0] === key ? this.lastRead[1] : textOf(await stub.getState(key))
      this.lastRead = [key, json]
      return json
    }
    const json = textOf(await stub.getPrivateData(collection, key))
    this.salts.add(json)
    return json
  }

  /** Writes JSON, or deletes the key if that is empty. */
  store(key: string, json: string, collection?: string): Promise<void> {
    const { stub } = this
    this.noteWrite(key, json, collection)
    if (collection === undefined) return json === '' ? stub.deleteState(key) : stub.putState(key, Buffer.from(json))
    return json === '' ? stub.deletePrivateData(collection, key) : stub.putPrivateData(collection, key, Buffer.from(json))
  }

  purge(key: string, collection: string): Promise<void> {
    this.noteWrite(key, '', collection, true)
    return this.stub.purgePrivateData(collection, key)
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
    for (const key of this.stubWrites?.get(collection)?.keys() ?? []) if (contains(key)) throw this.mixedAccess()
    const own = [...this.written(collection)].filter(([key]) => contains(key))
    // Each own write may hide one stored entry.
    const stored = await collect(query, limit + own.length)
    if (stored.length < limit + own.length) await this.checkWhole(stored)
    if (own.length === 0) return stored
    const merged = [...new Map([...stored, ...own])].filter(([, json]) => json !== '')
    return merged.sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b))).slice(0, limit)
  }

  /** Fails the call if the peer may have ended a query before its last result. Heddle's peers report that themselves. */
  async checkWhole({ length }: readonly unknown[]): Promise<void> {
    if (FABRIC_QUERY_LIMITS.includes(length) && !(await this.join()))
      throw this.fail(new Error(`this peer may have cut a query after ${length} results; read the records in smaller pages`))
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
      this.checkWritable()
      encoded = encode()
    } catch (error) {
      encoded = Promise.reject(error)
    }
    if (encoded instanceof Promise) encoded.catch(() => {})
    const done: Promise<void> = this.read(async () => {
      try {
        await andThen(encoded, store)
      } catch (error) {
        this.fail(error)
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

  /** Throws the first error that the call has created, or that cannot be dismissed. */
  throwRefusal(): void {
    for (const refusal of this.refusals) throw refusal
    if (this.failure !== undefined) throw this.failure.error
  }
}
