import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { seededRandom } from '../../api/src/environment/random.ts'
import { silentLogger } from '../../api/src/environment/silent-logger.ts'
import type { Block } from '../../api/src/model/block.ts'
import type { Disk } from '../../api/src/ports/disk.ts'
import { DiskError } from '../../api/src/ports/disk-errors.ts'
import { BlockFileStore } from '../../storage/src/block-store/block-file-store.ts'
import { fileDisk } from '../../storage/src/disk/file-disk.ts'
import { longChain } from '../src/block-store-conformance/chain.ts'

const chain = longChain(120, 5, 2000)
let root: string
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'heddle-packed-'))
})
afterEach(() => rm(root, { recursive: true }))

const open = (compress = true, disk: Disk = fileDisk(root), logger = silentLogger) =>
  BlockFileStore.open(
    { disk, folder: 'blocks', random: seededRandom('segments'), logger },
    { segmentBytes: 400_000, cacheBytes: 0, compress },
  )
const files = async () =>
  (await readdir(join(root, 'blocks'))).filter((name) => name.startsWith('blocks')).map((name) => join(root, 'blocks', name))
const versions = async () => Promise.all((await files()).map(async (path) => (await readFile(path))[11]))
const packed = () => vi.waitFor(async () => expect((await versions()).join('')).toMatch(/^2{2,}1$/), 60_000)
const hex = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString('hex')

async function expectChain(store: BlockFileStore, blocks: readonly Block[]): Promise<void> {
  expect(store.height).toBe(blocks.length)
  for (const block of blocks) {
    expect(hex((await store.get(block.number))?.encode())).toBe(hex(block.encode()))
    expect(hex(await store.envelope(block.number, 0))).toBe(hex(block.data[0]))
  }
}

async function written(): Promise<void> {
  const store = await open()
  for (const block of chain) {
    await store.append(block)
    // Some of these reads overlap with the replacement of their file.
    await store.get(block.number >> 1)
  }
  await packed()
  await expectChain(store, chain)
  await store.close()
}

it('compresses the full files of an earlier release, and rebuilds its index from them', async () => {
  const plain = await open(false)
  for (const block of chain) await plain.append(block)
  await plain.close()
  const before = await stat((await files())[0]!)
  const store = await open()
  await packed()
  await store.close()
  expect((await stat((await files())[0]!)).size).toBeLessThan(before.size)
  await rm(join(root, 'blocks-index'), { recursive: true })
  const rebuilt = await open()
  await expectChain(rebuilt, chain)
  await rebuilt.close()
})

it('continues a chain that was truncated within a compressed file', async () => {
  await written()
  await (await open()).closeAndTruncate(10)
  const store = await open()
  await store.append(chain[10]!)
  await expectChain(store, chain.slice(0, 11))
  await store.close()
})

it('never returns a wrong block from a damaged file, and loses only a part of it for a damaged piece', async () => {
  await written()
  const [path] = (await files()) as [string]
  const bytes = await readFile(path)
  const lost = async (at: number): Promise<number> => {
    await writeFile(path, bytes.with(at, bytes[at]! ^ 0x10))
    const store = await open()
    let count = 0
    for (const block of chain) {
      const found = await store.get(block.number).catch((error) => void expect(error.code).toBe('LEDGER_BLOCK_CORRUPT'))
      if (found !== undefined) expect(hex(found.encode())).toBe(hex(block.encode()))
      else count++
    }
    await store.close()
    return count
  }
  const [inPiece, inTable] = [await lost(bytes.length >> 1), await lost(bytes.length - 12)]
  expect(inPiece).toBeGreaterThan(0)
  expect(inPiece).toBeLessThan(inTable / 2)
})

it('keeps the original while the disk is full, and compresses it later', async () => {
  const disk = fileDisk(root)
  const openFile = disk.open.bind(disk)
  let isFull = true
  disk.open = async (path, options) => {
    const file = await openFile(path, options)
    if (isFull && path.endsWith('.new')) file.datasync = () => Promise.reject(new DiskError('DISK_FULL', 'no space'))
    return file
  }
  const failed = Promise.withResolvers<void>()
  const store = await open(true, disk, { ...silentLogger, warn: () => failed.resolve() })
  for (const block of chain.slice(0, 60)) await store.append(block)
  await failed.promise
  expect(await versions()).toEqual([1, 1])
  isFull = false
  for (const block of chain.slice(60)) await store.append(block)
  await packed()
  await expectChain(store, chain)
  await store.close()
})
