import type { Identity } from '@heddle/api'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import * as limits from '@heddle/api/internal/model/protocol-limits'
import { Envelope, type MSPPrincipal, type SignaturePolicy, SignaturePolicyEnvelope } from '@heddle/api/model'
import fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import type { X509Identity } from '../../../../identity-x509/src/msp/x509-identity.ts'
import type { X509Msp } from '../../../../identity-x509/src/msp/x509-msp.ts'
import { enroll, membershipOf, rootAuthority, serialized } from '../../../../identity-x509/test/support/identity/msp.fixture.ts'
import { compilePrincipal } from '../../../../identity-x509/test/support/identity/reference-principals.fixture.ts'
import { compileSerializedPolicy, compileSignaturePolicy, decodeSignaturePolicy } from './signature-policy.ts'

const RUNS = 1_500
const ca = rootAuthority('ca.policies')
const MSP_IDS = ['A', '\ufffd']
const membership = membershipOf(...MSP_IDS.map((mspId) => ({ mspId, roots: [ca.certificate] })))
const { msps } = membership as unknown as { msps: Map<string, X509Msp> }
const enrollments = [enroll(ca, 'peer'), enroll(ca, 'admin')]
const members = MSP_IDS.flatMap((mspId) =>
  enrollments.map((each) => membership.identity(serialized(each, mspId)) as X509Identity),
)

const satisfies = (identity: Identity, principal: MSPPrincipal): boolean =>
  compilePrincipal(principal)(identity as X509Identity, msps.get(identity.mspId)!)

/** The evaluation of release 0.4, on the decoded tree. */
function reference(bytes: Uint8Array, signers: readonly Identity[]): boolean {
  const { rule, identities } = decodeSignaturePolicy(bytes)
  const refuse = (code: string): never => {
    throw Object.assign(new Error(), { code })
  }
  if (identities.length > limits.MAX_POLICY_PRINCIPALS) refuse('POLICY_TOO_COMPLEX')
  let rules = 0
  let unused = signers
  const holds = (each: SignaturePolicy | undefined): boolean => {
    if (++rules > limits.MAX_POLICY_RULES) refuse('POLICY_TOO_COMPLEX')
    const before = unused
    if (each?.nOutOf !== undefined) {
      const isMet = each.nOutOf.rules.filter(holds).length >= each.nOutOf.n
      if (!isMet) unused = before
      return isMet
    }
    const principal = identities[each?.signedBy ?? -1] ?? refuse('POLICY_MALFORMED')
    const signer = unused.find((identity) => satisfies(identity, principal))
    unused = unused.filter((identity) => identity !== signer)
    return signer !== undefined
  }
  return holds(rule)
}

/** The cause of an error matters too, because it decides whether a channel that is shared with Fabric halts. */
function outcome(evaluate: () => boolean): string {
  try {
    return `${evaluate()}`
  } catch (error) {
    const { code, cause } = error as { code: string; cause?: { code: string } }
    return cause === undefined ? code : `${code} ${cause.code}`
  }
}

function compared(bytes: Uint8Array, signers: readonly Identity[]): string {
  const expected = outcome(() => reference(bytes, signers))
  expect(outcome(() => compileSerializedPolicy(bytes, membership).evaluate(signers))).toBe(expected)
  expect(outcome(() => compileSignaturePolicy(decodeSignaturePolicy(bytes), membership).evaluate(signers))).toBe(expected)
  return expected
}

