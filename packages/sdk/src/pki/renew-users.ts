import type { OrganizationIdentities } from './identities.ts'
import type { OrganizationFolder } from './organization-folder.ts'

/**
 * Renews the certificates of administrators and clients that are not valid now or expire soon, so that the network can still
 * be administered. Nodes renew their own while they run. Revoked certificates are not renewed, and nothing is renewed
 * while the CA's certificate is not valid, so the ledger remains readable.
 */
export async function renewUsers(
  identities: OrganizationIdentities,
  organizationFolder: OrganizationFolder,
  share: number,
): Promise<void> {
  const due = identities.all.filter(
    ({ role, certificate }) => role !== 'peer' && role !== 'orderer' && identities.needsRenewal(certificate, share),
  )
  if (due.length === 0) return
  const renewed = due.map((member) => identities.renew(member))
  // The CA is saved first, so that it can revoke the new certificates.
  await organizationFolder.save(identities)
  for (const member of renewed) await organizationFolder.replace(member, identities.name)
}
