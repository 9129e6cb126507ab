import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { HistoryStore, PrivateDataStore } from '@heddle/core'
import { afterAll } from 'vitest'
import { seededRandom } from '../../api/src/environment/random.ts'
import { silentLogger } from '../../api/src/environment/silent-logger.ts'
import type { BlockStore } from '../../api/src/ports/block-store.ts'
import type { Disk, DiskFile } from '../../api/src/ports/disk.ts'
import type { LogRecord, OrderedLog } from '../../api/src/ports/ordered-log.ts'
import { BlockFileStore } from '../../storage/src/block-store/block-file-store.ts'
import { fileDisk } from '../../storage/src/disk/file-disk.ts'
import { memoryDisk } from '../../storage/src/disk/memory-disk.ts'
import { LevelHistory } from '../../storage/src/history/level-history.ts'
import { PrivateFileStore } from '../../storage/src/private-data/private-file-store.ts'
import { blockStoreConformance } from '../src/block-store-conformance/suite.ts'
import { diskConformance } from '../src/disk-conformance/suite.ts'
import { withErrors } from '../src/faults/io-errors.ts'
import { historyConformance } from '../src/history-conformance/suite.ts'
import { MemoryLogs } from '../src/ordered-log-conformance/memory-log.ts'
import { orderedLogConformance } from '../src/ordered-log-conformance/suite.ts'
import { privateDataConformance } from '../src/private-data-conformance/suite.ts'
import { folderContains, like } from './collect.fixture.ts'
import { testSuiteDetects } from './suite-mutants.fixture.ts'

const root = mkdtempSync(join(tmpdir(), 'heddle-mutants-'))
afterAll(() => rmSync(root, { recursive: true }))

/** Returns a mutation that breaks every file of a disk. */
const files =
  (breakIt: (file: DiskFile, path: string) => DiskFile) =>
  (good: Disk): Disk =>
    like(good, { open: async (path, options) => breakIt(await good.open(path, options), path) })

testSuiteDetects<Disk>(
  'disks',
  (api, broken) =>
    diskConformance(api, { name: 'mutant', create: async () => ({ disk: broken(memoryDisk()), dispose: async () => {} }) }),
  [
    [
      'creates files without the create option',
      /creates a file and its folders/,
      (good) => like(good, { open: (path) => good.open(path, { create: true }) }),
    ],
    [
      'returns the end of an append instead of its offset',
      /appends contiguously and returns/,
      files((file) =>
        like(file, {
          append: async (chunks) => {
            await file.append(chunks)
            return file.size
          },
        }),
      ),
    ],
    [
      'reorders concurrent appends',
      /in call order/,
      files((file) => {
        const waiting: (readonly Uint8Array[])[] = []
        return like(file, {
          append: async (chunks) => {
            waiting.push(chunks)
            await Promise.resolve()
            return file.append(waiting.pop()!)
          },
        })
      }),
    ],
    [
      'drops all chunks after the first thousand',
      /writes an append of thousands/,
      files((file) => like(file, { append: (chunks) => file.append(chunks.slice(0, 1024)) })),
    ],
    [
      'returns a short read',
      /rejects a read past/,
      files((file) => like(file, { read: (at, length) => file.read(at, Math.max(0, Math.min(length, file.size - at))) })),
    ],
    ['truncates nothing', /truncates a file and appends/, files((file) => like(file, { truncate: async () => {} }))],
    [
      'keeps reserved space when a file is truncated to its size',
      /releases reserved space when the file/,
      // An in-memory disk reserves nothing.
      () =>
        files((file) => like(file, { truncate: async (size) => (size < file.size ? file.truncate(size) : undefined) }))(
          fileDisk(mkdtempSync(join(root, 'disk-'))),
        ),
    ],
    [
      'empties a file when it is reopened',
      /keeps synced data when the file/,
      files((file) => {
        void file.truncate(0)
        return file
      }),
    ],
    ['never closes a file', /rejects calls on a closed/, files((file) => like(file, { close: async () => {} }))],
    [
      'lists in any order',
      /lists the names in a folder/,
      (good) => like(good, { list: async (folder) => (await good.list(folder)).reverse() }),
    ],
    [
      'does not rename over an existing file',
      /rename replaces the target/,
      (good) => like(good, { rename: async (from, to) => ((await good.exists(to)) ? undefined : good.rename(from, to)) }),
    ],
    [
      'never removes folders',
      /rename replaces the target/,
      (good) => like(good, { remove: async (path) => (path.includes('/') ? good.remove(path) : undefined) }),
    ],
    [
      'grants every lock',
      /locks a folder exclusively/,
      (good) => like(good, { lock: async () => ({ release: async () => {} }) }),
    ],
    [
      'resolves a later sync before an earlier one',
      /resolves concurrent syncs in order/,
      files((file) => {
        const delays = [20, 15, 10, 5]
        return like(file, { datasync: () => new Promise((resolve) => setTimeout(resolve, delays.shift())) })
      }),
    ],
  ],
)

