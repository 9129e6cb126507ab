import type { IdentityProvider } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import type { Block } from '@heddle/api/ledger'
import { type Clock, type Logger, messageOf, scaledToMemory } from '@heddle/api/utilities'
import { acceptBlock, checkData, isConfigBlock } from '../../channel/block/block-acceptance.ts'
import { lastConfigOf } from '../../channel/block/block-metadata.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { channelConfigFromBlock } from '../../channel/config/load-config.ts'
import { SourceDeadline } from '../order/source-deadline.ts'
import { isBlockDamage, ScrubError } from './errors.ts'

/** Consecutive damaged blocks are in memory together, because only the block after them shows that they are right. This is several files. */
const MAX_RUN_BYTES = 256 << 20
/** A source may be silent for this long, and must otherwise keep up this rate. Nothing waits for a repair, so it can be slow. */
const SOURCE_TIMEOUT_MS = 10_000
const SOURCE_RATE = { bytesPerMs: 10 }

/** A node that may have the blocks. Nothing that it sends is trusted. */
export interface RepairSource {
  readonly name: string
  blocks(from: number, to: number, signal: AbortSignal, onProgress: (bytes: number) => void): AsyncIterable<Block>
}

export interface BlockRepairDeps {
  readonly channel: string
  readonly blocks: BlockStore
  readonly provider: IdentityProvider
  readonly clock: Clock
  readonly logger: Logger
  readonly genesis: Block | undefined
  /** Returns the config of the snapshot that stands in for the first blocks. */
  readonly baseConfig?: () => Promise<ChannelConfig | undefined>
  readonly sources: () => readonly RepairSource[]
  /** Awaited before a copy is stored whose hash no later block fixes, so that it could be from an abandoned chain. */
  readonly onUnconfirmed?: (source: string) => Promise<unknown>
}

/** Consecutive blocks as the orderers have signed them, with the intact blocks on both sides, if there are any. */
export interface Run {
  readonly blocks: readonly Block[]
  readonly previous: Block | undefined
  readonly next: Block | undefined
}

/** Gets good copies of damaged blocks from other nodes. */
export class BlockRepair {
  constructor(private readonly deps: BlockRepairDeps) {}

  intact(number: number): Promise<Block | undefined> {
    return intactBlock(this.deps.blocks, number)
  }

  /**
   * Replaces a damaged block and its damaged neighbors, and returns their numbers. Returns none if the block is intact.
   *
   * @param complete returns the blocks as this node stores them
   * @throws ScrubError SCRUB_BLOCK_NOT_REPAIRED
   */
  async repair(
    number: number,
    signal: AbortSignal,
    complete: (run: Run) => Promise<readonly Block[]>,
  ): Promise<readonly number[]> {
    const { blocks } = this.deps
    const first = blocks.first ?? 0
    if (number < first || (await this.intact(number)) !== undefined) return []
    if (blocks.replace === undefined) throw notRepaired(number, 'the block store plugin cannot replace blocks')
    let [from, to] = [number, number]
    let [previous, next]: (Block | undefined)[] = []
    while (from > first && previous === undefined && !signal.aborted) {
      previous = await this.intact(from - 1)
      if (previous === undefined) from--
    }
    while (to + 1 < blocks.height && next === undefined && !signal.aborted) {
      next = await this.intact(to + 1)
      if (next === undefined) to++
    }
    // Nothing is awaited between the last look at the height and this.
    const hash = next?.header.previousHash ?? blocks.lastHash
    signal.throwIfAborted()
    const config = await this.configBefore(from, previous, signal, complete)
    const repaired = await complete({ blocks: await this.fetch({ from, to, hash, previous, config }, signal), previous, next })
    await blocks.replace(repaired)
    return repaired.map((block) => block.number)
  }

