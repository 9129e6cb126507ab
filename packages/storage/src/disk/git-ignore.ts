import { appendFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { makeDurableFolder } from './durable-folder.ts'

const FILE = '.gitignore'
/** A node must start in a folder that is read-only or full. */
const UNWRITABLE_CODES: readonly unknown[] = ['EROFS', 'EACCES', 'EPERM', 'ENOSPC', 'EDQUOT']

/** What Heddle writes into a data folder; see `DataFolder`. */
const DATA_ENTRIES = ['organizations', 'nodes', 'common', 'channels', 'public', 'ordering-options.json', 'control', 'LOCK.heddle']

/**
 * Makes Git ignore some entries of a folder, through the folder's own .gitignore. It names them one by one, because the folder may
 * also hold the user's files, as a project's root does.
 *
 * @throws DiskError
 */
export async function ignoreInGit(folder: string, entries: readonly string[]): Promise<void> {
  const path = join(folder, FILE)
  const text = await readFile(path, 'utf8').catch(() => undefined)
  const lines = text?.split('\n').map((line) => line.trimEnd()) ?? []
  const missing = (text === undefined ? [FILE, ...entries] : entries)
    .map((entry) => `/${entry.replace(/[\\*?[ ]/g, '\\$&').replace(/[\r\n]/g, '?')}`)
    .filter((pattern) => !lines.includes(pattern))
  if (missing.length === 0) return
  try {
    await makeDurableFolder(folder)
    await appendFile(path, `${lines.at(-1) ? '\n' : ''}# Heddle's keys and ledgers\n${missing.join('\n')}\n`)
  } catch (error) {
    if (!UNWRITABLE_CODES.includes((error as NodeJS.ErrnoException).code)) throw diskError(error, 'write', path)
  }
}

/** Makes Git ignore the keys and ledgers in a data folder. Call it before the first of them is written. */
export function ignoreDataFolder(folder: string, more: readonly string[] = []): Promise<void> {
  return ignoreInGit(folder, [...DATA_ENTRIES, ...more])
}
