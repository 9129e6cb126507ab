import { FOUNDED_FOLDER } from '@heddle/api/internal/files/data-folder'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Disk } from '@heddle/api/utilities'
import { displayPath, readFile } from '@heddle/api/utilities'
import type { ImportRecord, RecoveryOptions, RecoveryRecord, StoredRecovery } from './recovery-record.ts'

const FOLDER = 'recovery'
const IMPORT_FOLDER = 'imported'
const VERSION = 1

/**
 * Returns the pending recovery of a channel on an orderer, if there is one.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT
 */
export async function readRecovery(disk: Disk, channel: string): Promise<RecoveryRecord | undefined> {
  const path = `${FOLDER}/${channel}`
  if (!(await disk.exists(path))) return undefined
  const { version, isRestored, lost, peerHeight = 0, wasEmpty, copiedHeight } = parse((await readFile(disk, path)).toString())
  if (
    version !== VERSION ||
    typeof isRestored !== 'boolean' ||
    typeof peerHeight !== 'number' ||
    !(copiedHeight === undefined || typeof copiedHeight === 'number') ||
    !(lost === undefined || Array.isArray(lost))
  )
    throw damaged(disk, path)
  // Release 0.3 marks an empty ledger by a record that says nothing else.
  const isBare = !isRestored && !lost && copiedHeight === undefined
  return recordOf(disk, channel, { isRestored, lost, peerHeight, copiedHeight, wasEmpty: wasEmpty === true || isBare })
}

/**
 * Returns the recovery with which an orderer opens a channel. Call it before an empty ledger gets its genesis block. Afterward, only the
 * record tells the ledger from one that has never had more blocks.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT
 */
export async function openRecovery(disk: Disk, channel: string, isEmpty: boolean): Promise<RecoveryRecord | undefined> {
  const record = await readRecovery(disk, channel)
  if (isEmpty) return writeRecovery(disk, channel, { isRestored: false, lost: undefined, ...record, wasEmpty: true })
  if (record === undefined) await unmarkFounded(disk, channel)
  return record
}

/**
 * Durably records that a channel's files may be a copy, and keeps what else is recorded. The operator's word that the channel is new may be
 * as old as the copy, so it no longer counts.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT
 */
export async function recordCopy(disk: Disk, channel: string, height: number): Promise<void> {
  const record = await readRecovery(disk, channel)
  const copiedHeight = Math.min(height, record?.copiedHeight ?? height)
  await writeRecovery(disk, channel, { isRestored: false, lost: undefined, ...record, copiedHeight })
  await unmarkFounded(disk, channel)
}

/** Durably records what a channel must recover from. */
export async function writeRecovery(disk: Disk, channel: string, stored: StoredRecovery): Promise<RecoveryRecord> {
  await writeAtomic(disk, `${FOLDER}/${channel}`, Buffer.from(`${JSON.stringify({ version: VERSION, ...stored })}\n`))
  return recordOf(disk, channel, stored)
}

export async function clearRecovery(disk: Disk, channel: string): Promise<void> {
  await unmarkFounded(disk, channel)
  await remove(disk, FOLDER, channel)
}

/**
 * Returns the store for the doubt of a provisional verdict. It is a file of its own, which neither a request for a recovery nor release 0.4
 * touches. Its `read` throws NetworkError NETWORK_DATA_CORRUPT.
 */
export function doubtsOf(disk: Disk, channel: string): NonNullable<RecoveryOptions['doubts']> {
  // No channel has an underscore in its name.
  const name = `${channel}_doubt`
  const path = `${FOLDER}/${name}`
  return {
    async read() {
      if (!(await disk.exists(path))) return undefined
      const { version, handover, height, wasFollower, lostBefore, isRestored } = parse((await readFile(disk, path)).toString())
      if (version !== VERSION || typeof handover !== 'number' || typeof height !== 'number' || typeof lostBefore !== 'number')
        throw damaged(disk, path)
      return { handover, height, wasFollower: wasFollower === true, lostBefore, isRestored: isRestored === true }
    },
    write: (doubt) =>
      doubt === undefined
        ? remove(disk, FOLDER, name)
        : writeAtomic(disk, path, Buffer.from(`${JSON.stringify({ version: VERSION, ...doubt })}\n`)),
  }
}

/**
 * Records the operator's word that a channel is new. The orderer uses the word up when it begins the channel. The mark is in the orderer's
 * own folder, so that whatever takes the ledger later cannot leave it behind.
 */
export function markFounded(disk: Disk, channel: string): Promise<void> {
  return writeAtomic(disk, `${FOUNDED_FOLDER}/${channel}`, new Uint8Array(0))
}

export function unmarkFounded(disk: Disk, channel: string): Promise<void> {
  return remove(disk, FOUNDED_FOLDER, channel)
}

function recordOf(disk: Disk, channel: string, stored: StoredRecovery): RecoveryRecord {
  return { ...stored, isFounded: () => disk.exists(`${FOUNDED_FOLDER}/${channel}`), clear: () => clearRecovery(disk, channel) }
}

async function remove(disk: Disk, folder: string, channel: string): Promise<void> {
  if (!(await disk.exists(`${folder}/${channel}`))) return
  await disk.remove(`${folder}/${channel}`)
  await disk.syncFolder(folder)
}

/**
 * Returns where a channel was imported from, if it was.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT
 */
export async function readImport(disk: Disk, channel: string): Promise<ImportRecord | undefined> {
  const path = `${IMPORT_FOLDER}/${channel}`
  if (!(await disk.exists(path))) return undefined
  const { version, source, height } = parse((await readFile(disk, path)).toString())
  if (version !== VERSION || typeof source !== 'string' || !(height === undefined || typeof height === 'number'))
    throw damaged(disk, path)
  return { source, height, setHeight: (agreed) => writeImport(disk, channel, source, agreed) }
}

export function writeImport(disk: Disk, channel: string, source: string, height?: number): Promise<void> {
  return writeAtomic(
    disk,
    `${IMPORT_FOLDER}/${channel}`,
    Buffer.from(`${JSON.stringify({ version: VERSION, source, height })}\n`),
  )
}

function damaged(disk: Disk, path: string): NetworkError {
  return new NetworkError('NETWORK_DATA_CORRUPT', `${displayPath(disk, path)} is damaged, or from another release`, { path })
}

function parse(text: string): Record<string, unknown> {
  try {
    return { ...JSON.parse(text) }
  } catch {
    return {}
  }
}
