import type { BlockStore } from '@heddle/api/block-store'
import { withTimeout } from '@heddle/api/internal/concurrency/with-timeout'
import { COMPARE_CHAINS_TIMEOUT_MS } from '@heddle/api/internal/ordering/limits'
import { Block } from '@heddle/api/ledger'
import { SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import type { ChainComparison, Tip } from '@heddle/api/ordering-service'
import type { Environment } from '@heddle/api/utilities'
import { fetchBlocks } from './catch-up.ts'

export interface CompareChainsDeps {
  readonly channel: string
  readonly environment: Environment
  readonly store: BlockStore
}

/** A header has the block's hash, and arrives in time on a slow link too. */
const HEADER = SeekContentType.HEADER_WITH_SIG
const NEWEST = { start: { newest: {} }, stop: { newest: {} }, behavior: SeekBehavior.FAIL_IF_NOT_READY, contentType: HEADER }

/** Implements `BlockPuller.compareChains`. */
export async function compareChains(
  { channel, environment, store }: CompareChainsDeps,
  tip: Tip,
  orderers: readonly string[],
  signal: AbortSignal,
): Promise<ChainComparison[]> {
  const { transport, clock, logger } = environment
  const compare = async (orderer: string, bounded: AbortSignal): Promise<ChainComparison[]> => {
    try {
      const bytes = await first(transport.stream({ to: orderer, service: 'deliver', channel }, SeekInfo.encode(NEWEST), bounded))
      if (bytes === undefined) return []
      const newest = Block.decode(bytes)
      const range = { channel, from: tip.number, to: tip.number }
      const theirs = newest.number <= tip.number ? newest : await first(fetchBlocks(transport, orderer, range, bounded, HEADER))
      const ours = theirs && (theirs.number === tip.number ? tip.headerHash : (await store.get(theirs.number))?.hash())
      if (theirs === undefined || ours === undefined) return []
      return [{ orderer, tip: newest.number, compared: theirs.number, agrees: Buffer.compare(ours, theirs.hash()) === 0 }]
    } catch (err) {
      logger.debug({ err, orderer, channel }, 'failed to compare chains with orderer')
      return []
    }
  }
  const others = orderers.filter((name) => name !== transport.self)
  const compareAll = (bounded: AbortSignal) => Promise.all(others.map((orderer) => compare(orderer, bounded)))
  return (await withTimeout(clock, COMPARE_CHAINS_TIMEOUT_MS, compareAll, { signal, hold: true })).flat()
}

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item
  return undefined
}
