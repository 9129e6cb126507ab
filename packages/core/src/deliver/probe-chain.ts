// Compares the chain of another node with this node's. The node may be hostile, so it is believed only as far as its blocks verify.

import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { BlockRefused } from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import { DecodeError, SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import type { ChainComparison, Tip } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import { checkBlockSignatures, checkData } from '../channel/block/block-acceptance.ts'
import { lastConfigOf } from '../channel/block/block-metadata.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { channelConfigFromBlock } from '../channel/config/load-config.ts'
import { commitHashIn } from '../commit/commit-hash.ts'
import { tipBytes } from './limits.ts'

/**
 * What a node has shown of its chain:
 * - `agrees`: it has no block that this node lacks, and says that its chain ends with `last`. With `isIntact`, here and below, it does not doubt its own chain.
 * - `ahead`: it has proved `block`, which is beyond the tip. With `isPruned`, it has not shown the block after the tip, whatever reason it gives.
 * - `contradicts`: it has proved that the orderers signed another block with the number `block`. With `mayPartEarlier`, one side has
 *   pruned the blocks that would show whether it is the first. Otherwise `first` is that block's signed header.
 * - `silent`: it does not answer, or its answer proves nothing. With `isDisputed`, it has shown another block, but no valid signature.
 *   With `isPruned`, it says that its chain starts after the tip, at a snapshot, and has no block to prove that.
 */
export type Finding =
  | { readonly kind: 'agrees'; readonly isIntact: boolean; readonly last: number }
  | { readonly kind: 'silent'; readonly isDisputed?: true; readonly isPruned?: true }
  | { readonly kind: 'ahead'; readonly block: number; readonly isPruned: boolean }
  | {
      readonly kind: 'contradicts'
      readonly block: number
      readonly isIntact: boolean
      readonly first?: Block
      readonly mayPartEarlier?: true
    }

export interface ChainProbeDeps {
  readonly channel: string
  readonly transport: Transport
  readonly provider: IdentityProvider
  readonly store: Pick<BlockStore, 'get'>
  readonly tip: Pick<Tip, 'number' | 'headerHash'>
  readonly config: ChannelConfig
  /** Called as the bytes of an answer arrive. */
  readonly onProgress?: (bytes: number) => void
}

const SILENT: Finding = { kind: 'silent' }
const DISPUTED: Finding = { kind: 'silent', isDisputed: true }

/** A node's failure to answer, as opposed to a failure of this node, such as a damaged block. */
class NoAnswer extends Error {}

/**
 * Asks a node how its chain relates to this one. It makes one or two small requests, and a logarithmic number if the chains differ.
 *
 * @throws if this node cannot read its own blocks
 */
export async function probeChain(deps: ChainProbeDeps, node: string, signal: AbortSignal): Promise<Finding> {
  return (await unlessSilent(new ChainProbe(deps, node, signal).run())) ?? SILENT
}

/** The end of another node's chain, with the header of the last block that it has proved beyond the tip. */
export type ProbedEnd = Omit<ChainComparison, 'node' | 'provenTip'> & { readonly provenTip: Block | undefined }

/**
 * Like `probeChain`, but finds out where the node's chain ends instead of where the chains part. Returns undefined if the node does not answer.
 *
 * @throws if this node cannot read its own blocks
 */
export function probeChainEnd(deps: ChainProbeDeps, node: string, signal: AbortSignal): Promise<ProbedEnd | undefined> {
  return unlessSilent(new ChainProbe(deps, node, signal).end())
}

/** Returns what a node says of itself when it lacks a requested block, or undefined if the error means something else. */
export function endOfChainIn(error: unknown): { readonly isIntact: boolean } | undefined {
  const isEnd = error instanceof HeddleError && error.code === 'ORDER_BLOCK_NOT_FOUND'
  return isEnd ? { isIntact: error.data.isRecovering !== true } : undefined
}

/**
 * Returns the first block, up to `last`, after which a peer shows another commit hash than this one. Nothing proves such a hash.
 * Undefined if they are equal or the peer does not answer.
 *
 * @throws if this node cannot read its own blocks
 */
export function probeCommitHashes(
  deps: ChainProbeDeps,
  node: string,
  last: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  return unlessSilent(new ChainProbe(deps, node, signal).firstOtherCommit(last))
}

async function unlessSilent<T>(probe: Promise<T>): Promise<T | undefined> {
  try {
    return await probe
  } catch (error) {
    if (error instanceof NoAnswer || error instanceof BlockRefused || error instanceof DecodeError) return undefined
    throw error
  }
}

class ChainProbe {
  private readonly deps: ChainProbeDeps
  private readonly node: string
  private readonly signal: AbortSignal
  /** What the node has said of itself when it last lacked a block. */
  private isIntact = false

  constructor(deps: ChainProbeDeps, node: string, signal: AbortSignal) {
    this.deps = deps
    this.node = node
    this.signal = signal
  }

  async run(): Promise<Finding> {
    const { tip } = this.deps
    const next = await this.header(tip.number + 1)
    const last = typeof next === 'string' ? await this.header('newest') : next
    const agrees: Finding = { kind: 'agrees', isIntact: this.isIntact, last: typeof last === 'string' ? 0 : last.number }
    // A peer that has just joined by a snapshot has no block to compare.
    if (typeof last === 'string') return next === 'missing' ? agrees : { kind: 'silent', isPruned: true }
    if (last.number > tip.number + 1) {
      await this.verify(last)
      return { kind: 'ahead', block: last.number, isPruned: true }
    }
    if (await this.differs(last)) return this.firstDifference(last)
    if (last.number <= tip.number) return agrees
    await this.verify(last)
    return { kind: 'ahead', block: last.number, isPruned: false }
  }

  /** It does not look for the first block that differs, so that it is done in three requests. */
  async end(): Promise<ProbedEnd> {
    const { tip } = this.deps
    const newest = await this.header('newest')
    if (typeof newest === 'string') return { last: -1, compared: -1, agrees: true, provenTip: undefined }
    const last = newest.number
    const near = last > tip.number + 1 ? await this.header(tip.number + 1) : newest
    const agrees = typeof near === 'string' || !(await this.differs(near))
    let provenTip: Block | undefined
    // The last block may be signed under a config that this node does not have yet.
    for (const block of new Set([newest, near]))
      if (typeof block !== 'string' && block.number > tip.number) provenTip ??= await unlessSilent(this.verify(block))
    return { last, compared: Math.min(last, tip.number), agrees, provenTip }
  }

  async firstOtherCommit(last: number): Promise<number | undefined> {
    const differs = async (block: Block): Promise<boolean> => {
      const [theirs, ours] = [commitHashIn(block), commitHashIn(await this.own(block.number))]
      return theirs.length > 0 && ours.length > 0 && Buffer.compare(theirs, ours) !== 0
    }
    const block = await this.header(last)
    return typeof block !== 'string' && (await differs(block)) ? (await this.bisect(block, differs)).number : undefined
  }

  /** Returns the node's first block that differs. If either side has pruned that one, the result is a later one. */
  private async bisect(differing: Block, differs: (block: Block) => Promise<boolean>): Promise<Block> {
    let first = differing
    for (let same = 0; first.number > same + 1; ) {
      const middle = Math.floor((same + first.number) / 2)
      const block = await this.header(middle)
      if (typeof block !== 'string' && (await unlessSilent(differs(block))) === true) first = block
      else same = middle
    }
    return first
  }

  private async firstDifference(differing: Block): Promise<Finding> {
    const first = await this.bisect(differing, (block) => this.differs(block))
    // The genesis block has no signature.
    if (first.number === 0) return DISPUTED
    // A node that has pruned its blocks may lack the config that the first one needs.
    for (const block of new Set([first, differing])) {
      const isFirst = await unlessSilent(this.verify(block).then(() => this.follows(block)))
      if (isFirst === undefined) continue
      // A node says whether it doubts its chain only when it lacks a block.
      await unlessSilent(this.header(Number.MAX_SAFE_INTEGER))
      const found = { kind: 'contradicts', isIntact: this.isIntact } as const
      if (isFirst) return { ...found, block: block.number, first: block }
      return { ...found, block: Math.min(first.number, block.number - 1), mayPartEarlier: true }
    }
    return DISPUTED
  }

  private async differs(block: Block): Promise<boolean> {
    const { tip } = this.deps
    if (block.number > tip.number) return !(await this.follows(block))
    return (
      Buffer.compare(block.hash(), block.number === tip.number ? tip.headerHash : (await this.own(block.number)).hash()) !== 0
    )
  }

  private async follows({ number, header }: Block): Promise<boolean> {
    const { tip } = this.deps
    if (number > tip.number + 1) return false
    const previous = number > tip.number ? tip.headerHash : (await this.own(number - 1)).hash()
    return Buffer.compare(header.previousHash, previous) === 0
  }

  /** Checks that the channel's orderers have signed a block, and returns it with only the metadata that they have signed. */
  private async verify(header: Block): Promise<Block> {
    const { channel, provider, tip, config } = this.deps
    const before = header.number > tip.number ? undefined : await this.own(lastConfigOf(await this.own(header.number - 1)))
    const signed = await checkBlockSignatures(
      header,
      before === undefined ? config : channelConfigFromBlock(before, provider),
      provider,
    )
    // A header does not name its channel, so one that does not follow this chain might be from another channel of the same orderers.
    if (!(await this.follows(header))) {
      const whole = await this.fetch(header.number, SeekContentType.BLOCK)
      if (typeof whole === 'string' || Buffer.compare(whole.hash(), header.hash()) !== 0) throw new NoAnswer()
      checkData(whole, channel)
    }
    return signed
  }

  private async own(number: number): Promise<Block> {
    const block = await this.deps.store.get(number)
    // A plugin that follows the chain may have fetched it just now. The next probe finds it durable.
    if (block === undefined) throw new NoAnswer()
    return block
  }

  private async header(at: number | 'newest'): Promise<Block | 'missing' | 'pruned'> {
    const block = await this.fetch(at, SeekContentType.HEADER_WITH_SIG)
    if (typeof block !== 'string' && at !== 'newest' && block.number !== at) throw new NoAnswer()
    return block
  }

  private async fetch(at: number | 'newest', contentType: number): Promise<Block | 'missing' | 'pruned'> {
    const { transport, channel, config, onProgress } = this.deps
    // A config block arrives whole even if only its header is requested.
    const maxResponseBytes = config.ordering.batchSize.absoluteMaxBytes + tipBytes(config)
    const route = {
      to: this.node,
      service: 'deliver',
      channel,
      ...(contentType !== SeekContentType.BLOCK && { maxResponseBytes }),
    }
    const position = at === 'newest' ? { newest: {} } : { specified: { number: at } }
    const seek = SeekInfo.encode({ start: position, stop: position, behavior: SeekBehavior.FAIL_IF_NOT_READY, contentType })
    try {
      for await (const bytes of transport.stream(route, seek, this.signal, undefined, onProgress)) return Block.decode(bytes)
    } catch (error) {
      if (error instanceof HeddleError && error.code === 'LEDGER_BLOCK_PRUNED') return 'pruned'
      const end = endOfChainIn(error)
      this.isIntact = end?.isIntact === true
      if (end !== undefined) return 'missing'
    }
    throw new NoAnswer()
  }
}
