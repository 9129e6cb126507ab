import type { Disk } from '../ports/disk.ts'
import { NetworkError } from '../ports/network-errors.ts'
import { LEDGERS_FOLDER, ledgerFolder, OWNER_FILE } from './data-folder.ts'

/** What to do with data of release 0.2 or older. */
export const UPGRADE_ADVICE = 'upgrade through 0.3: start the node once with release 0.3, and then with this one'

/**
 * Refuses the folder of a node that last ran with release 0.2 or older. It only reads.
 *
 * Since 0.3, whatever opens a node's ledgers first writes the owner file, durably. A restore does not, but it leaves no block index
 * either. An operator may remove the owner file from a copy, which then still has the marks of its block files.
 *
 * @throws NetworkError NETWORK_DATA_TOO_OLD, DiskError
 */
export async function refuseOldFolder(disk: Disk): Promise<void> {
  if (await disk.exists(OWNER_FILE)) return
  let isOld = false
  for (const ledger of (await disk.list(LEDGERS_FOLDER)).map(ledgerFolder)) {
    const files = await disk.list(`${ledger}/blocks`)
    if (files.some((name) => name.endsWith('.durable'))) return
    // A ledger that starts from a snapshot has no block file until its first commit.
    isOld ||= files.some((name) => name.startsWith('blocks-')) && (await disk.exists(`${ledger}/blocks-index`))
  }
  if (!isOld) return
  const folder = disk.realPath('')
  throw new NetworkError('NETWORK_DATA_TOO_OLD', `${folder} was written by Heddle 0.2 or older; ${UPGRADE_ADVICE}`, { folder })
}
