import { join } from 'node:path'
import { LEDGERS_FOLDER } from '@heddle/api/internal/files/data-folder'
import { listFolder } from '@heddle/api/internal/files/list-folder'
import type { Environment } from '@heddle/api/utilities'
import { sleep } from '@heddle/api/utilities'
import { folderBytes } from '../../upkeep/disk-usage.ts'
import { HEALTH_CHECK_INTERVAL_MS, LEDGER_SIZE_PAUSE_FACTOR } from '../limits.ts'

/**
 * Exports the size of each ledger in the folders of this process's nodes, until the signal aborts. That includes stopped nodes, and channels
 * that a node has left, because they take space too. The more files the ledgers have, the less often they are measured.
 */
export async function exportLedgerSizes(
  nodes: () => readonly { readonly name: string; readonly folder: string }[],
  { clock, metrics }: Pick<Environment, 'clock' | 'metrics'>,
  signal: AbortSignal,
): Promise<void> {
  const gauge = (node: string, channel: string) =>
    metrics.gauge('heddle_ledger_size_bytes', "The size of a channel's files in the folder of a node.", { node, channel })
  const known = new Map<string, readonly string[]>()
  while (!signal.aborted) {
    const started = clock.monotonic()
    for (const { name, folder } of nodes()) {
      const ledgers = join(folder, LEDGERS_FOLDER)
      const channels = await listFolder(ledgers).catch(() => [])
      // A ledger that was removed has the size 0.
      for (const channel of new Set([...channels, ...(known.get(name) ?? [])]))
        gauge(name, channel).set(await folderBytes(join(ledgers, channel)))
      known.set(name, channels)
    }
    await sleep(clock, Math.max(HEALTH_CHECK_INTERVAL_MS, LEDGER_SIZE_PAUSE_FACTOR * (clock.monotonic() - started)), signal)
  }
}
