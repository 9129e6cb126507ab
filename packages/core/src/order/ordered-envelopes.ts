import type { BlockStore } from '@heddle/api/block-store'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import { MAX_REMEMBERED_CONFIG_UPDATES } from '@heddle/api/internal/ordering/limits'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import type { Block } from '@heddle/api/ledger'
import { EnvelopeView } from '@heddle/api/ledger'
import { HeaderType } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Awaitable } from '@heddle/api/utilities'
import { Mutex } from '@heddle/api/utilities'
import { tipOf } from './block-assembly.ts'

interface Pending {
  readonly number: number
  readonly envelope: EnvelopeView
}

/**
 * Finds the envelopes that a chain already contains. Durable transactions are looked up in the block store's index, which
 * covers the whole chain and survives a restart. A BFT channel, where every late copy must be recognized, also holds in memory
 * the blocks that are not durable yet, and the last few config updates. Any other config update cannot be replayed either, because its
 * versions are stale.
 */
export class OrderedEnvelopes {
  private readonly store: BlockStore
  private readonly pending = new Map<string, Pending>()
  /** A store may read a whole block for one transaction, so only one is read at a time. */
  private readonly reads = new Mutex()
  /** The latest config updates, newest first. */
  private readonly configs: { readonly key: string; readonly number: number }[] = []

  constructor(store: BlockStore) {
    this.store = store
  }

  /** Reads the latest config updates from the store, starting at the last config block. */
  async load(lastConfig: number): Promise<void> {
    for (let number = lastConfig; number > 0 && this.configs.length < MAX_REMEMBERED_CONFIG_UPDATES; ) {
      const [block, previous] = await Promise.all([this.store.get(number), this.store.get(number - 1)])
      if (block === undefined || previous === undefined) return
      this.configs.push({ key: replayKey(block.envelope(0)), number })
      number = tipOf(previous).lastConfig
    }
  }

  /** Records a block that has joined the chain. Its transactions are held until the store has them. */
  add(block: Block, isConfig: boolean, durable: Promise<void>): void {
    const { number } = block
    if (isConfig) {
      this.configs.unshift({ key: replayKey(block.envelope(0)), number })
      this.configs.splice(MAX_REMEMBERED_CONFIG_UPDATES)
    }
    // The store indexes a config transaction by its ID too, and a verdict must not depend on whether the block is durable yet.
    const keys: string[] = []
    for (let i = 0; i < block.data.length; i++) {
      const envelope = block.envelope(i)
      const key = ledgerTransactionId(envelope)
      if (key === undefined) continue
      keys.push(key)
      this.pending.set(key, { number, envelope })
    }
    const release = (): void => {
      for (const key of keys) this.pending.delete(key)
    }
    durable.then(release, release)
  }

  hasConfigUpdate(update: EnvelopeView): boolean {
    const key = replayKey(update)
    return this.configs.some((each) => each.key === key)
  }

  /** Returns one of the transactions' replay keys that is in the chain, if there is any. */
  findKnown(keys: readonly string[]): Awaitable<string | undefined> {
    const recent = keys.find((key) => this.pending.has(key))
    return recent ?? andThen(this.store.knownTransactions(keys), (known) => known.values().next().value)
  }

  /**
   * Returns the number of the block that contains an envelope, which may not be durable yet.
   *
   * @param authenticate called unless the chain has exactly these bytes. It rejects an envelope that its creator did not sign.
   * @throws OrderError ORDER_DUPLICATE_TRANSACTION if the chain has a different transaction with the same ID
   */
  async blockOf(envelope: EnvelopeView, authenticate?: () => Promise<void>): Promise<number | undefined> {
    const key = replayKey(envelope)
    if (envelope.type === HeaderType.CONFIG || envelope.type === HeaderType.CONFIG_UPDATE)
      return this.configs.find((each) => each.key === key)?.number
    const pending = this.pending.get(key)
    const found = pending === undefined ? await this.reads.run(() => this.stored(key, envelope)) : compare(pending, envelope)
    if (found === undefined || found.isCopy) return found?.number
    await authenticate?.()
    if (found.hasSamePayload) return found.number
    const message = `block ${found.number} contains a different transaction with the ID ${key}`
    throw new OrderError('ORDER_DUPLICATE_TRANSACTION', message, { txId: key, blockNumber: found.number })
  }

  private async stored(txId: string, other: EnvelopeView): Promise<Comparison | undefined> {
    const { store } = this
    const location = await store.transaction(txId)
    if (location === undefined) return undefined
    const { blockNumber: number, txNumber } = location
    // Anybody can name a large transaction in a small request. One with the same payload differs only in its signature.
    const maxBytes = 2 * other.bytes.length
    const bytes = await (store.envelope?.(number, txNumber, maxBytes) ?? store.get(number).then((block) => block?.data[txNumber]))
    if (bytes === undefined) return { number, isCopy: false, hasSamePayload: false }
    return compare({ number, envelope: new EnvelopeView(bytes) }, other)
  }
}

/** How an envelope relates to the one with the same ID in block `number`. */
interface Comparison {
  readonly number: number
  readonly isCopy: boolean
  /** The signature may still differ, because a client can sign the same payload again. */
  readonly hasSamePayload: boolean
}

function compare({ number, envelope }: Pending, other: EnvelopeView): Comparison {
  const hasSamePayload = Buffer.compare(envelope.payload, other.payload) === 0
  return { number, hasSamePayload, isCopy: hasSamePayload && Buffer.compare(envelope.signature, other.signature) === 0 }
}
