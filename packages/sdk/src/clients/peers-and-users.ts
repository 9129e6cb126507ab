// How a client finds a peer and a user in network.yaml and its data folder. The client.json of `heddle dev` has the same format.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { IdentityProvider } from '@heddle/api'
import { formatAddress } from '@heddle/api/internal/model/address'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import type { Signer } from '@heddle/api/internal/ports/identity'
import { serverNameOf } from '@heddle/api/utilities'
import type { ConnectOptions } from '@heddle/client'
import { emptyFolder } from '@heddle/client/internal/connect/credentials'
import { findOrganization, unknownName } from '@heddle/client/internal/connect/names'
import { withKey } from '@heddle/client/internal/connect/signer-key'
import { ConnectError } from '@heddle/client/internal/gateway/errors'
import type { GatewayPeer } from '@heddle/client/internal/grpc/failover'
import type { UserTls } from '@heddle/client/internal/grpc/grpc-channel'
import { proxyFor } from '@heddle/client/internal/grpc/proxy'
import type { NetworkConfig, OrganizationConfig } from '@heddle/core/internal/config/definition'
import { readMspFolder } from '../pki/msp-folder.ts'
import { memberPath, type OrganizationKind, organizationPath } from '../pki/organization-path.ts'
import { readTlsRoot } from '../pki/tls-root.ts'
import { nodeIdentityCheck, reachableAddress, userTls } from './listener.ts'
import { listenerAdvice, servingPeers } from './serving-peers.ts'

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

/** @throws ConnectError CONNECT_BAD_ARGUMENT */
export function organizationOf(
  config: NetworkConfig,
  { identity, user, organization = identity?.mspId }: ConnectOptions,
): OrganizationConfig {
  const all = config.organizations
  const found =
    organization === undefined
      ? (all.find(({ name }) => hasUser(config, 'peer', name, user)) ??
        all.find(({ name }) => hasUsers(config, 'peer', name)) ??
        all[0])
      : findOrganization(all, organization)
  const names = all.map(({ name }) => name)
  if (found === undefined) throw unknownName('organization', organization, names)
  return found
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
  const peer = options.peer ?? servingPeers({ services }, organization)[0]!
  const owner = organizations.find(({ peers }) => peers.includes(peer))
  const allPeers = organizations.flatMap((each) => each.peers)
  if (owner === undefined) throw unknownName('peer', peer, allPeers)
  const service = services.find(({ name }) => name === peer)
  if (folder === undefined || service === undefined) {
    const remedy = service === undefined ? listenerAdvice(peer) : "give the network a folder for its keys under 'storage'"
    throw new ConnectError('CONNECT_NO_SERVICE', `${peer} serves no clients: ${remedy}`, { organization: organization.name })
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

/**
 * Returns a signer with the key in an MSP folder.
 *
 * @throws ConnectError CONNECT_NO_IDENTITY
 */
export async function signerIn(provider: IdentityProvider, mspFolder: string, mspId: string, user?: string): Promise<Signer> {
  const { certificate, privateKey } = await certificateIn(mspFolder, user)
  if (privateKey === undefined) throw emptyFolder(join(mspFolder, 'keystore'), user)
  return withKey(provider.signer(serializeIdentity(mspId, certificate), privateKey), privateKey)
}

/**
 * Returns the certificate in an MSP folder, and the key that matches it if there is one.
 *
 * @throws ConnectError CONNECT_NO_IDENTITY
 */
export async function certificateIn(mspFolder: string, member?: string) {
  const { certificate, privateKey } = existsSync(mspFolder) ? await readMspFolder(mspFolder, '') : {}
  if (certificate === undefined) throw emptyFolder(join(mspFolder, 'signcerts'), member)
  return { certificate, privateKey }
}
