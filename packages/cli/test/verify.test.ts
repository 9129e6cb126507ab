import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { seededRandom } from '../../api/src/environment/random.ts'
import { silentLogger as logger } from '../../api/src/environment/silent-logger.ts'
import { Block } from '../../api/src/model/block.ts'
import { BlockMetadataIndex } from '../../api/src/model/messages/common.ts'
import { mutate } from '../../sdk/test/fuzz/mutate.ts'
import { Seeded } from '../../sdk/test/fuzz/seeded.ts'
import { BlockFileStore } from '../../storage/src/block-store/block-file-store.ts'
import { fileDisk } from '../../storage/src/disk/file-disk.ts'
import { run as runCommand } from '../src/program.ts'

const VECTORS = fileURLToPath(new URL('../../core/test/vectors/fabric-ledger', import.meta.url))

let files: Uint8Array[]
let folder: string
beforeAll(async () => {
  const names = (await readdir(VECTORS)).filter((name) => name.endsWith('.block')).sort()
  files = await Promise.all(names.map(async (name) => new Uint8Array(await readFile(join(VECTORS, name)))))
  folder = await mkdtemp(join(tmpdir(), 'heddle-verify-'))
})
afterAll(() => rm(folder, { recursive: true }))

/** Runs `heddle verify` in this process. */
async function run(...args: string[]): Promise<{ status: number; out: string; err: string }> {
  const texts = { out: '', err: '' }
  const returned = await runCommand(['verify', ...args], {
    print: (text) => {
      texts.out += text
    },
    json: (value) => {
      texts.out += JSON.stringify(value)
    },
    log: (line) => {
      texts.err += `${line}\n`
    },
  })
  const status = returned || Number(process.exitCode ?? 0)
  process.exitCode = undefined
  return { status, ...texts }
}

