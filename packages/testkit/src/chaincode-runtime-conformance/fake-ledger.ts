import type { ChaincodeResponse, HistoryPage, LedgerAccess, QueryPage } from '@heddle/api/chaincode-runtime'
import { HeddleError } from '@heddle/api/utilities'

const text = new TextEncoder()
const PAGE_SIZE = 2

/** An error like those that the endorser throws to a chaincode. */
export class FakeLedgerError extends HeddleError {
  static override readonly family: readonly string[] = ['HeddleError', 'ChaincodeError']

  constructor(code: string, message: string) {
    super(code, 'fix-chaincode', message)
  }
}

/**
 * An in-memory ledger that records every call and responds synchronously or asynchronously. As in a simulation, a write
 * takes effect when it is called.
 */
export class FakeLedger implements LedgerAccess {
  readonly state = new Map<string, Uint8Array>()
  readonly metadata = new Map<string, Map<string, Uint8Array>>()
  /** The calls in order, each as `method argument argument`. */
  readonly calls: string[] = []
  /** The private data collections, each a ledger of its own. Access to any other collection is denied. */
  readonly collections = new Map<string, FakeLedger>()
  readonly events: [string, Uint8Array][] = []
  readonly open = new Set<string>()
  /** Called with each key that is read. If it returns a promise, the response waits for it. */
  onGet: (key: string) => Promise<void> | undefined = () => undefined
  private readonly slow: boolean
  private readonly cursors = new Map<string, readonly { key: string; value: Uint8Array }[]>()
  private next = 0

  constructor(entries: Readonly<Record<string, string>> = {}, slow = false) {
    for (const [key, value] of Object.entries(entries)) this.state.set(key, text.encode(value))
    this.slow = slow
  }

  private respond<T>(call: string, produce: () => T): T | Promise<T> {
    this.calls.push(call)
    if (!this.slow) return produce()
    return new Promise((resolve, reject) => {
      setImmediate(() => {
        try {
          resolve(produce())
        } catch (error) {
          reject(error)
        }
      })
    })
  }

  private in(collection: string): FakeLedger {
    const found = this.collections.get(collection)
    if (found === undefined) throw new FakeLedgerError('PRIVATE_DATA_ACCESS_DENIED', `no access to ${collection}`)
    return found
  }

