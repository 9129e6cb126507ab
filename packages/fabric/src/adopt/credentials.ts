import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodePem, messageOf } from '@heddle/api/utilities'
import { type ChannelConfig, serializeIdentity } from '@heddle/sdk'
import {
  checkServable,
  isNodeKey,
  keyFingerprint,
  privateKeyFingerprint,
  readMspFolder,
  readTlsPair,
  replaceMspIdentity,
  tlsAuthoritiesOf,
  writeFileAtomic,
  writeMspFolder,
} from '@heddle/sdk/host'
import type { MspDefinition } from '@heddle/sdk/types'
import { type KeyPair } from '../tls/certificate-files.ts'
import { badSource } from './fabric-settings.ts'

/** A node's or user's identity and TLS certificates, in PEM. */
export interface AdoptedCredentials {
  readonly definition: MspDefinition
  readonly certificate: string
  readonly privateKey: string
  readonly server?: KeyPair | undefined
  readonly client?: KeyPair | undefined
}

/**
 * Reads a local MSP folder.
 *
 * @throws AdoptionError ADOPT_BAD_SOURCE; CaError CA_BAD_FOLDER
 */
export async function readIdentity(folder: string, mspId: string): Promise<AdoptedCredentials> {
  const { definition, certificate } = await readMspFolder(folder, mspId)
  if (certificate === undefined) throw badSource(`${folder} has no signcerts; give the MSP folder of a node or user`)
  const pair = await readTlsPair(folder, 'client')
  if (pair === undefined || privateKeyFingerprint(pair.key) !== keyFingerprint(certificate) || !isNodeKey(pair.key))
    throw badSource(`${join(folder, 'keystore')} lacks the key of the certificate in signcerts, as a P-256 or Ed25519 key`)
  return { definition, certificate, privateKey: pair.key }
}

/** Reads a user's MSP folder, and the client certificate in the `tls` folder beside it, if there is one. */
export async function readUser(folder: string, mspId: string): Promise<AdoptedCredentials> {
  const tls = join(folder, '..', 'tls')
  return {
    ...(await readIdentity(folder, mspId)),
    client: (await readTlsPair(tls, 'client')) ?? (await readTlsPair(tls, 'server')),
  }
}

/** @throws AdoptionError ADOPT_BAD_SOURCE */
export async function readKeyPair([certificateFile, keyFile]: readonly [string, string]): Promise<KeyPair> {
  const [certificate, key] = [await readSourceFile(certificateFile), await readSourceFile(keyFile)]
  if ((privateKeyFingerprint(key) ?? '') === keyFingerprint(certificate)) return { certificate, key }
  throw badSource(`${keyFile} is not the key of the certificate ${certificateFile}`)
}

export function readSourceFile(path: string): Promise<string> {
  return readFile(path).then(decodePem, (cause: Error) =>
    Promise.reject(badSource(`${path} cannot be read: ${cause.message}`, cause)),
  )
}

/** Writes `msp` and `tls` below a folder, as cryptogen does. */
export async function writeCredentials(folder: string, credentials: AdoptedCredentials): Promise<void> {
  await writeMspFolder(join(folder, 'msp'), credentials.definition)
  await replaceMspIdentity(join(folder, 'msp'), credentials)
  for (const side of ['server', 'client'] as const) {
    const pair = credentials[side]
    if (pair === undefined) continue
    await writeFileAtomic(join(folder, 'tls', `${side}.key`), pair.key, 0o600)
    await writeFileAtomic(join(folder, 'tls', `${side}.crt`), pair.certificate)
  }
}

/**
 * Checks that Heddle can serve a channel, and that the channel accepts an identity.
 *
 * @throws AdoptionError ADOPT_BAD_SOURCE; NetworkError NETWORK_CHANNEL_NOT_SUITED
 */
export function checkMember(config: ChannelConfig, { definition: { mspId }, certificate }: AdoptedCredentials): void {
  checkServable(config)
  try {
    config.membership.identity(serializeIdentity(mspId, certificate))
  } catch (cause) {
    throw badSource(`channel ${config.channel} does not accept this identity: ${messageOf(cause)}`, cause)
  }
  if (tlsAuthoritiesOf(config, mspId).length === 0) throw badSource(`channel ${config.channel} has no TLS root of ${mspId}`)
}
