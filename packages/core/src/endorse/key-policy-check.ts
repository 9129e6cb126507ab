import { IdentityError } from '@heddle/api/identity'
import { PolicyError } from '@heddle/api/internal/channel/errors'
import { describeSubject, type PolicySubject } from '@heddle/api/internal/channel/policy-failure'
import { mayHaveRole, mspIdOf } from '@heddle/api/internal/channel/roles'
import { mspSuggestion } from '@heddle/api/internal/config/nearest'
import { MAX_INTEREST_POLICY_BYTES } from '@heddle/api/internal/endorsement/limits'
import { MAX_COMBINED_PRINCIPAL_DEPTH, MAX_COMBINED_PRINCIPALS } from '@heddle/api/internal/model/protocol-limits'
import {
  CombinedPrincipal,
  decoded,
  MSPIdentityAnonymity,
  MSPIdentityAnonymityType,
  type MSPPrincipal,
  MSPPrincipalClassification,
  MSPRoleType,
} from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { describePrincipal } from '../channel/policy/policy-text.ts'
import { isSatisfiableWith, roleOf } from '../channel/policy/satisfiability.ts'
import { compileSignaturePolicy, decodeSignaturePolicy } from '../channel/policy/signature-policy.ts'
import type { EndorserChannelConfig } from './endorser-channel.ts'
import { EndorserError } from './errors.ts'

/** A serialized policy that a transaction gives to a key. */
export interface KeyPolicyWrite extends PolicySubject {
  readonly policy: Uint8Array
}

/** At least what the stored metadata of a key adds to its policy. */
const METADATA_BYTES = 32
/** Validating a certificate is slow, so the further ones of a transaction are assumed to be valid. */
const MAX_VALIDATED_CERTIFICATES = 8
const MAX_NAME_CHARS = 100

/**
 * Refuses key-level policies that would freeze their keys. Changing a policy needs the endorsements of the old one, so no later
 * transaction could repair the mistake. Validation accepts such policies, as Fabric's does.
 *
 * Each different policy is examined once, in linear time. Their total size has the limit that applies when the keys are written again.
 *
 * @throws EndorserError ENDORSER_BAD_KEY_POLICY
 */
export function checkKeyPolicies(writes: readonly KeyPolicyWrite[], config: EndorserChannelConfig): void {
  if (writes.length === 0) return
  const check = new KeyPolicyCheck(config)
  for (const write of writes) {
    const problem = check.problemOf(write.policy)
    if (problem !== undefined)
      throw new EndorserError('ENDORSER_BAD_KEY_POLICY', `the new endorsement policy of ${describeSubject(write)} ${problem}`)
  }
}

class KeyPolicyCheck {
  private readonly config: EndorserChannelConfig
  /** Only application organizations have peers. */
  private readonly mspIds: ReadonlySet<string>
  private readonly seen = new Set<string>()
  private bytes = 0
  private certificates = 0

  constructor(config: EndorserChannelConfig) {
    this.config = config
    this.mspIds = new Set(config.organizations.application.map(({ mspId }) => mspId))
  }

  problemOf(policy: Uint8Array): string | undefined {
    const text = Buffer.from(policy.buffer, policy.byteOffset, policy.length).toString('latin1')
    if (this.seen.has(text)) return undefined
    this.seen.add(text)
    this.bytes += policy.length + METADATA_BYTES
    if (this.bytes > MAX_INTEREST_POLICY_BYTES)
      return `is too large: the different policies that a transaction sets may have ${MAX_INTEREST_POLICY_BYTES} bytes together`
    try {
      const { shape } = compileSignaturePolicy(decodeSignaturePolicy(policy), this.config.membership)
      // Thousands of rules may refer to one large principal.
      const known = new Map<MSPPrincipal, boolean>()
      const isAvailable = (each: MSPPrincipal) => known.get(each) ?? known.set(each, this.mayBePeer(each)).get(each)!
      if (isSatisfiableWith(shape, isAvailable)) return undefined
      return `can never be satisfied: ${this.explain(known.keys().find((each) => !known.get(each)))}`
    } catch (error) {
      if (!(error instanceof PolicyError)) throw error
      const hint = error.code === 'POLICY_MALFORMED' ? '; build it with KeyEndorsementPolicy' : ''
      return `cannot be used: ${messageOf(error)}${hint}`
    }
  }

  private explain(unavailable: MSPPrincipal | undefined): string {
    if (unavailable === undefined) return 'it requires more of its rules than it has'
    const mspId = mspIdOf(unavailable)?.slice(0, MAX_NAME_CHARS)
    if (mspId === undefined || this.mspIds.has(mspId))
      return `only peers endorse, and no peer can sign as ${describePrincipal(unavailable).slice(0, MAX_NAME_CHARS)}`
    const hint = mspSuggestion(mspId, [...this.mspIds])
    return `${JSON.stringify(mspId)} is not the MSP ID of an application organization of the channel${hint}`
  }

  /** An organization can add peers at any time, so those that it has now do not matter. */
  private mayBePeer(principal: MSPPrincipal, depth = 0, budget = { left: MAX_COMBINED_PRINCIPALS - 1 }): boolean {
    const { principalClassification: kind, principal: bytes } = principal
    if (kind === MSPPrincipalClassification.ANONYMITY)
      return decoded(() => MSPIdentityAnonymity.decode(bytes).anonymityType) === MSPIdentityAnonymityType.NOMINAL
    if (kind === MSPPrincipalClassification.COMBINED) {
      const parts = (depth < MAX_COMBINED_PRINCIPAL_DEPTH && decoded(() => CombinedPrincipal.decode(bytes).principals)) || []
      budget.left -= parts.length
      if (budget.left < 0) return false
      const mspIds = new Set(parts.flatMap((part) => mspIdOf(part) ?? []))
      return parts.length > 0 && mspIds.size <= 1 && parts.every((part) => this.mayBePeer(part, depth + 1, budget))
    }
    if (!this.mspIds.has(mspIdOf(principal) ?? '')) return false
    if (kind === MSPPrincipalClassification.IDENTITY) return this.mayBePeerCertificate(bytes)
    const role = roleOf(principal)
    return role === undefined || role === MSPRoleType.MEMBER || role === MSPRoleType.PEER
  }

  private mayBePeerCertificate(identity: Uint8Array): boolean {
    if (++this.certificates > MAX_VALIDATED_CERTIFICATES) return true
    const { membership } = this.config
    try {
      membership.screen?.(identity, 'ledger')
      return mayHaveRole(membership, membership.identity(identity), 'peer')
    } catch (error) {
      if (error instanceof IdentityError) return false
      throw error
    }
  }
}