testSuiteDetects<BlockStore>(
  'block stores',
  (api, broken) =>
    blockStoreConformance(api, {
      name: 'mutant',
      create: async () => {
        const location = { disk: memoryDisk(), folder: 'blocks', random: seededRandom('blocks'), logger: silentLogger }
        let store = await BlockFileStore.open(location, {})
        return {
          store: broken(store),
          reopen: async () => {
            await store.close()
            store = await BlockFileStore.open(location, {})
            return broken(store)
          },
          dispose: () => store.close(),
        }
      },
    }),
  [
    ['starts at height 1', /a new store is empty/, (good) => like(good, { height: 1 })],
    [
      'loses metadata',
      /byte for byte/,
      (good) =>
        like(good, {
          get: async (number) => (await good.get(number))?.withMetadata({ 0: new Uint8Array(0), 1: Uint8Array.of(1) }),
        }),
    ],
    ['returns the wrong block for a hash', /finds a block by its header/, (good) => like(good, { byHash: () => good.get(0) })],
    [
      'returns the wrong position of a transaction',
      /finds a transaction by ID/,
      (good) =>
        like(good, {
          transaction: async (txId) => {
            const found = await good.transaction(txId)
            return found && { ...found, txNumber: 0 }
          },
        }),
    ],
    [
      'indexes the last occurrence of an ID',
      /indexes the first occurrence/,
      (good) => {
        const last = new Map<string, { blockNumber: number; txNumber: number; code: number }>()
        return like(good, {
          append: async (block) => {
            await good.append(block)
            block.data.forEach((_, txNumber) => {
              last.set(block.envelope(txNumber).txId, { blockNumber: block.number, txNumber, code: 0 })
            })
          },
          transaction: async (txId) => last.get(txId),
        })
      },
    ],
    ['knows every transaction', /knownTransactions/, (good) => like(good, { knownTransactions: async (ids) => new Set(ids) })],
    [
      'throws on a malformed envelope',
      /malformed envelopes/,
      (good) =>
        like(good, {
          appendAll: async (blocks) => {
            for (const block of blocks)
              for (const i of block.data.keys()) if (block.envelope(i).txId === '') throw new Error('no id')
            await good.appendAll(blocks)
          },
        }),
    ],
    [
      'ignores an out-of-order block',
      /rejects an out-of-order block/,
      (good) =>
        like(good, {
          append: async (block) => {
            if (block.number === good.height) await good.append(block)
          },
        }),
    ],
    [
      'resolves before the block is visible',
      /accepts pipelined appends and resolves/,
      (good) =>
        like(good, {
          append: async (block) => {
            good.append(block).catch(() => {})
          },
        }),
    ],
    [
      'reads past the initial height',
      /read yields a range/,
      (good) => like(good, { read: (from, to) => good.read(from, to === undefined ? undefined : to + 1) }),
    ],
    [
      'rejects a large block',
      /a large block/,
      (good) => like(good, { appendAll: (blocks) => good.appendAll(blocks.slice(0, 1)) }),
    ],
    ['has the wrong last hash after a restart', /keeps the chain across/, (good) => like(good, { lastHash: new Uint8Array(32) })],
    ['is never closed', /rejects calls after close/, (good) => like(good, { close: async () => {} })],
  ],
)

