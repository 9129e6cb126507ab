import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { listFolder } from './existing-material.ts'
import { organizationPath } from './organization-path.ts'

/**
 * Returns the TLS root certificate (PEM) that clients of an organization's nodes trust, from either `organizations/` or
 * `public/` in a data folder. Returns undefined if neither has it.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT
 */
export async function readTlsRoot(folder: string, kind: 'peer' | 'orderer', organization: string): Promise<string | undefined> {
  const path = organizationPath(folder, kind, organization)
  // On a shared machine, the organization's folder may belong to another user.
  const readable = (name: string) => listFolder(join(path, name)).catch(() => [])
  const listed = [...(await readable('msp/tlscacerts')), ...(await readable('msp/tlsintermediatecerts'))]
  const files = listed.length > 0 ? listed : (await readable('tlsca')).filter((file) => file.endsWith('-cert.pem'))
  const own = await Promise.all(files.map(async (file) => `${(await readFile(file, 'utf8')).trim()}\n`))
  if (own.length > 0) return own.join('')
  const { findPublic } = await import('./prepared-folder.ts')
  return (await findPublic(folder))?.organizations.find(({ name }) => name === organization)?.tlsRoot
}
