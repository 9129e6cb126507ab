// The rule of repair: whatever cannot be read or verified is damaged. A damaged range of blocks is fetched from other nodes and checked like
// new blocks, whether the channel is open or not. Stores that derive from the blocks are rebuilt. Meanwhile the node serves its intact blocks.

import type { BlockStore } from '@heddle/api/block-store'
import type { Block } from '@heddle/api/ledger'
import { lastConfigOf } from '@heddle/core/internal/channel/block/block-metadata'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { isBlockDamage } from '@heddle/core/internal/commit/errors'
import { type BlockFetchDeps, fetchRange } from './block-fetch.ts'
import { describeBlocks, notRepaired } from './errors.ts'
import type { PeerResults } from './peer-results.ts'

export interface BlockRepairDeps extends BlockFetchDeps {
  readonly blocks: BlockStore
  /** Logs and records damage, and the store that must be rebuilt because of an error. */
  readonly found: (finding: string, error?: unknown) => Promise<void>
  /** What a peer stores with its blocks. */
  readonly results?: PeerResults
}

/** Replaces damaged blocks with good copies from other nodes. Calls must not overlap. */
export class BlockRepair {
  constructor(
    private readonly deps: BlockRepairDeps,
    private readonly signal: AbortSignal,
  ) {}

  /**
   * Repairs a block if it is damaged, and then every other one that reads have found damaged.
   *
   * @throws ScrubError SCRUB_BLOCK_NOT_REPAIRED; the call can be repeated
   */
  async repair(number?: number): Promise<void> {
    const { blocks, results } = this.deps
    try {
      if (number !== undefined) await this.repaired(number)
      for (let damage = blocks.damage; damage !== undefined; damage = blocks.damage) await this.repaired(damage.block)
    } finally {
      await results?.close()
    }
  }

  /** Returns a block, after the repair of its range if it is damaged. Returns undefined if it is pruned. */
  private async repaired(number: number): Promise<Block | undefined> {
    const { deps, signal } = this
    const { blocks, results, found } = deps
    const read = (at: number) => {
      signal.throwIfAborted()
      return rereadBlock(blocks, at)
    }
    const intact = await read(number)
    if (intact !== undefined || number < (blocks.first ?? 0)) return intact
    if (await results?.prune(number)) {
      await found(`block ${number} was damaged, and is pruned, because the base snapshot stands in for it`)
      return undefined
    }
    if (blocks.replace === undefined) throw notRepaired(number, number, 'the block store plugin cannot replace blocks')
    let [from, to] = [number, number]
    while (from > (blocks.first ?? 0) && (await read(from - 1)) === undefined) from--
    if (from < number) return this.repaired(from).then(() => this.repaired(number))
    let next: Block | undefined
    while (to + 1 < blocks.height && next === undefined) {
      next = await read(to + 1)
      if (next === undefined) to++
    }
    // Nothing is awaited between the last look at the height and this.
    const hash = next?.header.previousHash ?? blocks.lastHash
    let previous = from > (blocks.first ?? 0) ? await this.repaired(from - 1) : undefined
    const config = from === 0 ? undefined : await configAfter(previous, (at) => this.repaired(at), deps)
    if (config === undefined && from > 0) throw notRepaired(from, to, 'the config that applies is not stored')
    const start = { height: from, lastHash: previous?.hash() ?? (await results?.baseHash()), config }
    for await (const piece of fetchRange(deps, { start, to, hash }, signal)) {
      const run = { blocks: piece, previous, from, to }
      const stored = (await results?.complete(run, (at) => this.repaired(at))) ?? piece
      await blocks.replace(stored, to + 1)
      previous = stored.at(-1)
    }
    await found(`${describeBlocks(from, to, 'was', 'were')} damaged, and repaired`)
    return blocks.get(number)
  }
}

/** Returns the config that applies after a block, or after the base snapshot. Returns undefined if that is not stored. */
export async function configAfter(
  block: Block | undefined,
  read: (number: number) => Promise<Block | undefined>,
  { provider, results, blocks }: Pick<BlockRepairDeps, 'provider' | 'results' | 'blocks'>,
): Promise<ChannelConfig | undefined> {
  const stored = block && (await read(lastConfigOf(block)))
  if (stored !== undefined) return channelConfigFromBlock(stored, provider)
  return block === undefined || lastConfigOf(block) < (blocks.first ?? 0) ? results?.baseConfig() : undefined
}

/** Reads a block from the medium. Returns undefined if it is damaged. */
export async function rereadBlock(blocks: BlockStore, number: number): Promise<Block | undefined> {
  try {
    return await (blocks.reread?.(number) ?? blocks.get(number))
  } catch (error) {
    if (!isBlockDamage(error)) throw error
    return undefined
  }
}
