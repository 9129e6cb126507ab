import type { ChaincodeResponse, HistoryPage, KeyModification, LedgerAccess, QueryPage } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { checkEvent, checkKey } from '@heddle/api/internal/endorsement/argument-checks'
import type { LimitedLedger, SimulationLimits } from '@heddle/api/internal/endorsement/limits'
import { calledEventWrite, type EmittedEvent } from '@heddle/api/internal/model/called-events'
import { invocationEnded } from '@heddle/api/internal/ports/chaincode-errors'
import type { Awaitable } from '@heddle/api/utilities'
import type { CallFrame } from './calls/call-frame.ts'
import { answerQuestion, type PeerFacts, QUESTION_PREFIX, RECORDED_KEYS } from './calls/contract-questions.ts'
import { type CallState, IsolatedState } from './calls/isolated-state.ts'
import { PartyRecords } from './calls/party-records.ts'
import type { CollectionAccess, CollectionUse } from './collection-access.ts'
import type { Scan, ScanBatch } from './range-scan.ts'
import type { Page, TransactionSimulator } from './simulator.ts'

/** Each change in a history is a read from disk, and many chaincodes want only the last. The pages therefore start small, and grow. */
const FIRST_HISTORY_ENTRIES = 4
const MAX_HISTORY_ENTRIES = 100

interface HistoryCursor {
  readonly iterator: AsyncIterator<KeyModification>
  pageSize: number
}

export interface InvocationLedgerOptions {
  readonly simulator: TransactionSimulator
  readonly txId: string
  readonly frame: CallFrame
  readonly limits: SimulationLimits
  readonly history: ((namespace: string, key: string) => AsyncIterable<KeyModification>) | undefined
  readonly facts: PeerFacts
  readonly applyIndex: (query: string, collection?: string) => string
  /** Called on the first use of private data. */
  readonly access: () => CollectionAccess
  readonly invoke: (chaincode: string, args: readonly Uint8Array[], channel: string) => Promise<ChaincodeResponse>
  /** Fails the whole transaction, whatever its chaincodes catch. */
  readonly refuse: (reason: string) => never
}

/** The view of the ledger for one invocation of one chaincode. It rejects every call after the invocation has ended. */
export class InvocationLedger implements LedgerAccess, LimitedLedger {
  private readonly options: InvocationLedgerOptions
  private readonly simulator: TransactionSimulator
  private readonly namespace: string
  private isolated: IsolatedState | undefined
  private cursors: Map<string, Scan | HistoryCursor> | undefined
  private access: CollectionAccess | undefined
  private noteUse: ReturnType<PartyRecords['observe']> | undefined
  private cursorCount = 0
  private ended = false
  /** Settles when the private writes that wait for their access check are done. The chaincode need not have awaited them. */
  pendingWrites: Promise<unknown> | undefined
  /** The event that the chaincode set last. */
  event: EmittedEvent | undefined

  constructor(options: InvocationLedgerOptions) {
    this.options = options
    this.simulator = options.simulator
    this.namespace = options.frame.chaincode
  }

  get resultsBytesLeft(): number {
    return this.simulator.resultsBytesLeft
  }

  private get state(): CallState {
    const { frame, refuse } = this.options
    if (!frame.isIsolated) return this.simulator
    this.isolated ??= new IsolatedState(this.simulator, frame, refuse)
    return this.isolated
  }

  /**
   * Puts the event of a called contract among its writes, since the transaction's own event belongs to the first chaincode.
   *
   * @param call the number of the call in its transaction
   */
  writeEvent(call: number): void {
    if (this.event === undefined) return
    const { key, entries } = calledEventWrite(this.options.txId, call, this.event)
    this.state.putStateMetadata(this.namespace, key, new Map(entries.map(({ name, value }) => [name, value])))
  }

  /** Ends the invocation and closes its cursors. Later calls from its code have no effect. */
  end(): void {
    this.ended = true
    if (this.cursors === undefined) return
    for (const cursor of this.cursors.values()) this.closeCursor(cursor)
    this.cursors.clear()
  }

  getState(key: string, collection?: string): Awaitable<Uint8Array | undefined> {
    this.check()
    if (collection === undefined) return this.state.getState(this.namespace, key)
    const isCopy = this.options.frame.isCopy(key)
    return this.use(collection, isCopy ? 'copy' : 'read', () => this.privateValue(collection, key, isCopy), key)
  }

  getStates(keys: readonly string[], collection?: string): Awaitable<readonly (Uint8Array | undefined)[]> {
    this.check()
    if (collection === undefined) return this.state.getStates(this.namespace, keys)
    return this.use(collection, 'read', () => Promise.all(keys.map(async (key) => this.privateValue(collection, key, false))))
  }

  putState(key: string, value: Uint8Array, collection?: string): Awaitable<void> {
    this.check()
    if (collection === undefined) return this.state.putState(this.namespace, key, value)
    return this.use(collection, 'write', () => this.state.putPrivateData(this.namespace, collection, key, value), key)
  }

  deleteState(key: string, collection?: string): Awaitable<void> {
    this.check()
    if (collection === undefined) return this.state.deleteState(this.namespace, key)
    return this.use(collection, 'write', () => this.state.putPrivateData(this.namespace, collection, key, undefined), key)
  }

  getStateMetadata(key: string, collection?: string): Awaitable<ReadonlyMap<string, Uint8Array> | undefined> {
    return this.use(collection, 'metadata', () => this.state.getStateMetadata(this.namespace, key, collection))
  }

