import type { OrganizationIdentities } from './identities.ts'
import type { OrganizationFolder } from './organization-folder.ts'

/**
 * Renews the certificates of administrators and clients that have expired or soon will, so that the network can still
 * be administered. Nodes renew their own while they run. Revoked certificates are not renewed, and nothing is renewed
 * once the CA has expired, so the ledger remains readable.
 */
export async function renewUsers(
  identities: OrganizationIdentities,
  organizationFolder: OrganizationFolder,
  now: number,
  share: number,
): Promise<void> {
  const due = identities.all.filter(
    ({ role, certificate }) => role !== 'peer' && role !== 'orderer' && identities.needsRenewal(certificate, now, share),
  )
  if (due.length === 0) return
  const renewed = due.map((member) => identities.renew(member))
  // The CA is saved first, so that it can revoke the new certificates.
  await organizationFolder.save(identities)
  for (const member of renewed) await organizationFolder.replace(member, identities.name)
}
