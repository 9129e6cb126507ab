import {
  MSPPrincipalClassification,
  MSPRole,
  MSPRoleType,
  rolePrincipal,
} from '@heddle/api/internal/model/messages/msp-principal'
import { SignaturePolicyEnvelope } from '@heddle/api/internal/model/messages/policies'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'

const ROLES: Readonly<Record<string, number>> = Object.freeze({ MEMBER: MSPRoleType.MEMBER, PEER: MSPRoleType.PEER })

/**
 * Builds and reads a key-level endorsement policy that requires every listed organization. It produces the same bytes
 * as fabric-shim's class of this name.
 */
export class KeyEndorsementPolicy {
  private readonly roles = new Map<string, number>()

  /** @param policy the result of `getStateValidationParameter` */
  constructor(policy?: Uint8Array) {
    if (policy === undefined || policy.length === 0) return
    for (const { principalClassification, principal } of SignaturePolicyEnvelope.decode(policy).identities) {
      if (principalClassification !== MSPPrincipalClassification.ROLE) continue
      const { mspIdentifier, role } = MSPRole.decode(principal)
      this.roles.set(mspIdentifier, role)
    }
  }

  /** @param role 'MEMBER' or 'PEER' */
  addOrgs(role: string, ...mspIds: string[]): void {
    const type = ROLES[role]
    if (type === undefined) throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `role type ${role} does not exist`, { role })
    for (const mspId of mspIds) this.roles.set(mspId, type)
  }

  delOrgs(...mspIds: string[]): void {
    for (const mspId of mspIds) this.roles.delete(mspId)
  }

  listOrgs(): string[] {
    return [...this.roles.keys()]
  }

  /** Returns the policy for `setStateValidationParameter`, as a serialized common.SignaturePolicyEnvelope. */
  getPolicy(): Uint8Array {
    const identities = [...this.roles].map(([mspId, role]) => rolePrincipal(mspId, role))
    const rules = identities.map((_, signedBy) => ({ signedBy }))
    return SignaturePolicyEnvelope.encode({ version: 0, rule: { nOutOf: { n: rules.length, rules } }, identities })
  }
}
