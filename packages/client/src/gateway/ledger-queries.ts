// What a client asks about a committed transaction, beyond its commit status.

import { describeLack, describeSubject, type PolicySubject, type RuleView } from '@heddle/api/internal/channel/policy-failure'
import { within } from '@heddle/api/internal/concurrency/deadlines'
import { equalBytes } from '@heddle/api/internal/model/bytes'
import { ProcessedTransaction } from '@heddle/api/internal/model/messages/transaction'
import { transactionId as transactionIdOf } from '@heddle/api/internal/model/transaction-id'
import { utf8Text } from '@heddle/api/internal/model/utf8'
import type { GatewayContext } from './context.ts'
import { encodeProposal } from './encode-proposal.ts'
import { CommitStatusError } from './errors.ts'

/**
 * Asks the peer which policy an invalid transaction did not satisfy. Fabric's commit status has no room for that, so it takes a query.
 *
 * @returns undefined if the query fails, as it does on Fabric's peers and without a signer. The status is known even so.
 */
export async function explainPolicyFailure(
  context: GatewayContext,
  channel: string,
  invalidId: string,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  try {
    const payload = await queryLedger(context, ['ExplainTransaction', channel, invalidId], signal)
    const policy: (PolicySubject & { readonly rule: RuleView }) | undefined = JSON.parse(utf8Text(payload)).failure.policy
    return policy && `the endorsement policy of ${describeSubject(policy)} is not satisfied: ${describeLack(policy.rule)}`
  } catch {
    return undefined
  }
}

/**
 * Returns whether the transaction that the ledger has under an ID is the one with this payload.
 *
 * @throws CommitStatusError COMMIT_STATUS_UNAVAILABLE
 */
export async function isRecorded(
  context: GatewayContext,
  channel: string,
  transactionId: string,
  payload: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  try {
    const recorded = await queryLedger(context, ['GetTransactionByID', channel, transactionId], signal)
    return equalBytes(ProcessedTransaction.decode(recorded).transactionEnvelope!.payload, payload)
  } catch (cause) {
    const message = `transaction ${transactionId} is valid, but reading it back failed, so it may be another call with the same nonce`
    throw new CommitStatusError('COMMIT_STATUS_UNAVAILABLE', message, { transactionId }, { cause })
  }
}

/** Evaluates a function of `qscc`, the system chaincode that reads the ledger. */
async function queryLedger(
  context: GatewayContext,
  args: [name: string, channel: string, transactionId: string],
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const [name, channel] = args
  const unanswered = (cause: unknown) => new Error(`the peer did not answer ${name}`, { cause })
  const creator = context.identity.identity
  const nonce = context.nonce()
  const target = { channel, chaincode: 'qscc', transactionId: transactionIdOf(nonce, creator) }
  const now = context.clock.now()
  const proposalBytes = encodeProposal({ ...target, creator, nonce, now, args, transient: undefined, isInit: false })
  const signature = context.withLowS(await context.sign(proposalBytes, 'evaluate', signal, unanswered))
  const call = { ...target, proposalBytes, signature, organizations: undefined, timeout: Math.ceil(context.timeouts.evaluate) }
  return (await within(context.deadlines.evaluate, signal, () => context.connection.evaluate(call, signal), unanswered)).payload
}
