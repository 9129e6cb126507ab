import type { IdentityProvider } from '@heddle/api'
import type { Block } from '@heddle/api/ledger'
import type { Transport } from '@heddle/api/transport'
import { type Clock, type Logger, scaledToMemory } from '@heddle/api/utilities'
import { acceptBlock, checkData, isConfigBlock } from '@heddle/core/internal/channel/block/block-acceptance'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { fetchBlocks } from '@heddle/core/internal/order/catch-up'
import { SourceDeadline } from '@heddle/core/internal/order/source-deadline'
import { notRepaired } from './errors.ts'

const PIECE_BYTES = 64 << 20
/** A source may be silent for this long, and must otherwise keep up this rate. Nothing waits for a repair, so it can be slow. */
const SOURCE_TIMEOUT_MS = 10_000
const SOURCE_RATE = { bytesPerMs: 10 }

export interface BlockFetchDeps {
  readonly channel: string
  readonly transport: Transport
  readonly provider: IdentityProvider
  readonly clock: Clock
  readonly logger: Logger
  readonly genesis: Block | undefined
  /** Returns the nodes that may have the blocks. Nothing that they send is trusted. */
  readonly sources: () => readonly string[]
  /** Awaited before a copy is stored whose hash no later block fixes, so that it could be from an abandoned chain. */
  readonly onUnconfirmed?: (source: string) => Promise<unknown>
}

/** Where a chain goes on. The hash and the config are undefined before the genesis block. */
interface Position {
  readonly height: number
  readonly lastHash: Uint8Array | undefined
  readonly config: ChannelConfig | undefined
}

export interface Range {
  readonly start: Position
  readonly to: number
  /** The header hash of block `to`. It is unknown if the chain of a closed channel ends with that block. */
  readonly hash: Uint8Array | undefined
}

/**
 * Yields good copies of a range of any length, in pieces that fit into memory. Only the end of the range shows that signed blocks are not from
 * an abandoned chain, so all pieces but the last are fetched twice: first for their hashes.
 *
 * @throws ScrubError SCRUB_BLOCK_NOT_REPAIRED
 */
export async function* fetchRange(deps: BlockFetchDeps, range: Range, signal: AbortSignal): AsyncGenerator<readonly Block[]> {
  const sources = [...new Set(deps.sources())].filter((name) => name !== deps.transport.self)
  let missing = range.start.height
  for (let first = 0; first < Math.max(1, sources.length); first++) {
    const [earlier, last, suppliers]: [Range[], Block[], Set<string>] = [[], [], new Set()]
    let [start, end, bytes] = [range.start, range.start, 0]
    for await (const { block, source, next } of follow(
      deps,
      range,
      [...sources.slice(first), ...sources.slice(0, first)],
      signal,
    )) {
      if (bytes >= scaledToMemory(PIECE_BYTES)) {
        earlier.push({ start, to: end.height - 1, hash: end.lastHash })
        ;[start, bytes, last.length] = [end, 0, 0]
      }
      last.push(block)
      bytes += block.dataBytes
      end = next
      if (source !== undefined) suppliers.add(source)
    }
    if (end.height > range.to && Buffer.compare(end.lastHash!, range.hash ?? end.lastHash!) === 0) {
      for (const source of range.hash === undefined ? suppliers : []) await deps.onUnconfirmed?.(source)
      for (const piece of earlier) yield* fetchRange(deps, piece, signal)
      return yield last
    }
    if (end.height <= range.to) missing = Math.max(missing, end.height)
    // Otherwise the first supplier may have led to another chain.
    if (suppliers.size === 0) break
  }
  throw notRepaired(missing, range.to, `no node has supplied a good copy; asked ${sources.join(', ') || 'nobody'}`)
}

/** Yields each block from the first source that has it, after every check of a new block. It ends early if none has the next one. */
async function* follow(deps: BlockFetchDeps, { start, to }: Range, sources: readonly string[], signal: AbortSignal) {
  const { channel, transport, provider, clock, logger, genesis } = deps
  let at = start
  const advance = (block: Block, source?: string) => {
    const config = isConfigBlock(block) ? channelConfigFromBlock(block, provider) : at.config
    at = { height: block.number + 1, lastHash: block.hash(), config }
    return { block, source, next: at }
  }
  // No signature covers the metadata of the genesis block, so the node's own copy comes first.
  if (at.height === 0 && genesis !== undefined) yield advance(genesis)
  for (let turn = 0, lastTurn = sources.length - 1; turn <= lastTurn && at.height <= to; turn++) {
    const source = sources[turn % sources.length]!
    const deadline = new SourceDeadline(clock, SOURCE_TIMEOUT_MS, SOURCE_RATE)
    const request = { channel, from: at.height, to, onProgress: deadline.onProgress }
    try {
      deadline.startWaiting()
      for await (const offered of fetchBlocks(transport, source, request, AbortSignal.any([signal, deadline.signal]))) {
        deadline.cancel()
        if (at.config === undefined) checkData(offered, channel)
        yield advance(at.config === undefined ? offered : await acceptBlock(offered, at, at.config, provider), source)
        if (at.height > to) break
        lastTurn = turn + sources.length - 1
        deadline.credit(offered)
        deadline.startWaiting()
      }
    } catch (err) {
      logger.debug({ err, node: source, block: at.height }, 'a node has supplied no good copy')
    } finally {
      deadline.cancel()
    }
    signal.throwIfAborted()
  }
}
