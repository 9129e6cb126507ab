// A node's `msp` and `tls` folders may be read-only, as a Kubernetes Secret is. What the node renews then goes to `renewed` beside them, and
// applies for as long as the folder has the certificate that it has replaced. An operator who replaces that certificate therefore prevails.

import { basename, join } from 'node:path'
import { RENEWED_FOLDER } from '@heddle/api/internal/files/data-folder'
import { isReadOnly } from '@heddle/storage/internal/disk/private-folder'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { readJson } from './optional-file.ts'

/** A certificate and its key, in PEM. */
export interface RenewedPair {
  readonly certificate: string
  /** Empty for an external key. */
  readonly key: string
}

const FORMAT = 1
const pathOf = (folder: string): string => join(folder, '..', RENEWED_FOLDER, `${basename(folder)}.json`)

/**
 * Returns what has replaced the certificate in a read-only folder, if anything has.
 *
 * @param given the certificate in the folder; empty if it has none
 * @throws NetworkError NETWORK_DATA_CORRUPT; DiskError
 */
export async function readRenewed(folder: string, given: string): Promise<RenewedPair | undefined> {
  const stored = await readJson<{ version: number; replaces: string; pair: RenewedPair }>(pathOf(folder))
  return stored?.version === FORMAT && stored.replaces === given ? stored.pair : undefined
}

/** Stores a renewal beside a folder if that is read-only, and returns whether it has. */
export async function writeRenewed(folder: string, given: string, pair: RenewedPair): Promise<boolean> {
  if (!(await isReadOnly(folder))) return false
  await writeFileAtomic(pathOf(folder), JSON.stringify({ version: FORMAT, replaces: given, pair }), 0o600)
  return true
}
