import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { PrivateDataStore } from '@heddle/api/internal/ports/private-data'
import type { StateReader, StateWrite } from '@heddle/api/state-db'
import { distinctWrites, indexDelete, indexWrites, missingEntry } from '@heddle/core/internal/private-data/index-layout'
import { PrivateState } from '@heddle/core/internal/private-data/private-state'
import { decodeWriteSet } from '@heddle/core/internal/private-data/write-set'

/** Derives the private part of a state that starts from a snapshot, which has the hashes of private data but no values. */
export class PrivateSnapshotImport {
  private readonly state: StateReader
  private readonly store: PrivateDataStore
  private readonly privateState: PrivateState

  /** @param state already has the snapshot's public state */
  constructor(state: StateReader, store: PrivateDataStore) {
    this.state = state
    this.store = store
    this.privateState = new PrivateState(state)
  }

  /** Returns the writes that record the values of these hashes as missing, so that reconciliation fetches them. */
  async gapWrites(hashes: readonly StateWrite[]): Promise<StateWrite[]> {
    const writes: StateWrite[] = []
    for (const { namespace: hashed, key: keyHash, value, version } of hashes) {
      const [namespace, collection] = hashed.split('\u0000') as [string, string]
      const ref = { namespace, collection, keyHash, ...version }
      writes.push(...indexWrites(ref, await this.privateState.blockToLive(ref), value))
    }
    return writes
  }

  /**
   * Yields the writes for the write sets that the peer has stored up to the snapshot's block, which it does if it pruned
   * its blocks or rebuilds its state. They fill gaps, and index old values so that purge and expiry still erase them.
   * Call it after all hashes are committed, and commit each batch before requesting the next.
   */
  async *storedWrites(lastBlock: number): AsyncGenerator<StateWrite[], void> {
    // Counting up to `lastBlock` might never end, because a false snapshot can claim any number.
    for (const blockNumber of await this.store.blockNumbers()) {
      if (blockNumber > lastBlock) return
      const writes: StateWrite[] = []
      for (const { namespace, collection, txNumber, rwset } of await this.store.get(blockNumber)) {
        for (const [keyHash, write] of decodeWriteSet(rwset) ?? []) {
          const ref = { namespace, collection, keyHash, blockNumber, txNumber }
          writes.push(...indexWrites(ref, await this.privateState.blockToLive(ref), undefined))
          const values = await this.privateState.lateValueWrites(ref, write)
          if (values.length === 0) continue
          const { version } = (await this.state.get(hashedNamespace(namespace, collection), keyHash))!
          writes.push(...values, indexDelete(missingEntry.key({ ...ref, ...version }), ref))
        }
      }
      if (writes.length > 0) yield await inSlices(distinctWrites(writes))
    }
  }
}
