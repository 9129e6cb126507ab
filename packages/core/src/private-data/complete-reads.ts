// Reads of private values that fail instead of leaving out what the peer lacks.

import { HeddleError } from '@heddle/api'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { hashedKey, hashedNamespace, splitPrivateNamespace } from '@heddle/api/internal/model/namespace'
import type { Height, StateDB, StateQueryIterator, StateReader, StateSnapshot } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { readCollection } from './collections.ts'
import type { CollectionName } from './index-layout.ts'
import { missingValues } from './missing-values.ts'

/** The start of Fabric's message, which chaincode and clients match. */
export const NOT_AVAILABLE = 'private data matching public hash version is not available'

/** Returns whether an error says that a peer lacks private values. Its `data.members` lists the MSP IDs whose peers may have them. */
export function isUnavailable(error: unknown): error is HeddleError {
  return error instanceof HeddleError && error.code === 'PRIVATE_DATA_UNAVAILABLE'
}

/** Fails the read of a key of which the state has only the hash, with this version. */
export function refuseValue(state: StateReader, name: CollectionName, { blockNumber, txNumber }: Height): Promise<never> {
  return refuse(state, name, `Public hash version = {BlockNum: ${blockNumber}, TxNum: ${txNumber}}, Private data version = <nil>`)
}

/**
 * Returns an iterator that fails if the view lacks any value of the collection. The hash of a key does not show whether the key
 * is in a range, or whether its value matches a query.
 */
export function completeScan(view: StateReader, name: CollectionName, iterator: StateQueryIterator): StateQueryIterator {
  let checked: Promise<void> | undefined
  const check = async (): Promise<void> => {
    const missing = await missingValues(view, name)
    if (missing <= 0) return
    const values = missing === 1 ? 'one value' : `${missing} values`
    await refuse(view, name, `The peer lacks ${values} of collection ${name.collection}, so the results could be incomplete`)
  }
  return {
    async next(count) {
      checked ??= check()
      await checked
      return iterator.next(count)
    },
    close: () => iterator.close(),
    ...(iterator.bookmark && { bookmark: () => iterator.bookmark!() }),
    ...(iterator.statistics && { statistics: () => iterator.statistics!() }),
  }
}

/** Returns a view whose reads of private values throw PRIVATE_DATA_UNAVAILABLE where they would leave one out. */
export function completeView(view: StateSnapshot): StateSnapshot {
  const checkAbsent = async (name: CollectionName, key: string): Promise<undefined> => {
    const hash = await view.get(hashedNamespace(name.namespace, name.collection), hashedKey(key))
    return hash && refuseValue(view, name, hash.version)
  }
  const scan = (namespace: string, iterator: StateQueryIterator): StateQueryIterator => {
    const name = collectionIn(namespace)
    return name === undefined ? iterator : completeScan(view, name, iterator)
  }
  return {
    height: view.height,
    get(namespace, key) {
      const [name, found] = [collectionIn(namespace), view.get(namespace, key)]
      return name === undefined ? found : Promise.resolve(found).then((value) => value ?? checkAbsent(name, key))
    },
    getMany(namespace, keys, maxBytes) {
      const [name, found] = [collectionIn(namespace), view.getMany(namespace, keys, maxBytes)]
      if (name === undefined) return found
      return Promise.resolve(found).then((values) => Promise.all(values.map((value, i) => value ?? checkAbsent(name, keys[i]!))))
    },
    range: (namespace, start, end) => scan(namespace, view.range(namespace, start, end)),
    ...(view.query && { query: (namespace, query, page) => scan(namespace, view.query!(namespace, query, page)) }),
    ...(view.allEntries && { allEntries: () => view.allEntries!() }),
    release: () => view.release(),
  }
}

/** Like `completeView`, for the current state. Each read of private values has a snapshot, because a gap may close while it runs. */
export function completeState(state: StateDB): StateReader {
  const open = async (): Promise<StateSnapshot> => completeView(await state.snapshot())
  const read = <T>(namespace: string, from: (reader: StateReader) => Awaitable<T>): Awaitable<T> =>
    collectionIn(namespace) === undefined ? from(state) : readAndRelease(open, from)
  const scan = (namespace: string, from: (reader: StateReader) => StateQueryIterator): StateQueryIterator =>
    collectionIn(namespace) === undefined ? from(state) : scanAndRelease(open, from)
  return {
    get: (namespace, key) => read(namespace, (reader) => reader.get(namespace, key)),
    getMany: (namespace, keys, maxBytes) => read(namespace, (reader) => reader.getMany(namespace, keys, maxBytes)),
    range: (namespace, start, end) => scan(namespace, (reader) => reader.range(namespace, start, end)),
    ...(state.query && { query: (namespace, query, page) => scan(namespace, (reader) => reader.query!(namespace, query, page)) }),
  }
}

async function readAndRelease<T>(open: () => Promise<StateSnapshot>, read: (view: StateReader) => Awaitable<T>): Promise<T> {
  const view = await open()
  try {
    return await read(view)
  } finally {
    await view.release()
  }
}

/** Returns an iterator that has a snapshot from its first result until it ends, fails or is closed. */
function scanAndRelease(open: () => Promise<StateSnapshot>, scan: (view: StateReader) => StateQueryIterator): StateQueryIterator {
  let opening: Promise<StateSnapshot> | undefined
  let iterator: StateQueryIterator | undefined
  let closing: Promise<void> | undefined
  let failure: { readonly error: unknown } | undefined
  const release = async (): Promise<void> => {
    const view = await opening?.catch(() => undefined)
    try {
      await iterator?.close()
    } finally {
      await view?.release()
    }
  }
  const close = (): Promise<void> => (closing ??= release())
  return {
    async next(count) {
      // A scan that has failed must not look exhausted afterward.
      if (failure !== undefined) throw failure.error
      if (closing !== undefined) return []
      try {
        opening ??= open()
        const view = await opening
        iterator ??= scan(view)
        const page = await iterator.next(count)
        if (page.length === 0) await close()
        return page
      } catch (error) {
        failure = { error }
        await close()
        throw error
      }
    },
    close,
    bookmark: () => iterator?.bookmark?.() ?? '',
    statistics: () => iterator?.statistics?.() ?? { index: undefined, examined: 0 },
  }
}

function collectionIn(namespace: string): CollectionName | undefined {
  const owner = splitPrivateNamespace(namespace)
  return owner && { namespace: owner.chaincode, collection: owner.collection }
}

async function refuse(state: StateReader, { namespace, collection }: CollectionName, detail: string): Promise<never> {
  const members = (await readCollection(state, namespace, collection))?.members ?? []
  throw new ChaincodeError('PRIVATE_DATA_UNAVAILABLE', `${NOT_AVAILABLE}. ${detail}`, { namespace, collection, members })
}
