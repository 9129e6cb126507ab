import type { ImportRecord, RecoveryRecord } from '../../flow/order/recovery/channel-recovery.ts'
import type { Disk } from '../../ports/disk.ts'
import { NetworkError } from '../../ports/network-errors.ts'
import { readFile } from '../../storage/read-file.ts'
import { displayPath } from '../../storage/segment-file.ts'
import { writeAtomic } from '../../storage/write-atomic.ts'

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
  const { version, isRestored, lost, peerHeight = 0 } = parse((await readFile(disk, path)).toString())
  if (
    version !== VERSION ||
    typeof isRestored !== 'boolean' ||
    typeof peerHeight !== 'number' ||
    !(lost === undefined || Array.isArray(lost))
  )
    throw damaged(disk, path)
  return { isRestored, lost, peerHeight, clear: () => clearRecovery(disk, channel) }
}

/** Durably records what a channel must recover from. */
export async function writeRecovery(
  disk: Disk,
  channel: string,
  { isRestored, lost, peerHeight }: Omit<RecoveryRecord, 'clear'>,
): Promise<RecoveryRecord> {
  await writeAtomic(
    disk,
    `${FOLDER}/${channel}`,
    Buffer.from(`${JSON.stringify({ version: VERSION, isRestored, lost, peerHeight })}\n`),
  )
  return { isRestored, lost, peerHeight, clear: () => clearRecovery(disk, channel) }
}

export async function clearRecovery(disk: Disk, channel: string): Promise<void> {
  await disk.remove(`${FOLDER}/${channel}`)
  if (await disk.exists(FOLDER)) await disk.syncFolder(FOLDER)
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
