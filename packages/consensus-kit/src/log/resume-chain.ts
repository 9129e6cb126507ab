import { LogError } from '@heddle/api/internal/ordering/errors'
import { CATCH_UP_INITIAL_BACKOFF_MS } from '@heddle/api/internal/ordering/limits'
import type { ChainComparison, ChannelHost } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { sleep } from '@heddle/api/utilities'

/** Fetches the blocks up to `last`, which were built from a previous log. They must be stored before any record is consumed. */
export async function pullOlderBlocks(host: ChannelHost, last: number, signal: AbortSignal): Promise<void> {
  while (host.tip.number < last && !signal.aborted) {
    try {
      await host.pull(host.tip.number + 1, last, signal)
    } catch (error) {
      host.environment.logger.warn({ err: error, channel: host.channel }, 'failed to fetch blocks that predate the ordered log')
      // The pull has backed off already. After a long pause as well, a starting network would conclude that the blocks are lost.
      await sleep(host.environment.clock, CATCH_UP_INITIAL_BACKOFF_MS, signal)
    }
  }
}

/**
 * Compares the chain with those of the reachable orderers before reading resumes. If the tip names no record that could prove the
 * continuity of the log, the blocks that others have built are fetched instead of being built again.
 *
 * @throws LogError LOG_CHAIN_DIFFERS
 */
export async function reconcileChain(host: ChannelHost, isTipVerifiable: () => boolean, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const comparisons = await host.recovery.compareChains('orderers', signal)
    assertSameChain(comparisons)
    const furthest = Math.max(...comparisons.filter(({ agrees }) => agrees).map(({ last }) => last))
    if (isTipVerifiable() || furthest <= host.tip.number) return
    try {
      return await host.pull(host.tip.number + 1, furthest, signal)
    } catch (error) {
      if (!(error instanceof OrderError && error.code === 'ORDER_CATCH_UP_FAILED')) throw error
      host.environment.logger.warn({ err: error, channel: host.channel }, 'failed to fetch the blocks of other orderers')
    }
  }
}

/**
 * Checks this orderer's chain against those of others. One that is alone with its chain stops; one that has as much support as
 * opposition continues, so that a single forked orderer cannot stop the rest.
 *
 * @throws LogError LOG_CHAIN_DIFFERS
 */
function assertSameChain(comparisons: readonly ChainComparison[]): void {
  const differing = comparisons.filter(({ agrees }) => !agrees)
  const [first] = differing
  if (first === undefined) return
  // An orderer that has not reached the disputed block supports neither side.
  const disputed = Math.min(...differing.map(({ compared }) => compared))
  if (comparisons.filter(({ agrees, compared }) => agrees && compared >= disputed).length >= differing.length) return
  const orderers = differing.map(({ node }) => node)
  const message = `block ${first.compared} of this orderer differs from that of ${first.node}; they have read different records from the log`
  throw new LogError('LOG_CHAIN_DIFFERS', message, { block: first.compared, orderers })
}
