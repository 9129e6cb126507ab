import { DatabaseSync } from 'node:sqlite'
import { setTimeout } from 'node:timers/promises'
import type { ClientOf } from '@heddle/client'
import type custody from './contract.ts'

/** `journal` has no key of its own, so a change that was applied twice would show. */
const TABLES = `
  CREATE TABLE IF NOT EXISTS lots (id TEXT PRIMARY KEY, kilos INTEGER, holder TEXT);
  CREATE TABLE IF NOT EXISTS journal (id TEXT, holder TEXT, caller TEXT, time TEXT);
  CREATE TABLE IF NOT EXISTS progress (one INTEGER PRIMARY KEY, position TEXT, block INTEGER);`

const POLL_INTERVAL_MS = 10

/** Opens the database. Other processes can read it while one follows the ledger. */
export function openMirror(path: string): DatabaseSync {
  const db = new DatabaseSync(path, { timeout: 60_000 })
  db.exec(`PRAGMA journal_mode = WAL; ${TABLES}`)
  return db
}

/** Copies each change of the ledger into the database, until the signal aborts. Only one process may do so at a time. */
export async function follow(db: DatabaseSync, client: ClientOf<typeof custody>, signal: AbortSignal): Promise<void> {
  const after = db.prepare('SELECT position FROM progress').get()?.position as string | undefined
  for await (const { blockNumber, position, changes } of client.changes({ after, startBlock: 0, signal })) {
    // The rows and the position are committed together, so a crash keeps both or neither.
    db.exec('BEGIN IMMEDIATE')
    for (const change of changes) {
      if (change.table !== 'lots') continue
      const { key, value, caller, time } = change
      if (value === undefined) db.prepare('DELETE FROM lots WHERE id = ?').run(key.id)
      else db.prepare('REPLACE INTO lots VALUES (?, ?, ?)').run(value.id, value.kilos, value.holder)
      db.prepare('INSERT INTO journal VALUES (?, ?, ?, ?)').run(key.id, value?.holder ?? null, caller.id, time.toISOString())
    }
    db.prepare('REPLACE INTO progress VALUES (1, ?, ?)').run(position, blockNumber)
    db.exec('COMMIT')
  }
}

/** Resolves when the database has a block, such as that of a transaction whose writes the application wants to read. */
export async function reached(db: DatabaseSync, blockNumber: number, signal: AbortSignal): Promise<void> {
  const query = db.prepare('SELECT 1 FROM progress WHERE block >= ?')
  while (query.get(blockNumber) === undefined) await setTimeout(POLL_INTERVAL_MS, undefined, { signal })
}
