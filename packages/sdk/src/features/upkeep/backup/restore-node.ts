import { readdir } from 'node:fs/promises'
import {
  FOUNDED_FOLDER,
  ledgerFolder,
  ORDERING_OPTIONS_FILE,
  OWNER_FILE,
  RUNNING_FILE,
} from '@heddle/api/internal/files/data-folder'
import { isForeignEntry } from '@heddle/api/internal/files/list-folder'
import { folderOf } from '@heddle/api/internal/files/path'
import type { Disk } from '@heddle/api/utilities'
import { DiskError, openSegmentFile } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { CHAINCODE_SETTINGS_FILE } from '@heddle/core/internal/lifecycle/running/recorded-settings'
import { finishRestore, KEY_FOLDERS, RESTORE_COMMITTED, RESTORE_STAGING } from '@heddle/core/internal/node/node-folder'
import { BLOCK_FILE_FORMAT } from '@heddle/storage/internal/block-store/frame'
import { isPackedFormat } from '@heddle/storage/internal/block-store/segment'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { ignoreDataFolder } from '@heddle/storage/internal/disk/git-ignore'
import { PRIVATE_FILE_FORMAT } from '@heddle/storage/internal/private-data/private-file-store'
import { BackupError } from '../../../ledger-tools/backup-error.ts'
import { locateNode, stateDbOf } from '../../../ledger-tools/stopped-node.ts'
import { findGenesis } from '../../../pki/stored-genesis.ts'
import { writeRecovery } from '../../recovery/recovery-file.ts'
import { type BackupFile, type BackupInfo, isBackupPath } from './contents.ts'

/** The result of `restoreNode`. */
export interface RestoreReport {
  readonly folder: string
  /** Whether keys were written. Those that the folder already has take precedence over the backup's. */
  readonly restoredKeys: boolean
  /** Whether the peer's state is in a server, which may be ahead of the restored blocks and must then be rebuilt. */
  readonly hasRemoteState: boolean
}

/**
 * Restores a stopped node from the files of `captureNode`, into a folder that has at most the node's keys and chaincode
 * settings, which stay. It is atomic: the node does not
 * start until the restore has succeeded, and an interrupted restore can be run again. An orderer must then recover each of its channels
 * before it orders; see `Recovery`.
 *
 * @param files must throw, at the latest after its last file, if the backup is damaged
 * @throws BackupError, DiskError
 */
export async function restoreFiles(
  config: NetworkConfig,
  info: BackupInfo,
  files: AsyncIterable<BackupFile>,
): Promise<RestoreReport> {
  const folder = await checkOrigin(config, info)
  const stateDb = info.role === 'peer' && (await stateDbOf(config, info.node))
  await ignoreDataFolder(config.folder!)
  const disk = fileDisk(folder)
  const lock = await disk.lock('').catch((cause: unknown) => {
    if (!(cause instanceof DiskError && cause.code === 'DISK_LOCKED')) throw cause
    throw new BackupError('RESTORE_TARGET_IN_USE', `${info.node} is running: ${cause.message}`, { folder }, { cause })
  })
  try {
    await finishRestore(disk)
    const entries = await disk.list('')
    const data = entries.filter(
      (name) =>
        ![
          ...KEY_FOLDERS,
          FOUNDED_FOLDER,
          RESTORE_STAGING,
          CHAINCODE_SETTINGS_FILE,
          OWNER_FILE,
          ORDERING_OPTIONS_FILE,
          RUNNING_FILE,
        ].includes(name) && !name.startsWith('LOCK.'),
    )
    if (data.length > 0) {
      const message = `${folder} has data (${data.join(', ')}); move that to another place and keep it until the restored node works`
      throw new BackupError('RESTORE_TARGET_IN_USE', message, { folder, entries: data })
    }
    const restoredKeys = await stage(disk, config, info, files, entries)
    await disk.rename(RESTORE_STAGING, RESTORE_COMMITTED)
    await disk.syncFolder('')
    await finishRestore(disk)
    return { folder, restoredKeys, hasRemoteState: stateDb !== false && stateDb.capabilities.remote === true }
  } finally {
    await lock.release()
  }
}

/**
 * Returns the folder of the backup's node.
 *
 * @throws BackupError BACKUP_FOREIGN
 */
