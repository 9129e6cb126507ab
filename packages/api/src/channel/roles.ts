import { SerializedIdentity } from '../model/messages/identities.ts'
import {
  type MSPPrincipal,
  MSPPrincipalClassification,
  MSPRole,
  MSPRoleType,
  OrganizationUnit,
  rolePrincipal,
} from '../model/messages/msp-principal.ts'
import { decoded } from '../model/protobuf/errors.ts'
import type { Identity, Membership } from '../ports/identity.ts'

const ROLES = { peer: MSPRoleType.PEER, orderer: MSPRoleType.ORDERER, client: MSPRoleType.CLIENT, admin: MSPRoleType.ADMIN }

/** Returns whether a member may be a node with a role. In an MSP without node OUs, the certificates of nodes have no role. */
export function mayHaveRole(membership: Membership, identity: Identity, role: 'peer' | 'orderer'): boolean {
  const has = (type: number): boolean => membership.satisfies(identity, rolePrincipal(identity.mspId, type))
  return has(ROLES[role]) || !Object.values(ROLES).some(has)
}

/** Returns a principal's MSP id, or undefined for a kind of principal that has none. */
export function mspIdOf(principal: MSPPrincipal | undefined): string | undefined {
  if (principal === undefined) return undefined
  const { principalClassification: kind, principal: bytes } = principal
  return decoded(() => {
    if (kind === MSPPrincipalClassification.ROLE) return MSPRole.decode(bytes).mspIdentifier
    if (kind === MSPPrincipalClassification.ORGANIZATION_UNIT) return OrganizationUnit.decode(bytes).mspIdentifier
    return kind === MSPPrincipalClassification.IDENTITY ? SerializedIdentity.decode(bytes).mspid : undefined
  })
}