describe('heddle verify', () => {
  it('exits with 0 for intact serialized blocks and prints one JSON object on request', async () => {
    const plain = await run(VECTORS)
    expect(plain).toMatchObject({ status: 0, err: '' })
    expect(plain.out).toContain('The ledger is verified.')
    const json = await run(VECTORS, '--json')
    expect(JSON.parse(json.out)).toMatchObject({
      blocks: 52,
      transactions: 425,
      flagsEqual: true,
      commitHashEqual: true,
      firstDifference: null,
    })
  })

  it('exits with 1 and names the location of a missing, duplicate or changed file', async () => {
    const copy = join(folder, 'copy')
    await mkdir(copy)
    for (let i = 0; i < 6; i++) if (i !== 4) await writeFile(join(copy, `000${i}.block`), files[i]!)
    const missing = await run(copy, '--json')
    expect(missing.status).toBe(1)
    expect(JSON.parse(missing.out).firstDifference).toMatchObject({ block: 4, what: 'file', got: 'no such file' })
    await writeFile(join(copy, '0004.block'), files[4]!)
    await writeFile(join(copy, '4.block'), files[4]!)
    expect(JSON.parse((await run(copy, '--json')).out).firstDifference.got).toContain('two files')
    await rm(join(copy, '4.block'))
    expect((await run(copy)).status).toBe(0)
    await writeFile(join(copy, '0002.block'), files[2]!.with(99, files[2]![99]! ^ 1))
    const changed = await run(copy)
    expect(changed.status).toBe(1)
    expect(changed.err).toContain('in block 2')
  })

  it('accepts the file names of `peer channel fetch`, with one channel per folder', async () => {
    const copy = join(folder, 'fetched')
    await mkdir(copy)
    for (let i = 0; i < 12; i++) await writeFile(join(copy, `my_channel-2_${i}.block`), files[i]!)
    await writeFile(join(copy, 'my_channel-2_newest.block'), files[11]!)
    expect(JSON.parse((await run(copy, '--json')).out)).toMatchObject({ verified: true, blocks: 12 })
    await rm(join(copy, 'my_channel-2_7.block'))
    const missing = JSON.parse((await run(copy, '--json')).out)
    expect(missing.firstDifference).toMatchObject({ block: 7, expected: 'block 7 in my_channel-2_7.block', got: 'no such file' })
    await writeFile(join(copy, 'other_0.block'), files[0]!)
    expect(JSON.parse((await run(copy, '--json')).out).error.code).toBe('VERIFY_SEVERAL_LEDGERS')
  })

  it('finds the block files of a node at any depth and detects a changed byte in a frame', async () => {
    const disk = fileDisk(join(folder, 'node'))
    const store = await BlockFileStore.open(
      { disk, folder: 'peer0/channels/ch1/blocks', random: seededRandom(1), logger },
      { segmentBytes: 100_000 },
    )
    await store.appendAll(files.slice(0, 12).map((bytes) => Block.decode(bytes)))
    await store.appendAll(files.slice(12, 20).map((bytes) => Block.decode(bytes)))
    await store.close()
    const report = JSON.parse((await run(join(folder, 'node'), '--json')).out)
    expect(report).toMatchObject({ verified: true, blocks: 20 })

    const blocks = join(folder, 'node/peer0/channels/ch1/blocks')
    const segments = (await readdir(blocks)).filter((name) => name.startsWith('blocks-')).sort()
    expect(segments.length).toBeGreaterThan(1)
    // A running node preallocates space, but only after its last block.
    for (const [segment, verified] of [
      [segments.at(-1)!, true],
      [segments[0]!, false],
    ] as const) {
      const whole = await readFile(join(blocks, segment))
      await writeFile(join(blocks, segment), Buffer.concat([whole, new Uint8Array(5_000)]))
      expect(JSON.parse((await run(join(folder, 'node'), '--json')).out).verified).toBe(verified)
      await writeFile(join(blocks, segment), whole)
    }
    const path = join(blocks, segments[0]!)
    const bytes = await readFile(path)
    for (const at of [5, 20, 40, 60, bytes.length >> 1, bytes.length - 1]) {
      await writeFile(path, bytes.with(at, bytes[at]! ^ 1))
      const changed = await run(join(folder, 'node'), '--json')
      expect([at, changed.status, JSON.parse(changed.out).verified]).toEqual([at, 1, false])
    }
    // The checksum shows only that something changed. The report says what.
    const flags = Buffer.from(Block.decode(files[9]!).metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER))
    const at = bytes.indexOf(flags, bytes.indexOf(files[9]!)) + 7
    await writeFile(path, bytes.with(at, 11))
    const flagged = JSON.parse((await run(join(folder, 'node'), '--json')).out)
    expect(flagged).toMatchObject({ blocks: 20, differences: 1 })
    expect(flagged.firstDifference).toMatchObject({ block: 9, transaction: 7, what: 'flags', got: 'MVCC_READ_CONFLICT' })
    // Changes the checksum itself, which precedes the block.
    const checksum = bytes.indexOf(files[1]!) - 1
    await writeFile(path, bytes.with(checksum, bytes[checksum]! ^ 1))
    const unsound = JSON.parse((await run(join(folder, 'node'), '--json')).out)
    expect(unsound).toMatchObject({
      blocks: 20,
      firstDifference: { block: 1, what: 'file', got: expect.stringContaining('checksum') },
    })
    await writeFile(path, bytes)
    await rm(join(blocks, segments[0]!))
    expect((await run(join(folder, 'node'))).status).toBe(1)
  })

  it('exits with 1 and a clear message for an empty, ambiguous or unreadable folder', async () => {
    const empty = join(folder, 'empty')
    await mkdir(empty)
    expect(await run(empty)).toMatchObject({ status: 1, err: expect.stringContaining('holds no files NNNN.block') })
    expect(await run(join(folder, 'nowhere'))).toMatchObject({ status: 1, err: expect.stringContaining('cannot be read') })
    expect(JSON.parse((await run(empty, '--json')).out)).toMatchObject({ verified: false, error: { code: 'VERIFY_NO_LEDGER' } })
    for (const name of ['one', 'two']) {
      await mkdir(join(folder, 'several', name), { recursive: true })
      await writeFile(join(folder, 'several', name, 'blocks-000000'), '')
    }
    expect((await run(join(folder, 'several'))).err).toContain('several ledgers')
  })

  it('exits with 2 for missing or invalid arguments, and with 0 for --help', async () => {
    expect(await run()).toMatchObject({ status: 2, err: expect.stringContaining('heddle verify --help') })
    expect(await run('a', 'b')).toMatchObject({ status: 2 })
    expect(await run('--nonsense')).toMatchObject({ status: 2 })
    expect(await run('--help')).toMatchObject({ status: 0, out: expect.stringContaining('Usage') })
  })

  it('exits with 2 and no output for invalid usage, and with 1 and a reason if there is no ledger', async () => {
    for (const args of [[], ['a', 'b'], ['--jsn'], ['--json=1', folder]])
      expect(await run(...args)).toMatchObject({ status: 2, out: '' })
    await mkdir(join(folder, 'empty'), { recursive: true })
    await writeFile(join(folder, 'no-folder'), 'x')
    for (const path of ['/nowhere/at/all', join(folder, 'empty'), join(folder, 'no-folder')]) {
      expect(await run(path)).toMatchObject({ status: 1, out: '', err: expect.stringMatching(/^VERIFY_\w+\n./) })
      const { status, out } = await run(path, '--json')
      expect(status).toBe(1)
      expect(JSON.parse(out)).toMatchObject({ verified: false, error: { code: expect.stringMatching(/^VERIFY_/) } })
    }
  })

  it('reports corrupt block files as a difference instead of crashing', async () => {
    const ledger = await mkdtemp(join(folder, 'ledger-'))
    const genesis = await readFile(join(VECTORS, '0000.block'))
    const random = new Seeded(11)
    for (const bytes of [
      Buffer.alloc(0),
      Buffer.alloc(100, 0xff),
      ...Array.from({ length: 60 }, () => mutate(genesis, random, genesis)),
    ]) {
      if (Buffer.compare(bytes, genesis) === 0) continue
      await writeFile(join(ledger, '0000.block'), bytes)
      const { status, out } = await run(ledger, '--json')
      expect(status).toBe(1)
      expect(JSON.parse(out).verified).toBe(false)
    }
  })
})