async function checkOrigin(config: NetworkConfig, { network, node, role, mspId, channels }: BackupInfo): Promise<string> {
  const foreign = (reason: string) => new BackupError('BACKUP_FOREIGN', `the backup is of ${reason}`, { network, node })
  if (network !== config.name) throw foreign(`network ${network}, but this is ${config.name}`)
  const target = locateNode(config, node, 'BACKUP_FOREIGN')
  if (target.role !== role || target.mspId !== mspId)
    throw foreign(`a ${role} of ${mspId}, but ${node} is a ${target.role} of ${target.mspId}`)
  for (const { name, genesisHash } of channels) {
    const genesis = await findGenesis(target.dataFolder, name)
    const known = genesis && Buffer.from(genesis.hash()).toString('hex')
    if (known !== undefined && genesisHash !== undefined && known !== genesisHash)
      throw foreign(`another network: its channel ${name} has the genesis block ${genesisHash}, but this one has ${known}`)
  }
  return target.folder
}

/**
 * Writes the node's new content durably to the staging folder, and returns whether that includes keys.
 *
 * @param existing the entries of the node's folder
 */
async function stage(
  disk: Disk,
  config: NetworkConfig,
  { role, channels }: BackupInfo,
  files: AsyncIterable<BackupFile>,
  existing: readonly string[],
): Promise<boolean> {
  // After an interrupted restore the folder stays, so that the node does not start empty.
  for (const name of await disk.list(RESTORE_STAGING)) await disk.remove(`${RESTORE_STAGING}/${name}`)
  await disk.makeFolder(RESTORE_STAGING)
  const staging = fileDisk(disk.realPath(RESTORE_STAGING)!)
  const folders = new Set<string>()
  try {
    for await (const { path, content } of files) {
      if (!isBackupPath(path) || (await staging.exists(path)))
        throw new BackupError('BACKUP_DAMAGED', `the backup has an unexpected file: ${JSON.stringify(path)}`, { path })
      const file = await staging.open(path, { create: true, secret: true })
      try {
        for await (const chunk of content) await file.append([chunk])
        await file.datasync()
      } finally {
        await file.close()
      }
      await markAsDurable(staging, path)
      folders.add(folderOf(path))
    }
    for (const folder of folders) await staging.syncFolder(folder)
    // The node's own keys take precedence, and must not be mixed with the backup's.
    for (const name of KEY_FOLDERS) if (existing.includes(name) && (await hasFiles(disk, name))) await staging.remove(name)
    await staging.syncFolder('')
    const names = channels.map(({ name }) => name)
    if (role === 'peer') for (const name of names) await staging.makeFolder(`${ledgerFolder(name)}/private`)
    // The orderer may also have voted on channels that were created after the backup.
    else
      for (const name of new Set([...names, ...config.channels.map((channel) => channel.name)]))
        await writeRecovery(staging, name, { isRestored: true, lost: undefined })
  } catch (error) {
    if (!existing.includes(RESTORE_STAGING)) await disk.remove(RESTORE_STAGING)
    throw error
  }
  return (await staging.list('')).some((name) => KEY_FOLDERS.includes(name))
}

/** Records that a restored file of blocks or private data is complete, so that later damage to its end is not taken for a torn write. */
async function markAsDurable(disk: Disk, path: string): Promise<void> {
  const format = path.endsWith('.private') ? PRIVATE_FILE_FORMAT : /\/blocks-\d+$/.test(path) ? BLOCK_FILE_FORMAT : undefined
  const segment =
    format &&
    (await openSegmentFile(disk, path, format).catch((error) => (isPackedFormat(error) ? undefined : Promise.reject(error))))
  if (typeof segment !== 'object') return
  const { file } = segment
  try {
    await file.truncate(file.size)
    await file.datasync()
  } finally {
    await file.close()
  }
}

/** Returns whether a folder has more than the empty folders that mounting a new volume creates. */
async function hasFiles(disk: Disk, folder: string): Promise<boolean> {
  for (const entry of await readdir(disk.realPath(folder)!, { withFileTypes: true }))
    if (!isForeignEntry(entry) && (!entry.isDirectory() || (await hasFiles(disk, `${folder}/${entry.name}`)))) return true
  return false
}
