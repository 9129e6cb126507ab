import { consenterKey, findConsenter } from '@heddle/api/internal/channel/consenters'
import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { fabricMspOf, hasOrdererRole } from '@heddle/api/internal/channel/fabric-msp'
import { mspIdOf } from '@heddle/api/internal/channel/roles'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { type MSPPrincipal, MSPPrincipalClassification, MSPRoleType, SerializedIdentity } from '@heddle/api/model'
import type { ChannelConfig } from '../config/channel-config.ts'
import { isSatisfiableWith, roleOf } from '../policy/satisfiability.ts'
import { memberOf } from '../policy/signed-data.ts'

/** The policy that a block's signatures must satisfy. */
export const BLOCK_VALIDATION = '/Channel/Orderer/BlockValidation'

const { IDENTITY, ROLE } = MSPPrincipalClassification

/**
 * Returns the identity under which an orderer signs blocks. If the BlockValidation policy names a certificate of the orderer's key,
 * it is that one, so that renewing the certificate needs no config update.
 */
export function blockSigningIdentity({ policies, membership }: ChannelConfig, orderer: Uint8Array): Uint8Array {
  const shape = policies.policy(BLOCK_VALIDATION)?.shape
  const named = shape?.kind === 'signature' ? shape.envelope.identities : []
  const isOwn = ({ principalClassification, principal }: MSPPrincipal): boolean =>
    principalClassification === IDENTITY &&
    consenterKey(principal) === consenterKey(orderer) &&
    memberOf(membership, principal) !== undefined
  return named.find(isOwn)?.principal ?? orderer
}

/** Whether peers accept a block that these identities sign together. */
export function acceptsBlocksOf({ policies, membership }: ChannelConfig, signers: readonly Uint8Array[]): boolean {
  return policies.policy(BLOCK_VALIDATION)?.evaluate(signers.flatMap((each) => memberOf(membership, each) ?? [])) === true
}

/** Whether peers accept blocks signed by one of these orderers or, on a BFT channel, by a quorum of them. */
export function canSignBlocks(config: ChannelConfig, orderers: readonly Uint8Array[]): boolean {
  const { ordering } = config
  if (ordering.quorum === 0) return orderers.some((each) => acceptsBlocksOf(config, [blockSigningIdentity(config, each)]))
  // A consenter signs under the certificate in the mapping, even if it has renewed that certificate since.
  return acceptsBlocksOf(
    config,
    orderers.flatMap((each) => findConsenter(ordering, each)?.identity ?? []),
  )
}

/** Returns why peers would refuse an orderer's blocks on a channel without BFT, if its certificate is the cause, with the remedy. */
export function signerProblemOf(channel: ChannelConfig, orderer: Uint8Array): string | undefined {
  if (channel.ordering.quorum > 0) return undefined
  const signer = blockSigningIdentity(channel, orderer)
  const mspId = memberOf(channel.membership, signer)?.mspId
  if (mspId === undefined)
    return channel.membership.mspIds.includes(SerializedIdentity.decode(orderer).mspid)
      ? 'the channel has revoked the certificate of this orderer, or does not trust its issuer; give it a new one, and restart it'
      : undefined
  const shape = channel.policies.policy(BLOCK_VALIDATION)?.shape
  const named = shape?.kind === 'signature' ? shape.envelope.identities : []
  const namesCertificates = named.some((each) => each.principalClassification === IDENTITY && mspIdOf(each) === mspId)
  return namesCertificates && !acceptsBlocksOf(channel, [signer])
    ? 'the BlockValidation policy does not list the key of this orderer; update the block signers through an orderer that has a listed key'
    : undefined
}

/**
 * Whether signatures of identities that are not orderers can satisfy the BlockValidation policy, however it is written.
 *
 * @param orderingMspIds the MSPs whose orderers are meant to sign
 */
export function acceptsBlocksOfNonOrderers(channel: ChannelConfig, orderingMspIds: readonly string[]): boolean {
  const { membership, policies, ordering } = channel
  const shape = policies.policy(BLOCK_VALIDATION)?.shape
  // The policy of a BFT channel names exactly the consenters.
  if (shape === undefined || ordering.quorum > 0) return false
  return isSatisfiableWith(shape, (principal) => {
    const mspId = mspIdOf(principal)
    if (mspId === undefined) return true
    if (!orderingMspIds.includes(mspId)) return membership.mspIds.includes(mspId)
    if (principal.principalClassification === ROLE) return roleOf(principal) !== MSPRoleType.ORDERER
    if (principal.principalClassification !== IDENTITY) return true
    const identity = memberOf(membership, principal.principal)
    if (identity === undefined || !distinguishesOrderers(channel, mspId)) return false
    return !membership.satisfies(identity, rolePrincipal(mspId, MSPRoleType.ORDERER))
  })
}

/** Whether an orderer organization's MSP has the orderer role. */
export function distinguishesOrderers({ config, organizations }: ChannelConfig, mspId: string): boolean {
  const { name } = organizations.orderer.find((each) => each.mspId === mspId)!
  const msp = fabricMspOf(channelGroupOf(config).groups.get('Orderer')!.groups.get(name)!.values.get('MSP')!.value, name)
  return msp === undefined || hasOrdererRole(msp)
}
