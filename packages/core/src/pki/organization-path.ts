import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** Selects `peerOrganizations` or `ordererOrganizations` in a data folder. */
export type OrganizationKind = 'peer' | 'orderer'

/**
 * Returns an organization's folder in the layout of Fabric's test network. An organization has one folder even if it runs both peers and
 * orderers, so `kind` applies only while it has none under the other kind.
 */
export function organizationPath(folder: string, kind: OrganizationKind, organization: string): string {
  const pathOf = (each: OrganizationKind) => join(folder, 'organizations', `${each}Organizations`, organization.toLowerCase())
  return [pathOf(kind), pathOf(kind === 'peer' ? 'orderer' : 'peer')].find((path) => existsSync(path)) ?? pathOf(kind)
}
