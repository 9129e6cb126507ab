import { andThen } from '../../concurrency/awaitable.ts'
import type { ChaincodeResponse, HistoryPage, KeyModification, LedgerAccess, QueryPage } from '../../ports/chaincode.ts'
import { ChaincodeError } from '../../ports/chaincode-errors.ts'
import type { Awaitable } from '../../ports/lifecycle.ts'
import { checkEvent, checkKey } from './argument-checks.ts'
import type { SimulationLimits } from './limits.ts'
import type { Batch, Scan } from './range-scan.ts'
import type { Page, TransactionSimulator } from './simulator.ts'

/** The number of history entries in one page. */
const HISTORY_BATCH_ENTRIES = 100

export interface PendingEvent {
  readonly name: string
  readonly payload: Uint8Array
}

export interface InvocationLedgerOptions {
  readonly simulator: TransactionSimulator
  readonly namespace: string
  readonly limits: SimulationLimits
  readonly history: ((namespace: string, key: string) => AsyncIterable<KeyModification>) | undefined
  readonly invoke: (chaincode: string, args: readonly Uint8Array[], channel: string) => Awaitable<ChaincodeResponse>
}

/** The view of the ledger for one invocation of one chaincode. It rejects every call after the invocation has ended. */
export class InvocationLedger implements LedgerAccess {
  private readonly options: InvocationLedgerOptions
  private readonly simulator: TransactionSimulator
  private readonly namespace: string
  private cursors: Map<string, Scan | AsyncIterator<KeyModification>> | undefined
  private cursorCount = 0
  private ended = false
  /** The event that the chaincode set last. */
  event: PendingEvent | undefined

  constructor(options: InvocationLedgerOptions) {
    this.options = options
    this.simulator = options.simulator
    this.namespace = options.namespace
  }

  /** Ends the invocation and closes its cursors. Later calls from its code have no effect. */
  end(): void {
    this.ended = true
    if (this.cursors === undefined) return
    for (const cursor of this.cursors.values()) this.closeCursor(cursor)
    this.cursors.clear()
  }

  getState(key: string, collection?: string): Awaitable<Uint8Array | undefined> {
    if (collection?.startsWith('_implicit_org_'))
      return andThen(this.getPrivateDataHash(collection, key), (hash) => void (hash && this.check(collection)))
    this.check(collection)
    return this.simulator.getState(this.namespace, key)
  }

  getStates(keys: readonly string[], collection?: string): Awaitable<readonly (Uint8Array | undefined)[]> {
    this.check(collection)
    return this.simulator.getStates(this.namespace, keys)
  }

  putState(key: string, value: Uint8Array, collection?: string): void {
    this.check(collection)
    this.simulator.putState(this.namespace, key, value)
  }

  deleteState(key: string, collection?: string): void {
    this.check(collection)
    this.simulator.deleteState(this.namespace, key)
  }

  getStateMetadata(key: string, collection?: string): Awaitable<ReadonlyMap<string, Uint8Array> | undefined> {
    this.check(collection)
    return this.simulator.getStateMetadata(this.namespace, key)
  }

  putStateMetadata(key: string, name: string, value: Uint8Array, collection?: string): void {
    this.check(collection)
    this.simulator.putStateMetadata(this.namespace, key, new Map([[name, value]]))
  }

  getStateByRange(start: string, end: string, page?: Page, collection?: string): Awaitable<QueryPage> {
    this.check(collection)
    return this.open(this.simulator.range(this.namespace, start, end, page))
  }

  getQueryResult(query: string, page?: Page, collection?: string): Awaitable<QueryPage> {
    this.check(collection)
    return this.open(this.simulator.query(this.namespace, query, page))
  }

  async getHistoryForKey(key: string): Promise<HistoryPage> {
    this.check()
    const { history, limits } = this.options
    checkKey(key, limits)
    if (history === undefined) throw new ChaincodeError('CHAINCODE_HISTORY_NOT_SUPPORTED', 'key history is disabled on this peer')
    if ((this.cursors?.size ?? 0) >= limits.maxOpenQueries) {
      throw new ChaincodeError('CHAINCODE_TOO_MANY_QUERIES', `more than ${limits.maxOpenQueries} queries are open`)
    }
    const iterator = history(this.namespace, key)[Symbol.asyncIterator]()
    return this.historyPage(iterator, this.addCursor(iterator))
  }

  queryNext(cursor: string): Awaitable<QueryPage | HistoryPage> {
    this.check()
    const open = this.cursors?.get(cursor)
    if (open === undefined) throw new ChaincodeError('CHAINCODE_UNKNOWN_QUERY', 'the query is closed or exhausted', { cursor })
    return isScan(open) ? this.queryPage(open, cursor) : this.historyPage(open, cursor)
  }

  queryClose(cursor: string): void {
    const open = this.cursors?.get(cursor)
    if (open === undefined) return
    this.cursors?.delete(cursor)
    this.closeCursor(open)
  }

  getPrivateDataHash(collection: string, key: string): Awaitable<Uint8Array | undefined> {
    this.check()
    return this.simulator.getPrivateDataHash(this.namespace, collection, key)
  }

  purgePrivateData(collection: string, _key: string): void {
    this.check(collection)
  }

  invokeChaincode(chaincode: string, args: readonly Uint8Array[], channel: string): Awaitable<ChaincodeResponse> {
    this.check()
    const answer = this.options.invoke(chaincode, args, channel)
    // Pass on only the response. An error thrown by the callee may not be transferable to the caller's runtime.
    return andThen(answer, ({ status, message, payload }) => ({ status, message, payload }))
  }

  setEvent(name: string, payload: Uint8Array): void {
    this.check()
    checkEvent(name, payload, this.options.limits)
    this.event = { name, payload }
  }

  private open(scan: Scan): Awaitable<QueryPage> {
    return this.queryPage(scan, this.addCursor(scan))
  }

  private addCursor(cursor: Scan | AsyncIterator<KeyModification>): string {
    const id = String(++this.cursorCount)
    this.cursors ??= new Map()
    this.cursors.set(id, cursor)
    return id
  }

  private queryPage(scan: Scan, id: string): Awaitable<QueryPage> {
    return andThen(scan.next(), ({ results, more, bookmark }: Batch): QueryPage => {
      if (!more) this.cursors?.delete(id)
      const page = results.map(({ key, value }) => ({ key, value }))
      return {
        results: page,
        cursor: more ? id : undefined,
        metadata: bookmark === undefined ? undefined : { fetchedRecordsCount: page.length, bookmark },
      }
    })
  }

  private async historyPage(iterator: AsyncIterator<KeyModification>, id: string): Promise<HistoryPage> {
    const results: KeyModification[] = []
    while (results.length < HISTORY_BATCH_ENTRIES) {
      const { done, value } = await iterator.next()
      if (done === true) {
        this.cursors?.delete(id)
        return { results, cursor: undefined }
      }
      results.push(value)
    }
    return { results, cursor: id }
  }

  private closeCursor(cursor: Scan | AsyncIterator<KeyModification>): void {
    if (isScan(cursor)) this.simulator.closeScan(cursor)
    else cursor.return?.().catch(() => {})
  }

  private check(collection?: string): void {
    if (collection !== undefined)
      throw new ChaincodeError('PRIVATE_DATA_NOT_SUPPORTED', 'private data collections are not supported yet')
    if (this.ended) throw new ChaincodeError('CHAINCODE_INVOCATION_ENDED', 'the stub was used after its invocation had ended')
  }
}

function isScan(cursor: Scan | AsyncIterator<KeyModification>): cursor is Scan {
  return 'close' in cursor
}
