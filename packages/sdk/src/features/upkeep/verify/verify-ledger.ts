import type { IdentityProvider, StateDB } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import { BlockRefused } from '@heddle/api/dissemination'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import type { Block } from '@heddle/api/ledger'
import { TxValidationCode, validationCodeName } from '@heddle/api/ledger'
import { BlockMetadataIndex, decoded, Metadata } from '@heddle/api/model'
import type { Awaitable } from '@heddle/api/utilities'
import type { PreparedBlock } from '@heddle/core'
import { blockSignatures, checkBlockSignatures } from '@heddle/core/internal/channel/block/block-acceptance'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { withEarlierLists } from '@heddle/core/internal/channel/config/listed-nodes'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { commitHash, commitHashMetadata, commitHashOf } from '@heddle/core/internal/commit/commit-hash'
import { contentHash } from '@heddle/core/internal/commit/content-hash'
import { StateWriter } from '@heddle/core/internal/commit/state-writer'
import { BlockValidator } from '@heddle/core/internal/validate/block-validator'
import { replay } from '@heddle/core/internal/validate/replay'
import type { BlockIndex } from '@heddle/storage/internal/block-store/block-index'
import { MemoryBlockIndex } from '@heddle/storage/internal/block-store/memory-index'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import {
  acceptsBlockSignature,
  hasOtherScheme,
  isUnreadableMsp,
  pluginMissing,
} from '../../../ledger-tools/offline/other-identity-plugin.ts'
import type { StoredBlock } from '../../../ledger-tools/offline/stored-block.ts'
import type { SnapshotReader } from '../../snapshots/snapshot-reader.ts'
import type { SnapshotContent } from '../../snapshots/snapshot-writer.ts'
import { chainDifferences, dataDifference, lastConfigAfter, metadataDifferences, readStored } from './block-checks.ts'
import type { PeerStores } from './peer-stores.ts'
import type { Difference, DifferenceKind, VerifyProgress, VerifyReport } from './report.ts'
import { corruption, type StateDifference, type StoredState, stateDifferences } from './stored-state.ts'

/** Options for verifying a ledger. */
export interface VerifyOptions {
  /** Validates identities and signatures. It must not share a result cache with the nodes that wrote the ledger. */
  readonly provider: IdentityProvider
  /** The peer's state database. It may lag behind the blocks, and is compared with the replayed state at its save point. */
  readonly state?: StoredState | undefined
  /** A trusted snapshot that stands in for the blocks up to its own. */
  readonly base?: SnapshotReader | undefined
  /** The number of the last block to verify. Default: all. */
  readonly until?: number | undefined
  /** The empty stores for the recomputed state and the transaction IDs. Default: in memory. */
  readonly stores?: { readonly state: StateDB; readonly index: BlockIndex }
  readonly peerStores?: PeerStores | undefined
  readonly progress?: VerifyProgress
}

const NONE = new Uint8Array(0)
/** These errors mean that the channel uses unsupported features, not that the ledger is wrong. */
const UNSUPPORTED_CHANNEL_CODES: ReadonlySet<string> = new Set([
  'CHANNEL_CAPABILITY_TOO_OLD',
  'CHANNEL_UNKNOWN_CAPABILITY',
  'CHANNEL_UNKNOWN_GROUP',
])
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/**
 * Verifies a ledger from its genesis block. Every block is validated and committed to a fresh state under the same
 * rules as on a peer. The result is compared with the stored hash chain, block signatures (against the configuration at
 * that block), validation flags and commit hashes, and the encoding of everything else is checked.
 *
 * The genesis block is trusted. The caller should compare `blockHash` or the configuration with a known value.
 *
 * @param blocks the stored blocks in order, starting at 0 or after `options.base`
 * @returns the verifier, which has the report and the ledger that it has recomputed
 * @throws VerifyError VERIFY_IDENTITY_PLUGIN_MISSING if the hash chain is intact, and the provider can check none of its signatures
 * @throws ValidationHalted if a block cannot be validated, for example because a chaincode has a custom validation
 * plugin
 * @throws ChannelError CHANNEL_CAPABILITY_TOO_OLD, CHANNEL_UNKNOWN_CAPABILITY, CHANNEL_UNKNOWN_GROUP if the channel
 * uses unsupported features, as the system channel of older orderers does
 */
export async function verifyLedger(blocks: AsyncIterable<StoredBlock>, options: VerifyOptions): Promise<LedgerVerifier> {
  const verifier = new LedgerVerifier(options)
  await verifier.open()
  for await (const stored of blocks) {
    if (verifier.height > (options.until ?? Number.POSITIVE_INFINITY) || !(await verifier.add(stored))) break
  }
  verifier.checkProvider()
  return verifier
}

