import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { Block, TxRwSet } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import { type KVMetadataEntry, KVMetadataWrite } from '@heddle/api/model'
import { type Height, isAbove, type Namespace, type VersionedValue } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { lastConfigOf } from '@heddle/core/internal/channel/block/block-metadata'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { keyOfHash } from '@heddle/core/internal/validate/block-state'
import { actionOf, codeOf } from './block-view.ts'
import type { InspectedLedger } from './inspected-ledger.ts'
import {
  CHANGE_STEPS,
  MAX_CACHED_WRITE_LIST_STEPS,
  MAX_CACHED_WRITE_LISTS,
  MAX_SEARCHED_BLOCKS,
  MAX_SEARCHED_TRANSACTIONS,
} from './limits.ts'
import type { WorkBudget } from './work-budget.ts'

/** A change of a key, public or private. */
export interface ChangedKey {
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
export interface PastChange extends ChangedKey {
  readonly at: Height
  readonly transactionId: string
}

interface BlockChanges {
  readonly transactions: number
  /** Newest first. */
  readonly list: readonly PastChange[]
}

/** Reconstructs earlier states of a ledger from its blocks and key history. */
export class LedgerPast {
  private readonly ledger: InspectedLedger
  private readonly changes = new BoundedMap<number, BlockChanges>(MAX_CACHED_WRITE_LISTS)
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

  /** Returns the public values that keys had before a transaction: null if a key had none, and undefined if that is not known. */
  async valuesBefore(
    namespace: Namespace,
    keys: readonly string[],
    at: Height,
    budget: WorkBudget,
  ): Promise<readonly (VersionedValue | null | undefined)[]> {
    const { ledger } = this
    let block: Block | undefined
    const valueBefore = async (key: string): Promise<VersionedValue | null | undefined> => {
      const current = await this.current(namespace, key, budget)
      if (current !== undefined && isAbove(at, current.version)) return current
      const version = await ledger.changedBefore(namespace, key, at)
      // The history of a peer that joined from a snapshot starts there.
      if (version === undefined) return ledger.first ? this.valueInBase(namespace, key, at) : null
      if (block?.number !== version.blockNumber) {
        block = await ledger.block(version.blockNumber)
        await budget.spend(block?.dataBytes ?? 0)
      }
      if (block === undefined || !(await budget.spend(block.data[version.txNumber]!.length))) return undefined
      const rwset = actionOf(block.envelope(version.txNumber))?.rwset()
      const write = rwset?.namespaces.find((each) => each.namespace === namespace)?.kv.writes.findLast((each) => each.key === key)
      if (write === undefined) return undefined
      return write.isDelete || write.value.length === 0 ? null : { value: write.value, metadata: undefined, version }
    }
    const values: (VersionedValue | null | undefined)[] = []
    for (const key of keys) values.push(budget.isExhausted ? undefined : await valueBefore(key))
    return values
  }

  private async valueInBase(namespace: Namespace, key: string, at: Height): Promise<VersionedValue | null | undefined> {
    const { baseState, first = 0 } = this.ledger
    const found = await baseState?.get(namespace, key)
    if (found !== undefined) return isAbove(at, found.version) ? found : undefined
    return baseState !== undefined && at.blockNumber >= first ? null : undefined
  }

  /**
   * Returns the metadata that some keys had before a transaction. If a change is too far back to find, it assumes the current metadata.
   * The list ends early if the budget does not cover reading all keys.
   */
  async metadataBefore(
    keys: readonly ChangedKey[],
    at: Height,
    budget: WorkBudget,
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const found: (Uint8Array | undefined)[] = []
    const pending = new Set<number>()
    for (const [i, { namespace, key }] of keys.entries()) {
      if (budget.isExhausted) break
      const current = await this.current(namespace, key, budget)
      found.push(current?.metadata)
      if (current === undefined || !isAbove(at, current.version)) pending.add(i)
    }
    if (pending.size === 0) return found
    const changes = this.changesBefore(at, budget)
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
  async *changesBefore(at: Height, budget: WorkBudget): AsyncGenerator<PastChange, boolean> {
    let transactions = 0
    for (let number = at.blockNumber; number > 0; number--) {
      if (at.blockNumber - number >= MAX_SEARCHED_BLOCKS || transactions >= MAX_SEARCHED_TRANSACTIONS) return false
      const changes = this.changes.get(number) ?? (await this.listChanges(number, budget))
      if (changes === undefined) return false
      transactions += changes.transactions
      for (const change of changes.list) {
        if (!(await budget.spend(stepsOf(change)))) return false
        if (isAbove(at, change.at)) yield change
      }
    }
    return true
  }

  private async current(namespace: Namespace, key: string, budget: WorkBudget): Promise<VersionedValue | undefined> {
    const found = await this.ledger.state.get(namespace, key)
    await budget.spend((found?.value.length ?? 0) + (found?.metadata?.length ?? 0))
    return found
  }

  /** Returns undefined if the block is not stored, or the budget does not cover it. */
  private async listChanges(blockNumber: number, budget: WorkBudget): Promise<BlockChanges | undefined> {
    const block = await this.ledger.block(blockNumber)
    if (block === undefined) return undefined
    const list: PastChange[] = []
    for (const [txNumber, { length }] of block.data.entries()) {
      if (!(await budget.spend(length))) return undefined
      if (codeOf(block, txNumber) !== TxValidationCode.VALID) continue
      const envelope = block.envelope(txNumber)
      const rwset = actionOf(envelope)?.rwset()
      const at = { blockNumber, txNumber }
      for (const change of rwset === undefined ? [] : changesOf(rwset)) {
        if (!(await budget.spend(stepsOf(change)))) return undefined
        list.push(Object.assign(change, { at, transactionId: envelope.txId }))
      }
    }
    const changes = { transactions: block.data.length, list: list.reverse() }
    if (block.dataBytes + list.length * CHANGE_STEPS <= MAX_CACHED_WRITE_LIST_STEPS) this.changes.set(blockNumber, changes)
    return changes
  }
}

/** Yields the changes in a read-write set, in the order in which validation checks their policies. */
export function* changesOf(rwset: TxRwSet): Generator<ChangedKey> {
  for (const { namespace: chaincode, kv, collections } of rwset.namespaces) {
    const change = (collection: string | undefined, key: string, isDelete: boolean, entries?: KVMetadataEntry[]): ChangedKey => {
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

function stepsOf({ namespace, key }: ChangedKey): number {
  return CHANGE_STEPS + namespace.length + key.length
}
