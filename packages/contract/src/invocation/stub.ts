import { textOf } from '../values/json.ts'

/** The part of the chaincode stub that is the same in Heddle and in fabric-shim 2.2 to 2.5. Cast it to either's own type for the rest. */
export interface Stub {
  getStringArgs(): string[]
  getTxID(): string
  getChannelID(): string
  getMspID(): string
  getCreator(): { mspid: string; idBytes: Uint8Array }
  getSignedProposal(): { signature: Uint8Array }
  getTransient(): Map<string, Uint8Array>
  getTxTimestamp(): { seconds: unknown; nanos: number }
  createCompositeKey(objectType: string, attributes: string[]): string
  getState(key: string): Promise<Uint8Array>
  putState(key: string, value: Uint8Array): Promise<void>
  deleteState(key: string): Promise<void>
  getStateValidationParameter(key: string): Promise<Uint8Array | undefined>
  setStateValidationParameter(key: string, policy: Uint8Array): Promise<void>
  getStateByRange(startKey: string, endKey: string): AsyncIterable<{ key: string; value: Uint8Array }>
  getStateByPartialCompositeKey(objectType: string, attributes: string[]): ReturnType<Stub['getStateByRange']>
  getStateByPartialCompositeKeyWithPagination(
    objectType: string,
    attributes: string[],
    pageSize: number,
    bookmark?: string,
  ): ReturnType<Stub['getStateByRange']>
  getQueryResult(query: string): ReturnType<Stub['getStateByRange']>
  getHistoryForKey(
    key: string,
  ): AsyncIterable<{ txId: string; isDelete: boolean; value: Uint8Array; timestamp: ReturnType<Stub['getTxTimestamp']> }>
  getPrivateData(collection: string, key: string): Promise<Uint8Array>
  getPrivateDataHash(collection: string, key: string): Promise<Uint8Array>
  putPrivateData(collection: string, key: string, value: Uint8Array): Promise<void>
  deletePrivateData(collection: string, key: string): Promise<void>
  /** Needs fabric-shim 2.5. */
  purgePrivateData(collection: string, key: string): Promise<void>
  setPrivateDataValidationParameter(collection: string, key: string, policy: Uint8Array): Promise<void>
  getPrivateDataByPartialCompositeKey(
    collection: string,
    objectType: string,
    attributes: string[],
  ): ReturnType<Stub['getStateByRange']>
  invokeChaincode(
    name: string,
    args: string[],
    channel: string,
  ): Promise<{ status: number; message?: string; payload?: Uint8Array }>
  setEvent(name: string, payload: Uint8Array): void
}

/** Converts a timestamp, whose seconds are a number or a Long. */
export function dateOf({ seconds, nanos }: ReturnType<Stub['getTxTimestamp']>): Date {
  return new Date(Number(String(seconds)) * 1000 + Math.floor(nanos / 1e6))
}

/** A key and its JSON. */
export type Entry = readonly [key: string, json: string]

/** Returns the first results of a query, and closes it. */
export async function collect(query: ReturnType<Stub['getStateByRange']>, limit = Number.POSITIVE_INFINITY): Promise<Entry[]> {
  const entries: Entry[] = []
  for await (const { key, value } of query) if (entries.push([key, textOf(value)]) >= limit) break
  return entries
}

interface ShimIterator {
  next(): Promise<IteratorResult<{ key: string; value: Uint8Array }>>
  close(): Promise<unknown>
}

/** What the two kinds of stub have below their common part. */
interface StubInternals {
  getStateByCompositeKeyRange?: Stub['getStateByRange']
  readonly handler?: { handleGetStateByRange?(...call: string[]): Promise<{ iterator: ShimIterator }> }
}

/**
 * Yields composite keys from any key on, with phantom protection. Fabric's peers support this, but fabric-shim offers it only with
 * pagination, after which a transaction cannot write. So this calls the shim's handler, as the shim's own range queries do.
 */
export async function* compositeRange(stub: Stub, start: string, end: string): ReturnType<Stub['getStateByRange']> {
  const internals = stub as StubInternals
  if (internals.getStateByCompositeKeyRange !== undefined) return yield* internals.getStateByCompositeKeyRange(start, end)
  if (internals.handler?.handleGetStateByRange === undefined) throw new Error('this peer cannot fill an index; upgrade it first')
  const { iterator } = await internals.handler.handleGetStateByRange('', start, end, stub.getChannelID(), stub.getTxID())
  try {
    for (let next = await iterator.next(); !next.done; next = await iterator.next()) yield next.value
  } finally {
    await iterator.close()
  }
}

/** Learns what happens to the calls of an object. */
export interface Observer {
  /** Gets each promise that a method returns, and each step of a query's iterator. */
  onCall?(call: Promise<unknown>): void
  /** Gets what a method or getter throws at once. */
  onThrow(error: unknown): void
}

/** Returns an object that behaves like the target, and reports to an observer. */
export function observed<T extends object>(target: T, observer: Observer): T {
  const attempt = (action: () => unknown): unknown => {
    try {
      return action()
    } catch (error) {
      observer.onThrow(error)
      throw error
    }
  }
  const report = (result: unknown): unknown => {
    if (observer.onCall === undefined || !(result instanceof Promise)) return result
    observer.onCall(result)
    const query = result as Partial<AsyncIterable<unknown>>
    const iterate = query[Symbol.asyncIterator]?.bind(result)
    if (iterate !== undefined) query[Symbol.asyncIterator] = () => observed(iterate(), observer)
    // `await` on a query gives an iterator, or a page that has one. This handler runs before those of the contract.
    result.then(
      (value) => reportSteps(value?.iterator ?? value),
      () => {},
    )
    return result
  }
  const reportSteps = (iterator: Record<string, unknown> | undefined): void => {
    if (typeof iterator?.next !== 'function' || typeof iterator.close !== 'function') return
    for (const name of ['next', 'close']) {
      const step = (iterator[name] as () => unknown).bind(iterator)
      iterator[name] = () => report(attempt(step))
    }
  }
  return new Proxy(target, {
    get(_, name) {
      const member = attempt(() => Reflect.get(target, name))
      if (typeof member !== 'function' || name === 'constructor') return member
      return (...args: unknown[]) => report(attempt(() => member.apply(target, args)))
    },
  })
}
