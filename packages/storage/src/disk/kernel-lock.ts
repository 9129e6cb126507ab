import { rm } from 'node:fs/promises'
import { join } from 'node:path'

type Release = () => Promise<void>

/** Processes that repair the same database concurrently can make each other's attempts fail. */
const MAX_ATTEMPTS = 8

/**
 * Takes a lock that the kernel releases when the process exits, however it exits. Node has no such call, but LevelDB
 * locks a database's folder, so this opens an empty database.
 *
 * LevelDB also rejects a second thread of the holder's process, but in doing so it closes the locked file, which
 * releases the lock for other processes (fcntl(2), record locks). A second "gate" database therefore rejects other
 * threads first.
 *
 * @returns a function that releases the lock, or undefined if another process or thread holds it
 */
export async function takeKernelLock(folder: string): Promise<Release | undefined> {
  const leaveGate = await lockDatabase(join(folder, 'gate'))
  if (leaveGate === undefined) return undefined
  const release = await lockDatabase(folder).catch(async (error: unknown) => {
    await leaveGate()
    throw error
  })
  if (release !== undefined) return () => release().finally(leaveGate)
  await leaveGate()
  return undefined
}

async function lockDatabase(folder: string): Promise<Release | undefined> {
  // Native code is loaded on demand.
  const { ClassicLevel } = await import('classic-level')
  for (let attempt = 1; ; attempt++) {
    const database = new ClassicLevel(folder, { cacheSize: 0, writeBufferSize: 64 << 10 })
    try {
      await database.open()
      return () => database.close()
    } catch (error) {
      const cause = ((error as Error).cause ?? error) as { code?: string }
      if (cause.code === 'LEVEL_LOCKED') return undefined
      if (attempt === MAX_ATTEMPTS) throw cause
      // The database is empty, and removing CURRENT makes LevelDB recreate one that a power failure corrupted.
      // `destroy` would also remove the LOCK file, which another process may have locked by now, and a third process
      // could then lock a new one.
      await rm(join(folder, 'CURRENT'), { force: true }).catch(() => {})
    }
  }
}