  private async configBefore(
    from: number,
    previous: Block | undefined,
    ...rest: [AbortSignal, (run: Run) => Promise<readonly Block[]>]
  ) {
    const { blocks, provider, baseConfig } = this.deps
    if (from === 0) return undefined
    const number = previous && lastConfigOf(previous)
    if (number !== undefined) await this.repair(number, ...rest)
    const block = number === undefined ? undefined : await blocks.get(number)
    const config = block === undefined ? await baseConfig?.() : channelConfigFromBlock(block, provider)
    if (config === undefined) throw notRepaired(from, 'the config that applies to it is not stored')
    return config
  }

  private async fetch(wanted: Wanted, signal: AbortSignal): Promise<readonly Block[]> {
    const { sources, logger, genesis, onUnconfirmed } = this.deps
    // No signature covers the metadata of the genesis block, so the node's own copy comes first.
    if (wanted.to === 0 && genesis !== undefined && hasHash(genesis, wanted.hash)) return [genesis]
    for (const source of sources()) {
      signal.throwIfAborted()
      try {
        const run = await this.fetchFrom(source, wanted, signal)
        if (wanted.hash === undefined) await onUnconfirmed?.(source.name)
        return run
      } catch (err) {
        logger.debug({ err, node: source.name, block: wanted.from }, `a node has supplied no good copy: ${messageOf(err)}`)
      }
    }
    throw notRepaired(wanted.from, 'no node has supplied a good copy')
  }

  /** Applies every check of a new block, and requires the hash that the rest of the chain has fixed. */
  private async fetchFrom(source: RepairSource, { from, to, hash, previous, config: before }: Wanted, signal: AbortSignal) {
    const { channel, provider, clock, genesis } = this.deps
    const deadline = new SourceDeadline(clock, SOURCE_TIMEOUT_MS, SOURCE_RATE)
    const done = new AbortController()
    const run: Block[] = []
    let [config, bytes] = [before, 0]
    try {
      deadline.startWaiting()
      for await (const offered of source.blocks(
        from,
        to,
        AbortSignal.any([signal, deadline.signal, done.signal]),
        deadline.onProgress,
      )) {
        deadline.cancel()
        const lastHash = (run.at(-1) ?? previous)?.hash() ?? offered.header.previousHash
        const end = { height: from + run.length, lastHash }
        const block = config === undefined ? (genesis ?? offered) : await acceptBlock(offered, end, config, provider)
        if (config === undefined) checkData(block, channel)
        if (isConfigBlock(block)) config = channelConfigFromBlock(block, provider)
        bytes += block.encode().length
        if (run.push(block) > to - from || bytes > scaledToMemory(MAX_RUN_BYTES)) break
        deadline.credit(block)
        deadline.startWaiting()
      }
    } finally {
      deadline.cancel()
      done.abort()
    }
    if (run.at(-1)?.number !== to || !hasHash(run.at(-1)!, hash))
      throw new Error('its blocks do not end as the stored chain goes on')
    return run
  }
}

interface Wanted {
  readonly from: number
  readonly to: number
  /** The header hash of block `to`. It is unknown if the chain of a closed channel ends with that block. */
  readonly hash: Uint8Array | undefined
  readonly previous: Block | undefined
  /** Undefined for the genesis block. */
  readonly config: ChannelConfig | undefined
}

/** Reads a block from the medium. Returns undefined if it is damaged. */
export async function intactBlock(blocks: BlockStore, number: number): Promise<Block | undefined> {
  try {
    return await (blocks.reread?.(number) ?? blocks.get(number))
  } catch (error) {
    if (!isBlockDamage(error)) throw error
    return undefined
  }
}

function hasHash(block: Block, hash: Uint8Array | undefined): boolean {
  return hash === undefined || Buffer.compare(block.hash(), hash) === 0
}

export function describeRepair(numbers: readonly number[]): string {
  const what = numbers.length === 1 ? `block ${numbers[0]} was` : `blocks ${numbers[0]} to ${numbers.at(-1)} were`
  return `${what} damaged, and repaired`
}

export function notRepaired(block: number, reason: string): ScrubError {
  return new ScrubError('SCRUB_BLOCK_NOT_REPAIRED', `block ${block} is damaged, and ${reason}`, { block })
}
