import { rm } from 'node:fs/promises'
import { join } from 'node:path'

type Release = () => Promise<void>

/** Processes that mend one database at the same time can spoil each other's attempt. */
const MAX_ATTEMPTS = 8

/**
 * Takes a lock that the kernel keeps until its process ends, in whatever way. Node has no call for one, but LevelDB has: it locks the
 * folder of a database, here an empty one.
 *
 * LevelDB refuses a second thread of the holder's process too, but closes the locked file in doing so, which ends the lock against other
 * processes (fcntl(2), record locks). So a second database stands before the one that counts: threads are turned away there.
 *
 * @returns how to release it; undefined when another process or thread has it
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
  // Native code is loaded only by those who use it.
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
      // Nothing is in it: without CURRENT, what a failure of power has damaged is made anew. `destroy` would remove the file LOCK as
      // well, which another process may have locked by then, and a third would lock a new one.
      await rm(join(folder, 'CURRENT'), { force: true }).catch(() => {})
    }
  }
}
