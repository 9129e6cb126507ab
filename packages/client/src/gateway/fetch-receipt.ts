import { sleep } from '@heddle/api/internal/concurrency/sleep'
import { systemClock } from '@heddle/api/internal/environment/clock'
import { isNotCommitted, LAG_PAUSES_MS } from './channel-queries.ts'
import type { GatewayContext } from './context.ts'
import { EndorseError, GatewayError } from './errors.ts'
import { type CallOptions, checkNames, parseCall } from './options.ts'
import { newProposal } from './proposal.ts'

/** The options of a request for the receipt of a transaction. */
export interface ReceiptOptions extends Pick<CallOptions, 'signal'> {
  /** The MSP IDs of the organizations whose peers sign the receipt. They must satisfy the policy in the verifier's trust file. */
  readonly endorsingOrganizations: readonly string[]
}

/** See `ChannelClient.receipt`. */
export async function fetchReceipt(context: GatewayContext, channel: string, transactionId: string, options: ReceiptOptions) {
  if (options?.endorsingOrganizations === undefined)
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', 'a receipt needs the option endorsingOrganizations: the MSP IDs that sign it')
  checkNames('receipt', options, ['endorsingOrganizations', 'signal'])
  const { signal = context.closed.signal } = options
  // Each attempt sends the same proposal.
  const proposal = newProposal(
    context,
    channel,
    'qscc',
    parseCall('newProposal', 'GetTransactionByID', [channel, transactionId, options]),
  )
  for (const pauseMs of LAG_PAUSES_MS) {
    try {
      return await proposal.receipt()
    } catch (error) {
      if (!(error instanceof EndorseError) || !isNotCommitted(error)) throw error
    }
    await sleep(systemClock, pauseMs, signal, true)
  }
  return proposal.receipt()
}
