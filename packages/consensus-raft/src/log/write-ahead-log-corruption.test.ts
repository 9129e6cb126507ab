import { cp, mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Disk, durableMarkPath, seededRandom, silentLogger } from '@heddle/api/utilities'
import { fileDisk } from '@heddle/sdk/testing'
import { type FaultyDisk, faultyDisk } from '@heddle/testkit'
import { describe, expect, it } from 'vitest'
import { entries, FOLDER, GENESIS, identityOf, openLog } from '../../test/support/log/log.fixture.ts'
import { applyStep, asText, contentsOf, type Models, type Step } from '../../test/support/log/log-model.fixture.ts'

const newDisk = (): FaultyDisk => faultyDisk({ random: seededRandom('disk') })
const SEGMENT = 600

interface Sample {
  readonly files: ReadonlyMap<string, Uint8Array>
  readonly last: string
  /** The durable mark of the last segment. */
  readonly mark: Uint8Array | undefined
  /** The log's state after each step. */
  readonly history: readonly string[]
}

/** Creates a log with several segments. */
async function sample(): Promise<Sample> {
  const disk = newDisk()
  const log = await openLog(disk, { segmentBytes: SEGMENT })
  const steps: Step[] = Array.from({ length: 15 }, (_, i) =>
    i % 6 === 5
      ? { do: 'vote', channel: i % 4 < 2 ? 'a' : 'b' }
      : { do: 'append', channel: i % 2 === 0 ? 'a' : 'b', back: i % 5 === 4 ? 1 : 0, count: 1, bytes: 20 + 7 * i },
  )
  let models: Models = new Map()
  const history = [asText(models)]
  for (const step of steps) {
    const made = applyStep(log, models, step)!
    models = made.models
    history.push(asText(models))
    await made.done
  }
  await log.close()
  const names = (await disk.list(FOLDER)).filter((name) => name.startsWith('log-'))
  const files = new Map(names.map((name) => [`${FOLDER}/${name}`, disk.bytes(`${FOLDER}/${name}`)]))
  expect(names.length).toBeGreaterThan(2)
  const last = `${FOLDER}/${names.at(-1)}`
  return { files, last, mark: disk.bytes(durableMarkPath(last)), history }
}

/** A power failure during a write leaves no mark of it. */
const unmarked = (log: Sample): Sample => ({ ...log, mark: undefined })

/** Opens the sample with one file replaced. Returns the recovered state or the error code. */
async function openWith(
  { files, last, mark }: Sample,
  path: string,
  bytes: Uint8Array,
): Promise<{ state?: string; code?: string }> {
  const disk = newDisk()
  for (const [name, content] of files) disk.replace(name, name === path ? bytes : content)
  if (mark !== undefined) disk.replace(durableMarkPath(last), mark)
  try {
    const log = await openLog(disk, { segmentBytes: SEGMENT })
    const state = contentsOf(log)
    await log.close()
    return { state }
  } catch (error) {
    // A rejected log is evidence and must stay unmodified.
    for (const [name, content] of files) expect(Buffer.compare(disk.bytes(name), name === path ? bytes : content)).toBe(0)
    return { code: (error as { code?: string }).code ?? String(error) }
  }
}

it('a killed process leaves reserved zeros only in the last segment, and they cause no warning', async () => {
  const root = await mkdtemp(join(tmpdir(), 'heddle-raft-'))
  const log = await openLog(fileDisk(join(root, 'alive')), { segmentBytes: SEGMENT })
  await log.create(identityOf('a'))
  for (let index = 1; index <= 30; index++) await log.append('a', { entries: entries(index, index, 1, 100) })
  await cp(join(root, 'alive'), join(root, 'killed'), { recursive: true })
  await log.close()
  const names = (await readdir(join(root, 'killed', FOLDER))).filter((name) => name.startsWith('log-')).sort()
  expect(names.length).toBeGreaterThan(2)
  expect((await stat(join(root, 'killed', FOLDER, names.at(-1)!))).size).toBeGreaterThan(100 * SEGMENT)
  const warned: unknown[] = []
  const logger = { ...silentLogger, warn: (...given: unknown[]) => void warned.push(given) }
  await rm(join(root, 'killed', FOLDER, 'LOCK.heddle'))
  const again = await openLog(fileDisk(join(root, 'killed')), { segmentBytes: SEGMENT, logger })
  expect(warned).toEqual([])
  expect(again.stored('a', GENESIS)?.entries).toEqual(entries(1, 30, 1, 100))
  await again.close()
  await rm(root, { recursive: true })
})

describe('a truncated log', () => {
  it('loses only its tail if the cut is after the last segment’s checkpoint, and is rejected if that was durable', async () => {
    const log = await sample()
    const bytes = log.files.get(log.last)!
    const start = Buffer.from(bytes).readUIntBE(26, 6)
    const found = new Set<string>()
    for (let length = bytes.length - 1; length >= start; length--) {
      expect(await openWith(log, log.last, bytes.slice(0, length))).toEqual({ code: 'RAFT_LOG_CORRUPT' })
      const { state, code } = await openWith(unmarked(log), log.last, bytes.slice(0, length))
      expect(code).toBeUndefined()
      expect(log.history).toContain(state)
      found.add(state!)
    }
    expect(found.size).toBeGreaterThan(1)
  })

  it('is rejected if the cut is in the header or checkpoint, which were durable before the rename', async () => {
    const log = await sample()
    const bytes = log.files.get(log.last)!
    const start = Buffer.from(bytes).readUIntBE(26, 6)
    for (let length = 0; length < start; length++)
      expect(await openWith(log, log.last, bytes.slice(0, length))).toEqual({ code: 'RAFT_LOG_CORRUPT' })
  })

  it('is rejected if the cut is at any byte of an earlier segment', async () => {
    const log = await sample()
    for (const [path, bytes] of log.files) {
      if (path === log.last) continue
      for (let length = 0; length < bytes.length; length++) {
        const { code } = await openWith(log, path, bytes.slice(0, length))
        expect(['RAFT_LOG_CORRUPT', 'RAFT_LOG_LOST']).toContain(code)
      }
    }
  })
})

