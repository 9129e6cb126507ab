import type { Plugin } from '@heddle/api'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import type { BlockFilesOptions } from './block-file-store.ts'

/** The default block store: indexed append-only files on the node's disk. */
export const fileBlockStore: Plugin<'blockStore', BlockFilesOptions> = {
  name: '@heddle/storage/files',
  provides: 'blockStore',
  api: 1,
  capabilities: { durable: true, checksums: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      segmentBytes: {
        type: 'integer',
        minimum: 4096,
        default: 67108864,
        description: 'Size at which a new block file is started, in bytes.',
      },
      cacheBytes: {
        type: 'integer',
        minimum: 0,
        default: 8388608,
        description: 'Size of the cache of blocks that were read, in bytes.',
      },
      compress: {
        type: 'boolean',
        default: true,
        description: 'Compress full block files with zstd. Release 0.4 cannot read them.',
      },
    },
  },
  create({ environment }, options) {
    const { disk, random, logger } = environment
    const open = async (channel: string, onUnknownEnd?: () => Promise<unknown>) => {
      // Loaded on demand, because it brings in native code.
      const { BlockFileStore } = await import('./block-file-store.ts')
      const deps = {
        disk,
        folder: `${ledgerFolder(channel)}/blocks`,
        random: random.fork(`block files of ${channel}`),
        logger: logger.child({ subsystem: 'ledger', channel }),
      }
      // Compression runs in threads, which would make a network in memory depend on their timing.
      const given = { ...options, compress: options.compress !== false && disk.realPath('') !== undefined }
      return onUnknownEnd === undefined ? BlockFileStore.open(deps, given) : BlockFileStore.openDamaged(deps, given, onUnknownEnd)
    }
    return {
      open: (channel) => open(channel),
      openDamaged: open,
      truncate: async (channel, height) => (await open(channel)).closeAndTruncate(height),
      reindex: (channel) => disk.remove(`${ledgerFolder(channel)}/blocks-index`),
      remove: (channel) => disk.remove(ledgerFolder(channel)),
      close: async () => {},
    }
  },
}
