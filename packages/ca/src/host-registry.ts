import type { RegistryEntry } from '@heddle/api/certificate-authority'
import type { Disk } from '@heddle/api/utilities'
import { presentedCertificate } from '@heddle/identity-x509'
import type { Authority } from './authorities.ts'
import { type Change, normalizeHex } from './registry/records.ts'
import { Registry } from './registry/registry.ts'
import { newIdentity } from './rules/attributes.ts'

/** Returns the certificates that a service has issued under a CA certificate (PEM). The service may be running in another process. */
export async function issuedCertificates(disk: Disk, caCertificate: string): Promise<readonly RegistryEntry[]> {
  const aki = normalizeHex(presentedCertificate(caCertificate).subjectKeyId)
  const entries = (await Registry.readCertificates(disk)).filter((entry) => entry.aki === aki)
  return entries.map(({ id, serial, revokedAt }) => ({ name: id, serialNumber: serial, revokedAt }))
}

/** Applies to the service's registry what the CA issued and revoked outside the service, so that both agree. */
export class HostRegistry {
  private readonly registry: Registry
  private readonly authority: Authority
  private readonly read: () => Promise<readonly RegistryEntry[]>
  private applied: readonly RegistryEntry[] | undefined

  constructor(registry: Registry, authority: Authority, read: () => Promise<readonly RegistryEntry[]>) {
    this.registry = registry
    this.authority = authority
    this.read = read
  }

  /** Resolves when all changes made before the call are applied. */
  async sync(): Promise<void> {
    const entries = await this.read()
    if (entries === this.applied) return
    this.applied = entries
    // Revocations go first, so that a replacement certificate does not hide that all earlier ones were revoked.
    const changes = [...this.revocations(entries), ...this.additions(entries)]
    if (changes.length > 0) await this.registry.change(...changes)
  }

  private *revocations(entries: readonly RegistryEntry[]): Generator<Change> {
    const { registry, authority } = this
    const revoked = new Map(
      entries.flatMap(({ serialNumber, revokedAt }) => {
        const entry = registry.certificate(authority.aki, normalizeHex(serialNumber))
        return revokedAt === undefined || entry === undefined || entry.revokedAt !== undefined
          ? []
          : [[entry, revokedAt] as const]
      }),
    )
    for (const [id, at] of new Map([...revoked].map(([entry, at]) => [entry.id, at]))) {
      const remaining = registry.certificatesOf(id).filter((entry) => entry.revokedAt === undefined && !revoked.has(entry))
      if (remaining.some(({ aki }) => aki === authority.aki)) continue
      // The member has no enrollment certificate left. It must not get a new one with its secret or keep renewing TLS certificates.
      for (const entry of remaining) revoked.set(entry, at)
      const identity = registry.identities.get(id)
      if (identity !== undefined) yield { t: 'identity', v: { ...identity, maxEnrolments: 0 } }
    }
    for (const [{ serial, aki }, at] of revoked) yield { t: 'revoked', serial, aki, at, reason: 0 }
  }

  private *additions(entries: readonly RegistryEntry[]): Generator<Change> {
    const { registry } = this
    const { aki } = this.authority
    const latestExpiry = presentedCertificate(this.authority.certificate).notAfter
    for (const { name, serialNumber, revokedAt, member } of entries) {
      const serial = normalizeHex(serialNumber)
      const known = registry.certificate(aki, serial)
      // An identity that a registrar removed stays removed: its certificates were revoked with it.
      if (member !== undefined && known?.revokedAt === undefined && !registry.identities.has(name))
        yield { t: 'identity', v: newIdentity(name, member.role) }
      if (known !== undefined) continue
      const notAfter = member === undefined ? latestExpiry : presentedCertificate(member.certificate).notAfter
      yield { t: 'certificate', serial, aki, id: name, notAfter, pem: member?.certificate ?? '' }
      if (revokedAt !== undefined) yield { t: 'revoked', serial, aki, at: revokedAt, reason: 0 }
    }
  }
}
