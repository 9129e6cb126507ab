import { within } from '@heddle/api/internal/concurrency/deadlines'
import { transactionId as transactionIdOf } from '@heddle/api/model'
import { describeSubject, type PolicySubject } from '../channel/policy/policy-subject.ts'
import { describeLack, type RuleView } from '../channel/policy/rule-marker.ts'
import type { GatewayContext } from './context.ts'
import { encodeProposal } from './encode-proposal.ts'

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
  const unanswered = (cause: unknown) => new Error('the peer did not explain the transaction', { cause })
  try {
    const creator = context.identity.identity
    const nonce = context.nonce()
    const target = { channel, chaincode: 'qscc', transactionId: transactionIdOf(nonce, creator) }
    const args = ['ExplainTransaction', channel, invalidId]
    const now = context.clock.now()
    const proposalBytes = encodeProposal({ ...target, creator, nonce, now, args, transient: undefined, isInit: false })
    const signature = context.withLowS(await context.sign(proposalBytes, 'evaluate', signal, unanswered))
    const call = { ...target, proposalBytes, signature, organizations: undefined, timeout: Math.ceil(context.timeouts.evaluate) }
    const { payload } = await within(
      context.deadlines.evaluate,
      signal,
      () => context.connection.evaluate(call, signal),
      unanswered,
    )
    const policy: (PolicySubject & { readonly rule: RuleView }) | undefined = JSON.parse(Buffer.from(payload).toString()).failure
      .policy
    return policy && `the endorsement policy of ${describeSubject(policy)} is not satisfied: ${describeLack(policy.rule)}`
  } catch {
    return undefined
  }
}
