// Compares the chain of another node with this node's. The node may be hostile, so it is believed only as far as its blocks verify.

import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { BlockRefused } from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import { DecodeError, SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import type { Tip } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import { checkBlockSignatures, checkData } from '../../channel/block/block-acceptance.ts'
import { lastConfigOf } from '../../channel/block/block-metadata.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { channelConfigFromBlock } from '../../channel/config/load-config.ts'
import { commitHashIn } from '../commit/commit-hash.ts'
import { tipBytes } from './limits.ts'

/**
 * What a node has shown of its chain:
 * - `agrees`: it has no block that this node lacks.
 * - `ahead`: it has proved `block`, which is beyond the tip. With `isPruned`, it no longer has the block after the tip.
 * - `contradicts`: it has proved that the orderers signed another block with the number `block`. With `mayPartEarlier`, one side has
 *   pruned the blocks that would show whether it is the first. Otherwise `first` is that block's signed header.
 * - `silent`: it does not answer, or its answer proves nothing. With `isDisputed`, it has shown another block, but no valid signature.
 *   With `isPruned`, it says that its chain starts after the tip, at a snapshot, and has no block to prove that.
 */
export type Finding =
  | { readonly kind: 'agrees' }
  | { readonly kind: 'silent'; readonly isDisputed?: true; readonly isPruned?: true }
  | { readonly kind: 'ahead'; readonly block: number; readonly isPruned: boolean }
  | { readonly kind: 'contradicts'; readonly block: number; readonly first?: Block; readonly mayPartEarlier?: true }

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

const AGREES: Finding = { kind: 'agrees' }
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

  constructor(deps: ChainProbeDeps, node: string, signal: AbortSignal) {
    this.deps = deps
    this.node = node
    this.signal = signal
  }

  async run(): Promise<Finding> {
    const { tip } = this.deps
    const next = await this.header(tip.number + 1)
    const last = typeof next === 'string' ? await this.header('newest') : next
    // A peer that has just joined by a snapshot has no block to compare.
    if (typeof last === 'string') return next === 'missing' ? AGREES : { kind: 'silent', isPruned: true }
    if (last.number > tip.number + 1) {
      await this.verify(last)
      return { kind: 'ahead', block: last.number, isPruned: next === 'pruned' }
    }
    if (await this.differs(last)) return this.firstDifference(last)
    if (last.number <= tip.number) return AGREES
    await this.verify(last)
    return { kind: 'ahead', block: last.number, isPruned: false }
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
      if (isFirst === true) return { kind: 'contradicts', block: block.number, first: block }
      if (isFirst === false) return { kind: 'contradicts', block: Math.min(first.number, block.number - 1), mayPartEarlier: true }
    }
    return DISPUTED
  }

  private async differs(block: Block): Promise<boolean> {
    if (block.number > this.deps.tip.number) return !(await this.follows(block))
    return Buffer.compare(block.hash(), (await this.own(block.number)).hash()) !== 0
  }

  private async follows({ number, header }: Block): Promise<boolean> {
    const { tip } = this.deps
    if (number > tip.number + 1) return false
    const previous = number > tip.number ? tip.headerHash : (await this.own(number - 1)).hash()
    return Buffer.compare(header.previousHash, previous) === 0
  }

  /** Checks that the channel's orderers have signed a block. */
  private async verify(header: Block): Promise<void> {
    const { channel, provider, tip, config } = this.deps
    const before = header.number > tip.number ? undefined : await this.own(lastConfigOf(await this.own(header.number - 1)))
    await checkBlockSignatures(header, before === undefined ? config : channelConfigFromBlock(before, provider), provider)
    if (await this.follows(header)) return
    // A header does not name its channel, so this one might be from another channel of the same orderers.
    const whole = await this.fetch(header.number, SeekContentType.BLOCK)
    if (typeof whole === 'string' || Buffer.compare(whole.hash(), header.hash()) !== 0) throw new NoAnswer()
    checkData(whole, channel)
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
      const code = error instanceof HeddleError ? error.code : undefined
      if (code === 'ORDER_BLOCK_NOT_FOUND') return 'missing'
      if (code === 'LEDGER_BLOCK_PRUNED') return 'pruned'
    }
    throw new NoAnswer()
  }
}
