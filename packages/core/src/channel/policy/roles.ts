import { MSPRoleType, rolePrincipal } from '../../model/messages/msp-principal.ts'
import type { Identity, Membership } from '../../ports/identity.ts'

const ROLES = { peer: MSPRoleType.PEER, orderer: MSPRoleType.ORDERER, client: MSPRoleType.CLIENT, admin: MSPRoleType.ADMIN }

/** Returns whether a member may be a node with a role. In an MSP without node OUs, the certificates of nodes have no role. */
export function mayHaveRole(membership: Membership, identity: Identity, role: 'peer' | 'orderer'): boolean {
  const has = (type: number): boolean => membership.satisfies(identity, rolePrincipal(identity.mspId, type))
  return has(ROLES[role]) || !Object.values(ROLES).some(has)
}