  getState(key: string, collection?: string): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    if (collection !== undefined) return this.in(collection).getState(key)
    const wait = this.onGet(key)
    if (wait !== undefined) return wait.then(() => this.state.get(key))
    return this.respond(`getState ${key}`, () => {
      if (key.startsWith('refused')) throw new FakeLedgerError('CHAINCODE_BAD_KEY', `${key} is not a valid key`)
      return this.state.get(key)
    })
  }

  getStates(keys: readonly string[], collection?: string): ReturnType<LedgerAccess['getStates']> {
    if (collection !== undefined) return this.in(collection).getStates(keys)
    return this.respond(`getStates ${keys.join()}`, () => keys.map((key) => this.state.get(key)))
  }

  /** Applies an effect immediately and responds with the same delay as a read. */
  private effect(call: string, apply: () => void): void | Promise<void> {
    apply()
    return this.respond(call, () => undefined)
  }

  putState(key: string, value: Uint8Array, collection?: string): void | Promise<void> {
    if (collection !== undefined) return this.in(collection).putState(key, value)
    return this.effect(`putState ${key}`, () => this.state.set(key, Uint8Array.from(value)))
  }

  deleteState(key: string, collection?: string): void | Promise<void> {
    if (collection !== undefined) return this.in(collection).deleteState(key)
    return this.effect(`deleteState ${key}`, () => this.state.delete(key))
  }

  getStateMetadata(key: string, collection?: string): ReturnType<LedgerAccess['getStateMetadata']> {
    if (collection !== undefined) return this.in(collection).getStateMetadata(key)
    return this.respond(`getStateMetadata ${key}`, (): ReadonlyMap<string, Uint8Array> | undefined => this.metadata.get(key))
  }

  putStateMetadata(key: string, name: string, value: Uint8Array, collection?: string): void | Promise<void> {
    if (collection !== undefined) return this.in(collection).putStateMetadata(key, name, value)
    return this.effect(`putStateMetadata ${key} ${name}`, () => {
      this.metadata.set(key, new Map([...(this.metadata.get(key) ?? []), [name, Uint8Array.from(value)]]))
    })
  }

  getStateByRange(start: string, end: string, page?: { size: number; bookmark: string }, collection?: string) {
    const asked = page === undefined ? '' : ` ${page.size} ${page.bookmark}`
    const { state } = collection === undefined ? this : this.in(collection)
    return this.respond(`getStateByRange ${start} ${end}${asked}`, (): QueryPage => {
      const from = page?.bookmark || start
      const keys = [...state.keys()].filter((key) => key >= from && (end === '' || key < end)).sort()
      const found = keys.map((key) => ({ key, value: state.get(key)! }))
      if (page === undefined) return this.page(found)
      const results = found.slice(0, page.size)
      return {
        results,
        cursor: undefined,
        metadata: { fetchedRecordsCount: results.length, bookmark: found[page.size]?.key ?? '' },
      }
    })
  }

  getQueryResult(query: string, _page?: unknown, collection?: string): QueryPage | Promise<QueryPage> {
    if (collection !== undefined) return this.in(collection).getQueryResult(query)
    return this.respond(`getQueryResult ${query}`, (): QueryPage => {
      throw new FakeLedgerError('CHAINCODE_QUERY_NOT_SUPPORTED', 'no rich queries here')
    })
  }

  getHistoryForKey(key: string) {
    return this.respond(`getHistoryForKey ${key}`, (): HistoryPage => {
      const change = (txId: string, value: string) => ({
        txId,
        value: text.encode(value),
        timestamp: { seconds: 1_893_456_000, nanos: 5 },
        isDelete: false,
      })
      return { results: [change('tx2', 'new'), change('tx1', 'old')], cursor: undefined }
    })
  }

  queryNext(cursor: string) {
    return this.respond(`queryNext ${cursor}`, (): QueryPage => {
      const rest = this.cursors.get(cursor)
      if (rest === undefined) throw new FakeLedgerError('CHAINCODE_UNKNOWN_QUERY', `no query ${cursor}`)
      this.close(cursor)
      return this.page(rest, cursor)
    })
  }

  queryClose(cursor: string) {
    return this.effect(`queryClose ${cursor}`, () => this.close(cursor))
  }

  getPrivateDataHash(collection: string, key: string) {
    return this.respond(`getPrivateDataHash ${collection} ${key}`, (): Uint8Array | undefined => new Uint8Array(32).fill(5))
  }

  purgePrivateData(collection: string, key: string) {
    const { state } = this.in(collection)
    return this.effect(`purgePrivateData ${collection} ${key}`, () => state.delete(key))
  }

  invokeChaincode(chaincode: string, args: readonly Uint8Array[], channel: string) {
    const given = args.map((arg) => new TextDecoder().decode(arg))
    return this.respond(`invokeChaincode ${chaincode} ${given.join()} ${channel}`, (): ChaincodeResponse => {
      return { status: 201, message: 'called', payload: text.encode(given.join('+')) }
    })
  }

  setEvent(name: string, payload: Uint8Array) {
    this.events.push([name, Uint8Array.from(payload)])
  }

  private page(found: readonly { key: string; value: Uint8Array }[], cursor = `q${this.next++}`): QueryPage {
    const rest = found.slice(PAGE_SIZE)
    if (rest.length > 0) {
      this.cursors.set(cursor, rest)
      this.open.add(cursor)
    }
    return { results: found.slice(0, PAGE_SIZE), cursor: rest.length > 0 ? cursor : undefined }
  }

  private close(cursor: string): void {
    this.cursors.delete(cursor)
    this.open.delete(cursor)
  }
}
