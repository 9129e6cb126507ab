// How a client finds a peer and a user in network.yaml and its data folder. The client.json of `heddle dev` has the same format.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { IdentityProvider } from '@heddle/api'
import { serverNameOf } from '@heddle/api/utilities'
import type { NetworkConfig, Signer } from '@heddle/sdk'
import {
  formatAddress,
  memberPath,
  type OrganizationConfig,
  type OrganizationKind,
  organizationPath,
  readTlsRoot,
} from '@heddle/sdk/host'
import { ConnectError } from '../errors.ts'
import { signerIn } from './credentials.ts'
import type { GatewayPeer } from './failover.ts'
import { nodeIdentityCheck, reachableAddress, type UserTls, userTls } from './listener.ts'
import { proxyFor } from './proxy.ts'

/** Finds an organization by its name or MSP ID. In Fabric's test network, Org1 has the name org1.example.com and the MSP ID Org1MSP. */
export function findOrganization<T extends { readonly name: string; readonly mspId: string }>(
  all: readonly T[],
  wanted: string,
): T | undefined {
  return all.find(({ name }) => name === wanted) ?? all.find(({ mspId }) => mspId === wanted || mspId === `${wanted}MSP`)
}

/** Returns whether the data folder has users of an organization. */
export function hasUsers({ folder = '' }: NetworkConfig, kind: OrganizationKind, organization: string): boolean {
  return existsSync(join(organizationPath(folder, kind, organization), 'users'))
}

/** Returns whether the data folder has a certain user. */
export function hasUser(
  { folder = '' }: NetworkConfig,
  kind: OrganizationKind,
  organization: string,
  user: string | undefined,
): boolean {
  return user !== undefined && existsSync(mspFolderOf(folder, kind, organization, 'user', user))
}

export function unknownName(option: string, given: string | undefined, names: readonly string[]): ConnectError {
  const expected = names.length === 0 ? 'there is none' : `expected one of ${names.join(', ')}`
  return new ConnectError('CONNECT_BAD_ARGUMENT', `${option} ${given ?? 'is missing'}: ${expected}`, { [option]: given })
}

/**
 * Returns the listener of a peer, by default the organization's first that serves clients, and a function that reads the user's key.
 *
 * @throws ConnectError
 */
export async function peerOf(
  { folder, organizations, services }: NetworkConfig,
  organization: OrganizationConfig,
  options: { readonly peer?: string | undefined; readonly user?: string | undefined; readonly tls?: UserTls | undefined },
): Promise<{ readonly endpoint: GatewayPeer; readUser(provider: IdentityProvider): Promise<Signer> }> {
  const peer = options.peer ?? organization.peers.find((name) => services.some((each) => each.name === name))
  const owner = organizations.find(({ peers }) => peers.includes(peer ?? ''))
  const allPeers = organizations.flatMap((each) => each.peers)
  if (options.peer !== undefined && owner === undefined) throw unknownName('peer', options.peer, allPeers)
  const service = services.find(({ name }) => name === peer)
  if (folder === undefined || peer === undefined || owner === undefined || service === undefined) {
    const problem = options.peer === undefined ? `no peer of ${organization.name} serves clients` : `${peer} serves no clients`
    const message = `${problem}: give one an address under 'services', and the network a folder under 'storage'`
    throw new ConnectError('CONNECT_NO_SERVICE', message, { organization: organization.name })
  }
  const user = options.user ?? organization.clients[0] ?? 'admin'
  const roots = await tlsRootIn(folder, 'peer', owner.name, peer)
  const tls = options.tls ?? (service.mutualTls ? await userTls(folder, 'peer', organization.name, user) : {})
  if (service.mutualTls && tls.cert === undefined) {
    const message = `${peer} requires mutual TLS, but ${user} has no tls/client.crt and tls/client.key beside its msp folder; copy them from the machine that has the CA`
    throw new ConnectError('CONNECT_NO_IDENTITY', message, { peer, user })
  }
  const address = formatAddress(await reachableAddress(peer, service, { ...tls, ca: roots }))
  const verify = { checkServerIdentity: nodeIdentityCheck(peer, service.address.host) }
  const secure = { ...tls, roots, serverName: serverNameOf(service.address.host) || peer, verify }
  return {
    endpoint: { name: peer, mspId: owner.mspId, address, tls: secure, proxy: await proxyFor(address) },
    readUser: (provider) =>
      signerIn(provider, mspFolderOf(folder, 'peer', organization.name, 'user', user), organization.mspId, user),
  }
}

/** Returns the MSP folder of a user or node in a data folder. */
export function mspFolderOf(
  folder: string,
  kind: OrganizationKind,
  organization: string,
  role: OrganizationKind | 'user',
  name: string,
): string {
  return join(memberPath(organizationPath(folder, kind, organization), organization, role, name), 'msp')
}

/**
 * Returns the root certificate (PEM) for a node's client-facing TLS certificate.
 *
 * @throws ConnectError CONNECT_NO_SERVICE
 */
export async function tlsRootIn(folder: string, kind: OrganizationKind, organization: string, node: string): Promise<Buffer> {
  const root = await readTlsRoot(folder, kind, organization)
  if (root !== undefined) return Buffer.from(root)
  const message = `${folder} has no TLS root certificate for ${node}; start or prepare the network first`
  throw new ConnectError('CONNECT_NO_SERVICE', message, { node })
}
