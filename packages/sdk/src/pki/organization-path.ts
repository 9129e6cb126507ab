import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { listFolderSync } from '@heddle/api/internal/files/list-folder'

/** Selects `peerOrganizations` or `ordererOrganizations` in a data folder. */
export type OrganizationKind = 'peer' | 'orderer'

/**
 * Returns an organization's folder in the layout of Fabric's test network. An organization has one folder even if it runs both peers and
 * orderers, so `kind` applies only while it has none under the other kind.
 */
export function organizationPath(folder: string, kind: OrganizationKind, organization: string): string {
  const pathOf = (each: OrganizationKind) =>
    join(new DataFolder(folder).organizations, `${each}Organizations`, organization.toLowerCase())
  return [pathOf(kind), pathOf(kind === 'peer' ? 'orderer' : 'peer')].find((path) => existsSync(path)) ?? pathOf(kind)
}

/** A node or user that has an MSP folder in its organization's folder. */
export interface MemberFolder {
  /** Its name in Heddle. */
  readonly name: string
  readonly kind: 'peer' | 'orderer' | 'user'
  /** The folder that contains `msp` and `tls`. */
  readonly path: string
}

/**
 * Lists the members in an organization's folder. Fabric's tools name folders after the organization's domain, which need not be its name
 * here: in organization Org1, `peers/peer0.org1.example.com` is the node `peer0.org1` and `users/Admin@org1.example.com` the user `admin`.
 */
export function memberFolders(organizationFolder: string, organization: string): readonly MemberFolder[] {
  const suffix = `.${organization.toLowerCase()}`
  const nodeName = (entry: string) => (entry.endsWith(suffix) ? entry : `${entry.split('.')[0]}${suffix}`)
  const userName = (entry: string) => entry.replace(/@[^@]*$/, '').replace(/^./, (first) => first.toLowerCase())
  return (['peer', 'orderer', 'user'] as const).flatMap((kind) => {
    const parent = join(organizationFolder, `${kind}s`)
    return (existsSync(parent) ? listFolderSync(parent) : [])
      .filter((entry) => existsSync(join(parent, entry, 'msp')))
      .map((entry) => ({ name: kind === 'user' ? userName(entry) : nodeName(entry), kind, path: join(parent, entry) }))
  })
}

/** Returns the folder that a node or user has in its organization's folder, or else the one that it gets. */
export function memberPath(
  organizationFolder: string,
  organization: string,
  kind: 'peer' | 'orderer' | 'user',
  name: string,
): string {
  const entry = kind === 'user' ? `${name.charAt(0).toUpperCase()}${name.slice(1)}@${organization.toLowerCase()}` : name
  const path = join(organizationFolder, `${kind}s`, entry)
  if (existsSync(join(path, 'msp'))) return path
  const isSame = (each: MemberFolder) => each.kind === kind && each.name.toLowerCase() === name.toLowerCase()
  return memberFolders(organizationFolder, organization).find(isSame)?.path ?? path
}