const logs =
  (breakIt: (log: OrderedLog) => OrderedLog) =>
  (good: MemoryLogs): MemoryLogs =>
    like(good, {
      provider: () => {
        const provider = good.provider()
        return like(provider, { open: async (channel, about) => breakIt(await provider.open(channel, about)) })
      },
    })
/** Returns a mutation of the records that a reader receives. */
const reading = (change: (records: readonly LogRecord[]) => readonly LogRecord[]) =>
  logs((log) =>
    like(log, {
      async *read(after, signal) {
        for await (const records of log.read(after, signal)) yield change(records)
      },
    }),
  )

testSuiteDetects<MemoryLogs>(
  'ordered logs',
  (api, broken) =>
    orderedLogConformance(api, {
      name: 'mutant',
      create: async () => {
        const made = broken(new MemoryLogs(seededRandom('mutant')))
        return { provider: made.provider(), another: async () => made.provider(), dispose: async () => {} }
      },
      largest: 4096,
      skips: [{ test: 'keeps records across a restart and accepts further appends', reason: 'it lives in memory' }],
    }),
  [
    ['reads backwards', /reads records in the order/, reading((records) => [...records].reverse())],
    [
      'returns the position of the first record',
      /the position of the last record/,
      logs((log) =>
        like(log, {
          append: async (records) => {
            const first = await log.append(records.slice(0, 1))
            if (records.length > 1) await log.append(records.slice(1))
            return first
          },
        }),
      ),
    ],
    [
      'returns a position without a record',
      /the position of the last record/,
      logs((log) => like(log, { append: async (records) => (await log.append(records)).map(() => 0) })),
    ],
    [
      'always reads from the beginning',
      /reads only the records/,
      logs((log) => like(log, { read: (_after, signal) => log.read(new Uint8Array(0), signal) })),
    ],
    [
      'has one log for all channels',
      /keeps channels separate/,
      (good) =>
        like(good, {
          provider: () => {
            const provider = good.provider()
            return like(provider, {
              open: (_channel, about) => provider.open('one', { ...about, genesisHash: new Uint8Array(32) }),
            })
          },
        }),
    ],
    [
      'reorders the records of one append',
      /preserves the order within/,
      logs((log) => like(log, { append: (records) => log.append([...records].reverse()) })),
    ],
    [
      'truncates records',
      /stores arbitrary bytes up/,
      reading((records) => records.map(({ position, data }) => ({ position, data: data.slice(0, 1000) }))),
    ],
    [
      'occasionally loses a record',
      /reads records in the order|reads only the records/,
      reading((records) => records.filter((_, i) => i % 3 !== 1)),
    ],
  ],
)

testSuiteDetects<PrivateDataStore>(
  'private data stores',
  (api, broken) =>
    privateDataConformance(api, {
      name: 'mutant',
      async create() {
        let isFailing = false
        const disk = memoryDisk()
        const reopen = async () =>
          broken(
            new PrivateFileStore(
              withErrors(disk, 'read', () => isFailing),
              'private',
              seededRandom('salt'),
            ),
          )
        const failReads = () => {
          isFailing = true
          return () => (isFailing = false)
        }
        const contains = (bytes: Uint8Array) => folderContains(disk, 'private', bytes)
        return { store: await reopen(), reopen, failReads, contains, dispose: async () => {} }
      },
    }),
  [
    [
      'takes a file that it cannot read for an absent one',
      /a read that fails/,
      (good) =>
        like(good, {
          get: (block) => good.get(block).catch((error) => (error.code === 'DISK_FAILED' ? [] : Promise.reject(error))),
        }),
    ],
  ],
)

testSuiteDetects<HistoryStore>(
  'history stores',
  (api, broken) =>
    historyConformance(api, {
      name: 'mutant',
      async create() {
        const folder = mkdtempSync(join(root, 'history-'))
        const reopen = async () => broken(await LevelHistory.open(folder))
        return { store: await reopen(), reopen }
      },
    }),
  [
    [
      'takes any error for an empty history',
      /a read that fails/,
      (good) => like(good, { writes: (...args) => Promise.resolve(good.writes(...args)).catch(() => []) }),
    ],
  ],
)
