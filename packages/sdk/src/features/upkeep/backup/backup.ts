import { randomUUID } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { link, open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import process from 'node:process'
import type { Readable, Writable } from 'node:stream'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { checkOptions } from '../../../admin/check-options.ts'
import { BackupError } from '../../../ledger-tools/backup-error.ts'
import { type OpenArchive, openArchive, writeArchive } from './archive.ts'
import { captureNode } from './capture-node.ts'
import type { BackupInfo } from './contents.ts'
import { type RestoreReport, restoreFiles } from './restore-node.ts'

/** The options of `backUpNode`. */
export interface BackupOptions {
  /** Includes the private keys in the node's folder. Default: false. */
  readonly withKeys?: boolean | undefined
  /** Called with the bytes so far, and an estimate of the total. */
  readonly onProgress?: (bytes: number, total: number) => void
}

/** The options of `restoreNode` and `checkBackup`. */
export interface RestoreOptions {
  /** Refuses the backup of any other node. */
  readonly node?: string | undefined
  /** Called with the bytes so far. */
  readonly onProgress?: (bytes: number) => void
}

/**
 * Writes a backup of a peer or an orderer, which may be running, as a tar archive.
 *
 * @param to a stream, which is ended or destroyed, or the path of a new file, which appears only when it is complete
 * @returns what the backup has, the size of its files, and the entries of the node's folder that were left out because nothing declares them
 * @throws BackupError, BlockStoreError, DiskError
 */
export async function backUpNode(
  config: NetworkConfig,
  node: string,
  to: string | Writable,
  options: BackupOptions = {},
): Promise<BackupInfo & { readonly bytes: number; readonly notIncluded: readonly string[] }> {
  checkOptions(options, ['withKeys', 'onProgress'])
  const write = async (output: Writable) => {
    let bytes = 0
    const capturing = captureNode(config, node, { withKeys: options.withKeys === true })
    await writeArchive(output, capturing, (done, total) => {
      bytes = done
      options.onProgress?.(done, total)
    })
    const { info, unknown } = await capturing
    return { bytes, ...info, notIncluded: unknown }
  }
  return typeof to === 'string' ? writeDurably(to, write) : write(to)
}

/**
 * Restores a stopped node into a folder that has at most its keys. The node does not start until the restore has succeeded, and an
 * interrupted restore can be run again.
 *
 * @param from the path of a backup, or a stream of one, which is destroyed
 * @throws BackupError, DiskError
 */
export function restoreNode(
  config: NetworkConfig,
  from: string | Readable,
  options: RestoreOptions = {},
): Promise<BackupInfo & RestoreReport> {
  return reading(from, options, async ({ info, files }) => ({ ...info, ...(await restoreFiles(config, info, files)) }))
}

/**
 * Reads a whole backup and compares it with its checksums. It writes nothing.
 *
 * @throws BackupError BACKUP_DAMAGED, BACKUP_FOREIGN
 */
export function checkBackup(from: string | Readable, options: RestoreOptions = {}): Promise<BackupInfo> {
  return reading(from, options, async ({ info, files }) => {
    for await (const { content } of files) for await (const _ of content);
    return info
  })
}

async function reading<T>(
  from: string | Readable,
  options: RestoreOptions,
  use: (archive: OpenArchive) => Promise<T>,
): Promise<T> {
  checkOptions(options, ['node', 'onProgress'])
  const { node, onProgress = () => {} } = options
  const input = typeof from === 'string' ? createReadStream(from, { highWaterMark: 1 << 20 }) : from
  try {
    const archive = await openArchive(input, typeof from === 'string' ? from : 'the input', onProgress)
    const found = archive.info.node
    if (node !== undefined && node !== found)
      throw new BackupError('BACKUP_FOREIGN', `the backup is of ${found}, not of ${node}`, { node: found })
    return await use(archive)
  } finally {
    input.destroy()
  }
}

function refuseExisting(file: string): void {
  if (!existsSync(file)) return
  const message = `${file} exists, and a backup never replaces a file; choose another name`
  throw new BackupError('BACKUP_NOT_POSSIBLE', message, { file })
}

/** Gives the file its name only when it is complete and on stable storage. Only its owner can read it. */
async function writeDurably<T>(file: string, write: (to: Writable) => Promise<T>): Promise<T> {
  refuseExisting(file)
  // The slash makes it false for a file too.
  if (!existsSync(`${dirname(file)}/`)) {
    const message = `${file} cannot be written: the folder ${dirname(file)} does not exist; create it first`
    throw new BackupError('BACKUP_NOT_POSSIBLE', message, { file })
  }
  let result: T
  // In a shared folder, another user could put a file or a link at a predictable name.
  const partial = `${file}.${randomUUID()}.partial`
  try {
    result = await write((await open(partial, 'wx', 0o600)).createWriteStream({ flush: true }))
    // Unlike a rename, a hard link cannot replace a file that appeared meanwhile. Some file systems have no hard links.
    await link(partial, file).catch(() => {
      refuseExisting(file)
      return rename(partial, file)
    })
  } finally {
    await rm(partial, { force: true })
  }
  if (process.platform === 'win32') return result
  await using folder = await open(dirname(file), 'r')
  await folder.sync()
  return result
}
