import { type CertificateContent, type PresentedCertificate, presentedCertificate } from '@heddle/identity-x509'
import { Code, Failure } from '../failure.ts'
import { type Identity, normalizeHex } from '../registry/records.ts'
import type { CaContext } from './call.ts'

const ROLES = ['client', 'peer', 'admin', 'orderer']

/** The first unit identifies the role, and the affiliation segments follow. */
export function unitsOf({ type, affiliation }: Identity): string[] {
  return [type, ...affiliation.split('.')].filter((unit) => unit !== '')
}

/**
 * Returns the subject (DER) of the certificate that a re-enrollment renews. Returns undefined if there is none of that kind, or if a
 * registrar has changed the identity's type or affiliation since: a former administrator must not renew its role.
 *
 * @param replaces the TLS certificate (PEM) to renew, or empty. A caller names it because it authenticates with its enrollment certificate.
 * @throws Failure 400
 */
export function subjectToKeep(
  { authorities, registry, logger }: CaContext,
  identity: Identity,
  purpose: CertificateContent['purpose'],
  presented: PresentedCertificate,
  replaces: string,
): Uint8Array | undefined {
  const { id, type, affiliation, secret } = identity
  const { certificate: root, aki } = purpose === 'tls' ? authorities.tls : authorities.members
  const previous = purpose === 'tls' && replaces !== '' ? read(replaces) : presented
  if (purpose === 'authority' || !previous.isIssuedBy(root)) return undefined
  // A member from the organization's folder has no secret. The registry knows neither its affiliation nor its first TLS certificate.
  const isImported = secret === undefined && affiliation === ''
  const owner = registry.certificate(aki, normalizeHex(previous.serialNumber))?.id
  if (owner === undefined ? !isImported || ![id, presented.commonName].includes(previous.commonName) : owner !== id)
    return undefined
  const units = previous.organizationalUnits
  const isAsRegistered = isImported
    ? units.every((unit) => unit === type || !ROLES.includes(unit))
    : JSON.stringify(units.toSorted()) === JSON.stringify(unitsOf(identity).toSorted())
  if (isAsRegistered) return previous.subject
  logger.warn(
    { id, purpose },
    'the type or affiliation of an identity has changed, so contracts see its new certificate as another owner',
  )
  return undefined
}

function read(pem: string): PresentedCertificate {
  try {
    return presentedCertificate(pem)
  } catch {
    throw new Failure(400, Code.BAD_BODY, "Invalid request body: 'replaces' is not a certificate")
  }
}
