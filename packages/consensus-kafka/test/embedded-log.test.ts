import { cp, mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Disk,
  type HeddleError,
  noMetrics,
  removeMarkedFile,
  seededRandom,
  silentLogger,
  systemClock,
} from '@heddle/api/utilities'
import type { LogRecord } from '@heddle/consensus-kit'
import { fileDisk, localNodes } from '@heddle/sdk/testing'
import { type FaultyDisk, faultyDisk } from '@heddle/testkit'
import { describe, expect, it } from 'vitest'
import { EmbeddedLog, type EmbeddedLogLimits } from '../src/embedded/embedded-log.ts'
import { embeddedLogs } from '../src/embedded/embedded-logs.ts'

const FOLDER = 'ordered-log/channel'
const START = new Uint8Array(0)
const texts = (...values: string[]): Uint8Array[] => values.map((each) => Buffer.from(each))

const diskOf = (seed: string): FaultyDisk => faultyDisk({ random: seededRandom(seed) })

async function opened(disk: Disk, limits: Partial<EmbeddedLogLimits> = {}): Promise<EmbeddedLog> {
  const log = new EmbeddedLog(disk, FOLDER, { random: seededRandom('log'), logger: silentLogger }, limits)
  await log.open()
  return log
}

/** Returns all durable records. */
async function all(log: EmbeddedLog, after: Uint8Array = START): Promise<string[]> {
  const end = await log.append(texts('end'))
  const abort = new AbortController()
  const read: LogRecord[] = []
  for await (const records of log.read(after, abort.signal)) {
    read.push(...records)
    if (Buffer.compare(read.at(-1)!.position, end) === 0) break
  }
  return read.slice(0, -1).map(({ data }) => Buffer.from(data).toString())
}

const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no error',
    (error: HeddleError) => error.code,
  )

const logFiles = async (disk: Disk): Promise<string[]> => (await disk.list(FOLDER)).filter((name) => name.startsWith('log-'))

describe('a crash', () => {
  it('loses no acknowledged record, wherever unsynced data is torn', async () => {
    for (let seed = 0; seed < 40; seed++) {
      const disk = diskOf(`crash ${seed}`)
      const log = await opened(disk, { fileBytes: 400 })
      const acknowledged: string[] = []
      for (let i = 0; i < 8; i++) {
        await log.append(texts(`record ${i}`, `another ${i}`))
        acknowledged.push(`record ${i}`, `another ${i}`)
      }
      // This append is in flight when the power fails.
      disk.syncGate = new Promise(() => {})
      void log.append(texts('x'.repeat(seed * 40), 'unfinished')).catch(() => {})
      for (let turn = 0; turn < 5; turn++) await Promise.resolve()
      disk.crash()
      disk.syncGate = undefined
      const again = await opened(disk, { fileBytes: 400 })
      expect((await all(again)).slice(0, acknowledged.length)).toEqual(acknowledged)
    }
  })

  it('of the process leaves reserved zeros only in the last file, and they cause no warning', async () => {
    const root = await mkdtemp(join(tmpdir(), 'heddle-log-'))
    const limits = { fileBytes: 400 }
    const expected = Array.from({ length: 9 }, (_, i) => `record ${i}`.repeat(8))
    const log = await opened(fileDisk(join(root, 'alive')), limits)
    for (const text of expected) await log.append(texts(text))
    await cp(join(root, 'alive'), join(root, 'killed'), { recursive: true })
    await log.close()
    const names = (await readdir(join(root, 'killed', FOLDER))).sort()
    expect(names.length).toBeGreaterThan(2)
    const sizes = (which: string) => Promise.all(names.map(async (name) => (await stat(join(root, which, FOLDER, name))).size))
    const [killed, alive] = await Promise.all([sizes('killed'), sizes('alive')])
    expect(killed.slice(0, -1)).toEqual(alive.slice(0, -1))
    expect(killed.at(-1)).toBeGreaterThan(alive.at(-1)!)
    const warned: unknown[] = []
    const logger = { ...silentLogger, warn: (...given: unknown[]) => void warned.push(given) }
    const again = new EmbeddedLog(fileDisk(join(root, 'killed')), FOLDER, { random: seededRandom('log'), logger }, limits)
    await again.open()
    expect([warned, await all(again)]).toEqual([[], expected])
    await again.close()
    await rm(root, { recursive: true })
  })

  it('between creating a file and writing its header leaves a log that opens', async () => {
    const disk = diskOf('header')
    const log = await opened(disk, { fileBytes: 100 })
    await log.append(texts('a'.repeat(200)))
    await log.close()
    const [first] = await logFiles(disk)
    const size = disk.bytes(`${FOLDER}/${first}`).length
    // Empty, zeros, and a partial header followed by zeros: a file can have its full length but only part of its
    // content.
    const torn = new Uint8Array(32)
    torn.set(disk.bytes(`${FOLDER}/${first}`).subarray(0, 8))
    for (const left of [new Uint8Array(0), new Uint8Array(5), new Uint8Array(31), torn]) {
      disk.replace(`${FOLDER}/log-${String(size).padStart(15, '0')}`, left)
      const again = await opened(disk, { fileBytes: 100 })
      expect(await all(again)).toContain('a'.repeat(200))
      await again.close()
      for (const name of (await logFiles(disk)).slice(1)) await removeMarkedFile(disk, `${FOLDER}/${name}`)
    }
  })
})