/** Recomputes the chain block by block. */
export class LedgerVerifier {
  private readonly options: VerifyOptions
  private readonly state: StateDB
  private readonly stateCommit: StateWriter
  private readonly index: BlockIndex
  private validator: BlockValidator | undefined
  private config: ChannelConfig | undefined
  /** The number of the next block. */
  height = 0
  private firstBlock = 0
  private previousHash: Uint8Array = NONE
  private lastHash: Uint8Array = NONE
  private lastConfig = 0
  private hash: Uint8Array = NONE
  /** The commit hash metadata stored in the previous block. */
  private storedHash: Uint8Array | undefined
  private transactions = 0
  private valid = 0
  private commitHashes = 0
  private flagsEqual = true
  private commitHashEqual = true
  private stateEqual: boolean | null = null
  /** The block at which the stored state stands. */
  private stateBlock: number | undefined
  private unreadableState: StateDifference | undefined
  private complete = true
  private first: Difference | null = null
  private second: Difference | undefined
  private differences = 0
  /** Reported last, since a difference in the blocks or the state matters more. */
  private readonly inStores: Difference[] = []
  /** Why the provider seems to be the wrong one. While this is set, only the hash chain is followed, in search of real damage. */
  private doubt: string | undefined

  constructor(options: VerifyOptions) {
    this.options = options
    this.state = options.stores?.state ?? new MemoryStateDB()
    this.index = options.stores?.index ?? new MemoryBlockIndex()
    this.stateCommit = new StateWriter(this.state)
  }

  async open(): Promise<void> {
    await this.state.open()
    if (this.options.base !== undefined) await this.startAfter(this.options.base)
    await this.stateCommit.open()
    try {
      this.stateBlock = (await this.options.state?.savePoint())?.blockNumber
    } catch (error) {
      this.unreadableState = corruption(error)
    }
    if (this.stateBlock === this.height - 1) await this.compareState(this.options.state!)
  }

  /** Returns the recomputed ledger for a snapshot. At least one block must be verified. */
  content(): SnapshotContent {
    return {
      channel: this.config!.channel,
      block: this.height - 1,
      blockHash: hexOf(this.lastHash),
      previousBlockHash: hexOf(this.previousHash),
      commitHash: hexOf(this.hash),
      config: this.config!,
      entries: this.state.entries(),
      transactionIds: () => this.index.ids(this.height),
    }
  }

  /** @throws VerifyError VERIFY_IDENTITY_PLUGIN_MISSING if nothing differs but what another identity plugin would explain */
  checkProvider(): void {
    if (this.doubt === undefined) return
    if (this.second === undefined) throw pluginMissing(`its hash chain is intact, but ${this.doubt}`)
    // Real damage takes the place of a difference that the right provider might not find.
    this.first = this.second
  }

  /** Returns false if verification cannot continue. */
  async add(stored: StoredBlock): Promise<boolean> {
    const before = this.differences
    const canContinue = await this.verifyBlock(stored)
    const { number, place, bytes, problem } = stored
    if (bytes !== undefined && problem !== undefined && this.differences === before)
      this.record({ block: number, transaction: null, what: 'file', expected: `block ${number} in ${place}`, got: problem })
    return canContinue
  }

  private async verifyBlock(stored: StoredBlock): Promise<boolean> {
    const block = readStored(stored)
    if ('what' in block) return this.stop(block)
    if (block.number !== this.height) {
      return this.stop({
        block: this.height,
        transaction: null,
        what: 'number',
        expected: `${this.height}`,
        got: `${block.number}`,
      })
    }
    for (const difference of chainDifferences(block, this.height, this.lastHash)) this.record(difference)
    if (this.doubt !== undefined) return this.followChain(block)
    const config = this.config ?? this.genesisConfig(block)
    if (config === undefined) return this.doubt !== undefined && this.followChain(block)
    const inData = dataDifference(block, config.channel)
    if (inData !== undefined) this.record(inData)
    this.lastConfig = lastConfigAfter(block, this.lastConfig)
    for (const difference of metadataDifferences(block, this.lastConfig)) this.record(difference)
    if (this.height === 0) await this.commitGenesis(block)
    else {
      const prepared = this.validator!.prepare(block)
      const isFirstSigned = this.first === null && this.height === Math.max(1, this.firstBlock)
      await this.checkSignatures(block, config)
      if (isFirstSigned && this.first !== null && (await hasOtherScheme(block, config, this.options.provider))) {
        this.doubt = 'the one in use accepts none of the signatures on its blocks'
        return this.followChain(block)
      }
      await this.validateAndCommit(prepared, config)
    }
    await this.remember(block)
    if (block.number === this.stateBlock) await this.compareState(this.options.state!)
    // A block that is wrong itself explains any such difference.
    if (this.first === null && stored.problem === undefined)
      this.inStores.push(...((await this.options.peerStores?.checkBlock(block, stored)) ?? []))
    this.options.progress?.({ blocks: this.height - this.firstBlock, transactions: this.transactions, share: stored.share ?? 0 })
    return true
  }

