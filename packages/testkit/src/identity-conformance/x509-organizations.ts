import { createPrivateKey } from 'node:crypto'
import type { Role } from '@heddle/api/identity'
import { CertificateAuthority } from '@heddle/identity-x509'
import { seededRandom, serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import type { IdentitySubject, RefusedIdentity, TestMember, TestOrganization } from './subject.ts'

const DAY_MS = 86_400_000
/** The time of issue. A certificate with a lifetime of one day has expired. */
const ISSUED_AT = Date.now() - 2 * DAY_MS

type EnrollmentRole = 'client' | 'peer' | 'admin' | 'orderer'
type IssueOptions = Parameters<CertificateAuthority['issue']>[1]

export const authority = (name: string, seed = name): CertificateAuthority =>
  CertificateAuthority.createRoot({ commonName: name }, { clock: { now: () => ISSUED_AT }, random: seededRandom(seed) })

/** Returns the codes for an untrusted certificate. A provider with its own key type may refuse a large key, or a CA's P-256 key, first. */
export function untrustedCodes({ keyType }: Pick<IdentitySubject, 'keyType'>): readonly string[] {
  return keyType === undefined
    ? ['IDENTITY_NOT_TRUSTED']
    : ['IDENTITY_NOT_TRUSTED', 'IDENTITY_MALFORMED', 'IDENTITY_UNSUPPORTED_KEY']
}

function enroll(ca: CertificateAuthority, mspId: string, role: EnrollmentRole, id: string, options: IssueOptions): TestMember {
  const { certificate, privateKey } = ca.issue({ enrollmentId: id, role }, options)
  const roles: readonly Role[] = ['member', role]
  return {
    identity: serializeIdentity(mspId, certificate),
    privateKey: createPrivateKey(privateKey!).export({ format: 'der', type: 'pkcs8' }),
    roles,
  }
}

/**
 * Returns X.509 organizations with one root CA each, the second also with an intermediate CA, and identities that they
 * reject.
 *
 * @param keyType the type of the members' keys. Default: `p256`.
 */
export function x509Organizations(keyType?: string): Pick<IdentitySubject, 'organizations' | 'refused' | 'expired' | 'keyType'> {
  const member = (ca: CertificateAuthority, mspId: string, role: EnrollmentRole, id: string = role, lifetime = 365 * DAY_MS) =>
    enroll(ca, mspId, role, id, { lifetime, keyType })
  const root = authority('root 1')
  const upper = authority('root 2')
  const lower = upper.createIntermediate({ commonName: 'intermediate 2' })
  const roles = ['client', 'peer', 'admin', 'orderer'] as const
  const first = roles.map((role) => member(root, 'Org1MSP', role))
  const second = roles.map((role) => member(lower, 'Org2MSP', role))
  const revoked = root.issue({ enrollmentId: 'revoked', role: 'client' }, { keyType })
  root.revoke(revoked.certificate)
  const unitless = root.issueTls('unitless', [], { keyType })
  const organizations: TestOrganization[] = [
    {
      mspId: 'Org1MSP',
      mspConfig: mspConfig({ mspId: 'Org1MSP', roots: [root.certificate], revocationLists: [root.revocationList()] }),
      members: first,
    },
    {
      mspId: 'Org2MSP',
      mspConfig: mspConfig({ mspId: 'Org2MSP', roots: [upper.certificate], intermediates: [lower.certificate] }),
      members: second,
    },
  ]
  const other = CertificateAuthority.createRoot(
    { commonName: 'root 1' },
    { clock: { now: () => ISSUED_AT }, random: seededRandom('other') },
  )
  const refused: RefusedIdentity[] = [
    {
      what: 'of another authority with the same name',
      identity: member(other, 'Org1MSP', 'client').identity,
      code: 'IDENTITY_NOT_TRUSTED',
    },
    { what: 'the authority itself', identity: serializeIdentity('Org1MSP', root.certificate), code: 'IDENTITY_NOT_TRUSTED' },
    { what: 'revoked', identity: serializeIdentity('Org1MSP', revoked.certificate), code: 'IDENTITY_REVOKED' },
    { what: 'without a role', identity: serializeIdentity('Org1MSP', unitless.certificate), code: 'IDENTITY_BAD_ROLE' },
    {
      what: 'of the root above an intermediate',
      identity: member(upper, 'Org2MSP', 'client').identity,
      code: 'IDENTITY_NOT_TRUSTED',
    },
  ]
  return {
    keyType,
    organizations,
    refused,
    expired: member(root, 'Org1MSP', 'client', 'expired', DAY_MS),
  }
}
