import { statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ConnectOptions, Gateway } from '@heddle/client'
import { identityOf } from '@heddle/client/internal/connect/credentials'
import { clientTlsOf } from '@heddle/client/internal/connect/endpoint'
import { connectToPeers } from '@heddle/client/internal/connect/remote'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { openIdentity } from '../compose/plugins/open-identity.ts'
import { loadConfigFile } from '../config/load-file.ts'
import { organizationOf, peerOf } from './peers-and-users.ts'
import { servingPeers } from './serving-peers.ts'

export async function connectByFile(file: string | URL, options: ConnectOptions): Promise<Gateway> {
  const path = file instanceof URL ? fileURLToPath(file) : file
  const config = await loadConfigFile(
    statSync(path, { throwIfNoEntry: false })?.isDirectory() ? join(path, 'network.yaml') : path,
  )
  return connectByConfig(config, options)
}

export async function connectByConfig(config: NetworkConfig, options: ConnectOptions): Promise<Gateway> {
  const organization = organizationOf(config, options)
  const tls = await clientTlsOf(options)
  const names = new Set([options.peer ?? servingPeers(config, organization)].flat())
  const found = await Promise.all([...names].map((peer) => peerOf(config, organization, { ...options, peer, tls })))
  const opened = options.identityProvider === undefined ? await openIdentity(config) : undefined
  const onClosed = () => opened?.[Symbol.dispose]()
  try {
    const settings = { ...options, identityProvider: options.identityProvider ?? opened!.provider }
    const signer = options.identity === undefined ? await found[0]!.readUser(settings.identityProvider) : undefined
    const given = signer ? { mspId: signer.mspId, identity: signer.identity, signer } : options.identity
    const [peers, channels] = [found.map(({ endpoint }) => endpoint), config.channels.map(({ name }) => name)]
    const identity = await identityOf(given, settings, organization.mspId)
    return connectToPeers({ peers, channels, hasUnlistedChannels: false, onClosed }, identity, settings)
  } catch (error) {
    onClosed()
    throw error
  }
}
