import { existsSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { listFolder } from '@heddle/api/internal/files/list-folder'
import type { Disk } from '@heddle/api/utilities'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { ScratchFolder } from '../../../ledger-tools/offline/scratch-folder.ts'
import { SnapshotError } from '../../snapshots/errors.ts'
import { replayFolder, type VerifyFolderOptions } from './verify-folder.ts'

/** Options for `exportSnapshot`. */
export interface ExportSnapshotOptions extends VerifyFolderOptions {
  /** The folder to create. It may exist if it is empty. */
  readonly output: string
  /** The last block that the snapshot includes. Default: the last block of the ledger. */
  readonly block?: number | undefined
}

/**
 * Verifies a Heddle or Fabric ledger up to a block, as `verifyFolder` does, and writes the snapshot that a peer would have taken there.
 * The replayed state is in the system's temporary folder. The output folder appears only once it is complete.
 *
 * @throws SnapshotError SNAPSHOT_BAD_REQUEST, SNAPSHOT_LEDGER_INVALID; the errors of `verifyFolder`
 */
export async function exportSnapshot(folder: string, options: ExportSnapshotOptions): Promise<SnapshotInfo> {
  const { block } = options
  const output = resolve(options.output)
  const existing = await listFolder(output).catch((error: NodeJS.ErrnoException) => (error.code === 'ENOTDIR' ? [output] : []))
  if (existing.length > 0)
    throw new SnapshotError('SNAPSHOT_BAD_REQUEST', `${output} exists and is not an empty folder`, { output })
  await using scratch = await ScratchFolder.create()
  const verifier = await replayFolder(folder, scratch, { ...options, until: block })
  const { firstDifference: at } = await verifier.report()
  if (at !== null) {
    const message = `the ledger fails verification: ${at.what} in block ${at.block}: expected ${at.expected}, got ${at.got}`
    throw new SnapshotError('SNAPSHOT_LEDGER_INVALID', message, { firstDifference: at })
  }
  const content = verifier.content()
  if (block !== undefined && content.block !== block) {
    const message = `the ledger ${content.block < block ? 'ends' : 'starts with a snapshot'} at block ${content.block}`
    throw new SnapshotError('SNAPSHOT_BAD_REQUEST', `cannot export block ${block}: ${message}`, { block })
  }
  const [{ fileDisk }, { writeFolder }, { writeSnapshot }] = await Promise.all([
    import('@heddle/storage/internal/disk/file-disk'),
    import('../../snapshots/snapshot-files.ts'),
    import('../../snapshots/snapshot-writer.ts'),
  ])
  // The temporary folder is removed first, so it must have a name that the user does not use.
  const temporary = `.snapshot-${process.pid}-${content.blockHash.slice(0, 16)}`
  const write = (disk: Disk, name: string) => writeFolder(disk, name, (into) => writeSnapshot(disk, into, content), temporary)
  if (!existsSync(output)) return await write(fileDisk(dirname(output)), basename(output))
  // A rename cannot replace a mount point, or a folder that has foreign entries.
  const [disk, complete] = [fileDisk(output), `${temporary}.ready`]
  const info = await write(disk, complete)
  for (const name of await disk.list(complete)) await disk.rename(`${complete}/${name}`, name)
  await disk.remove(complete)
  await disk.syncFolder('')
  return info
}
