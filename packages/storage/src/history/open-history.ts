import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import type { Disk } from '@heddle/api/utilities'
import { MemoryHistory } from './memory-history.ts'

/** Opens a channel's key history: in LevelDB if the disk is a real file system, otherwise in memory. */
export async function openHistory(disk: Disk, channel: string): Promise<HistoryStore> {
  const folder = `${ledgerFolder(channel)}/history`
  const path = disk.realPath(folder)
  if (path === undefined) return new MemoryHistory()
  await disk.makeFolder(folder)
  const { LevelHistory } = await import('./level-history.ts')
  return LevelHistory.open(path)
}