  /** Passes a block without validating it. A signature that the provider accepts shows that it is the right one after all. */
  private async followChain(block: Block): Promise<boolean> {
    this.complete = false
    if (this.config !== undefined && (await acceptsBlockSignature(block, this.config, this.options.provider)))
      this.doubt = undefined
    if (this.doubt === undefined || this.differences > 1) return false
    await this.remember(block)
    return true
  }

  async report(): Promise<VerifyReport> {
    if (this.height === 0 && this.first === null) {
      this.record({ block: 0, transaction: null, what: 'file', expected: 'block 0', got: 'nothing' })
      this.complete = false
    }
    if (this.unreadableState !== undefined) this.stateDiffers(this.unreadableState)
    if (this.complete && this.stateBlock !== undefined && this.stateBlock >= this.height)
      this.stateDiffers({ expected: 'no state after the last block', got: `the state of block ${this.stateBlock}` })
    if (this.first === null && this.inStores.length === 0)
      this.inStores.push(...((await this.options.peerStores?.checkRest()) ?? []))
    for (const difference of this.inStores.splice(0)) this.record(difference)
    const compared = this.commitHashes > 0 || !this.complete
    return {
      verified: this.first === null,
      channel: this.config?.channel ?? '',
      firstBlock: this.firstBlock,
      blocks: this.height - this.firstBlock,
      transactions: this.transactions,
      valid: this.valid,
      flagsEqual: this.flagsEqual && this.complete,
      commitHashEqual: compared ? this.commitHashEqual && this.complete : null,
      commitHashes: this.commitHashes,
      stateEqual: this.stateEqual,
      firstDifference: this.first,
      differences: this.differences,
      blockHash: hexOf(this.lastHash),
      commitHash: hexOf(this.hash),
      contentHash: await contentHash(this.state),
    }
  }

  private async startAfter(base: SnapshotReader): Promise<void> {
    const { provider } = this.options
    const { block, blockHash, previousBlockHash, commitHash: lastCommitHash } = base.info
    const { config, configBlock } = await base.check(provider)
    const { restoreState } = await import('../../snapshots/restore-state.ts')
    await restoreState(base, this.state)
    await this.index.addPruned(block + 1, base.transactionIds())
    this.validator = new BlockValidator(config.channel, provider)
    this.config = withEarlierLists(config, await base.nodeLists())
    this.lastConfig = configBlock
    this.height = this.firstBlock = block + 1
    this.lastHash = Buffer.from(blockHash, 'hex')
    this.previousHash = Buffer.from(previousBlockHash, 'hex')
    this.hash = Buffer.from(lastCommitHash, 'hex')
  }

  private genesisConfig(block: Block): ChannelConfig | undefined {
    const { provider } = this.options
    try {
      const config = channelConfigFromBlock(block, provider)
      this.validator = new BlockValidator(config.channel, provider)
      this.config = config
      return config
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      const isUnknown = error instanceof ChannelError && UNSUPPORTED_CHANNEL_CODES.has(error.code)
      if (isUnknown && this.first === null) throw error
      if (isUnreadableMsp(error) && this.first === null) this.doubt = `the one in use cannot read its members: ${error.message}`
      this.stop({ block: 0, transaction: 0, what: 'config', expected: 'a channel configuration', got: error.message })
      return undefined
    }
  }

