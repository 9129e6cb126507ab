import type { IdentityProvider } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import type { Signer } from '@heddle/api/identity'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block, EnvelopeView } from '@heddle/api/ledger'
import { blockHeaderBytes, isWellFormedBlockEntry, SignatureHeader, sha256 } from '@heddle/api/model'
import type { Batch, BatchDigest, BlockDraft, Decided, Decision, Tip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Random } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { checkData, isConfigBlock } from '../channel/block/block-acceptance.ts'
import { blockSigningIdentity } from '../channel/block/block-signers.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { withListsFromChain } from '../channel/config/earlier-lists.ts'
import { withEarlierLists } from '../channel/config/listed-nodes.ts'
import { channelConfigFromBlock } from '../channel/config/load-config.ts'
import { validateConfigTransaction } from '../channel/update/config-transaction.ts'
import { ChainTail } from '../deliver/chain-tail.ts'
import { nextBlock, ordererMetadata, sealBlock, signedBytes, tipOf } from './block-assembly.ts'
import { BlockWriter } from './block-writer.ts'
import { ConsenterSignatures } from './consenter-signatures.ts'
import { type Epoch, epochAfter, findEpoch, type Handover } from './epoch.ts'
import { OrderedEnvelopes } from './ordered-envelopes.ts'

const NONCE_BYTES = 24
const EMPTY = new Uint8Array(0)

type Parent = Pick<Tip, 'number' | 'headerHash'>

export interface OrderedChainDeps {
  readonly channel: string
  readonly store: BlockStore
  readonly signer: Signer
  readonly random: Random
  readonly provider: IdentityProvider
}

export interface OrderedChainEvents {
  /** Called, in order, with blocks that have become durable. */
  durable(blocks: readonly Block[]): void
  /** Called when a config block has been decided and its configuration has taken effect. */
  configured(next: ChannelConfig): void
  halted(error: Error): void
}

export const OrderedChainToken = coreToken<OrderedChain>('OrderedChain')

/**
 * The chain of one channel on one orderer, and the only writer of its block store. A consensus decision updates the tip
 * and the configuration synchronously; blocks are signed and written in the background, in order.
 */
export class OrderedChain {
  private readonly deps: OrderedChainDeps
  private readonly events: OrderedChainEvents
  private readonly writer: BlockWriter
  readonly tail: ChainTail
  private readonly writeListeners = new Set<(block: Block) => void>()
  private readonly handoverListeners: ((handover: Handover) => void)[] = []
  readonly signatures: ConsenterSignatures
  /** The envelopes in the chain. Blocks that are not durable yet are recorded only on a BFT channel. */
  readonly envelopes: OrderedEnvelopes
  /** The blocks that `draft` has built, so that `decide` need not hash the same batch again. */
  private readonly drafted = new WeakMap<Batch, Block>()
  private current: ChannelConfig
  private currentTip: Tip
  private currentEpoch: Epoch
  private stopped: Error | undefined

  private constructor(
    deps: OrderedChainDeps,
    events: OrderedChainEvents,
    config: ChannelConfig,
    tip: Tip,
    genesisHash: Uint8Array,
    epoch: Epoch,
  ) {
    this.currentEpoch = epoch
    this.deps = deps
    this.events = events
    this.current = config
    this.currentTip = tip
    this.tail = new ChainTail(deps.store)
    this.signatures = new ConsenterSignatures({ ...deps, genesisHash })
    this.envelopes = new OrderedEnvelopes(deps.store)
    this.writer = new BlockWriter(deps.store, {
      writing: (blocks) => {
        for (const announce of this.writeListeners) for (const block of blocks) announce(block)
      },
      durable: (blocks) => {
        this.tail.extended(blocks)
        events.durable(blocks)
      },
      failed: (error) => this.halt(error),
    })
  }

