import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { BackupError } from '../../../ledger-tools/backup-error.ts'
import { locateNode, openStoppedNode } from '../../../ledger-tools/stopped-node.ts'
import { ScrubRecord } from '../scrub/scrub-record.ts'

/**
 * Makes a stopped peer adopt the right results after SCRUB_VERDICT_CHANGED. It gives up its blocks from the first wrong one on, and its state
 * and history. At its next start it rebuilds those, and fetches and validates the later blocks again. Its private data stays. It can be
 * interrupted and run again. Resolves with the number of that block.
 *
 * @throws BackupError RECOVERY_NOT_POSSIBLE; DiskError DISK_LOCKED if the peer is running
 */
export async function correctLedger(config: NetworkConfig, node: string, channel: string): Promise<number> {
  await using stopped = await openStoppedNode(config, locateNode(config, node, 'RECOVERY_NOT_POSSIBLE'))
  const impossible = (reason: string) => new BackupError('RECOVERY_NOT_POSSIBLE', reason, { node, channel })
  const record = await ScrubRecord.open(stopped.disk, channel)
  const { verdict } = record.data
  if (verdict === undefined) throw impossible(`${node} has found no wrong result in channel ${channel}`)
  const stores = await stopped.blockStores()
  if (stores.truncate === undefined) throw impossible(`the block store of ${node} cannot remove blocks; restore the peer`)
  await record.update({ damaged: ['state', 'history'] })
  await stores.truncate(channel, verdict.block)
  await record.update({
    verdict: undefined,
    mustValidate: undefined,
    position: undefined,
    rebuilds: undefined,
  })
  return verdict.block
}
