import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { type Disk, readFile } from '@heddle/api/utilities'
import { MAX_DEATHS_AT_BLOCK } from '../limits.ts'

const FORMAT = 1

/** How many times in a row the process has died at one block of a channel. */
export interface DeathRecord {
  readonly block: number
  readonly deaths: number
}

const pathOf = (channel: string): string => `${ledgerFolder(channel)}/deaths.json`

/** Returns whether a record halts its channel. */
export function isFatal(record: DeathRecord | undefined): boolean {
  return record !== undefined && record.deaths >= MAX_DEATHS_AT_BLOCK
}

/** Returns the record of a channel. One that is incomplete or has another format counts as none, which only delays a halt. */
export async function readDeaths(disk: Disk, channel: string): Promise<DeathRecord | undefined> {
  if (!(await disk.exists(pathOf(channel)))) return undefined
  const text = String(await readFile(disk, pathOf(channel)))
  try {
    const { format, block, deaths } = JSON.parse(text)
    return format === FORMAT && Number.isSafeInteger(block) && Number.isSafeInteger(deaths) ? { block, deaths } : undefined
  } catch {
    return undefined
  }
}

/**
 * Replaces or removes the record of a channel. The file is not synced: the operating system keeps it when the process dies, and a
 * power failure, which says nothing about a block, had better lose it.
 */
export async function writeDeaths(disk: Disk, channel: string, record: DeathRecord | undefined): Promise<void> {
  await disk.remove(pathOf(channel))
  if (record === undefined) return
  const file = await disk.open(pathOf(channel), { create: true })
  try {
    await file.append([Buffer.from(JSON.stringify({ format: FORMAT, ...record }))])
  } finally {
    await file.close()
  }
}
