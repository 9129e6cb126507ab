import type { Identity } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { Membership, SignatureVerifier, SignedData } from '@heddle/api/identity'
import { callerOf } from '@heddle/api/internal/channel/preverify'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { MSPRoleType } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { policyForResource } from '../channel/config/acls.ts'
import { memberOf } from '../channel/policy/signed-data.ts'
import type { EndorserChannelConfig } from './endorser-channel.ts'
import { EndorserError } from './errors.ts'

/** The resources of the peer itself, with the role in the peer's organization that they require regardless of any channel. */
const PEER_RESOURCES: Readonly<Record<string, 'ADMIN' | 'MEMBER'>> = Object.freeze({
  '_lifecycle/InstallChaincode': 'ADMIN',
  '_lifecycle/QueryInstalledChaincode': 'ADMIN',
  '_lifecycle/GetInstalledChaincodePackage': 'ADMIN',
  '_lifecycle/QueryInstalledChaincodes': 'ADMIN',
  '_lifecycle/DescribeContract': 'ADMIN',
  '_lifecycle/ApproveChaincodeDefinitionForMyOrg': 'ADMIN',
  '_lifecycle/QueryApprovedChaincodeDefinition': 'ADMIN',
  '_lifecycle/QueryApprovedChaincodeDefinitions': 'ADMIN',
  'lscc/GetInstalledChaincodes': 'ADMIN',
  '_state/Read': 'ADMIN',
  'cscc/JoinChain': 'ADMIN',
  'cscc/JoinChainBySnapshot': 'ADMIN',
  'cscc/JoinBySnapshotStatus': 'ADMIN',
  'cscc/AcceptMspChange': 'ADMIN',
  'snapshot/submitrequest': 'ADMIN',
  'cscc/GetChannels': 'MEMBER',
})

/** By resource. They last for as long as the membership caches the identity. */
const decisions = new WeakMap<EndorserChannelConfig, WeakMap<Identity, Map<string, boolean>>>()

/**
 * Checks that an authenticated identity may use a resource of a channel.
 *
 * @throws EndorserError ENDORSER_ACCESS_DENIED
 */
export function checkAccess(resource: string, config: EndorserChannelConfig, identity: Identity): void {
  if (!decisions.has(config)) decisions.set(config, new WeakMap())
  const byIdentity = decisions.get(config)!
  if (!byIdentity.has(identity)) byIdentity.set(identity, new Map())
  const known = byIdentity.get(identity)!
  if (!known.has(resource)) known.set(resource, evaluate(resource, config, identity))
  if (!known.get(resource)) throw denied(resource, identity, policyForResource(config, resource))
}

/**
 * Returns the member for a serialized identity whose certificate is currently valid.
 *
 * @param now milliseconds since the Unix epoch
 * @throws IdentityError for an identity that is unknown, revoked or too expensive to check; EndorserError ENDORSER_IDENTITY_EXPIRED
 */
export function validMember(serialized: Uint8Array, membership: Membership, now: number): Identity {
  const identity = callerOf(membership, serialized)
  const { mspId, expiresAt } = identity
  if (expiresAt > now) return identity
  throw new EndorserError('ENDORSER_IDENTITY_EXPIRED', `the certificate of ${mspId} has expired`, { mspId, expiredAt: expiresAt })
}

/** Throws the EndorserError for a proposal whose creator was refused. */
export function refuseCreator(cause: unknown): never {
  if (cause instanceof EndorserError) throw cause
  const code =
    cause instanceof HeddleError && cause.code === 'IDENTITY_OVERLOADED' ? 'ENDORSER_OVERLOADED' : 'ENDORSER_IDENTITY_REFUSED'
  throw new EndorserError(code, `the proposal's creator was refused: ${messageOf(cause)}`, {}, { cause })
}

/**
 * Authenticates a signed request and returns its signer, a member whose certificate is currently valid.
 *
 * @throws as {@link validMember}; EndorserError ENDORSER_BAD_SIGNATURE
 */
export async function signerOf(
  { identity: serialized, data, signature }: SignedData,
  membership: Membership,
  verifier: SignatureVerifier,
  now: number,
): Promise<Identity> {
  const pending = membership.preverify?.(serialized, 'request')
  if (pending !== undefined) await pending
  const identity = validMember(serialized, membership, now)
  const [isValid] = await verifier.verifyAll([{ key: identity.publicKey, data, signature }])
  if (isValid === true) return identity
  const { mspId } = identity
  throw new EndorserError('ENDORSER_BAD_SIGNATURE', `the request has an invalid signature for its creator (${mspId})`, { mspId })
}

/**
 * Checks that an identity may use a resource of the peer itself, according to the peer's local MSP. A channel's MSPs
 * are not used, because anyone who may update the channel controls them.
 *
 * @throws EndorserError ENDORSER_ACCESS_DENIED
 */
export function checkPeerAccess(resource: string, membership: Membership, mspId: string, identity: Identity): void {
  const role = PEER_RESOURCES[resource]
  const own = memberOf(membership, identity.bytes)
  const allowed = role !== undefined && own !== undefined && membership.satisfies(own, rolePrincipal(mspId, MSPRoleType[role]))
  if (!allowed) throw denied(resource, identity, `${role?.toLowerCase() ?? 'nobody'} of ${mspId}`)
}

/** Whether {@link checkPeerAccess} governs the resource. */
export function isPeerResource(resource: string): boolean {
  return PEER_RESOURCES[resource] !== undefined
}

function evaluate(resource: string, config: EndorserChannelConfig, identity: Identity): boolean {
  const path = policyForResource(config, resource)
  return path !== undefined && config.policies.policy(path)?.evaluate([identity]) === true
}

function denied(resource: string, identity: Identity, policy: string | undefined): EndorserError {
  const data = { resource, mspId: identity.mspId, policy }
  return new EndorserError(
    'ENDORSER_ACCESS_DENIED',
    `${identity.mspId} may not use ${resource}: ${policy ?? 'no policy'} is not met`,
    data,
  )
}
