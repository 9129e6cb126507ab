import { IdentityError } from '@heddle/api/identity'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { type Certificate, parseCertificate } from './certificate.ts'
import { constraintCost, issuerCost, keyCost, libraryCost, parseCost, sum } from './check-cost.ts'
import { certificateOutline } from './fast-certificate-parser.ts'
import { MAX_ISSUER_SEARCH_MS, MAX_MSP_LOAD_MS } from './limits.ts'
import { derOfRevocationList, parseUsualRevocationList } from './revocation-list.ts'

/** The time to hash a byte of a revocation list, in milliseconds. */
const HASH_BYTE_MS = 2e-6

/** An estimate in milliseconds, and the part of an MSP that causes it. */
interface Cost {
  readonly ms: number
  readonly cause: string
  /** The certificate or revocation list, as text. */
  readonly content?: string
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const total = (costs: readonly Cost[]): number => sum(costs, ({ ms }) => ms)
const highest = (costs: readonly Cost[]): Cost => costs.reduce((a, b) => (b.ms > a.ms ? b : a), { ms: 0, cause: '' })

/**
 * Refuses an encoded msp.MSPConfig whose identities are expensive to check, or that is expensive to load, unless `previous` was no
 * cheaper. It verifies no signature, so it can run before the MSP is loaded. It skips what is malformed, which loading reports.
 *
 * @param nodeCertificates further certificates in PEM that every node will parse
 * @throws IdentityError IDENTITY_TOO_EXPENSIVE
 */
export function checkMspCost(config: Uint8Array, previous?: Uint8Array, nodeCertificates: readonly Uint8Array[] = []): void {
  const [next, old] = [definitionOf(config), definitionOf(previous)]
  const assertWithin = (work: string, costs: readonly Cost[], limit: number, before = (): number => 0): void => {
    if (total(costs) <= limit || total(costs) <= before()) return
    const [costMs, limitMs, contributor] = [Math.ceil(total(costs)), Math.floor(Math.max(limit, before())), highest(costs).cause]
    const message = `${work} MSP ${next.name} would take about ${costMs} ms, of which most goes to ${contributor}; the maximum is ${limitMs} ms`
    throw new IdentityError('IDENTITY_TOO_EXPENSIVE', message, { mspId: next.name, costMs, limitMs, contributor })
  }
  // An MSP that is over the limit must not repeat that work with other certificates, of which no node remembers anything.
  const kept = new Set([...certificatesOf(old), ...old.revocationList].map(text))
  const added = (costs: readonly Cost[]): Cost[] => costs.filter(({ content }) => !kept.has(content!))

  // The other estimates need the parsed certificates.
  assertWithin('loading', [...added(parseCosts(certificatesOf(next))), ...parseCosts(nodeCertificates)], MAX_MSP_LOAD_MS)
  assertWithin('finding the issuer of a certificate in', [searchCost(next)], MAX_ISSUER_SEARCH_MS, () => searchCost(old).ms)
  const load = loadCosts(next)
  assertWithin('loading', added(load), MAX_MSP_LOAD_MS)
  assertWithin('loading', load, MAX_MSP_LOAD_MS, () => total(loadCosts(old)))
}

/** Returns the cost of finding the issuer of a certificate that names the most expensive subject. */
function searchCost(msp: FabricMSPConfig): Cost {
  return highest(
    poolsOf(msp).flatMap(({ authorities, bySubject }) =>
      Array.from(bySubject.values(), (same) => ({
        ms: issuerCost(same) + constraintCost(authorities),
        cause: `the keys and name constraints of the CAs named ${same[0]!.subject.commonName.slice(0, 100)} (${same.length})`,
      })),
    ),
  )
}

function parseCosts(pems: readonly Uint8Array[]): Cost[] {
  const certificates = new Map(pems.map((pem) => [text(pem), pem]))
  const outlines = [...certificates].map(([content, pem]) => ({
    content,
    outline: unlessRefused(() => certificateOutline(pemBlock(pem).bytes)),
  }))
  return outlines.map(({ content, outline }) => ({
    ms: outline === undefined ? 0 : parseCost(outline, true),
    cause: 'large or unusual certificates',
    content,
  }))
}

/** Loading parses everything, tries the possible issuers of each certificate, and verifies the lists that name one of the certificates. */
function loadCosts(msp: FabricMSPConfig): Cost[] {
  const listed = poolsOf(msp).flatMap(({ entries, bySubject }) =>
    entries.map(({ pem, certificate, isRoot }) => {
      const issuers = isRoot ? [] : (bySubject.get(text(certificate.issuer.raw)) ?? [])
      return { pem, certificate, issuers, issuersMs: sum(issuers, ({ publicKey }) => keyCost(publicKey)) }
    }),
  )
  const certificates = listed.map(({ pem, certificate, issuersMs }) => ({
    // A chain is built twice: for the certificate as it is given, and for its low-S form.
    ms: keyCost(certificate.publicKey) + 2 * issuersMs,
    cause: 'the signatures of certificates',
    content: text(pem),
  }))
  const lists = msp.revocationList.map((bytes) => {
    const [raw, content] = [unlessRefused(() => derOfRevocationList(bytes)) ?? new Uint8Array(0), text(bytes)]
    const list = parseUsualRevocationList(raw)
    const named = listed.filter(({ certificate }) => list?.revoked.has(certificate.serialNumber) ?? true)
    const issuers = new Set(named.flatMap((each) => each.issuers))
    const ms = sum(issuers, ({ publicKey }) => keyCost(publicKey) + raw.length * HASH_BYTE_MS)
    if (list === undefined) return { ms: ms + libraryCost(raw), cause: 'revocation lists in an unusual form', content }
    return { ms, cause: 'the signatures of revocation lists', content }
  })
  return [...parseCosts(certificatesOf(msp)), ...certificates, ...lists]
}

/** Returns the certificates of the signing CAs, with the administrators, and those of the TLS CAs. */
function poolsOf(msp: FabricMSPConfig) {
  const parsed = (pems: readonly Uint8Array[], isRoot: boolean) =>
    pems.flatMap((pem) => {
      const certificate = unlessRefused(() => parseCertificate(pemBlock(pem).bytes))
      return certificate === undefined ? [] : { pem, certificate, isRoot }
    })
  const pool = (roots: readonly Uint8Array[], intermediates: readonly Uint8Array[], leaves: readonly Uint8Array[]) => {
    const entries = [...parsed(roots, true), ...parsed(intermediates, false)]
    const authorities: Certificate[] = [
      ...new Map(entries.map(({ certificate }) => [text(certificate.raw), certificate])).values(),
    ]
    const bySubject = Map.groupBy(authorities, ({ subject }) => text(subject.raw))
    return { entries: [...entries, ...parsed(leaves, false)], authorities, bySubject }
  }
  return [pool(msp.rootCerts, msp.intermediateCerts, msp.admins), pool(msp.tlsRootCerts, msp.tlsIntermediateCerts, [])]
}

function certificatesOf(msp: FabricMSPConfig): Uint8Array[] {
  const { clientOuIdentifier, peerOuIdentifier, adminOuIdentifier, ordererOuIdentifier } = msp.fabricNodeOus ?? {}
  const units = [
    ...msp.organizationalUnitIdentifiers,
    clientOuIdentifier,
    peerOuIdentifier,
    adminOuIdentifier,
    ordererOuIdentifier,
  ]
  return [
    ...[msp.rootCerts, msp.intermediateCerts, msp.admins, msp.tlsRootCerts, msp.tlsIntermediateCerts].flat(),
    ...units.flatMap((unit) => (unit === undefined ? [] : [unit.certificate])),
  ]
}

/** Returns an empty definition in place of one that is absent or malformed. */
function definitionOf(config: Uint8Array | undefined): FabricMSPConfig {
  const decoded = config && unlessRefused(() => FabricMSPConfig.decode(MSPConfig.decode(config).config))
  return decoded ?? FabricMSPConfig.decode(new Uint8Array(0))
}