  putStateMetadata(key: string, name: string, value: Uint8Array, collection?: string): Awaitable<void> {
    return this.use(collection, 'write', () =>
      this.state.putStateMetadata(this.namespace, key, new Map([[name, value]]), collection),
    )
  }

  getStateByRange(start: string, end: string, page?: Page, collection?: string): Awaitable<QueryPage> {
    return this.use(collection, 'read', () => this.open(this.state.range(this.namespace, start, end, page, collection)))
  }

  getQueryResult(query: string, page?: Page, collection?: string): Awaitable<QueryPage> {
    this.options.frame.noteUncheckedRead()
    return this.use(collection, 'read', () =>
      this.open(this.simulator.query(this.namespace, this.options.applyIndex(query, collection), page, collection)),
    )
  }

  async getHistoryForKey(key: string): Promise<HistoryPage> {
    this.check()
    const { history, limits, txId, frame, facts } = this.options
    if (key.startsWith(QUESTION_PREFIX)) return answerQuestion(key, { txId, frame, state: this.state, facts })
    checkKey(key, limits)
    if (key !== RECORDED_KEYS) frame.noteUncheckedRead()
    if (history === undefined) throw new ChaincodeError('CHAINCODE_HISTORY_NOT_SUPPORTED', 'key history is disabled on this peer')
    if ((this.cursors?.size ?? 0) >= limits.maxOpenQueries) {
      throw new ChaincodeError('CHAINCODE_TOO_MANY_QUERIES', `more than ${limits.maxOpenQueries} queries are open`)
    }
    const iterator = history(this.namespace, key)[Symbol.asyncIterator]()
    // A chaincode that never closes its iterators relies on a short history ending with its first page.
    const isLeaking = (this.cursors?.size ?? 0) >= limits.maxOpenQueries / 10
    const cursor = { iterator, pageSize: isLeaking ? MAX_HISTORY_ENTRIES : FIRST_HISTORY_ENTRIES }
    return this.historyPage(cursor, this.addCursor(cursor))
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
    return this.use(collection, 'hash', () => this.state.getPrivateDataHash(this.namespace, collection, key), key)
  }

  purgePrivateData(collection: string, key: string): Awaitable<void> {
    return this.use(collection, 'purge', () => this.state.putPrivateData(this.namespace, collection, key, undefined, true), key)
  }

  invokeChaincode(chaincode: string, args: readonly Uint8Array[], channel: string): Promise<ChaincodeResponse> {
    this.check()
    const answer = this.options.invoke(chaincode, args, channel)
    // Pass on only the response. An error thrown by the callee may not be transferable to the caller's runtime.
    return answer.then(({ status, message, payload }) => ({ status, message, payload }))
  }

  setEvent(name: string, payload: Uint8Array): void {
    this.check()
    checkEvent(name, payload, this.options.limits)
    this.simulator.budget.memory?.hold(payload.length)
    this.event = { name, payload }
  }

  private privateValue(collection: string, key: string, isCopy: boolean): Awaitable<Uint8Array | undefined> {
    const read = this.state.getPrivateData(this.namespace, collection, key, isCopy)
    return andThen(read, (value) => this.options.frame.notePrivateValue(value))
  }

  /** Runs an operation on the public state, or on a collection if the invocation may use it. */
  private use<T>(collection: string | undefined, use: CollectionUse, operation: () => Awaitable<T>, key = ''): Awaitable<T> {
    this.check()
    if (collection === undefined) return operation()
    const { frame } = this.options
    if (use === 'read' || use === 'copy') frame.tree.hasReadPrivateData = true
    frame.tree.parties ??= new PartyRecords()
    this.noteUse ??= frame.tree.parties.observe()
    this.noteUse(collection, frame.isCopy(key) ? key : undefined, use !== 'hash')
    this.access ??= this.options.access()
    const checking = this.access.check(collection, use)
    if (!(checking instanceof Promise)) return operation()
    const done = checking.then(() => {
      this.check()
      return operation()
    })
    if (use === 'write' || use === 'purge') this.pendingWrites = Promise.allSettled([this.pendingWrites, done])
    return done
  }

  private open(scan: Scan): Awaitable<QueryPage> {
    return this.queryPage(scan, this.addCursor(scan))
  }

  private addCursor(cursor: Scan | HistoryCursor): string {
    const id = String(++this.cursorCount)
    this.cursors ??= new Map()
    this.cursors.set(id, cursor)
    return id
  }

  private queryPage(scan: Scan, id: string): Awaitable<QueryPage> {
    return andThen(scan.next(), ({ results, more, bookmark }: ScanBatch): QueryPage => {
      if (!more) this.cursors?.delete(id)
      const page = results.map(({ key, value }) => ({ key, value }))
      return {
        results: page,
        cursor: more ? id : undefined,
        metadata: bookmark === undefined ? undefined : { fetchedRecordsCount: page.length, bookmark },
      }
    })
  }

  private async historyPage(cursor: HistoryCursor, id: string): Promise<HistoryPage> {
    const { iterator, pageSize } = cursor
    cursor.pageSize = Math.min(4 * pageSize, MAX_HISTORY_ENTRIES)
    const results = await this.simulator.history(iterator, pageSize)
    if (results.length === pageSize) return { results, cursor: id }
    this.cursors?.delete(id)
    return { results, cursor: undefined }
  }

  private closeCursor(cursor: Scan | HistoryCursor): void {
    if (isScan(cursor)) cursor.close()
    else cursor.iterator.return?.().catch(() => {})
  }

  private check(): void {
    if (this.ended) throw invocationEnded()
  }
}

function isScan(cursor: Scan | HistoryCursor): cursor is Scan {
  return 'close' in cursor
}