  private async commitGenesis(block: Block): Promise<void> {
    const flags = new Uint8Array(block.data.length)
    this.compareFlags(block, flags)
    if (block.metadataAt(BlockMetadataIndex.COMMIT_HASH).length > 0) {
      this.commitHashEqual = false
      this.differs(block, 'commit-hash', 'none in the genesis block', hexOf(block.metadataAt(BlockMetadataIndex.COMMIT_HASH)))
    }
    const trusted = block.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: flags })
    await this.stateCommit.commit(block, await replay(trusted, this.state))
    this.valid += flags.length
  }

  /** Checks that the policy is satisfied and that every signature is valid, since a peer would not store an invalid one. */
  private async checkSignatures(block: Block, config: ChannelConfig): Promise<void> {
    const { provider } = this.options
    try {
      await checkBlockSignatures(block, config, provider)
      const signed = blockSignatures(block, config)
      const ofLastConfig = blockSignatures(block, config, BlockMetadataIndex.LAST_CONFIG).filter((each) =>
        signed.some(({ identity }) => Buffer.compare(identity, each.identity) === 0),
      )
      const items = [...signed, ...ofLastConfig].flatMap(({ identity, data, signature }) => {
        const key = provider.keyOf(identity)
        return key === undefined ? [] : { key, data, signature }
      })
      const validCount = (await provider.verifyAll(items)).filter((verdict) => verdict).length
      const all = signatureCount(block)
      if (validCount !== all) this.differs(block, 'signatures', `${all} signatures of orderers`, `${validCount} that hold`)
    } catch (error) {
      if (!(error instanceof BlockRefused)) throw error
      this.differs(block, 'signatures', 'signatures that satisfy the BlockValidation policy', error.message)
    }
  }

  private async validateAndCommit(prepared: PreparedBlock, config: ChannelConfig): Promise<void> {
    const { block } = prepared
    const knownTransactions = (txIds: readonly string[]) => this.index.known(txIds)
    const { flags, updates, nextConfig } = await this.validator!.validate(prepared, {
      config,
      state: this.state,
      knownTransactions,
    })
    this.compareFlags(block, flags)
    await this.compareCommitHash(block, (previous) => commitHash(flags, updates, previous))
    await this.stateCommit.commit(block, updates)
    for (const flag of flags) if (flag === TxValidationCode.VALID) this.valid++
    if (nextConfig !== undefined) this.config = nextConfig
  }

  private compareFlags(block: Block, flags: Uint8Array): void {
    const stored = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
    if (stored.length !== flags.length) {
      this.flagsEqual = false
      const got = stored.length === 0 ? 'none (the blocks of an ordering node carry none)' : `${stored.length}`
      this.differs(block, 'flags', `${flags.length} validation flags`, got)
      return
    }
    for (let i = 0; i < flags.length; i++) {
      if (stored[i] === flags[i]) continue
      this.flagsEqual = false
      // A data hash mismatch identifies only the block. The first transaction whose flag differs is the modified one,
      // because a transaction cannot affect earlier ones.
      if (this.first?.what === 'data-hash' && this.first.block === block.number && this.first.transaction === null)
        this.first = { ...this.first, transaction: i }
      this.differs(block, 'flags', validationCodeName(flags[i]!), validationCodeName(stored[i]!), i)
    }
  }

  /**
   * Commit hashes are chained. After a mismatch, a block whose hash follows from the stored previous hash is not
   * reported again.
   */
  private async compareCommitHash(block: Block, hashAfter: (previous: Uint8Array) => Awaitable<Uint8Array>): Promise<void> {
    this.hash = await hashAfter(this.hash)
    const stored = block.metadataAt(BlockMetadataIndex.COMMIT_HASH)
    // A peer that was set up before commit hashes existed writes none, but a peer never stops writing them.
    if (stored.length === 0 && this.commitHashes === 0) return
    this.commitHashes++
    const expected = commitHashMetadata(this.hash)
    const previous = this.storedHash
    this.storedHash = stored
    if (Buffer.compare(stored, expected) === 0) return
    this.commitHashEqual = false
    const before = previous && decoded(() => commitHashOf(previous))
    if (before !== undefined && Buffer.compare(stored, commitHashMetadata(await hashAfter(before))) === 0) return
    this.differs(block, 'commit-hash', hexOf(expected), hexOf(stored))
  }

  private async compareState(stored: StoredState): Promise<void> {
    this.stateEqual = true
    for await (const difference of stateDifferences(this.state, stored)) this.stateDiffers(difference)
  }

  private stateDiffers(difference: StateDifference): void {
    this.stateEqual = false
    this.record({ block: Math.max(0, this.height - 1), transaction: null, what: 'state', ...difference })
  }

  private async remember(block: Block): Promise<void> {
    const transactions = block.data.flatMap((_, txNumber) => {
      const txId = ledgerTransactionId(block.envelope(txNumber))
      return txId === undefined ? [] : { txId, txNumber, code: TxValidationCode.NOT_VALIDATED }
    })
    await this.index.add({ number: block.number, hash: block.hash(), segment: 0, offset: 0, length: 0, transactions })
    this.transactions += block.data.length
    this.previousHash = this.lastHash
    this.lastHash = block.hash()
    this.height++
  }

  private differs(block: Block, what: DifferenceKind, expected: string, got: string, transaction: number | null = null): void {
    this.record({ block: block.number, transaction, what, expected, got })
  }

  private record(difference: Difference): void {
    this.first ??= difference
    if (this.differences === 1) this.second = difference
    this.differences++
  }

  private stop(difference: Difference): false {
    this.record(difference)
    this.complete = false
    return false
  }
}

function signatureCount(block: Block): number {
  const slots = [BlockMetadataIndex.SIGNATURES, BlockMetadataIndex.LAST_CONFIG]
  return slots.flatMap((slot) => Metadata.decode(block.metadataAt(slot)).signatures).length
}
