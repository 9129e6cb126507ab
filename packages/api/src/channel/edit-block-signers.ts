// Without BFT, one signature makes a block valid. The BlockValidation policy lists the possible signers itself, instead of
// referring to policies of the organizations, so that changing the list takes the ordering service's administrators.

import type { Config, ConfigGroup } from '../model/messages/configtx.ts'
import { SerializedIdentity } from '../model/messages/identities.ts'
import { type MSPPrincipal, MSPPrincipalClassification, MSPRoleType, rolePrincipal } from '../model/messages/msp-principal.ts'
import { PolicyType, SignaturePolicyEnvelope } from '../model/messages/policies.ts'
import { consenterKey } from './consenters.ts'
import { ADMINS, channelGroupOf, editConfig, groupAt } from './edit-tree.ts'
import { fabricMspOf, hasOrdererRole } from './fabric-msp.ts'
import { mspIdOf } from './roles.ts'

const ORDERER = '/Channel/Orderer'

/**
 * Replaces the BlockValidation policy of a channel without BFT by one that accepts only these orderers: by the orderer role of
 * their MSP or, if it has none, by their certificates.
 *
 * @param signers each an orderer's SerializedIdentity, or an MSP ID for that MSP's orderer role
 */
export function setBlockSigners(config: Config, signers: readonly (Uint8Array | string)[]): Config {
  return withPrincipals(config, principalsOf(config, signers))
}

/** Lets further orderers sign blocks, as `configEdits.setBlockSigners` does. It leaves a policy of any other form as it is. */
export function addBlockSigners(config: Config, signers: readonly (Uint8Array | string)[]): Config {
  const listed = listedBlockSigners(config)
  return listed === undefined ? config : withPrincipals(config, [...listed, ...principalsOf(config, signers)])
}

/**
 * Stops a whole MSP, or an orderer that is listed by its certificate, from signing blocks. It leaves a policy alone that is not a
 * list as `setBlockSigners` writes it.
 */
export function removeBlockSigner(config: Config, signer: Uint8Array | string): Config {
  const isRemoved = (each: MSPPrincipal): boolean =>
    typeof signer === 'string' ? mspIdOf(each) === signer : consenterKey(each.principal) === consenterKey(signer)
  const rest = listedBlockSigners(config)?.filter((each) => !isRemoved(each))
  return rest === undefined ? config : withPrincipals(config, rest)
}

/** Returns the principals of the BlockValidation policy if it asks for any one of them, and the channel has no consenter mapping. */
export function listedBlockSigners(config: Config): readonly MSPPrincipal[] | undefined {
  const { policies, values } = groupAt(channelGroupOf(config), ORDERER)
  const policy = policies.get('BlockValidation')?.policy
  if (policy?.type !== PolicyType.SIGNATURE || values.has('Orderers')) return undefined
  const { identities } = SignaturePolicyEnvelope.decode(policy.value)
  return Buffer.compare(anyOneOf(identities), policy.value) === 0 ? identities : undefined
}

function principalsOf(config: Config, signers: readonly (Uint8Array | string)[]): MSPPrincipal[] {
  const withoutRole = mspsWithoutOrdererRole(groupAt(channelGroupOf(config), ORDERER))
  return signers.map((signer) => {
    if (typeof signer === 'string') return rolePrincipal(signer, MSPRoleType.ORDERER)
    const { mspid } = SerializedIdentity.decode(signer)
    if (!withoutRole.includes(mspid)) return rolePrincipal(mspid, MSPRoleType.ORDERER)
    return { principalClassification: MSPPrincipalClassification.IDENTITY, principal: signer }
  })
}

/** An MSP in an identity plugin's own format is assumed to have all roles. */
function mspsWithoutOrdererRole({ groups }: ConfigGroup): readonly string[] {
  return [...groups].flatMap(([name, { values }]) => {
    const msp = fabricMspOf(values.get('MSP')!.value, name)
    return msp === undefined || hasOrdererRole(msp) ? [] : msp.name
  })
}

function withPrincipals(config: Config, principals: readonly MSPPrincipal[]): Config {
  const distinct = new Map(principals.map((each) => [Buffer.from(each.principal).toString('base64'), each]))
  const policy = { type: PolicyType.SIGNATURE, value: anyOneOf([...distinct.values()]) }
  return editConfig(config, (root) => {
    const { policies } = groupAt(root, ORDERER)
    policies.set('BlockValidation', { version: 0, modPolicy: ADMINS, ...policies.get('BlockValidation'), policy })
  })
}

function anyOneOf(identities: readonly MSPPrincipal[]): Uint8Array {
  return SignaturePolicyEnvelope.encode({
    rule: { nOutOf: { n: 1, rules: identities.map((_, signedBy) => ({ signedBy })) } },
    identities,
  })
}