describe('a file whose directory entry a killed process did not sync', () => {
  it('retains the next process’s acknowledged appends after a power failure', async () => {
    for (let seed = 0; seed < 20; seed++) {
      const disk = diskOf(`folder ${seed}`)
      disk.failNext('syncFolder')
      expect(await codeOf(opened(disk))).toBe('DISK_FAILED')
      const log = await opened(disk)
      await log.append(texts('acknowledged'))
      disk.crash()
      expect(await all(await opened(disk))).toEqual(['acknowledged'])
    }
  })
})

describe('corruption', () => {
  it('of any durable byte is detected at startup or on read, and never returned', async () => {
    const disk = diskOf('rot')
    const log = await opened(disk)
    for (let i = 0; i < 6; i++) await log.append(texts(`record ${i}`))
    await log.close()
    const [name] = await logFiles(disk)
    const path = `${FOLDER}/${name}`
    const whole = disk.bytes(path)
    const expected = ['record 0', 'record 1', 'record 2', 'record 3', 'record 4']
    // After the last frame that a later frame records as durable, corruption is indistinguishable from a torn tail.
    const provenDurable = whole.length - 2 * ((whole.length - 32) / 6)
    for (let offset = 0; offset < provenDurable; offset++) {
      const bytes = whole.slice()
      bytes[offset]! ^= 1 << (offset % 8)
      disk.replace(path, bytes)
      const log = new EmbeddedLog(disk, FOLDER, { random: seededRandom('again'), logger: silentLogger })
      const code = await codeOf(log.open())
      expect(['LOG_CORRUPT', 'KAFKA_LOG_FORMAT_UNKNOWN'], `byte ${offset}`).toContain(code)
    }
    disk.replace(path, whole)
    expect((await all(await opened(disk))).slice(0, 5)).toEqual(expected)
  })

  it('of an earlier file is detected on read', async () => {
    const disk = diskOf('old rot')
    const log = await opened(disk, { fileBytes: 100, tailBytes: 0 })
    for (let i = 0; i < 6; i++) await log.append(texts(`record ${i} ${'.'.repeat(50)}`))
    await log.close()
    const [name] = await logFiles(disk)
    disk.flipBit(`${FOLDER}/${name}`, 80)
    const again = await opened(disk, { fileBytes: 100, tailBytes: 0 })
    expect(await codeOf(all(again))).toBe('LOG_CORRUPT')
  })

  it('in the form of a missing file is detected at startup', async () => {
    const disk = diskOf('missing')
    const log = await opened(disk, { fileBytes: 100 })
    for (let i = 0; i < 6; i++) await log.append(texts(`record ${i} ${'.'.repeat(50)}`))
    await log.close()
    const names = await logFiles(disk)
    expect(names.length).toBeGreaterThan(3)
    await disk.remove(`${FOLDER}/${names[1]}`)
    expect(await codeOf(opened(disk))).toBe('LOG_CORRUPT')
  })

  it('is detected when the log has a different record, or none, at the last block’s position', async () => {
    const disk = diskOf('other log')
    const log = await opened(disk)
    const position = await log.append(texts('a', 'b'))
    await log.append(texts('c'))
    expect(await all(log, position)).toEqual(['c'])
    const other = await opened(diskOf('another'))
    expect(await codeOf(all(other, position).then(() => undefined))).toBe('LOG_CORRUPT')
    await expect(all(other, new Uint8Array(12))).rejects.toThrow(/not the embedded one.*Kafka topic: set the brokers option/)
    const empty = await opened(diskOf('empty'))
    const reading = (async () => {
      for await (const _ of empty.read(position, new AbortController().signal)) throw new Error('expected no records')
    })()
    expect(await codeOf(reading)).toBe('LOG_TRUNCATED')
  })
})

