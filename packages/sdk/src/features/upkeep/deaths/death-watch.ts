import { LEDGERS_FOLDER, RUNNING_FILE } from '@heddle/api/internal/files/data-folder'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { BlockAttempts, type BlockAttemptsDeps } from './block-attempts.ts'
import { type DeathRecord, isFatal, readDeaths, writeDeaths } from './death-record.ts'

export const DeathWatchToken = coreToken<DeathWatch>('DeathWatch')

export type DeathWatchDeps = Omit<BlockAttemptsDeps, 'channel' | 'isDeathUnexplained'> & {
  /** False for a peer in memory, whose ledgers die with the process. */
  readonly isPersistent: boolean
}

/** Tells at the start of a peer whether its previous process died, and gives each channel its `BlockAttempts`. */
export class DeathWatch {
  private readonly deps: DeathWatchDeps
  private readonly channels = new Map<string, BlockAttempts>()

  private constructor(deps: DeathWatchDeps) {
    this.deps = deps
  }

  /** Call it with the peer's folder locked, before any channel opens. */
  static async start(deps: DeathWatchDeps): Promise<DeathWatch> {
    const watch = new DeathWatch(deps)
    if (!deps.isPersistent) return watch
    const { disk, logger } = deps.environment
    const hasDied = await disk.exists(RUNNING_FILE)
    const records = new Map<string, DeathRecord | undefined>()
    for (const channel of await disk.list(LEDGERS_FOLDER)) {
      const record = await readDeaths(disk, channel)
      // A clean stop ends a series of deaths, but only the operator ends a halt.
      const isOver = record !== undefined && !hasDied && !isFatal(record)
      if (isOver) await writeDeaths(disk, channel, undefined)
      records.set(channel, isOver ? undefined : record)
    }
    const suspects = [...records].filter(([, record]) => record !== undefined && !isFatal(record))
    for (const [channel, record] of suspects) logger.warn({ channel, ...record }, 'the process died while it committed a block')
    await (await disk.open(RUNNING_FILE, { create: true })).close()
    const isDeathUnexplained = hasDied && suspects.length === 0
    for (const [channel, record] of records)
      watch.channels.set(channel, new BlockAttempts({ ...deps, channel, isDeathUnexplained }, record))
    return watch
  }

  of(channel: string): BlockAttempts {
    return this.channels.get(channel) ?? new BlockAttempts({ ...this.deps, channel, isDeathUnexplained: false }, undefined)
  }

  /** Records a clean stop. Call it after the channels have stopped. */
  async stop(): Promise<void> {
    const { environment, isPersistent } = this.deps
    for (const attempts of this.channels.values()) attempts.withdraw()
    // If the disk has failed, the next start merely takes this stop for a death.
    if (isPersistent) await environment.disk.remove(RUNNING_FILE).catch(() => {})
  }
}