  /**
   * Opens the chain at the last stored block.
   *
   * @throws OrderError ORDER_CHAIN_EMPTY if there is no genesis block
   */
  static async open(deps: OrderedChainDeps, events: OrderedChainEvents): Promise<OrderedChain> {
    const { store, provider } = deps
    const last = store.height === 0 ? undefined : await store.get(store.height - 1)
    if (last === undefined) throw new OrderError('ORDER_CHAIN_EMPTY', 'no genesis block', { channel: deps.channel })
    const tip = tipOf(last)
    const configBlock = tip.lastConfig === last.number ? last : await store.get(tip.lastConfig)
    if (configBlock === undefined) {
      throw new OrderError('ORDER_CHAIN_EMPTY', `no config block ${tip.lastConfig}`, { channel: deps.channel })
    }
    const genesis = last.number === 0 ? last : await store.get(0)
    if (genesis === undefined) throw new OrderError('ORDER_CHAIN_EMPTY', 'no genesis block', { channel: deps.channel })
    const blocks = { height: () => store.height, block: async (number: number) => store.get(number) }
    const config = await withListsFromChain(channelConfigFromBlock(configBlock, provider), blocks)
    const epoch = await findEpoch(store, configBlock, config.ordering, provider)
    const chain = new OrderedChain(deps, events, config, tip, genesis.hash(), epoch)
    if (chain.isBft) await chain.envelopes.load(tip.lastConfig)
    return chain
  }

  /** The last decided block, which may not be durable yet. */
  get tip(): Tip {
    return this.currentTip
  }

  get config(): ChannelConfig {
    return this.current
  }

  get epoch(): Epoch {
    return this.currentEpoch
  }

  get isBft(): boolean {
    return this.current.ordering.quorum > 0
  }

  /** The number of blocks that are decided but not yet durable. */
  get waiting(): number {
    return this.writer.waiting
  }

  get halted(): Error | undefined {
    return this.stopped
  }

  /** Calls `announce` with each block whose write starts, until the signal aborts. */
  onWriting(announce: (block: Block) => void, signal: AbortSignal): void {
    if (signal.aborted) return
    this.writeListeners.add(announce)
    signal.addEventListener('abort', () => this.writeListeners.delete(announce), { once: true })
  }

  /** Calls `listener` from within the call that adds a block which changes the consensus type. */
  onHandover(listener: (handover: Handover) => void): void {
    this.handoverListeners.push(listener)
  }

  /** Creates the next block. See `BlockProducer.decide`. */
  decide(decision: Decision): Decided {
    this.assertRunning()
    const number = decision.number ?? this.currentTip.number + 1
    if (number <= this.currentTip.number) {
      const mustMatch = this.isBft || decision.signatures !== undefined
      const durable = mustMatch ? this.compareWithStored(number, decision.batch) : this.writer.durable(number)
      return { number, block: undefined, durable: handled(durable) }
    }
    if (number > this.currentTip.number + 1) {
      throw new OrderError('ORDER_DECISION_GAP', `block ${number} does not follow block ${this.currentTip.number}`, {
        channel: this.deps.channel,
        number,
        tip: this.currentTip.number,
      })
    }
    this.assertValidBatch(decision.batch)
    const previous = this.current
    const { block, draft, tip, next } = this.assemble(this.currentTip, decision.batch, decision.consenterMetadata)
    // A decision without a quorum throws here, before it has any effect.
    const sealed = this.seal(block, tip.lastConfig, draft, decision.signatures)
    // Every node recomputes the configuration. On a mismatch, this node halts before it stores the block.
    const checked = next && validateConfigTransaction(previous, block.envelope(0), this.deps.provider)
    return { number, block, durable: this.extend(block, tip, next, checked === undefined ? sealed : afterCheck(checked, sealed)) }
  }

  /** See `QuorumSupport.draft`. */
  draft(parent: Parent, batch: Batch | BatchDigest, consenterMetadata: Uint8Array): BlockDraft {
    if ('dataHash' in batch) {
      const header = { number: parent.number + 1, previousHash: parent.headerHash, dataHash: batch.dataHash }
      const headerHash = sha256(blockHeaderBytes(header.number, header.previousHash, header.dataHash))
      const lastConfig = batch.isConfig ? header.number : this.currentTip.lastConfig
      return { header, headerHash, metadata: ordererMetadata(lastConfig, consenterMetadata, this.isBft) }
    }
    // Anyone can propose a batch, and a config that `verify` has not bounded may take hours to load. A BFT draft does not depend on it.
    const { block, draft } = this.assemble(parent, batch, consenterMetadata, !this.isBft)
    this.drafted.set(batch, block)
    return draft
  }