describe('a log with a corrupt byte', () => {
  it('is rejected wherever the byte is in the durable data', async () => {
    const log = await sample()
    for (const [path, bytes] of log.files) {
      for (let at = 0; at < bytes.length; at++) {
        const damaged = bytes.slice()
        damaged[at]! ^= 1 << (at % 8)
        const { code } = await openWith(log, path, damaged)
        expect(['RAFT_LOG_CORRUPT', 'RAFT_LOG_FORMAT', 'RAFT_LOG_LOST'], `${path} byte ${at}`).toContain(code)
      }
    }
  })

  it('in its final mark is recovered completely', async () => {
    const log = await sample()
    for (let at = 0; at < log.mark!.length; at++) {
      const mark = log.mark!.slice()
      mark[at]! ^= 1 << (at % 8)
      expect(await openWith({ ...log, mark }, log.last, log.files.get(log.last)!)).toEqual({ state: log.history.at(-1) })
    }
  })

  it('is reported to the operator with the file and offset', async () => {
    const log = await sample()
    const disk = newDisk()
    for (const [name, content] of log.files) disk.replace(name, content)
    disk.replace(durableMarkPath(log.last), log.mark!)
    const bytes = log.files.get(log.last)!
    const start = Buffer.from(bytes).readUIntBE(26, 6)
    disk.flipBit(log.last, start + 40)
    await expect(openLog(disk)).rejects.toMatchObject({
      code: 'RAFT_LOG_CORRUPT',
      duty: 'tell-operator',
      data: { path: log.last, offset: start },
    })
  })

  it('in its last write, with no mark after it, is treated as a torn tail', async () => {
    const log = await sample()
    const bytes = log.files.get(log.last)!.slice()
    bytes[bytes.length - 1]! ^= 1
    expect(log.history.slice(0, -1)).toContain((await openWith(unmarked(log), log.last, bytes)).state)
  })

  it('is classified without a long search, whatever the payloads contain', async () => {
    const disk = newDisk()
    const log = await openLog(disk)
    await log.create({ channel: 'a', genesis: new Uint8Array(32), member: 1, incarnation: 1 })
    // The payload looks like the header of a large frame, 100,000 times over.
    const payload = new Uint8Array(Buffer.concat(Array(100_000).fill(Buffer.from('HDLR\0\x10\0\0'))))
    await log.append('a', { entries: [{ index: 1, term: 1, kind: 'normal', payload, membership: undefined }] })
    await log.close()
    const path = `${FOLDER}/${(await disk.list(FOLDER)).at(-1)}`
    await disk.remove(durableMarkPath(path))
    const bytes = disk.bytes(path)
    bytes[bytes.length - 1]! ^= 1
    disk.replace(path, bytes)
    let reads = 0
    const counting: Disk = {
      ...asDisk(disk),
      async open(file, options) {
        const opened = await disk.open(file, options)
        return {
          get size() {
            return opened.size
          },
          append: (chunks) => opened.append(chunks),
          read(offset, length) {
            reads += length
            return opened.read(offset, length)
          },
          truncate: (size) => opened.truncate(size),
          datasync: () => opened.datasync(),
          close: () => opened.close(),
        }
      },
    }
    const again = await openLog(counting)
    expect(again.stored('a', new Uint8Array(32))?.entries).toEqual([])
    expect(reads).toBeLessThan(20 * bytes.length)
    await again.close()
  })
})

const asDisk = (disk: FaultyDisk): Disk => ({
  open: (path, options) => disk.open(path, options),
  exists: (path) => disk.exists(path),
  list: (folder) => disk.list(folder),
  rename: (from, to) => disk.rename(from, to),
  remove: (path) => disk.remove(path),
  makeFolder: (path) => disk.makeFolder(path),
  syncFolder: (path) => disk.syncFolder(path),
  lock: (folder) => disk.lock(folder),
  realPath: () => undefined,
})

it('rejects a log whose newest segment was deleted', async () => {
  const disk = newDisk()
  const log = await openLog(disk, { segmentBytes: 1 })
  await log.create(identityOf('a'))
  for (const term of [1, 2]) await log.append('a', { hardState: { term, vote: 1, commit: 0 }, entries: entries(term, 1, term) })
  await log.close()
  const segments = (await disk.list(FOLDER)).filter((name) => name.startsWith('log-'))
  expect(segments.length).toBeGreaterThan(1)
  await disk.remove(`${FOLDER}/${segments.at(-1)}`)
  await expect(openLog(disk)).rejects.toMatchObject({ code: 'RAFT_LOG_LOST' })
})
