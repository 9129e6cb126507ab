import type { Membership } from '@heddle/api/identity'
import type { ApplicationPolicy } from '@heddle/api/model'
import { type Policy, type PolicyManager, RejectPolicy } from './policy.ts'
import { parseSignaturePolicy } from './policy-text.ts'
import { compileSignaturePolicy } from './signature-policy.ts'

/** The endorsement policy of a chaincode whose definition specifies none. */
export const DEFAULT_ENDORSEMENT_POLICY = '/Channel/Application/Endorsement'

/**
 * Parses a chaincode's endorsement policy. A path such as `/Channel/Application/Endorsement` refers to a channel
 * policy; any other text is a signature policy. The default is the channel's endorsement policy.
 *
 * @throws PolicyError as `parseSignaturePolicy`
 */
export function parseApplicationPolicy(text: string = DEFAULT_ENDORSEMENT_POLICY): ApplicationPolicy {
  const trimmed = text.trim()
  if (trimmed.startsWith('/')) return { signaturePolicy: undefined, channelConfigPolicyReference: trimmed }
  return { signaturePolicy: parseSignaturePolicy(text), channelConfigPolicyReference: undefined }
}

/**
 * Compiles an endorsement policy for a channel configuration. An empty policy, or a reference to a policy that the
 * channel does not have, is never satisfied.
 *
 * @throws PolicyError POLICY_MALFORMED if a signature policy does not compile
 */
export function compileApplicationPolicy(
  policy: ApplicationPolicy,
  channel: { readonly policies: PolicyManager; readonly membership: Membership },
): Policy {
  if (policy.signaturePolicy !== undefined) return compileSignaturePolicy(policy.signaturePolicy, channel.membership)
  const reference = policy.channelConfigPolicyReference
  if (reference === undefined) return new RejectPolicy('the endorsement policy is empty')
  return channel.policies.policy(reference) ?? new RejectPolicy(`the channel has no policy ${reference}`)
}
