import type { Role } from '@heddle/api/identity'
import { PolicyError } from '@heddle/api/internal/channel/errors'
import type { SignaturePolicy, SignaturePolicyEnvelope } from '@heddle/api/model'
import {
  ApplicationPolicy,
  DecodeError,
  decoded,
  type MSPPrincipal,
  MSPPrincipalClassification,
  MSPRole,
  OrganizationUnit,
  SerializedIdentity,
} from '@heddle/api/model'
import { type PolicyExpression, type PolicyGate, type PolicyRole, roleName, signaturePolicy } from './policy-expression.ts'

/** Maximum length of a policy text. */
const MAX_POLICY_TEXT_CHARS = 65_536
/** Maximum nesting of gates. Each level costs the decoder two levels of messages. */
const MAX_GATE_DEPTH = 50

const GATES: ReadonlyMap<string, 'and' | 'or' | 'outof'> = new Map(
  (['And', 'Or', 'OutOf'] as const).flatMap((name) =>
    [name, name.toLowerCase(), name.toUpperCase()].map(
      (spelling) => [spelling, name.toLowerCase() as 'and' | 'or' | 'outof'] as const,
    ),
  ),
)
const PRINCIPAL = /^([A-Za-z0-9.-]+)\.(admin|member|client|peer|orderer)$/
const MSP_ID = /^[A-Za-z0-9.-]+$/

/**
 * Parses a signature policy in Fabric's policy language (common/policydsl):
 *
 *     OR('Org1MSP.member', AND('Org2MSP.peer', OutOf(2, 'A.admin', 'B.client', 'C.orderer')))
 *
 * Gates may be written `AND`, `And` or `and`, and likewise `OR` and `OutOf`. Principals are `'MSPID.ROLE'`, in either quotes.
 *
 * @throws PolicyError POLICY_SYNTAX with `position` (a character index), POLICY_THRESHOLD, POLICY_TOO_COMPLEX
 */
export function parseSignaturePolicy(text: string): SignaturePolicyEnvelope {
  return signaturePolicy(parsePolicyExpression(text))
}

/** Like {@link parseSignaturePolicy}, but returns the expression tree. */
export function parsePolicyExpression(text: string): PolicyGate {
  if (text.length > MAX_POLICY_TEXT_CHARS) {
    throw new PolicyError(
      'POLICY_TOO_COMPLEX',
      `the policy has ${text.length} characters; the maximum is ${MAX_POLICY_TEXT_CHARS}`,
    )
  }
  return new Parser(text).policy()
}

class Parser {
  private readonly text: string
  private pos = 0

  constructor(text: string) {
    this.text = text
  }

  policy(): PolicyGate {
    const gate = this.gate(1)
    this.skipWhitespace()
    if (this.pos < this.text.length) throw this.syntaxError('the end of the policy')
    return gate
  }

  private gate(depth: number): PolicyGate {
    if (depth > MAX_GATE_DEPTH)
      throw new PolicyError('POLICY_TOO_COMPLEX', `gates nested deeper than ${MAX_GATE_DEPTH}`, { position: this.pos })
    this.skipWhitespace()
    const start = this.pos
    const name = this.consume(/[A-Za-z0-9_]*/y)
    const kind = GATES.get(name)
    if (kind === undefined) {
      this.pos = start
      throw this.syntaxError('AND, OR or OutOf')
    }
    this.punctuation('(')
    const threshold = kind === 'outof' ? this.threshold() : undefined
    const rules = this.rules(depth)
    if (threshold !== undefined && (threshold.value < 0 || threshold.value > rules.length + 1)) {
      throw new PolicyError(
        'POLICY_THRESHOLD',
        `OutOf(${threshold.value}, ...) over ${rules.length} rules, at position ${threshold.position}`,
        {
          position: threshold.position,
          threshold: threshold.value,
          rules: rules.length,
        },
      )
    }
    return { n: threshold?.value ?? (kind === 'and' ? rules.length : 1), rules }
  }

  private rules(depth: number): PolicyExpression[] {
    const rules = [this.rule(depth)]
    for (;;) {
      this.skipWhitespace()
      if (this.text[this.pos] === ')') break
      if (this.text[this.pos] !== ',') throw this.syntaxError("',' or ')'")
      this.pos++
      rules.push(this.rule(depth))
    }
    this.pos++
    return rules
  }

  private rule(depth: number): PolicyExpression {
    this.skipWhitespace()
    const next = this.text[this.pos]
    return next === "'" || next === '"' ? this.principal() : this.gate(depth + 1)
  }

  private principal(): PolicyRole {
    const start = this.pos
    const text = this.quoted()
    const match = PRINCIPAL.exec(text)
    if (match === null) {
      throw new PolicyError(
        'POLICY_SYNTAX',
        `'${text}' at position ${start} is not MSPID.ROLE with a role of admin, member, client, peer, orderer`,
        {
          position: start,
          found: text,
        },
      )
    }
    return { mspId: match[1]!, role: match[2] as Role }
  }

  private threshold(): { value: number; position: number } {
    this.skipWhitespace()
    const position = this.pos
    const quoted = this.text[this.pos] === "'" || this.text[this.pos] === '"'
    const digits = quoted ? this.quoted() : this.consume(/-?[0-9]*/y)
    if (!/^-?[0-9]{1,9}$/.test(digits)) {
      this.pos = position
      throw this.syntaxError('a number')
    }
    this.punctuation(',')
    return { value: Number(digits), position }
  }

  private quoted(): string {
    const start = this.pos
    const end = this.text.indexOf(this.text[start]!, start + 1)
    if (end < 0) throw new PolicyError('POLICY_SYNTAX', `the quote at position ${start} is not closed`, { position: start })
    this.pos = end + 1
    return this.text.slice(start + 1, end)
  }

