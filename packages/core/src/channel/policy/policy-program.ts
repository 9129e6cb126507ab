import { PolicyError } from '@heddle/api/internal/channel/errors'
import { locatePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { Reader } from '@heddle/api/internal/model/protobuf/reader'
import {
  MAX_COMBINED_PRINCIPAL_DEPTH,
  MAX_COMBINED_PRINCIPALS,
  MAX_PEM_CHARS,
  MAX_POLICY_PRINCIPALS,
  MAX_POLICY_RULES,
} from '@heddle/api/internal/model/protocol-limits'
import { DecodeError, type MSPPrincipal, MSPPrincipalClassification } from '@heddle/api/model'

/** In `PolicyProgram.ends`, a rule that is a principal, and one that is neither a principal nor a gate. */
export const SIGNED_BY = 0
const EMPTY = -1

/** The protobuf tags of field 1 as a number, and of fields 2 and 3 with a length. A signature policy has no others. */
const [FIRST, SECOND, THIRD] = [0x08, 0x12, 0x1a]

/**
 * A serialized SignaturePolicyEnvelope as flat lists of numbers. One transaction can make a peer evaluate 200 MB of stored policies, so
 * this allocates no object for a rule. It accepts exactly what `SignaturePolicyEnvelope.decode` accepts, and merges repeated fields as that does.
 */
export class PolicyProgram {
  /** For each rule in preorder: SIGNED_BY, or for a gate the index after its last descendant. */
  readonly ends = [EMPTY]
  /** For each rule: the index of its principal, or the threshold of its gate. */
  readonly operands = [0]
  /** The position of each principal in the bytes. */
  readonly principals: number[] = []
  private readonly reader: Reader

  /** @throws PolicyError POLICY_MALFORMED, POLICY_TOO_COMPLEX */
  constructor(bytes: Uint8Array) {
    try {
      this.reader = new Reader(bytes)
      this.readEnvelope()
    } catch (cause) {
      throw new PolicyError('POLICY_MALFORMED', 'the bytes are not a signature policy', {}, { cause })
    }
    const count = this.principals.length
    if (count > MAX_POLICY_PRINCIPALS) throw tooComplex(`identities, at most ${MAX_POLICY_PRINCIPALS}`)
    for (let rule = 0; rule < this.ends.length; rule++) {
      if (rule >= MAX_POLICY_RULES) throw tooComplex(`rules, at most ${MAX_POLICY_RULES}`)
      if (this.ends[rule] === EMPTY) throw new PolicyError('POLICY_MALFORMED', 'a rule of the policy is empty')
      const index = this.operands[rule]!
      if (this.ends[rule] === SIGNED_BY && (index < 0 || index >= count))
        throw new PolicyError('POLICY_MALFORMED', `the policy refers to identity ${index} and lists ${count}`, { index })
    }
  }

  /** Decodes a principal. */
  principal(index: number): MSPPrincipal {
    this.reader.pos = this.principals[index]!
    const { kind, start, end } = locatePrincipal(this.reader)
    return { principalClassification: kind, principal: this.reader.bytes.subarray(start, end) }
  }

  /** Returns the name of the first protocol limit that a principal exceeds. */
  principalLimit(): string | undefined {
    const reader = new Reader(this.reader.bytes)
    reader.isQuiet = true
    for (const position of this.principals) {
      reader.failure = undefined
      this.reader.pos = position
      const limit = limitOf(locatePrincipal(this.reader), reader, 0, { count: 0 })
      if (limit !== undefined) return limit
    }
    return undefined
  }

  private readEnvelope(): void {
    const { reader } = this
    while (reader.pos < reader.end) {
      const tag = reader.tag()
      if (tag === SECOND) this.readRule(0, 1)
      else if (tag === THIRD) {
        reader.element()
        this.principals.push(reader.pos)
        locatePrincipal(reader)
      } else reader.skip(tag)
    }
  }

  private readRule(rule: number, depth: number): void {
    const { reader, ends, operands } = this
    const outer = this.enter(depth)
    while (reader.pos < reader.end) {
      const tag = reader.tag()
      if (tag === FIRST) {
        // The two kinds of rule are a oneof, so this replaces an earlier gate with all of its descendants.
        if (ends.length > rule + 1) ends.length = operands.length = rule + 1
        ends[rule] = SIGNED_BY
        operands[rule] = reader.varint32() | 0
      } else if (tag === SECOND) this.readGate(rule, depth + 1)
      else reader.skip(tag)
    }
    reader.leave(outer)
  }

  private readGate(rule: number, depth: number): void {
    const { reader, ends, operands } = this
    const outer = this.enter(depth)
    if (ends[rule] === SIGNED_BY) operands[rule] = 0
    while (reader.pos < reader.end) {
      const tag = reader.tag()
      if (tag === FIRST) operands[rule] = reader.varint32() | 0
      else if (tag === SECOND) {
        reader.element()
        operands.push(0)
        this.readRule(ends.push(EMPTY) - 1, depth + 1)
      } else reader.skip(tag)
    }
    ends[rule] = ends.length
    reader.leave(outer)
  }

  private enter(depth: number): number {
    const outer = this.reader.enter()
    if (depth > this.reader.maxDepth)
      throw new DecodeError('DECODE_TOO_DEEP', `messages nested deeper than ${this.reader.maxDepth}`)
    return outer
  }
}

type LocatedPrincipal = ReturnType<typeof locatePrincipal>

/** The search ends at a malformed part, because nobody satisfies such a principal, with or without limits. */
function limitOf(
  { kind, start, end }: LocatedPrincipal,
  reader: Reader,
  depth: number,
  seen: { count: number },
): string | undefined {
  if (depth > MAX_COMBINED_PRINCIPAL_DEPTH) return 'MAX_COMBINED_PRINCIPAL_DEPTH'
  if (++seen.count > MAX_COMBINED_PRINCIPALS) return 'MAX_COMBINED_PRINCIPALS'
  if (kind === MSPPrincipalClassification.IDENTITY && end - start > MAX_PEM_CHARS) return 'MAX_PEM_CHARS'
  if (kind !== MSPPrincipalClassification.COMBINED) return undefined
  const parts: LocatedPrincipal[] = []
  reader.pos = start
  reader.end = end
  while (reader.pos < end) {
    const tag = reader.tag()
    if (tag !== 0x0a) reader.skip(tag)
    else if (parts.push(locatePrincipal(reader)) > MAX_COMBINED_PRINCIPALS) parts.pop()
  }
  if (reader.failure !== undefined) return reader.failure === 'DECODE_TOO_DEEP' ? 'MAX_MESSAGE_DEPTH' : undefined
  for (const part of parts) {
    const limit = limitOf(part, reader, depth + 1, seen)
    if (limit !== undefined || reader.failure !== undefined) return limit
  }
  return undefined
}

function tooComplex(what: string): PolicyError {
  return new PolicyError('POLICY_TOO_COMPLEX', `a signature policy has too many ${what}`)
}
