import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'vitest'
import { LevelStateDB } from '../../storage/src/state-db/level/level-state-db.ts'
import { MemoryStateDB } from '../../storage/src/state-db/memory/memory-state-db.ts'
import { type StateDbSubject, stateDbConformance } from '../src/state-db-conformance/suite.ts'

stateDbConformance(
  { describe, it },
  {
    name: 'memory',
    async create() {
      const db = new MemoryStateDB()
      await db.open()
      return { db, dispose: () => db.close() }
    },
  },
)

async function level(cacheBytes: number): Promise<StateDbSubject> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-state-'))
  let db = new LevelStateDB(folder, { cacheBytes })
  await db.open()
  return {
    db,
    reopen: async () => {
      await db.close()
      db = new LevelStateDB(folder, { cacheBytes })
      await db.open()
      return db
    },
    dispose: async () => {
      await db.close()
      await rm(folder, { recursive: true })
    },
  }
}

// conformance.slow.test.ts runs the same rules with the default cache.
stateDbConformance({ describe, it }, { name: 'LevelDB with a tiny cache', create: () => level(2000) })
