import type { Role } from '@heddle/api/identity'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { compareUtf8 } from '@heddle/api/ledger'
import type { SignaturePolicy, SignaturePolicyEnvelope } from '@heddle/api/model'
import { MSPRoleType } from '@heddle/api/model'

/** A signature policy as an expression tree. */
export type PolicyExpression = PolicyRole | PolicyGate

/** Requires one signature from a member of an organization with a given role. */
export interface PolicyRole {
  readonly mspId: string
  readonly role: Role
}

/** Requires `n` of the rules. */
export interface PolicyGate {
  readonly n: number
  readonly rules: readonly PolicyExpression[]
}

const ROLES: Readonly<Record<Role, number>> = {
  member: MSPRoleType.MEMBER,
  admin: MSPRoleType.ADMIN,
  client: MSPRoleType.CLIENT,
  peer: MSPRoleType.PEER,
  orderer: MSPRoleType.ORDERER,
}

/** Returns the name of an msp.MSPRole type. */
export function roleName(type: number): Role | undefined {
  return (Object.keys(ROLES) as Role[]).find((role) => ROLES[role] === type)
}

/** Requires one signature from a member with this role. */
export function signedBy(mspId: string, role: Role = 'member'): PolicyRole {
  return { mspId, role }
}

/** Requires one of the rules. */
export function anyOf(...rules: readonly PolicyExpression[]): PolicyGate {
  return { n: 1, rules }
}

/** Requires `n` of the rules. 0 is always satisfied, and one more than the number of rules is never satisfied. */
export function outOf(n: number, ...rules: readonly PolicyExpression[]): PolicyGate {
  return { n, rules }
}

/** Requires one signature with this role from any of the organizations, which are sorted as in Fabric's lifecycle. */
export function anyOrganization(mspIds: readonly string[], role: Role): PolicyGate {
  return anyOf(...[...mspIds].sort(compareUtf8).map((mspId) => signedBy(mspId, role)))
}

/**
 * Builds the same message as Fabric's policy parser, byte for byte: the principals of inner gates are numbered before
 * those of the enclosing gate.
 */
export function signaturePolicy(expression: PolicyExpression): SignaturePolicyEnvelope {
  const envelope: SignaturePolicyEnvelope = { version: 0, rule: undefined, identities: [] }
  const gate = 'rules' in expression ? expression : anyOf(expression)
  envelope.rule = gateRule(gate, envelope)
  return envelope
}

function gateRule(gate: PolicyGate, envelope: SignaturePolicyEnvelope): SignaturePolicy {
  const inner = gate.rules.map((rule) => ('rules' in rule ? gateRule(rule, envelope) : undefined))
  const rules = gate.rules.map((rule, i) => inner[i] ?? roleRule(rule as PolicyRole, envelope))
  return { signedBy: undefined, nOutOf: { n: gate.n, rules } }
}

function roleRule({ mspId, role }: PolicyRole, envelope: SignaturePolicyEnvelope): SignaturePolicy {
  envelope.identities.push(rolePrincipal(mspId, ROLES[role]))
  return { signedBy: envelope.identities.length - 1, nOutOf: undefined }
}
