import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { readPemFolder } from '@heddle/api/internal/files/pem-folder'
import { decodePem } from '@heddle/api/internal/files/text'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { pathsIn } from './existing-material.ts'
import { organizationPath } from './organization-path.ts'

/**
 * Returns the TLS root certificate (PEM) that clients of an organization's nodes trust, from either `organizations/` or
 * `public/` in a data folder. Returns undefined if neither has it.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT
 */
export async function readTlsRoot(folder: string, kind: 'peer' | 'orderer', organization: string): Promise<string | undefined> {
  const path = organizationPath(folder, kind, organization)
  const corrupt = (message: string, file: string) => new NetworkError('NETWORK_DATA_CORRUPT', message, { path: file })
  // On a shared machine, the organization's folder may belong to another user.
  const readable = (name: string) => pathsIn(join(path, name)).catch(() => [])
  const read = async (name: string) => ((await readable(name)).length > 0 ? readPemFolder(join(path, name), corrupt) : [])
  const own = [...(await read('msp/tlscacerts')), ...(await read('msp/tlsintermediatecerts'))].map(({ text }) => text)
  if (own.length === 0)
    for (const file of await readable('tlsca')) if (file.endsWith('-cert.pem')) own.push(decodePem(await readFile(file)))
  if (own.length > 0) return own.map((text) => `${text.trim()}\n`).join('')
  const { findPublic } = await import('./prepared-folder.ts')
  return (await findPublic(folder))?.organizations.find(({ name }) => name === organization)?.tlsRoot
}
