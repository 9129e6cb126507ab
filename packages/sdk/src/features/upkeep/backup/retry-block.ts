import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { BackupError } from '../../../ledger-tools/backup-error.ts'
import { locateNode } from '../../../ledger-tools/stopped-node.ts'
import { isFatal, readDeaths, writeDeaths } from '../deaths/death-record.ts'

/**
 * Lets a peer try again, from its next start, the block at which it halted a channel with PEER_BLOCK_FATAL. The peer may be running.
 * Resolves with the number of that block.
 *
 * @throws BackupError RECOVERY_NOT_POSSIBLE
 */
export async function retryFatalBlock(config: NetworkConfig, node: string, channel: string): Promise<number> {
  const { folder } = locateNode(config, node, 'RECOVERY_NOT_POSSIBLE')
  const disk = fileDisk(folder)
  const record = await readDeaths(disk, channel)
  if (!isFatal(record)) {
    const message = `${folder} records no block of channel ${channel} at which the process died; any other halt ends with a restart`
    throw new BackupError('RECOVERY_NOT_POSSIBLE', message, { node, channel })
  }
  await writeDeaths(disk, channel, undefined)
  return record!.block
}
