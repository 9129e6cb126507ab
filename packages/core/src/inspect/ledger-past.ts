import { lastConfigOf } from '../channel/block/block-metadata.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { channelConfigFromBlock } from '../channel/config/load-config.ts'
import { BoundedMap } from '../concurrency/bounded-map.ts'
import { keyOfHash } from '../flow/validate/block-state.ts'
import type { Block } from '../model/block.ts'
import { type KVMetadataEntry, KVMetadataWrite } from '../model/messages/kv-rwset.ts'
import { hashedNamespace } from '../model/namespace.ts'
import type { TxRwSet } from '../model/rwset-view.ts'
import { TxValidationCode } from '../model/validation-code.ts'
import { type Height, isAbove, type Namespace, type VersionedValue } from '../ports/state-db.ts'
import { actionOf, codeOf } from './block-view.ts'
import type { InspectedLedger } from './inspected-ledger.ts'
import { MAX_CACHED_WRITE_LISTS, MAX_SEARCHED_BLOCKS, MAX_SEARCHED_TRANSACTIONS } from './limits.ts'

/** A change of a key, public or private. */
export interface KeyChange {
  readonly chaincode: string
  readonly collection: string | undefined
  /** The namespace in the state. For a collection, it is that of the hashes. */
  readonly namespace: Namespace
  readonly key: string
  readonly isDelete: boolean
  /** The new metadata, if the change sets only that. */
  readonly metadata: Uint8Array | undefined
}

/** A change that a valid transaction made. */
export interface PastChange extends KeyChange {
  readonly at: Height
  readonly transactionId: string
}

/** Reconstructs earlier states of a ledger from its blocks and key history. */
export class LedgerPast {
  private readonly ledger: InspectedLedger
  /** By block number, newest change first. */
  private readonly changes = new BoundedMap<number, { readonly transactions: number; readonly list: readonly PastChange[] }>(
    MAX_CACHED_WRITE_LISTS,
  )
  private lastConfig: { readonly blockNumber: number; readonly config: ChannelConfig } | undefined

  constructor(ledger: InspectedLedger) {
    this.ledger = ledger
  }

  /** Returns the config block that was current before a block, or undefined if there is none or it was pruned. */
  async configBlockBefore(blockNumber: number): Promise<Block | undefined> {
    const previous = blockNumber === 0 ? undefined : await this.ledger.block(blockNumber - 1)
    return previous && this.ledger.block(lastConfigOf(previous))
  }

  /** Returns the config under which a block was validated, or the current one if that is not stored. */
  async configBefore(blockNumber: number): Promise<ChannelConfig> {
    const block = await this.configBlockBefore(blockNumber)
    if (block === undefined) return this.ledger.config
    if (this.lastConfig?.blockNumber !== block.number)
      this.lastConfig = { blockNumber: block.number, config: channelConfigFromBlock(block, this.ledger.identityProvider) }
    return this.lastConfig.config
  }

  /** Returns the public value that a key had before a transaction: null if it had none, and undefined if that is not known. */
  async valueBefore(namespace: Namespace, key: string, at: Height): Promise<VersionedValue | null | undefined> {
    const { ledger } = this
    const current = await ledger.state.get(namespace, key)
    if (current !== undefined && isAbove(at, current.version)) return current
    const version = await ledger.changedBefore(namespace, key, at)
    // The history of a peer that joined from a snapshot starts there.
    if (version === undefined) return ledger.first ? undefined : null
    const block = await ledger.block(version.blockNumber)
    const rwset = block && actionOf(block.envelope(version.txNumber))?.rwset()
    const write = rwset?.namespaces.find((each) => each.namespace === namespace)?.kv.writes.findLast((each) => each.key === key)
    if (write === undefined) return undefined
    return write.isDelete || write.value.length === 0 ? null : { value: write.value, metadata: undefined, version }
  }

  /** Returns the metadata that some keys had before a transaction. If a change is too far back to find, it assumes the current metadata. */
  async metadataBefore(keys: readonly KeyChange[], at: Height): Promise<readonly (Uint8Array | undefined)[]> {
    const current = await Promise.all(keys.map(async ({ namespace, key }) => this.ledger.state.get(namespace, key)))
    const found = current.map((value) => value?.metadata)
    const pending = new Set(keys.keys().filter((i) => current[i] === undefined || !isAbove(at, current[i].version)))
    if (pending.size === 0) return found
    const changes = this.changesBefore(at)
    for (let next = await changes.next(); ; next = await changes.next()) {
      if (next.done) return next.value ? found.map((metadata, i) => (pending.has(i) ? undefined : metadata)) : found
      const { namespace, key, isDelete, metadata } = next.value
      if (!isDelete && metadata === undefined) continue
      for (const i of pending) {
        if (keys[i]!.namespace !== namespace || keys[i]!.key !== key) continue
        found[i] = metadata
        pending.delete(i)
      }
      if (pending.size === 0) return found
    }
  }

  /** Yields the changes before a transaction, newest first, for a limited number of blocks. Returns whether it reached the genesis block. */
  async *changesBefore(at: Height): AsyncGenerator<PastChange, boolean> {
    let transactions = 0
    for (let number = at.blockNumber; number > 0; number--) {
      if (at.blockNumber - number >= MAX_SEARCHED_BLOCKS || transactions >= MAX_SEARCHED_TRANSACTIONS) return false
      let changes = this.changes.get(number)
      if (changes === undefined) {
        const block = await this.ledger.block(number)
        if (block === undefined) return false
        changes = { transactions: block.data.length, list: changesOfBlock(block).reverse() }
        this.changes.set(number, changes)
      }
      transactions += changes.transactions
      for (const change of changes.list) if (isAbove(at, change.at)) yield change
    }
    return true
  }
}

/** Yields the changes in a read-write set, in the order in which validation checks their policies. */
export function* changesOf(rwset: TxRwSet): Generator<KeyChange> {
  for (const { namespace: chaincode, kv, collections } of rwset.namespaces) {
    const change = (collection: string | undefined, key: string, isDelete: boolean, entries?: KVMetadataEntry[]): KeyChange => {
      const namespace = collection === undefined ? chaincode : hashedNamespace(chaincode, collection)
      return { chaincode, collection, namespace, key, isDelete, metadata: entries && KVMetadataWrite.encode({ entries }) }
    }
    for (const { key, isDelete, value } of kv.writes) yield change(undefined, key, isDelete || value.length === 0)
    for (const { key, entries } of kv.metadataWrites) yield change(undefined, key, false, entries)
    for (const { name, hashed } of collections) {
      for (const { keyHash, isDelete } of hashed.hashedWrites) yield change(name, keyOfHash(keyHash), isDelete)
      for (const { keyHash, entries } of hashed.metadataWrites) yield change(name, keyOfHash(keyHash), false, entries)
    }
  }
}

function changesOfBlock(block: Block): PastChange[] {
  return block.data.flatMap((_, txNumber) => {
    const envelope = block.envelope(txNumber)
    const rwset = codeOf(block, txNumber) === TxValidationCode.VALID ? actionOf(envelope)?.rwset() : undefined
    const at = { blockNumber: block.number, txNumber }
    return rwset === undefined ? [] : Array.from(changesOf(rwset), (change) => ({ ...change, at, transactionId: envelope.txId }))
  })
}
