import type { HeddleError, IdentityProvider, StateDB } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { type Block, validationCodeName } from '@heddle/api/ledger'
import { BlockMetadataIndex, sha256, sha256Hex } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import type { PreparedBlock } from '@heddle/core'
import { acceptBlock, type ChainEnd, isConfigBlock } from '@heddle/core/internal/channel/block/block-acceptance'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { commitHash, commitHashIn } from '@heddle/core/internal/commit/commit-hash'
import { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { PackageStore } from '@heddle/core/internal/lifecycle/packages/package-store'
import { PeerExchange } from '@heddle/core/internal/private-data/distribution/peer-exchange'
import { type MissingPrivateData, Reconciler } from '@heddle/core/internal/private-data/distribution/reconciler'
import { BlockValidator } from '@heddle/core/internal/validate/block-validator'
import { ThreadedSignaturePool } from '@heddle/identity-x509/internal/signature-pool/threaded-signature-pool'
import { openHistory } from '@heddle/storage/internal/history/open-history'
import { PrivateFileStore } from '@heddle/storage/internal/private-data/private-file-store'
import { openIdentity } from '../../compose/plugins/open-identity.ts'
import { VerifyError } from '../../ledger-tools/offline/errors.ts'
import { configuredNodes, openStoppedNode, type StoppedNode, stateDbOf } from '../../ledger-tools/stopped-node.ts'
import { writeImport, writeRecovery } from '../recovery/recovery-file.ts'
import type { PushedWriteSet } from './bridge.ts'
import { haltAtLimits } from './reached-limits.ts'

/** One channel of a node of another implementation. Nothing in it is trusted but the genesis block. */
export interface LedgerSource {
  readonly channel: string
  /** Yields the blocks from a number on. */
  blocks(from: number): AsyncIterable<Block>
  /** Returns a peer's private write sets of a block. */
  privateSets(block: number): Promise<readonly BlockWriteSet[]>
  /** Yields a peer's private write sets of transactions that it has not committed. */
  transientSets(): AsyncIterable<PushedWriteSet>
}

/** The end of a chain. */
export interface ImportedLedger {
  readonly height: number
  /** A peer's commit hash in hex. */
  readonly commitHash?: string
  /** The first block at which the source has another commit hash, although it has the same verdicts. */
  readonly otherCommitHashFrom?: number
  /** The private data to which a peer is entitled, and which the source does not have. */
  readonly missing?: readonly MissingPrivateData[]
}

/** The options of {@link importLedgers}. */
export interface ImportLedgersOptions {
  /** Where the ledgers come from. An orderer does not order until its bridge has confirmed that nothing continues there. */
  readonly origin: string
  /** A peer's chaincode packages. */
  readonly packages: AsyncIterable<Uint8Array>
  /** Whether the source may have other commit hashes, as a peer on CouchDB may. */
  readonly allowsOtherCommitHashes: boolean
  readonly onBlock: (channel: string, height: number) => void
}

/** The blocks that an orderer syncs together. */
const BATCH_BYTES = 8 * 1024 * 1024

const differs = (channel: string, block: number, what: string, cause?: unknown) =>
  new VerifyError(
    'VERIFY_IMPORT_DIFFERS',
    `block ${block} of channel ${channel} does not verify: ${what}`,
    { channel, block },
    { cause },
  )

/** A block that has been verified. */
interface VerifiedBlock {
  /** The block to store, without the metadata that the orderers have not signed. */
  readonly block: Block
  /** The block as the source has it, with a peer's validation codes and commit hash. */
  readonly original: Block
}

/** What the blocks after a point of a chain are verified against. */
type Position = ChainEnd & { readonly config: ChannelConfig | undefined }

/** Yields the blocks of a source that follow a position, each with the config that applies after it. */
async function* verifiedBlocks(
  source: LedgerSource,
  start: Position,
  provider: IdentityProvider,
): AsyncGenerator<VerifiedBlock & { readonly config: ChannelConfig }> {
  const { channel } = source
  let end = start
  for await (const original of source.blocks(start.height)) {
    let block = original
    try {
      if (end.config !== undefined) block = await acceptBlock(original, end, end.config, provider)
      else if (block.number !== 0 || !block.hasDataHash() || block.envelope(0).channelId !== channel)
        throw new Error('it is not its genesis block')
    } catch (cause) {
      throw differs(channel, end.height, messageOf(cause), cause)
    }
    const config = end.config === undefined || isConfigBlock(block) ? configIn(block, channel, provider) : end.config
    end = { height: block.number + 1, lastHash: block.hash(), config }
    yield { block, original, config }
  }
}

function configIn(block: Block, channel: string, provider: IdentityProvider): ChannelConfig {
  try {
    return channelConfigFromBlock(block, provider)
  } catch (cause) {
    if (!(cause instanceof ChannelError)) throw cause
    const message = `Heddle cannot apply block ${block.number} of channel ${channel}: ${cause.message}`
    throw new ChannelError(cause.code, message, { ...cause.data, channel, block: block.number }, { cause })
  }
}

/** A ledger that has passed {@link checkChain}. */
export interface CheckedChain {
  readonly source: LedgerSource
  readonly genesis: Block
  /** The last config block. */
  readonly configBlock: Block
  readonly config: ChannelConfig
  readonly height: number
  /** Yields the blocks that follow a prefix of the chain. It verifies them again, because the source may have changed since the check. @internal */
  blocksAfter(end: ChainEnd): AsyncIterable<VerifiedBlock>
}

/**
 * Checks the hash chain, the orderers' signatures and every config of a ledger, without writing anything.
 *
 * @throws VerifyError VERIFY_IMPORT_DIFFERS; ChannelError for a config that Heddle does not support
 */
export async function checkChain(
  source: LedgerSource,
  provider: IdentityProvider,
  onBlock: ImportLedgersOptions['onBlock'],
): Promise<CheckedChain> {
  const { channel } = source
  let chain: Pick<CheckedChain, 'genesis' | 'configBlock' | 'config'> | undefined
  let last: Block | undefined
  const configHashes = new Map<number, Uint8Array>()
  for await (const { block, config } of verifiedBlocks(source, { height: 0, lastHash: undefined, config: undefined }, provider)) {
    if (config !== chain?.config) {
      chain = { genesis: chain?.genesis ?? block, configBlock: block, config }
      configHashes.set(block.number, block.hash())
    }
    last = block
    onBlock(channel, block.number + 1)
  }
  if (chain === undefined || last === undefined) throw differs(channel, 0, 'it is missing')
  const hashes = new Map(configHashes).set(last.number, last.hash())
  const changed = (number: number) => differs(channel, number, 'it has changed since it was checked')
  const isKnown = (block: Block) => Buffer.compare(block.hash(), hashes.get(block.number) ?? block.hash()) === 0
  const configBefore = async (height: number): Promise<ChannelConfig | undefined> => {
    const number = [...configHashes.keys()].findLast((each) => each < height)
    if (number === undefined) return undefined
    for await (const block of source.blocks(number)) {
      if (block.number === number && isKnown(block) && block.hasDataHash()) return configIn(block, channel, provider)
      break
    }
    throw changed(number)
  }
  async function* blocksAfter({ height, lastHash }: ChainEnd): AsyncGenerator<VerifiedBlock> {
    for await (const verified of verifiedBlocks(source, { height, lastHash, config: await configBefore(height) }, provider)) {
      // Signatures do not tell another genesis block, or a fork, from the chain that was checked.
      if (!isKnown(verified.block)) throw changed(verified.block.number)
      yield verified
    }
  }
  return { ...chain, source, height: last.number + 1, blocksAfter }
}

/**
 * Adds to the folder of a stopped node the blocks that it lacks of ledgers that have passed `checkChain`. A peer validates each block
 * again before it commits it. It can be interrupted and repeated.
 *
 * @throws VerifyError VERIFY_IMPORT_DIFFERS; DiskError DISK_LOCKED if the node is running; ValidationHalted
 */
export async function importLedgers(
  config: NetworkConfig,
  name: string,
  chains: readonly CheckedChain[],
  options: ImportLedgersOptions,
): Promise<ImportedLedger[]> {
  await using node = await openStoppedNode(config, configuredNodes(config).find((each) => each.name === name)!)
  const stores = await node.blockStores()
  const states = node.context.role === 'peer' ? node.own(await (await stateDbOf(config, name)).create(node.context)) : undefined
  const imported: ImportedLedger[] = []
  for (const chain of chains) {
    const { source } = chain
    const open: { close(): Promise<void> }[] = []
    const own: StoppedNode['own'] = (resource) => open[open.push(resource) - 1] as typeof resource
    try {
      const blocks = own(await stores.open(source.channel))
      await checkPrefix(blocks, source)
      const target = { ...node, own, blocks }
      imported.push(
        await (states
          ? commitBlocks(target, own(await states.open(source.channel)), config, chain, options)
          : copyBlocks(target, chain, options)),
      )
    } finally {
      for (const resource of open.reverse()) await resource.close()
    }
  }
  for await (const bytes of options.packages) await new PackageStore(node.disk).put(sha256Hex(bytes), bytes)
  return imported
}

type Target = StoppedNode & { readonly blocks: BlockStore }

async function checkPrefix({ height, lastHash }: BlockStore, source: LedgerSource): Promise<void> {
  if (height === 0) return
  for await (const block of source.blocks(height - 1)) {
    if (Buffer.compare(block.hash(), lastHash!) === 0) return
    break
  }
  const message = `the node already has ${height} blocks of channel ${source.channel}, and the source lacks the last of them; the node has continued since its import, or belongs to another chain`
  throw new VerifyError('VERIFY_IMPORT_DIFFERS', message, { channel: source.channel, block: height - 1 })
}

/** The orderers then agree on the longest of their chains and start a new log from it, as after the loss of a majority. */
async function copyBlocks(
  { disk, blocks }: Target,
  { source, blocksAfter }: CheckedChain,
  { origin, onBlock }: ImportLedgersOptions,
): Promise<ImportedLedger> {
  await writeImport(disk, source.channel, origin)
  await writeRecovery(disk, source.channel, { isRestored: true, lost: [] })
  const batch: Block[] = []
  let bytes = 0
  for await (const { block } of blocksAfter(blocks)) {
    batch.push(block)
    bytes += block.encode().length
    if (bytes < BATCH_BYTES) continue
    await blocks.appendAll(batch.splice(0))
    bytes = 0
    onBlock(source.channel, blocks.height)
  }
  if (batch.length > 0) await blocks.appendAll(batch)
  return { height: blocks.height }
}

async function commitBlocks(
  target: Target,
  state: StateDB,
  network: NetworkConfig,
  { source, blocksAfter }: CheckedChain,
  options: ImportLedgersOptions,
): Promise<ImportedLedger> {
  const { disk, blocks, own, context } = target
  const { channel } = source
  const { clock, logger, random } = context.environment
  await state.open?.()
  await disk.makeFolder(`${ledgerFolder(channel)}/private`)
  const privateStore = own(new PrivateFileStore(disk, `${ledgerFolder(channel)}/private`, random))
  const history = own(await openHistory(disk, channel))
  const ledger = await PeerLedger.open({ channel, blocks, state, history, privateStore, clock, logger })
  own({ close: () => ledger.privateData.stop() })
  using identity = await openIdentity(network, own(new ThreadedSignaturePool()))
  const { provider } = identity
  const validator = new BlockValidator(channel, provider)
  const found: { otherCommitHashFrom?: number } = {}
  let config: ChannelConfig | undefined
  const commit = async (prepared: PreparedBlock, original: Block): Promise<void> => {
    const { block } = prepared
    if (block.number === 0) return void (await ledger.commitGenesis(block))
    config ??= await ledger.config(provider)
    const validated = await validator.validate(prepared, ledger.context(config))
    const { flags, updates, nextConfig = config } = validated
    const stored = original.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
    const other = flags.findIndex((code, i) => code !== stored[i])
    // If a protocol limit is the reason, this names it.
    if (other >= 0) await validator.validate(prepared, { ...ledger.context(config), limits: haltAtLimits(channel, block.number) })
    if (other >= 0)
      throw differs(
        channel,
        block.number,
        `transaction ${other} is ${validationCodeName(flags[other]!)}, but the source has the code ${stored[other]}`,
      )
    const theirs = commitHashIn(original)
    if (theirs.length > 0 && Buffer.compare(theirs, await commitHash(flags, updates, ledger.commitHash)) !== 0) {
      if (!options.allowsOtherCommitHashes) throw differs(channel, block.number, 'the source has another commit hash')
      found.otherCommitHashFrom ??= block.number
    }
    await ledger.privateData.prepare(block, flags, () => source.privateSets(block.number))
    await ledger.commit(validated)
    config = nextConfig
    options.onBlock(channel, ledger.height)
  }
  // The signatures of the next block are verified while one commits.
  let previous: [PreparedBlock, Block] | undefined
  for await (const { block, original } of blocksAfter(blocks)) {
    const prepared = validator.prepare(block)
    if (previous !== undefined) await commit(...previous)
    previous = [prepared, original]
  }
  if (previous !== undefined) await commit(...previous)
  const missing = await completePrivateData(target, ledger, network, source)
  return { height: ledger.height, commitHash: Buffer.from(ledger.commitHash).toString('hex'), missing, ...found }
}

/** Copies the private data that does not come with new blocks, and returns what is still missing. */
async function completePrivateData(
  { own, context }: Target,
  ledger: PeerLedger,
  { limits }: NetworkConfig,
  source: LedgerSource,
): Promise<MissingPrivateData[]> {
  const { mspId, environment } = context
  const folder = `${ledgerFolder(ledger.channel)}/transient`
  const exchange = own(
    await PeerExchange.open({
      ...limits,
      timeoutMs: limits.privateDataTimeout,
      peers: () => [],
      mspId,
      environment,
      ledger,
      folder,
    }),
  )
  // The source may have endorsed a transaction just before it stopped, and have the only copy of its values.
  try {
    for await (const set of source.transientSets()) {
      if ((await ledger.hasTransaction(set.txId)) || (await ledger.privateData.isPurgedSince(set, set.height))) continue
      await exchange.keep(
        { ...set, hash: sha256(set.rwset), creator: mspId },
        set.rwset,
        await exchange.collections.get(set),
        mspId,
      )
    }
  } catch (err) {
    // Any member can fill the source's store with endorsements that it never submits.
    if ((err as HeddleError).code !== 'TRANSIENT_STORE_FULL') throw err
    environment.logger.warn(
      { channel: ledger.channel },
      'values of pending transactions were left out; to copy them, raise limits.transientStoreBytes and import again',
    )
  }
  // Since an earlier run, the source may have filled gaps of its own.
  const reconciler = new Reconciler(exchange, environment.clock)
  for (const { chaincode, collection } of await reconciler.missing()) {
    let last = -1
    for await (const { blockNumber } of ledger.privateData.missing(chaincode, collection)) {
      if (blockNumber > last)
        await ledger.privateData.restore((await source.privateSets(blockNumber)).map((set) => ({ ...set, blockNumber })))
      last = blockNumber
    }
  }
  return reconciler.missing()
}
