// Reads files of the data folder that need not exist. Each function returns undefined for a missing file, and throws a DiskError for an unreadable one.

import { readFile } from 'node:fs/promises'
import { decodeText } from '@heddle/api/internal/files/text'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'

export async function readBytes(path: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw diskError(error, 'read', path)
  }
}

export async function readText(path: string): Promise<string | undefined> {
  const bytes = await readBytes(path)
  // These files are PEM or Heddle's own records, whose parsers report damage.
  return bytes && decodeText(bytes, { fatal: false })
}

/** @throws NetworkError NETWORK_DATA_CORRUPT */
export async function readJson<T>(path: string): Promise<T | undefined> {
  const text = await readText(path)
  if (text === undefined) return undefined
  try {
    return JSON.parse(text) as T
  } catch (cause) {
    throw new NetworkError('NETWORK_DATA_CORRUPT', `${path} is not JSON`, { path }, { cause })
  }
}
