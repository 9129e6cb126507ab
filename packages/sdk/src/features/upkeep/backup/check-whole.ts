// A backup must not lack or hide what the node itself has not noticed yet. Blocks and private data are verified while they are copied.

import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { ledgerFolder, trustedMspsFile } from '@heddle/api/internal/files/data-folder'
import { type Disk, messageOf } from '@heddle/api/utilities'
import { readTrustRecord } from '@heddle/core/internal/private-data/distribution/trusted-msps'
import { FileRegister } from '@heddle/storage/internal/private-data/file-register'
import { BackupError } from '../../../ledger-tools/backup-error.ts'
import { retainedSnapshot } from '../../snapshots/base.ts'
import { ScrubRecord } from '../scrub/scrub-record.ts'
import { failedRead } from './live-file.ts'

/** @throws BackupError BACKUP_SOURCE_DAMAGED if a peer has lost private data, and has not yet got it back or recorded it as missing */
export async function checkPrivateData(disk: Disk, channel: string): Promise<void> {
  const folder = `${ledgerFolder(channel)}/private`
  const register = await FileRegister.open(disk, folder)
  const present = new Set(await disk.list(folder))
  const lost = register.salvaged[0] ?? register.files.find((name) => !present.has(name))
  if (lost === undefined && (await ScrubRecord.open(disk, channel)).data.isDue === undefined) return
  const path = disk.realPath(lost === undefined ? folder : `${folder}/${lost}`)
  const message = `${path} is missing or has lost private data; restart the peer, which repairs it, and try again`
  throw new BackupError('BACKUP_SOURCE_DAMAGED', message, { path })
}

/** @throws BackupError BACKUP_SOURCE_DAMAGED if the base snapshot or the record of trusted MSPs is */
export async function checkLedgerFiles(disk: Disk, channel: string): Promise<void> {
  try {
    await readTrustRecord(disk, trustedMspsFile(channel))
    for await (const _ of (await retainedSnapshot(disk, channel))?.verify() ?? []);
  } catch (cause) {
    throw new BackupError('BACKUP_SOURCE_DAMAGED', messageOf(cause), { channel }, { cause })
  }
}

/** @throws BackupError BACKUP_SOURCE_DAMAGED if a chaincode package does not have the hash that is its name */
export async function checkPackage(path: string): Promise<void> {
  const hash = createHash('sha256')
  await pipeline(createReadStream(path), hash).catch(failedRead(path))
  if (!path.endsWith(`${hash.digest('hex')}.tar.gz`))
    throw new BackupError('BACKUP_SOURCE_DAMAGED', `${path} is damaged; install the package again, or remove the file`, { path })
}
