import { fabricMspOf, hasOrdererRole } from '@heddle/api/internal/channel/fabric-msp'
import { anyOf, type PolicyExpression, signaturePolicy, signedBy } from '../policy/policy-expression.ts'
import type { PolicyDefinitions } from './definition.ts'

/** Default policies of the root group and the Orderer group (Fabric: sampleconfig/configtx.yaml). */
export const CHANNEL_POLICIES: PolicyDefinitions = Object.freeze({
  Readers: 'ANY Readers',
  Writers: 'ANY Writers',
  Admins: 'MAJORITY Admins',
})

/** Default policies of the Application group. */
export const APPLICATION_POLICIES: PolicyDefinitions = Object.freeze({
  ...CHANNEL_POLICIES,
  Endorsement: 'MAJORITY Endorsement',
  LifecycleEndorsement: 'MAJORITY Endorsement',
})

/**
 * Returns the default policies of a peer organization, as in Fabric's samples. With NodeOUs, Readers accepts an admin, peer or
 * client, Writers an admin or client, and Endorsement a peer; without them, all three accept any member. Admins needs an admin.
 *
 * @throws ChannelError CHANNEL_BAD_DEFINITION if the MSP definition does not decode
 */
export function applicationOrganizationPolicies(mspId: string, mspConfig: Uint8Array): PolicyDefinitions {
  if (!(fabricMspOf(mspConfig, mspId)?.fabricNodeOus?.enable ?? false)) {
    return { ...policiesWithoutRoles(mspId), Endorsement: one(signedBy(mspId, 'member')) }
  }
  const [admin, peer, client] = [signedBy(mspId, 'admin'), signedBy(mspId, 'peer'), signedBy(mspId, 'client')]
  return { Readers: one(admin, peer, client), Writers: one(admin, client), Admins: one(admin), Endorsement: one(peer) }
}

/**
 * Returns the default policies of an orderer organization. With the orderer role, Readers and Writers accept an admin or an orderer.
 * Fabric's samples accept any member, which would let the organization's peers submit and its clients read every block.
 */
export function ordererOrganizationPolicies(mspId: string, mspConfig: Uint8Array): PolicyDefinitions {
  const msp = fabricMspOf(mspConfig, mspId)
  if (msp === undefined || !hasOrdererRole(msp)) return policiesWithoutRoles(mspId)
  const [admin, orderer] = [signedBy(mspId, 'admin'), signedBy(mspId, 'orderer')]
  return { Readers: one(admin, orderer), Writers: one(admin, orderer), Admins: one(admin) }
}

function policiesWithoutRoles(mspId: string): PolicyDefinitions {
  const member = one(signedBy(mspId, 'member'))
  return { Readers: member, Writers: member, Admins: one(signedBy(mspId, 'admin')) }
}

function one(...rules: PolicyExpression[]) {
  return signaturePolicy(anyOf(...rules))
}