type Bytes = fc.Arbitrary<Uint8Array>
const hex = (text: string): Uint8Array => Buffer.from(text, 'hex')
const join = (...parts: Uint8Array[]): Uint8Array => Buffer.concat(parts)
const repeat = (bytes: Uint8Array, count: number): Uint8Array => Buffer.alloc(bytes.length * count, bytes)
function field(number: number, ...content: Uint8Array[]): Uint8Array {
  const encoded = Envelope.encode({ payload: join(...content) })
  return join(Uint8Array.of((number << 3) | 2), encoded.length === 0 ? Uint8Array.of(0) : encoded.subarray(1))
}
const mostly = (usual: Bytes, rare: Bytes, weight = 12): Bytes => fc.oneof({ arbitrary: usual, weight }, rare)
const oneOfHex = (...texts: string[]): Bytes => fc.constantFrom(...texts.map(hex))
const embedded = (number: number, content: Bytes): Bytes => content.map((bytes) => field(number, bytes))
const list = (item: Bytes, minLength = 0): Bytes => fc.array(item, { minLength, maxLength: 4 }).map((all) => join(...all))
/** A small number, or one that is negative, overlong or beyond 32 bits. */
const numeric = (tag: number, max: number): Bytes =>
  mostly(
    fc.nat(max).map((n) => Uint8Array.of(n)),
    oneOfHex('ffffffff0f', '8100', '8180808010', '20', '05'),
  ).map((bytes) => join(Uint8Array.of(tag), bytes))
const noise = mostly(
  oneOfHex('0801', '1003', '880001', '0a00', '1200', '1a00', '2b0a002c', '0d00000000', '110000000000000000'),
  fc.oneof(oneOfHex('0a01ff', '1201ff', '2b', '2b34', '0a7f', '0d00', '08ffffffffffffffffff7f'), fc.uint8Array({ maxLength: 6 })),
  2,
)
/** The fields in order, where some are missing, repeated or followed by noise. */
const message = (...fields: Bytes[]): Bytes =>
  fc.tuple(...fields.map((each) => mostly(each, list(mostly(fc.oneof(...fields), noise, 2))))).map((all) => join(...all))
const text = (number: number, ...choices: string[]): Bytes =>
  fc.constantFrom(...choices.map((each) => field(number, Buffer.from(each))))

const mspId = mostly(text(1, 'A', 'A', ...MSP_IDS, ''), oneOfHex('0a01ff', '0a04efbbbf41'))
const der = pemBlock(enrollments[0]!.certificate).bytes
const certificate = fc.oneof(
  text(2, ...enrollments.flatMap((each) => [each.certificate, `text\n${each.certificate}`, each.certificate.slice(0, -9)])),
  fc.nat(der.length - 1).map((at) => field(2, Buffer.from(encodePem('OTHER', der.with(at, der[at]! ^ 1))))),
)
const kind = (classification: number, content: Bytes): Bytes =>
  message(fc.constant(Uint8Array.of(8, classification)), embedded(2, content))
const principal = (depth: number): Bytes =>
  fc.oneof(
    kind(0, message(mspId, numeric(0x10, 4))),
    kind(1, message(mspId, text(2, 'peer', 'admin'), fc.constant(field(3, members[0]!.certifiers)))),
    kind(2, message(mspId, certificate)),
    kind(3, message(numeric(8, 1))),
    depth === 0 ? kind(5, mspId) : kind(4, message(list(embedded(1, principal(depth - 1))))),
  )
function rule(depth: number): Bytes {
  if (depth === 0) return message(numeric(8, 2))
  const gate = embedded(2, message(numeric(8, 2), list(embedded(2, rule(depth - 1)))))
  return mostly(fc.oneof(gate, rule(0)), list(fc.oneof(gate, rule(0)), 2), 3)
}
const signedBy = hex('0800')
const only = (bytes: Uint8Array): Uint8Array => join(field(2, signedBy), field(3, bytes))

it.each([
  ['principal', principal(2).map(only)],
  ['policy', message(embedded(2, rule(3)), list(embedded(3, principal(1)), 3))],
])('gives any encoding of a %s the verdict of release 0.4', (_, policies) => {
  const seen = new Set<string>()
  fc.assert(
    fc.property(policies, fc.shuffledSubarray(members), (bytes, signers) => void seen.add(compared(bytes, signers))),
    { numRuns: RUNS },
  )
  expect([...seen]).toEqual(expect.arrayContaining(['true', 'false']))
})