  private punctuation(mark: string): void {
    this.skipWhitespace()
    if (this.text[this.pos] !== mark) throw this.syntaxError(`'${mark}'`)
    this.pos++
  }

  private skipWhitespace(): void {
    // Text copied from a web page may contain non-breaking spaces.
    this.consume(/\s*/y)
  }

  private consume(pattern: RegExp): string {
    pattern.lastIndex = this.pos
    const found = pattern.exec(this.text)?.[0] ?? ''
    this.pos += found.length
    return found
  }

  private syntaxError(expected: string): PolicyError {
    const found = this.pos < this.text.length ? `'${/\w+|./su.exec(this.text.slice(this.pos, this.pos + 40))?.[0]}'` : 'the end'
    return new PolicyError('POLICY_SYNTAX', `expected ${expected} at position ${this.pos}, found ${found}`, {
      position: this.pos,
      expected,
      found,
    })
  }
}

/** Each rule repeats its principal in the text, so a policy of one megabyte could otherwise yield ten gigabytes. */
const MAX_PRINTED_BYTES = 64 * 1024
const RULE_BYTES = 8
/** A principal that is larger than a certificate is described only by its type. */
const MAX_DESCRIBED_BYTES = 4096

/**
 * Formats a signature policy in the language that {@link parseSignaturePolicy} reads.
 *
 * @throws PolicyError POLICY_NOT_PRINTABLE for non-role principals, gates without rules and more than 64 KiB of text; POLICY_MALFORMED
 */
export function signaturePolicyToString(envelope: SignaturePolicyEnvelope): string {
  const { rule } = envelope
  const text = print(rule, envelope.identities, { left: MAX_PRINTED_BYTES })
  return rule?.nOutOf === undefined ? `OR(${text})` : text
}

/** Returns a signature policy for display, with principals that the policy language lacks; undefined if it is malformed or too long. */
export function describeSignaturePolicy({ rule, identities }: SignaturePolicyEnvelope): string | undefined {
  const quoted = (principal: MSPPrincipal | undefined): string =>
    JSON.stringify(principal ? describePrincipal(principal) : 'no one')
  try {
    return print(rule, identities, { left: MAX_PRINTED_BYTES }, quoted)
  } catch (error) {
    if (error instanceof PolicyError) return undefined
    throw error
  }
}

/** Returns the policy of a chaincode or collection for display: a signature policy, or the path of a channel policy. */
export function policyText(policy: Partial<ApplicationPolicy> | undefined): string {
  if (policy?.signaturePolicy === undefined) return policy?.channelConfigPolicyReference ?? 'none'
  try {
    return signaturePolicyToString(policy.signaturePolicy)
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error
    return `a policy without a text form (${Buffer.from(ApplicationPolicy.encode(policy)).toString('base64')})`
  }
}

function print(
  rule: SignaturePolicy | undefined,
  identities: readonly MSPPrincipal[],
  budget: { left: number },
  name = printPrincipal,
): string {
  const principal = identities[rule?.signedBy ?? -1]
  budget.left -= RULE_BYTES + (principal?.principal.length ?? 0)
  if (budget.left < 0) throw new PolicyError('POLICY_NOT_PRINTABLE', `the policy's text exceeds ${MAX_PRINTED_BYTES} bytes`)
  if (rule?.nOutOf === undefined) return name(principal)
  const { n, rules } = rule.nOutOf
  if (rules.length === 0 || n < 0 || n > rules.length + 1) {
    throw new PolicyError('POLICY_NOT_PRINTABLE', `${n} out of ${rules.length} rules has no text form`)
  }
  const parts = rules.map((each) => print(each, identities, budget, name)).join(', ')
  if (n === 1) return `OR(${parts})`
  return n === rules.length ? `AND(${parts})` : `OutOf(${n}, ${parts})`
}

function printPrincipal(principal: MSPPrincipal | undefined): string {
  if (principal === undefined) throw new PolicyError('POLICY_MALFORMED', 'the policy refers to an identity that it does not list')
  if (principal.principalClassification === MSPPrincipalClassification.ROLE) {
    const { mspIdentifier, role } = decodeRole(principal.principal)
    const name = roleName(role)
    if (name !== undefined && MSP_ID.test(mspIdentifier)) return `'${mspIdentifier}.${name}'`
  }
  throw new PolicyError('POLICY_NOT_PRINTABLE', 'a principal of the policy is not a role of an MSP with a plain name')
}

/** Returns a principal for display, such as `Org1MSP.peer`. Unlike the policy language, it accepts any principal. */
export function describePrincipal({ principalClassification, principal }: MSPPrincipal): string {
  const described = decoded(() => {
    if (principal.length > MAX_DESCRIBED_BYTES) return undefined
    if (principalClassification === MSPPrincipalClassification.IDENTITY)
      return `one identity of ${SerializedIdentity.decode(principal).mspid}`
    if (principalClassification === MSPPrincipalClassification.ORGANIZATION_UNIT) {
      const { mspIdentifier, organizationalUnitIdentifier } = OrganizationUnit.decode(principal)
      return `the unit ${organizationalUnitIdentifier} of ${mspIdentifier}`
    }
    if (principalClassification !== MSPPrincipalClassification.ROLE) return undefined
    const { mspIdentifier, role } = MSPRole.decode(principal)
    return `${mspIdentifier}.${roleName(role) ?? role}`
  })
  return described ?? `a principal of type ${principalClassification}`
}

function decodeRole(bytes: Uint8Array): MSPRole {
  try {
    return MSPRole.decode(bytes)
  } catch (cause) {
    if (cause instanceof DecodeError)
      throw new PolicyError('POLICY_MALFORMED', 'a principal of the policy is not a valid role', {}, { cause })
    throw cause
  }
}
