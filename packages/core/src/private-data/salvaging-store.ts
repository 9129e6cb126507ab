import type { BlockStore } from '@heddle/api/block-store'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { BlockWriteSet, PrivateDataStore } from '@heddle/api/internal/ports/private-data'
import type { StateReader } from '@heddle/api/state-db'
import { type HeddleError, wrapPort } from '@heddle/api/utilities'
import { hashedWriteSets } from './block-writes.ts'
import { keysKey, keysNamespace } from './index-layout.ts'
import { BlockWrites, decodeWriteSet, expectedHashes, matches, setId } from './write-set.ts'

/**
 * Returns a store that keeps what is genuine in a damaged file and goes on, so that damage stops neither a commit nor a start. Genuine is
 * what matches the hashes in its block or, if that is pruned, the current hash in the state.
 */
export function salvagingStore(
  store: PrivateDataStore,
  { blocks, state }: { readonly blocks: BlockStore; readonly state: StateReader },
): PrivateDataStore {
  async function sift(blockNumber: number, sets: readonly BlockWriteSet[]): Promise<BlockWriteSet[]> {
    const block = await blocks.get(blockNumber)
    const hashed = new Map((block ? hashedWriteSets(block) : []).map((set) => [setId(set), set.hashed]))
    const genuine = new BlockWrites()
    for (const set of sets) {
      const inBlock = hashed.get(setId(set))
      const expected = inBlock && (await inSlices(expectedHashes(inBlock)))
      for (const [keyHash, write] of decodeWriteSet(set.rwset) ?? []) {
        const hash = block ? expected?.get(keyHash) : await currentHash(set, keyHash, blockNumber)
        if (matches(write, hash)) genuine.add(set, [[keyHash, write]])
      }
    }
    return genuine.encode()
  }
  /** A copy under another block than the one that wrote the value would escape its erasure. */
  async function currentHash(set: BlockWriteSet, keyHash: string, blockNumber: number): Promise<Uint8Array | undefined> {
    const hash = await state.get(hashedNamespace(set.namespace, set.collection), keyHash)
    const origin = (await state.get(keysNamespace(set), keysKey(keyHash)))?.version
    // A metadata write gives the hash a later version than its value has.
    const isOfBlock = origin ? blockNumber === origin.blockNumber : blockNumber <= (hash?.version.blockNumber ?? -1)
    return isOfBlock ? hash?.value : undefined
  }
  async function retrying<T>(call: () => Promise<T>): Promise<T> {
    for (let last: unknown; ; ) {
      try {
        return await call()
      } catch (error) {
        const { code, data } = error as HeddleError
        if (code !== 'PRIVATE_STORE_CORRUPT' || store.salvage === undefined || data.block === last) throw error
        last = data.block
        await store.salvage(data.block as number, sift)
      }
    }
  }
  return wrapPort(store, {
    put: (...args) => retrying(() => store.put(...args)),
    get: (...args) => retrying(() => store.get(...args)),
    blockNumbers: () => retrying(() => store.blockNumbers()),
    erase: (...args) => retrying(() => store.erase(...args)),
  })
}