const member = field(2, field(1, Buffer.from('A')))
const nested = (depth: number, inner: Uint8Array, wrap: (bytes: Uint8Array) => Uint8Array): Uint8Array =>
  depth === 0 ? inner : wrap(nested(depth - 1, inner, wrap))
const combined = (part: Uint8Array, count = 1): Uint8Array => join(hex('0804'), field(2, repeat(field(1, part), count)))
const gateOf = (part: Uint8Array, count = 1): Uint8Array => field(2, hex('0801'), repeat(field(2, part), count))
const withRule = (bytes: Uint8Array): Uint8Array => join(field(2, bytes), field(3, member))

it.each<[keyof typeof limits, (size: number) => Uint8Array]>([
  ['MAX_POLICY_PRINCIPALS', (size) => join(field(2, signedBy), repeat(field(3, member), size))],
  ['MAX_POLICY_RULES', (size) => withRule(gateOf(signedBy, size - 1))],
  ['MAX_COMBINED_PRINCIPALS', (size) => only(combined(member, size - 1))],
  ['MAX_COMBINED_PRINCIPAL_DEPTH', (size) => only(nested(size, member, combined))],
  ['MAX_MESSAGE_DEPTH', (size) => withRule(nested((size - 1) >> 1, size % 2 === 0 ? field(2) : signedBy, gateOf))],
  // The rules count for the decoder, although the principal after them replaces them.
  ['MAX_MESSAGE_ELEMENTS', (size) => withRule(join(gateOf(signedBy, size - 1), signedBy))],
  ['MAX_PROTOBUF_GROUP_DEPTH', (size) => only(join(hex('0803'), field(2, repeat(hex('2b'), size), repeat(hex('2c'), size))))],
])('applies %s as release 0.4 does', (name, policy) => {
  const { [name]: limit } = limits
  expect(compared(policy(limit), members.slice(0, 1))).toBe('true')
  expect(compared(policy(limit + 1), members.slice(0, 1))).not.toBe('true')
})

it.each<[string, Uint8Array, string | undefined]>([
  ['the most parts', combined(member, 1023), undefined],
  ['too many parts', combined(combined(member, 512), 2), 'MAX_COMBINED_PRINCIPALS'],
  ['too many parts and a malformed end', join(hex('0804'), field(2, repeat(field(1, member), 2000), hex('0a05'))), undefined],
  ['a long certificate', combined(join(hex('0802'), field(2, repeat(hex('00'), limits.MAX_PEM_CHARS + 1)))), 'MAX_PEM_CHARS'],
  ['deep groups', combined(repeat(hex('2b'), limits.MAX_PROTOBUF_GROUP_DEPTH + 1)), 'MAX_MESSAGE_DEPTH'],
])('finds the limit of a principal with %s behind a malformed one, without building a tree', (_, bytes, limit) => {
  using decode = vi.spyOn(SignaturePolicyEnvelope, 'decode')
  const policy = compileSerializedPolicy(join(only(combined(hex('0f'))), field(3, bytes)), membership)
  expect(policy.reachedLimit(1)).toBe(limit)
  expect(decode).not.toHaveBeenCalled()
})

it('builds no tree, and validates a certificate once however many policies name it', () => {
  const bytes = serialized(enroll(ca, 'peer'), 'A')
  using validated = vi.spyOn(msps.get('A')!, 'certificateIn')
  using decode = vi.spyOn(SignaturePolicyEnvelope, 'decode')
  const policy = only(join(hex('0802'), field(2, bytes)))
  for (let i = 0; i < 10; i++)
    expect(compileSerializedPolicy(policy, membership).evaluate([membership.identity(bytes)])).toBe(true)
  expect([validated.mock.calls.length, decode.mock.calls.length]).toEqual([1, 0])
})