  /** See `BlockProposalSupport.blockOf` and `OrderedEnvelopes.blockOf`. */
  async blockOf(envelope: EnvelopeView, authenticate?: () => Promise<void>): Promise<number | undefined> {
    // Only a BFT chain indexes the blocks that wait to be written.
    if (!this.isBft) await this.writer.durable(this.currentTip.number)
    const number = await this.envelopes.blockOf(envelope, authenticate)
    if (number !== undefined) await this.writer.durable(number)
    return number
  }

  /**
   * Stores a block created by another orderer. The caller must have verified it against `config`.
   *
   * @returns `adopted: false` if a decision has moved the tip in the meantime
   */
  adopt(block: Block, next: ChannelConfig | undefined): { readonly adopted: boolean; readonly durable: Promise<void> } {
    this.assertRunning()
    if (block.number !== this.currentTip.number + 1) return { adopted: false, durable: Promise.resolve() }
    return { adopted: true, durable: this.extend(block, tipOf(block), next, block) }
  }

  /** Halts the chain on this node. Further decisions are rejected, and readers fail with `reason`. */
  halt(reason: Error): void {
    if (this.stopped !== undefined) return
    this.stopped = reason
    void this.writer.stop(reason)
    if (reason instanceof OrderError && reason.code === 'ORDER_CHAIN_DIVERGED') this.tail.withdraw(reason)
    else this.tail.close(reason)
    this.events.halted(reason)
  }

  /** Waits until the decided blocks are durable, then closes the chain. */
  async stop(): Promise<void> {
    if (this.stopped !== undefined) return
    this.stopped = new OrderError('ORDER_UNAVAILABLE', 'the orderer is stopping', { channel: this.deps.channel })
    await this.writer.stop(this.stopped)
    this.tail.close(undefined)
  }

  /** Builds the block that follows `parent`, without signatures, and the tip and configuration that result from it. */
  private assemble(parent: Parent, batch: Batch, pluginMetadata: Uint8Array, loadsConfig = true) {
    const known = this.drafted.get(batch)
    const isKnown = known?.number === parent.number + 1 && Buffer.compare(known.header.previousHash, parent.headerHash) === 0
    const block = isKnown ? known : nextBlock(parent, batch)
    if (!isKnown) this.assertAcceptable(block, batch.isConfig)
    const next = batch.isConfig && loadsConfig ? this.nextConfig(block) : undefined
    const migrated = next !== undefined && next.ordering.consensusType !== this.current.ordering.consensusType
    // The metadata of one consensus type is meaningless to another. But BFT consenters may have signed it without the batch.
    const consenterMetadata = migrated && !this.isBft ? EMPTY : pluginMetadata
    const lastConfig = batch.isConfig ? block.number : this.currentTip.lastConfig
    const headerHash = block.hash()
    const draft = { header: block.header, headerHash, metadata: ordererMetadata(lastConfig, consenterMetadata, this.isBft) }
    return { block, draft, next, tip: { number: block.number, headerHash, lastConfig, consenterMetadata } }
  }

  /** Makes a block the tip and queues it for writing. Resolves when it is durable. */
  private extend(block: Block, tip: Tip, next: ChannelConfig | undefined, sealed: Block | Promise<Block>): Promise<void> {
    const durable = this.writer.push(block.number, sealed)
    if (this.isBft) this.envelopes.add(block, next !== undefined, durable)
    this.currentTip = tip
    if (next === undefined) return durable
    const previous = this.current.ordering
    this.current = next
    if (next.ordering.consensusType !== previous.consensusType) {
      this.currentEpoch = epochAfter(block, next.ordering)
      for (const listener of this.handoverListeners) listener({ block, durable, previous })
    }
    this.events.configured(next)
    return durable
  }

