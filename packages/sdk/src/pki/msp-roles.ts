import { HeddleError } from '@heddle/api'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { MSPRoleType } from '@heddle/api/model'
import type { EnrollmentRole } from '@heddle/identity-x509/internal/ca/certification'
import { type MspDefinition, mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { standaloneMemberships } from '@heddle/identity-x509/internal/msp/standalone-memberships'
import { LOCAL_RULES } from './identities.ts'

const ROLES = { admin: MSPRoleType.ADMIN, client: MSPRoleType.CLIENT, peer: MSPRoleType.PEER, orderer: MSPRoleType.ORDERER }

/**
 * Returns a function that says why an MSP does not accept a certificate (PEM) in a role, or returns undefined if it does. An MSP
 * without NodeOUs distinguishes only administrators, and accepts any member in the other roles.
 *
 * @throws IdentityError if the MSP is invalid
 */
export function roleChecker(msp: MspDefinition): (certificate: string, role: EnrollmentRole) => string | undefined {
  const { mspId, nodeOus } = msp
  // Which types of key a member may have is decided later, by the identity plugin and by each channel.
  const memberships = standaloneMemberships(({ spki }) => ({ provider: 'none', raw: spki }))
  const membership = memberships.createMembership([mspConfig(msp)], LOCAL_RULES)
  return (certificate, role) => {
    try {
      const identity = membership.identity(serializeIdentity(mspId, certificate))
      const hasRole = (nodeOus === false && role !== 'admin') || membership.satisfies(identity, rolePrincipal(mspId, ROLES[role]))
      return hasRole ? undefined : `does not have the ${role} role in ${mspId}`
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      return `is not valid in ${mspId}: ${error.message}`
    }
  }
}