describe('a failing disk', () => {
  it('fails the log permanently when a sync fails', async () => {
    const disk = diskOf('sync')
    const log = await opened(disk)
    await log.append(texts('before'))
    disk.failNext('datasync')
    expect(await codeOf(log.append(texts('lost')))).toBe('LOG_FAILED')
    expect(await codeOf(log.append(texts('after')))).toBe('LOG_FAILED')
    const seen: string[] = []
    const reading = (async () => {
      for await (const records of log.read(START, new AbortController().signal))
        for (const { data } of records) seen.push(Buffer.from(data).toString())
    })()
    expect(await codeOf(reading)).toBe('LOG_FAILED')
    expect(seen).toEqual(['before'])
  })

  it('rejects appends while it is full and accepts them once there is space', async () => {
    const disk = diskOf('full')
    const log = await opened(disk)
    await log.append(texts('before'))
    disk.failNext('append', 'DISK_FULL')
    expect(await codeOf(log.append(texts('no room')))).toBe('LOG_UNAVAILABLE')
    await log.append(texts('after'))
    expect(await all(log)).toEqual(['before', 'after'])
  })
})

describe('a disk that is full when a new file is created', () => {
  for (const operation of ['append', 'syncFolder'] as const) {
    it(`(${operation}) leaks no open file, and the log continues in a valid file once there is space`, async () => {
      const disk = diskOf(operation)
      let open = 0
      const openFile = disk.open.bind(disk)
      disk.open = async (...given) => {
        const file = await openFile(...given)
        const close = file.close.bind(file)
        open++
        file.close = async () => {
          open--
          await close()
        }
        return file
      }
      const log = await opened(disk, { fileBytes: 100, tailBytes: 0 })
      await log.append(texts('a'.repeat(200)))
      for (let i = 0; i < 3; i++) {
        disk.failNext(operation, 'DISK_FULL')
        expect(await codeOf(log.append(texts('no room')))).toBe('LOG_UNAVAILABLE')
      }
      // The current file and its mark
      expect(open).toBe(2)
      await log.append(texts('b'))
      expect(await all(log)).toEqual(['a'.repeat(200), 'b'])
      await log.close()
      expect(await all(await opened(disk))).toEqual(['a'.repeat(200), 'b', 'end'])
    })
  }
})

describe('concurrent appends', () => {
  it('share a sync', async () => {
    const disk = diskOf('group')
    const log = await opened(disk)
    const before = disk.syncs
    await Promise.all(Array.from({ length: 100 }, (_, i) => log.append(texts(`${i}`))))
    expect(disk.syncs - before).toBeLessThanOrEqual(2)
    expect(await all(log)).toEqual(Array.from({ length: 100 }, (_, i) => `${i}`))
  })
})

describe('the orderers of a process', () => {
  const environment = {
    clock: systemClock,
    random: seededRandom('nodes'),
    logger: silentLogger,
    metrics: noMetrics,
    transport: undefined as never,
  }
  const about = (members: readonly string[]) => ({ genesisHash: new Uint8Array(32), largestRecord: 1000, members })

  it('share one log, which stays open until the last of them stops', async () => {
    const disk = diskOf('together')
    const local = localNodes(
      () => ['one', 'two'],
      async () => disk,
    )
    const logs = ['one', 'two'].map((node) => embeddedLogs({ node, environment: { ...environment, disk: diskOf(node) }, local }))
    const open = await Promise.all(
      logs.map(async (each) => {
        await each.start()
        return each.open('channel', about(['one', 'two']))
      }),
    )
    await open[0]!.append(texts('from one'))
    await logs[0]!.stop()
    const position = await open[1]!.append(texts('from two'))
    const seen: string[] = []
    for await (const records of open[1]!.read(START, new AbortController().signal)) {
      seen.push(...records.map(({ data }) => Buffer.from(data).toString()))
      if (Buffer.compare(records.at(-1)!.position, position) === 0) break
    }
    expect(seen).toEqual(['from one', 'from two'])
    // The folder is locked while the log is open.
    expect(await codeOf(disk.lock('ordered-log'))).toBe('DISK_LOCKED')
    await logs[1]!.stop()
    await (await disk.lock('ordered-log')).release()
  })

  it('are rejected when other orderers of the channel run in other processes', async () => {
    const logs = embeddedLogs({ node: 'one', environment: { ...environment, disk: diskOf('alone') } })
    await logs.start()
    expect(await codeOf(logs.open('channel', about(['one', 'two'])))).toBe('KAFKA_LOG_NOT_SHARED')
    await (await logs.open('channel', about(['one']))).start()
    await logs.stop()
  })
})
