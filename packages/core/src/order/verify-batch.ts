import { BATCH_CEILING, BatchCutter } from '@heddle/api/internal/ordering/block-cutter'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { EnvelopeView } from '@heddle/api/ledger'
import type { Batch, Submission } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import type { ConfigProcessor } from './config-processor.ts'
import type { InFlightEnvelopes } from './in-flight-envelopes.ts'
import type { IngressFilters } from './ingress-filters.ts'
import type { OrderedChain } from './ordered-chain.ts'

export interface VerifyBatchDeps {
  readonly chain: OrderedChain
  readonly filters: IngressFilters
  readonly configs: ConfigProcessor
  readonly inFlight: InFlightEnvelopes
}

/** Validates a batch that another orderer proposes. See `BlockProposalSupport.verify`. */
export async function verifyBatch(deps: VerifyBatchDeps, batch: Batch): Promise<readonly Submission[]> {
  const { chain, filters, configs, inFlight } = deps
  const { config } = chain
  const count = batch.envelopes.length
  const maxCount = batch.isConfig ? 1 : Math.min(config.ordering.batchSize.maxMessageCount, BATCH_CEILING.maxMessageCount)
  if (count === 0 || count > maxCount) throw badBatch(`the batch has ${count} envelopes; it must have 1 to ${maxCount}`)
  const views = batch.envelopes.map((each) => {
    const view = each instanceof Uint8Array ? new EnvelopeView(each) : each
    // The filters remember by view which envelopes have passed them.
    return inFlight.findDuplicate(view)?.view ?? view
  })
  if (batch.isConfig) return [await configs.verify(views[0]!)]
  const unchecked = views.filter((view) => !filters.hasPassed(config, view))
  for (const view of unchecked) filters.assertNormal(view)
  const submissions = views.map((envelope) => submissionOf(envelope, config.sequence))
  if (count > 1) assertFits(config, submissions)
  const keys = views.map(replayKey)
  if (new Set(keys).size < count) throw new OrderError('ORDER_DUPLICATE_TRANSACTION', 'the batch repeats a transaction ID')
  const txId = await chain.envelopes.findKnown(keys)
  if (txId !== undefined) throw new OrderError('ORDER_DUPLICATE_TRANSACTION', `transaction ${txId} is already ordered`, { txId })
  await Promise.all(unchecked.map((view) => filters.pass(config, view, 'normal', 'ignore-expiry')))
  return submissions
}

/** Requires that the block cutter, with which a leader builds its batch, would not have cut this one before its end. */
function assertFits({ ordering }: ChannelConfig, submissions: readonly Submission[]): void {
  const cutter = new BatchCutter<Submission>(() => ordering.batchSize)
  for (const each of submissions) {
    const [cut = submissions] = cutter.ordered(each, each.size, each.cost)
    if (cut.length < submissions.length)
      throw badBatch(`only ${cut.length} of the batch's ${submissions.length} envelopes fit the size and the cost of a block`)
  }
}

function badBatch(message: string): OrderError {
  return new OrderError('ORDER_BAD_DECISION', message)
}
