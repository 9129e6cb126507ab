import { IdentityError } from '@heddle/api/identity'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import type { Certificate } from './certificate-fields.ts'
import { sameBytes } from './chain.ts'
import { issuerCost, keyCost, parseCost, sum } from './check-cost.ts'
import { type CertificateOutline, fastParseCertificate, parsePublicKey } from './fast-certificate-parser.ts'
import { MAX_IDENTITY_CHECK_MS, MAX_INLINE_MS, MAX_ISSUER_SEARCH_MS } from './limits.ts'
import type { MspAuthorities } from './msp-authorities.ts'

/** The work of checking one certificate against an MSP: what it will cost, and how to do its slow part ahead of time. */
export class IdentityCheck {
  readonly mspId: string
  private readonly authorities: MspAuthorities
  private readonly outline: CertificateOutline
  private readonly issuers: readonly Certificate[]
  /** The estimated milliseconds for a node that has never seen the certificate, by what causes them. */
  private readonly costs: Readonly<Record<'form' | 'issuers' | 'key', number>>

  constructor(authorities: MspAuthorities, outline: CertificateOutline) {
    this.mspId = authorities.mspId
    this.authorities = authorities
    this.outline = outline
    this.issuers = authorities.possibleIssuers(outline)
    const { constraintCost } = authorities
    const key = parsePublicKey(outline.spki)
    this.costs = {
      form: parseCost(outline, constraintCost > 0),
      issuers: issuerCost(this.issuers) + constraintCost,
      // A key that is slower than this verifies nothing, or belongs to a plugin's own scheme, whose work is priced by its size.
      key: key === undefined || keyCost(key) > MAX_ISSUER_SEARCH_MS ? 0 : keyCost(key),
    }
  }

  private get cost(): number {
    return this.costs.form + this.costs.issuers + this.costs.key
  }

  get isExpensive(): boolean {
    return this.cost > MAX_IDENTITY_CHECK_MS
  }

  /** Whether so little of the work remains on this node that the event loop can do it at once. */
  get isQuick(): boolean {
    const { authorities, outline } = this
    const keys = this.issuers
      .map(({ publicKey }) => publicKey)
      .filter((key) => authorities.signatures.known(outline, key) === undefined)
    const lists = this.issuers.flatMap((issuer) => authorities.unverifiedLists(outline, issuer))
    return lists.length === 0 && this.costs.form + sum(keys, keyCost) < MAX_INLINE_MS
  }

  /** Verifies the signatures that the check needs, one at a time and off the event loop. */
  async preverify(): Promise<void> {
    const { authorities, outline } = this
    for (const issuer of this.issuers) {
      if (!(await authorities.signatures.verifyOffLoop(outline, issuer.publicKey))) continue
      for (const list of authorities.unverifiedLists(outline, issuer))
        await authorities.signatures.verifyOffLoop(list, issuer.publicKey)
    }
    // The caller goes on to parse the certificate, and may have many more.
    await yieldToEventLoop()
  }

  /**
   * Lets an expensive check go ahead only for a certificate that one of a few CAs has signed: those that its authority key identifier
   * names. The members of an expensive MSP can thus still repair it, while a stranger causes little work.
   *
   * @throws IdentityError IDENTITY_TOO_EXPENSIVE
   */
  async assertWorthwhile(): Promise<void> {
    if (!this.isExpensive) return
    const keyId = this.costs.form === 0 ? fastParseCertificate(this.outline)?.authorityKeyId : undefined
    const named = this.issuers.filter(({ subjectKeyId }) => keyId !== undefined && sameBytes(subjectKeyId!, keyId))
    if (issuerCost(named) <= MAX_IDENTITY_CHECK_MS)
      for (const { publicKey } of named) if (await this.authorities.signatures.verifyOffLoop(this.outline, publicKey)) return
    throw this.refusal()
  }

  refusal(): IdentityError {
    const { mspId, costs } = this
    const [costMs, limitMs] = [Math.ceil(this.cost), MAX_IDENTITY_CHECK_MS]
    const contributor =
      costs.form > costs.issuers
        ? 'the size and form of its certificate'
        : `the CAs that may have issued it (${this.issuers.length})`
    const message = `an identity of MSP ${mspId} would take about ${costMs} ms to check, mostly because of ${contributor}; the maximum is ${limitMs} ms`
    return new IdentityError('IDENTITY_TOO_EXPENSIVE', message, { mspId, costMs, limitMs, contributor })
  }
}
