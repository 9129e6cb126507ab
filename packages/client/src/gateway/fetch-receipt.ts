import { sleep } from '@heddle/api/internal/concurrency/sleep'
import { systemClock } from '@heddle/api/internal/environment/clock'
import type { GatewayContext } from './context.ts'
import { EndorseError, GatewayError } from './errors.ts'
import { type CallOptions, checkNames, parseCall } from './options.ts'
import { newProposal } from './proposal.ts'

/** The options of a request for the receipt of a transaction. */
export interface ReceiptOptions extends Pick<CallOptions, 'signal'> {
  /** The MSP IDs of the organizations whose peers sign the receipt. They must satisfy the policy in the verifier's trust file. */
  readonly endorsingOrganizations: readonly string[]
}

/** The milliseconds before each further attempt. Another organization's peer may commit a block a little later than the client's. */
const PAUSES_MS = [100, 200, 400, 800, 1600]
/** The words of Fabric's block store, which Heddle uses too. A peer that has pruned the transaction will not get it later. */
const NOT_COMMITTED = /^(?!.*is not on this peer).*no such transaction ID/s

/** See `ChannelClient.receipt`. */
export async function fetchReceipt(context: GatewayContext, channel: string, transactionId: string, options: ReceiptOptions) {
  if (options?.endorsingOrganizations === undefined)
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', 'a receipt needs the option endorsingOrganizations: the MSP IDs that sign it')
  checkNames('receipt', options, ['endorsingOrganizations', 'signal'])
  const { signal = context.closed.signal } = options
  // Each attempt sends the same proposal.
  const proposal = newProposal(context, channel, 'qscc', parseCall('GetTransactionByID', [channel, transactionId, options]))
  for (const pauseMs of PAUSES_MS) {
    try {
      return await proposal.receipt()
    } catch (error) {
      if (!(error instanceof EndorseError) || !NOT_COMMITTED.test(error.message)) throw error
    }
    await sleep(systemClock, pauseMs, signal, true)
  }
  return proposal.receipt()
}
