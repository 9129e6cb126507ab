import type { ChaincodeResponse, HistoryPage, Invocation, LedgerAccess, QueryPage } from '@heddle/api/chaincode-runtime'
import { checkEvent, checkWritten } from '@heddle/api/internal/endorsement/argument-checks'
import { defaultSimulationLimits, type SimulationLimits } from '@heddle/api/internal/endorsement/limits'
import type { Awaitable } from '@heddle/api/utilities'
import { compact, type LedgerOperation, type LedgerReply, type PlainError, restoredError } from './ledger-messages.ts'

/** What a write that is not awaited takes in memory beyond its key and value. It must be at least what the host counts for an entry. */
const WRITE_OVERHEAD_BYTES = 128

interface Waiting {
  resolve(value: unknown): void
  reject(error: Error): void
  /** Set for a private write. */
  collection?: string
}

/**
 * A proxy for the ledger, for chaincode that runs in another thread or process. Reads are sent to the host and awaited;
 * all reads issued before the next microtask go in one message. Writes are not awaited and travel with the next
 * message, at the latest with the response. They are checked locally, so chaincode sees the same errors as with any
 * other ledger; only a transaction that a public write makes too large fails as a whole.
 *
 * After a paged query, or when another chaincode may have run one, only the host knows whether the transaction may
 * still write, so writes are awaited too. The same holds after a query of private data. The first write to a collection
 * is awaited, because only the host knows the collections and their members. So is a private write that might make the
 * transaction too large, so that chaincode can catch that error.
 */
export class RemoteLedger implements LedgerAccess {
  private readonly send: (operations: readonly LedgerOperation[]) => void
  private readonly limits: SimulationLimits
  private pending: LedgerOperation[] = []
  private readonly waiting = new Map<number, Waiting>()
  private count = 0
  private scheduled = false
  private awaitsWrites: boolean
  /** The size of the writes that surely fit into the transaction. It is at most 0 while a request is open, which may add any amount. */
  private bytesLeft = 0
  /** The collections that have accepted a write. */
  private writable: Set<string> | undefined

  /**
   * @param send delivers operations to the host, whose replies must be passed to `receive`
   */
  constructor(
    send: (operations: readonly LedgerOperation[]) => void,
    invocation: Pick<Invocation, 'isCalled' | 'maxValueBytes'> = {},
  ) {
    const { isCalled = false, maxValueBytes = defaultSimulationLimits.maxValueBytes } = invocation
    this.limits = { ...defaultSimulationLimits, maxValueBytes }
    this.send = send
    this.awaitsWrites = isCalled
  }

  /** Returns the operations that were not sent yet, and stops sending. */
  finish(): readonly LedgerOperation[] {
    const rest = this.pending
    this.pending = []
    this.scheduled = true
    return rest
  }

  /** Settles the calls that the host has replied to. */
  receive(answers: readonly LedgerReply[]): void {
    // An array pattern would create an iterator, which costs fuel in the sandbox.
    for (const { 0: number, 1: ok, 2: value, 3: bytesLeft = 0 } of answers) {
      const waiting = this.waiting.get(number)
      // The writes since the last request are subtracted already.
      if (this.waiting.delete(number) && this.waiting.size === 0) this.bytesLeft += bytesLeft
      if (ok && waiting?.collection !== undefined) this.writable = (this.writable ?? new Set()).add(waiting.collection)
      if (ok) waiting?.resolve(value)
      else waiting?.reject(restoredError(value as PlainError))
    }
  }

  getState(key: string, collection?: string): Promise<Uint8Array | undefined> {
    return this.request('getState', key, collection)
  }

  getStates(keys: readonly string[], collection?: string): Promise<readonly (Uint8Array | undefined)[]> {
    return this.request('getStates', keys, collection)
  }

  putState(key: string, value: Uint8Array, collection?: string): Awaitable<void> {
    if (collection !== undefined) return this.writePrivate(collection, value.length, 'putState', key, compact(value), collection)
    return this.write(key, value.length, 'putState', key, compact(value))
  }

