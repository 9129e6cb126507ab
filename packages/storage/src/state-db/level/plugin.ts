import type { Plugin, StateDB } from '@heddle/api'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import type { LevelStateOptions } from './level-state-db.ts'

const bytes = (fallback: number, description: string): object => ({ type: 'integer', minimum: 0, default: fallback, description })

/** World state in LevelDB, in the node's data folder. */
export const levelStateDb: Plugin<'stateDb', LevelStateOptions> = {
  name: '@heddle/storage/level',
  provides: 'stateDb',
  api: 1,
  capabilities: { durable: true, snapshot: true, richQuery: true, checksums: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      cacheBytes: bytes(32 << 20, 'Size of the cache of current values, in bytes.'),
      blockCacheBytes: bytes(16 << 20, "LevelDB's cache of table blocks, in bytes."),
      writeBufferBytes: bytes(16 << 20, "LevelDB's write buffer, in bytes; two are in memory."),
      checkTables: {
        type: 'boolean',
        default: true,
        description:
          'Verify table checksums at startup, at most once a day and after a crash. Takes about two seconds per gigabyte.',
      },
    },
  },
  create({ environment }, options) {
    const { disk } = environment
    const folderOf = (channel: string, suffix = ''): string => `${ledgerFolder(channel)}/state${suffix}`
    async function open(channel: string, folder: string): Promise<StateDB> {
      const path = disk.realPath(folder)
      if (path === undefined) {
        throw new ConfigError(
          'CONFIG_CONTRADICTION',
          "stateDb 'level' needs a data folder, and this network is in memory: use 'memory'",
          { channel },
        )
      }
      await disk.makeFolder(folder)
      // Native code is loaded on demand.
      const { LevelStateDB } = await import('./level-state-db.ts')
      const db = new LevelStateDB(path, options)
      await db.open()
      return db
    }
    return {
      open: (channel) => open(channel, folderOf(channel)),
      async openStaging(channel) {
        await disk.remove(folderOf(channel, '.new'))
        return open(channel, folderOf(channel, '.new'))
      },
      async promoteStaging(channel) {
        const [current, old] = [folderOf(channel), folderOf(channel, '.old')]
        // The old state is renamed before it is removed, so that a crash cannot leave a part of it in use.
        await disk.remove(old)
        if (await disk.exists(current)) await disk.rename(current, old)
        await disk.rename(folderOf(channel, '.new'), current)
        await disk.syncFolder(ledgerFolder(channel))
        await disk.remove(old)
      },
      close: async () => {},
    }
  },
}
