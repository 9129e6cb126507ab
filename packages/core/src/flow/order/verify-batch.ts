import { agreedCost, BlockCost } from '@heddle/api/internal/model/transaction-cost'
import { BATCH_CEILING } from '@heddle/api/internal/ordering/block-cutter'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { EnvelopeView, MAX_BLOCK_COST } from '@heddle/api/ledger'
import type { Batch, Submission } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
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
    // The filters remember by view which signatures they have verified.
    return inFlight.findDuplicate(view)?.view ?? view
  })
  if (batch.isConfig) return [await configs.verify(views[0]!)]
  for (const view of views) filters.assertNormal(view)
  const submissions = views.map((envelope) => submissionOf(envelope, config.sequence))
  if (count > 1) assertFits(config, submissions)
  const keys = views.map(replayKey)
  if (new Set(keys).size < count) throw new OrderError('ORDER_DUPLICATE_TRANSACTION', 'the batch repeats a transaction ID')
  const txId = await chain.envelopes.findKnown(keys)
  if (txId !== undefined) throw new OrderError('ORDER_DUPLICATE_TRANSACTION', `transaction ${txId} is already ordered`, { txId })
  await Promise.all(views.map((view) => filters.pass(config, view, 'normal', 'ignore-expiry')))
  return submissions
}

/** Applies the block cutter's rule: only a batch of one envelope may exceed the preferred size or the cost of a block. */
function assertFits({ ordering }: ChannelConfig, submissions: readonly Submission[]): void {
  const limit = Math.min(ordering.batchSize.preferredMaxBytes, BATCH_CEILING.preferredMaxBytes)
  const bytes = submissions.reduce((sum, { size }) => sum + size, 0)
  if (bytes > limit) throw badBatch(`the batch has ${bytes} bytes; the limit is ${limit}`)
  const cost = new BlockCost()
  for (const each of submissions)
    if (cost.add(agreedCost(each.cost)) > MAX_BLOCK_COST)
      throw badBatch(`the batch costs more than the maximum of ${MAX_BLOCK_COST}`)
}

function badBatch(message: string): OrderError {
  return new OrderError('ORDER_BAD_DECISION', message)
}