  deleteState(key: string, collection?: string): Awaitable<void> {
    if (collection !== undefined) return this.writePrivate(collection, 0, 'deleteState', key, collection)
    return this.write(key, 0, 'deleteState', key)
  }

  getStateMetadata(key: string, collection?: string): Promise<ReadonlyMap<string, Uint8Array> | undefined> {
    return this.request('getStateMetadata', key, collection)
  }

  putStateMetadata(key: string, name: string, value: Uint8Array, collection?: string): Awaitable<void> {
    if (collection !== undefined)
      return this.writePrivate(collection, name.length + value.length, 'putStateMetadata', key, name, compact(value), collection)
    return this.write(key, name.length + value.length, 'putStateMetadata', key, name, compact(value))
  }

  getStateByRange(
    start: string,
    end: string,
    page?: { size: number; bookmark: string },
    collection?: string,
  ): Promise<QueryPage> {
    this.awaitsWrites ||= page !== undefined || collection !== undefined
    return this.request('getStateByRange', start, end, page, collection)
  }

  getQueryResult(query: string, page?: { size: number; bookmark: string }, collection?: string): Promise<QueryPage> {
    this.awaitsWrites ||= page !== undefined || collection !== undefined
    return this.request('getQueryResult', query, page, collection)
  }

  getHistoryForKey(key: string): Promise<HistoryPage> {
    return this.request('getHistoryForKey', key)
  }

  queryNext(cursor: string): Promise<QueryPage | HistoryPage> {
    return this.request('queryNext', cursor)
  }

  queryClose(cursor: string): void {
    this.enqueue('queryClose', cursor)
  }

  getPrivateDataHash(collection: string, key: string): Promise<Uint8Array | undefined> {
    return this.request('getPrivateDataHash', collection, key)
  }

  purgePrivateData(collection: string, key: string): Promise<void> {
    return this.request('purgePrivateData', collection, key)
  }

  invokeChaincode(chaincode: string, args: readonly Uint8Array[], channel: string): Promise<ChaincodeResponse> {
    this.awaitsWrites = true
    return this.request('invokeChaincode', chaincode, args.map(compact), channel)
  }

  setEvent(name: string, payload: Uint8Array): void {
    checkEvent(name, payload, this.limits)
    this.enqueue('setEvent', name, compact(payload))
  }

  private request<T>(method: keyof LedgerAccess, ...args: readonly unknown[]): Promise<T> {
    const number = ++this.count
    this.pending.push([number, method, ...args])
    this.bytesLeft = 0
    if (!this.scheduled) {
      this.scheduled = true
      queueMicrotask(() => {
        // After `finish` there is nothing to send.
        if (this.pending.length === 0) return
        const operations = this.pending
        this.pending = []
        this.scheduled = false
        this.send(operations)
      })
    }
    return new Promise<T>((resolve, reject) => {
      this.waiting.set(number, { resolve: resolve as (value: unknown) => void, reject })
    })
  }

  private enqueue(method: keyof LedgerAccess, ...args: readonly unknown[]): void {
    this.pending.push([0, method, ...args])
  }

  private writePrivate(
    collection: string,
    size: number,
    method: keyof LedgerAccess,
    key: string,
    ...args: readonly unknown[]
  ): Awaitable<void> {
    if (this.writable?.has(collection) && key.length + size + WRITE_OVERHEAD_BYTES <= this.bytesLeft)
      return this.write(key, size, method, key, ...args)
    const written = this.request<void>(method, key, ...args)
    this.waiting.get(this.count)!.collection = collection
    return written
  }

  private write(key: string, size: number, method: keyof LedgerAccess, ...args: readonly unknown[]): Awaitable<void> {
    if (this.awaitsWrites) return this.request(method, ...args)
    checkWritten(key, size, this.limits)
    this.bytesLeft -= key.length + size + WRITE_OVERHEAD_BYTES
    this.enqueue(method, ...args)
  }
}