  /** Adds the quorum's signatures to a block of a BFT channel, and this node's own signature to any other. */
  private seal(block: Block, lastConfig: number, draft: BlockDraft, given: Decision['signatures']): Block | Promise<Block> {
    const { signer, random } = this.deps
    const { metadata } = draft
    if (this.isBft)
      return andThen(this.signatures.quorum(this.current, draft, given ?? []), (signatures) =>
        sealBlock(block, lastConfig, metadata, signatures),
      )
    if (given !== undefined)
      throw new OrderError('ORDER_BAD_DECISION', 'only the blocks of a BFT channel are signed by consenters', this.errorData())
    const creator = blockSigningIdentity(this.current, signer.identity)
    const signatureHeader = SignatureHeader.encode({ creator, nonce: random.bytes(NONCE_BYTES) })
    return andThen(signer.sign(signedBytes(metadata, signatureHeader, block.headerBytes())), (signature) =>
      sealBlock(block, lastConfig, metadata, [{ signatureHeader, signature }]),
    )
  }

  /** Resolves when an earlier block is durable and holds `batch`. A different block means a fork, which halts the channel. */
  private async compareWithStored(number: number, batch: Batch): Promise<void> {
    await this.writer.durable(number)
    const stored = await this.deps.store.get(number)
    const decided = nextBlock({ number: number - 1, headerHash: stored?.header.previousHash ?? EMPTY }, batch)
    if (stored !== undefined && Buffer.compare(stored.hash(), decided.hash()) === 0) return
    const data = { channel: this.deps.channel, number }
    const error = new OrderError('ORDER_CONFLICTING_DECISION', `consensus decided a different block ${number}`, data)
    this.halt(error)
    throw error
  }

  /**
   * Decodes the configuration in a block synchronously. The transition to it is validated later, while the block is
   * being signed.
   */
  private nextConfig(block: Block): ChannelConfig {
    let next: ChannelConfig
    try {
      next = channelConfigFromBlock(block, this.deps.provider)
    } catch (cause) {
      const message = `consensus decided a config envelope that cannot be loaded: ${messageOf(cause)}`
      throw new OrderError('ORDER_BAD_DECISION', message, this.errorData(), { cause })
    }
    if (next.sequence === this.current.sequence + 1) return withEarlierLists(next, this.current)
    throw new OrderError(
      'ORDER_BAD_DECISION',
      `configuration ${next.sequence} does not follow ${this.current.sequence}`,
      this.errorData(),
    )
  }

  /** A signed block that peers refuse would stop them for good, and so would one whose configuration only they apply. */
  private assertAcceptable(block: Block, isConfig: boolean): void {
    try {
      checkData(block, this.deps.channel)
    } catch (cause) {
      throw new OrderError('ORDER_BAD_DECISION', `peers would refuse the block: ${messageOf(cause)}`, this.errorData(), { cause })
    }
    // The data hash covers only the concatenated envelopes, so the header fixes neither their boundaries nor the flag.
    if (isConfigBlock(block) !== isConfig || (isConfig && !isWellFormedBlockEntry(block.data[0]!)))
      throw new OrderError('ORDER_BAD_DECISION', 'the batch has a malformed envelope or a wrong isConfig flag', this.errorData())
  }

  private assertValidBatch(batch: Batch): void {
    if (batch.envelopes.length === 0 || (batch.isConfig && batch.envelopes.length !== 1)) {
      throw new OrderError('ORDER_BAD_DECISION', `a batch of ${batch.envelopes.length} envelopes was decided`, this.errorData())
    }
  }

  private errorData(): { channel: string; number: number } {
    return { channel: this.deps.channel, number: this.currentTip.number + 1 }
  }

  private assertRunning(): void {
    if (this.stopped === undefined) return
    throw new OrderError(
      'ORDER_HALTED',
      `ordering of ${this.deps.channel} has halted: ${this.stopped.message}`,
      this.errorData(),
      {
        cause: this.stopped,
      },
    )
  }
}

async function afterCheck(checked: Promise<unknown>, sealed: Block | Promise<Block>): Promise<Block> {
  const [block] = await Promise.all([sealed, checked])
  return block
}
