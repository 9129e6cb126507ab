// The TLS key by which a Raft channel from Fabric knows an orderer. It has a file of its own, because the key of `server.crt` changes
// with each renewal.

import { createPrivateKey } from 'node:crypto'
import { join } from 'node:path'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import type { OrderingConfig } from '@heddle/api/ordering-service'
import { privateKeyFingerprint, raftConsenters } from '@heddle/core/internal/channel/config/raft-consenters'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { isBuiltInKeyType, keyTypeOf } from '@heddle/identity-x509/internal/crypto/key-types'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { readTlsPair } from './adopted-folder.ts'
import { readText } from './optional-file.ts'
import { memberPath, organizationPath } from './organization-path.ts'

const pathOf = (folder: string, node: string): string => join(new DataFolder(folder).tls(node), 'cluster.key')

/** Returns an orderer's cluster key in PEM, if it has one. */
export function readClusterKey(folder: string, node: string): Promise<string | undefined> {
  return readText(pathOf(folder, node))
}

/** Returns the one of an orderer's TLS keys that a channel names as a consenter, in PEM. */
export async function findClusterKey(
  { folder, orderers }: NetworkConfig,
  node: string,
  ordering: OrderingConfig,
): Promise<string | undefined> {
  const consenters = raftConsenters(ordering)
  const organization = orderers.find(({ nodes }) => nodes.includes(node))?.name
  if (folder === undefined || organization === undefined || consenters.length === 0) return undefined
  const adopted = join(memberPath(organizationPath(folder, 'orderer', organization), organization, 'orderer', node), 'tls')
  const keys = [await readClusterKey(folder, node)]
  for (const path of [new DataFolder(folder).tls(node), adopted])
    for (const side of ['client', 'server'] as const) keys.push((await readTlsPair(path, side).catch(() => undefined))?.key)
  return keys.find(
    (pem) => pem !== undefined && consenters.some(({ key }) => key !== undefined && key === privateKeyFingerprint(pem)),
  )
}

/** Makes a key (PEM) the orderer's cluster key. */
export function writeClusterKey(folder: string, node: string, key: string): Promise<void> {
  return writeFileAtomic(pathOf(folder, node), key, 0o600)
}

/** Returns whether a private key in PEM is a P-256 or Ed25519 key, as a node needs on a channel from Fabric. */
export function isNodeKey(key: string): boolean {
  return isBuiltInKeyType(keyTypeOf(createPrivateKey(key)))
}
