import assert from 'node:assert/strict'
import { cp, mkdtemp, open, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'vitest'
import { seededRandom } from '../../api/src/environment/random.ts'
import { silentLogger } from '../../api/src/environment/silent-logger.ts'
import { Block } from '../../api/src/model/block.ts'
import type { Disk, DiskFile } from '../../api/src/ports/disk.ts'
import { BlockFileStore, type BlockFilesOptions } from '../../storage/src/block-store/block-file-store.ts'
import { fileDisk } from '../../storage/src/disk/file-disk.ts'
import { memoryDisk } from '../../storage/src/disk/memory-disk.ts'
import { longChain, sampleChain } from '../src/block-store-conformance/chain.ts'
import { type FaultyDisk, faultyDisk } from '../src/disk/faulty-disk.ts'

const FILE = 'blocks/blocks-000000'
const FRAME_HEADER_BYTES = 24
const SEGMENT_HEADER_BYTES = 32

function openStore(disk: Disk, options: BlockFilesOptions = {}): Promise<BlockFileStore> {
  return BlockFileStore.open({ disk, folder: 'blocks', random: seededRandom('segments'), logger: silentLogger }, options)
}

const hasCode =
  (...codes: string[]) =>
  (error: { code?: string }): boolean =>
    codes.includes(error.code ?? '')

/** Returns a disk with a chain whose blocks were synced one at a time, and the end offset of each block. */
async function written(
  length: number,
): Promise<{ disk: FaultyDisk; bytes: Uint8Array; ends: number[]; chain: ReturnType<typeof longChain> }> {
  const disk = faultyDisk({ random: seededRandom('disk') })
  const chain = longChain(length, 2, 40)
  const store = await openStore(disk)
  const ends: number[] = []
  for (const block of chain) {
    await store.append(block)
    ends.push(disk.bytes(FILE).length)
  }
  await store.close()
  return { disk, bytes: disk.bytes(FILE), ends, chain }
}

/** Returns a function that reports whether any file opened from now on is still open. */
function watchFiles(disk: Disk): () => boolean {
  const files = new Set<DiskFile>()
  const open = disk.open.bind(disk)
  disk.open = async (...given) => {
    const file = await open(...given)
    const close = file.close.bind(file)
    file.close = () => {
      files.delete(file)
      return close()
    }
    files.add(file)
    return file
  }
  return () => files.size > 0
}

describe('block files: a killed process', () => {
  it('leaves zeros after the last block without a warning, and none in full files', async () => {
    const [root, copy] = await Promise.all([0, 1].map(() => mkdtemp(join(tmpdir(), 'heddle-blocks-'))))
    const chain = longChain(9, 2, 40)
    const store = await openStore(fileDisk(root!), { segmentBytes: 600 })
    for (const block of chain.slice(0, 8)) await store.append(block)
    // Copy the files as a process that died now would leave them. The index is rebuilt.
    await cp(join(root!, 'blocks'), join(copy!, 'blocks'), { recursive: true })
    await store.close()
    const names = (await readdir(join(copy!, 'blocks'))).sort()
    assert.ok(names.length > 2)
    for (const name of names) {
      const [left, closed] = await Promise.all([copy!, root!].map(async (at) => (await stat(join(at, 'blocks', name))).size))
      assert.equal(left! > closed!, name === names.at(-1), name)
    }
    const warned: unknown[] = []
    const logger = { ...silentLogger, warn: (...given: unknown[]) => void warned.push(given) }
    const again = await BlockFileStore.open({ disk: fileDisk(copy!), folder: 'blocks', random: seededRandom('segments'), logger })
    assert.deepEqual(warned, [])
    assert.equal(again.height, 8)
    await again.append(chain[8]!)
    assert.equal(Buffer.compare((await again.get(7))!.encode(), chain[7]!.encode()), 0)
    await again.close()
    await Promise.all([root!, copy!].map((folder) => rm(folder, { recursive: true })))
  })
})

describe('block files: a full file', () => {
  it('ends at its last block, even if that block exhausted the reserved space before a sync', async () => {
    const [root, copy] = await Promise.all([0, 1].map(() => mkdtemp(join(tmpdir(), 'heddle-blocks-'))))
    // 256 KiB are reserved. The sixth block exceeds them while the fifth is being synced, and the seventh finds the
    // file full.
    const chain: Block[] = []
    for (const size of [25_800, 25_800, 25_800, 25_800, 10, 30_000, 10]) {
      chain.push(
        ...sampleChain([[`a${chain.length}`, `b${chain.length}`]], { size, ...(chain.length > 0 && { after: chain.at(-1)! }) }),
      )
    }
    const store = await openStore(fileDisk(root!), { segmentBytes: 256 << 10 })
    for (const block of chain.slice(0, 4)) await store.append(block)
    await Promise.all(chain.slice(4).map((block) => store.append(block)))
    await cp(join(root!, 'blocks'), join(copy!, 'blocks'), { recursive: true })
    await store.close()
    assert.equal((await readdir(join(copy!, 'blocks'))).filter((name) => name.startsWith('blocks-')).length, 2)
    const again = await openStore(fileDisk(copy!))
    assert.equal(again.height, 7)
    await again.close()
    await Promise.all([root!, copy!].map((folder) => rm(folder, { recursive: true })))
  })
})

describe('block files: damage', () => {
  it('keeps the complete blocks and accepts appends after truncation at any byte', async () => {
    const { bytes, ends, chain } = await written(3)
    for (let cut = 0; cut < bytes.length; cut++) {
      const disk = faultyDisk({ random: seededRandom(cut) })
      disk.replace(FILE, bytes.slice(0, cut))
      const store = await openStore(disk)
      const complete = ends.filter((end) => end <= cut).length
      assert.equal(store.height, complete, `cut at ${cut}`)
      await store.appendAll(chain.slice(complete))
      assert.equal(store.height, 3)
      await store.close()
      const again = await openStore(disk)
      assert.equal(again.height, 3)
      assert.equal(Buffer.compare((await again.get(2))!.encode(), chain[2]!.encode()), 0)
      await again.close()
    }
  })

  it('rejects a flipped bit in a block that is not the last, and names the block', async () => {
    const { bytes, ends } = await written(4)
    for (let at = ends[0]!; at < ends[1]!; at++) {
      const disk = faultyDisk({ random: seededRandom(at) })
      disk.replace(FILE, bytes)
      disk.flipBit(FILE, at, at % 8)
      await assert.rejects(openStore(disk), (error: { code: string; data: { block: number } }) => {
        assert.equal(error.code, 'LEDGER_BLOCK_CORRUPT', `byte ${at}`)
        assert.equal(error.data.block, 1)
        return true
      })
    }
  })

  it('rejects a flipped bit in the header of a block file', async () => {
    const { bytes } = await written(2)
    for (let at = 0; at < SEGMENT_HEADER_BYTES; at++) {
      const disk = faultyDisk({ random: seededRandom(at) })
      disk.replace(FILE, bytes)
      disk.flipBit(FILE, at, at % 8)
      await assert.rejects(openStore(disk), hasCode('LEDGER_BLOCK_CORRUPT'), `byte ${at}`)
    }
  })

  it('leaves no file open when opening fails', async () => {
    const { bytes, ends } = await written(3)
    // Corrupt the format version, and then a block that is not the last.
    for (const damaged of [8, ends[0]! + FRAME_HEADER_BYTES]) {
      const disk = faultyDisk({ random: seededRandom(damaged) })
      disk.replace(FILE, bytes)
      disk.flipBit(FILE, damaged, 0)
      const isOpen = watchFiles(disk)
      await assert.rejects(openStore(disk))
      assert.equal(isOpen(), false, `byte ${damaged}`)
    }
  })

  it('detects a bit flipped while the store is open when the block is read', async () => {
    const disk = faultyDisk({ random: seededRandom('disk') })
    const chain = longChain(3, 2, 40)
    const store = await openStore(disk, { cacheBytes: 0 })
    const ends: number[] = []
    for (const block of chain) {
      await store.append(block)
      ends.push(disk.bytes(FILE).length)
    }
    for (let at = ends[0]!; at < ends[1]!; at++) {
      // A reader does not use the frame's durability field, but the checksum covers it too.
      disk.flipBit(FILE, at, at % 8)
      await assert.rejects(store.get(1), hasCode('LEDGER_BLOCK_CORRUPT'), `byte ${at}`)
      disk.flipBit(FILE, at, at % 8)
    }
    assert.equal((await store.get(1))!.number, 1)
    await store.close()
  })

  it('does not mistake transaction bytes for a block frame', async () => {
    const { bytes, ends } = await written(3)
    // Put the last block's intact frame after a torn one. It shows that block 2 was written, but not that block 1 was
    // durable.
    const frame = bytes.slice(ends[1]!, ends[2]!)
    const disk = faultyDisk({ random: seededRandom(1) })
    const other = bytes.slice(0, ends[0]!)
    // Frames from another store do not match, because the header has a different salt.
    const forged = new Uint8Array([...other, 1, 2, 3, ...frame])
    disk.replace(FILE, forged)
    const store = await openStore(disk).catch((error: { code: string }) => error.code)
    // Here the salt is the same and the frame records two durable blocks, so the missing block 1 is corruption.
    assert.equal(store, 'LEDGER_BLOCK_CORRUPT')
    const { createSegmentBytes } = await foreignSegment()
    disk.replace(FILE, new Uint8Array([...createSegmentBytes, 1, 2, 3, ...frame]))
    const foreign = await openStore(disk)
    assert.equal(foreign.height, 0)
    await foreign.close()
  })

  it('rejects an unknown format and explains what to do', async () => {
    const { disk, bytes } = await written(1)
    const newer = bytes.slice()
    newer[11] = 3
    newer[31]! ^= 1
    disk.replace(FILE, newer)
    await assert.rejects(openStore(disk), hasCode('LEDGER_FORMAT_UNKNOWN'))
  })

  it('detects a missing block file', async () => {
    const disk = faultyDisk({ random: seededRandom(1) })
    const store = await openStore(disk, { segmentBytes: 4096 })
    for (const block of longChain(40, 2, 200)) await store.append(block)
    await store.close()
    await disk.remove('blocks/blocks-000001')
    await assert.rejects(openStore(disk), hasCode('LEDGER_BLOCKS_LOST'))
  })

  it('fails an append on a full disk with a typed error, keeps its blocks and resumes after a restart', async () => {
    const chain = longChain(30, 2, 100)
    const disk = faultyDisk({ random: seededRandom(1), capacity: 6000 })
    const store = await openStore(disk)
    let stored = 0
    await assert.rejects(async () => {
      for (const block of chain) {
        await store.append(block)
        stored++
      }
    }, hasCode('LEDGER_WRITE_FAILED'))
    assert.ok(stored > 3)
    await assert.rejects(store.append(chain[stored]!), hasCode('LEDGER_WRITE_FAILED'))
    assert.equal((await store.get(stored - 1))!.number, stored - 1)
    await store.close()
    const again = await openStore(disk)
    assert.equal(again.height, stored)
    await again.close()
  })

  it('acknowledges nothing after a failed sync', async () => {
    const disk = faultyDisk({ random: seededRandom(1) })
    const store = await openStore(disk)
    const chain = longChain(5)
    await store.append(chain[0]!)
    disk.failNext('datasync', 'DISK_FAILED', FILE)
    const results = await Promise.allSettled(chain.slice(1).map((block) => store.append(block)))
    assert.ok(results.every(({ status }) => status === 'rejected'))
    assert.equal(store.height, 1)
    await store.close()
  })
})

async function foreignSegment(): Promise<{ createSegmentBytes: Uint8Array }> {
  const disk = faultyDisk({ random: seededRandom(2) })
  const store = await BlockFileStore.open({ disk, folder: 'blocks', random: seededRandom('another'), logger: silentLogger })
  await store.append(longChain(1)[0]!)
  await store.close()
  return { createSegmentBytes: disk.bytes(FILE).slice(0, SEGMENT_HEADER_BYTES) }
}

/** Crashes a store with appends in flight, and returns how many blocks were acknowledged and how many survived. */
async function crashRun(seed: number, ignoreSync: boolean): Promise<{ acknowledged: number; left: number | string }> {
  const random = seededRandom(`crash ${seed}`)
  const disk = faultyDisk({ random: random.fork('disk'), ignoreSync })
  const chain = longChain(60, 2, 150)
  let acknowledged = 0
  let height = 0
  for (let round = 0; round < 3; round++) {
    let store: BlockFileStore
    try {
      store = await openStore(disk, { segmentBytes: 4096 })
    } catch (error) {
      return { acknowledged, left: (error as { code: string }).code }
    }
    if (store.height < acknowledged) return { acknowledged, left: store.height }
    height = store.height
    const until = Math.min(chain.length, height + 1 + Math.floor(random.float() * 18))
    const appends = chain.slice(height, until).map((block, i) =>
      // Delay some appends, so that syncs and appends interleave.
      random.float() < 0.3 ? wait(i).then(() => store.append(block)) : store.append(block),
    )
    for (const [i, append] of appends.entries()) {
      append.then(
        () => {
          acknowledged = Math.max(acknowledged, height + i + 1)
        },
        () => {},
      )
    }
    await wait(Math.floor(random.float() * 60))
    disk.crash()
    await Promise.allSettled(appends)
  }
  try {
    const store = await openStore(disk, { segmentBytes: 4096 })
    for (let number = 0; number < store.height; number++) {
      assert.equal(Buffer.compare((await store.get(number))!.encode(), chain[number]!.encode()), 0)
    }
    const left = store.height
    await store.close()
    return { acknowledged, left }
  } catch (error) {
    return { acknowledged, left: (error as { code: string }).code }
  }
}

/** Waits for a number of microtask turns, which is how time passes for the in-memory disk. */
async function wait(turns: number): Promise<void> {
  for (let i = 0; i < turns; i++) await undefined
}

describe('block files: crashes', () => {
  it('keeps acknowledged blocks across every crash and continues the chain', async () => {
    let acknowledged = 0
    for (let seed = 0; seed < 300; seed++) {
      const run = await crashRun(seed, false)
      assert.equal(typeof run.left, 'number', `seed ${seed}: ${run.left}`)
      assert.ok((run.left as number) >= run.acknowledged, `seed ${seed}: ${run.acknowledged} acknowledged, ${run.left} left`)
      acknowledged += run.acknowledged
    }
    assert.ok(acknowledged > 1000, `only ${acknowledged} blocks were acknowledged before the crashes`)
  })

  it('loses acknowledged blocks when syncs are ignored, which validates the test above', async () => {
    let lost = 0
    for (let seed = 0; seed < 60; seed++) {
      const { acknowledged, left } = await crashRun(seed, true)
      if (typeof left === 'string' || left < acknowledged) lost++
    }
    assert.ok(lost > 30, `only ${lost} of 60 runs lost something`)
  })
})

describe('block files with an index in LevelDB', () => {
  async function withRoot(body: (root: string, disk: Disk) => Promise<void>): Promise<void> {
    const root = await mkdtemp(join(tmpdir(), 'heddle-index-'))
    try {
      await body(root, fileDisk(root))
    } finally {
      await rm(root, { recursive: true })
    }
  }

  it('rebuilds a lost index from the files', () =>
    withRoot(async (_root, disk) => {
      const chain = longChain(30)
      const store = await openStore(disk)
      await store.appendAll(chain)
      await store.close()
      await disk.remove('blocks-index')
      const again = await openStore(disk)
      assert.equal(again.height, 30)
      assert.equal((await again.transaction('tx-7-1'))?.blockNumber, 7)
      assert.equal((await again.byHash(chain[9]!.hash()))?.number, 9)
      await again.close()
    }))

  it('rebuilds a damaged index from the files', () =>
    withRoot(async (root, disk) => {
      const store = await openStore(disk)
      await store.appendAll(longChain(30))
      await store.close()
      const file = await open(join(root, 'blocks-index', 'CURRENT'), 'w')
      await file.write('nonsense\n')
      await file.close()
      const again = await openStore(disk)
      assert.equal(again.height, 30)
      assert.equal((await again.transaction('tx-29-0'))?.blockNumber, 29)
      await again.close()
    }))

  it('catches up an index that is behind the files', () =>
    withRoot(async (root, disk) => {
      const chain = longChain(30)
      let store = await openStore(disk)
      await store.appendAll(chain.slice(0, 10))
      await store.close()
      await disk.rename('blocks-index', 'older').catch(() => {})
      const { cp } = await import('node:fs/promises')
      await cp(join(root, 'older'), join(root, 'blocks-index'), { recursive: true })
      store = await openStore(disk)
      await store.appendAll(chain.slice(10))
      await store.close()
      await disk.remove('blocks-index')
      await cp(join(root, 'older'), join(root, 'blocks-index'), { recursive: true })
      store = await openStore(disk)
      assert.equal(store.height, 30)
      assert.equal((await store.transaction('tx-29-0'))?.blockNumber, 29)
      assert.equal((await store.transaction('tx-3-0'))?.blockNumber, 3)
      await store.close()
    }))

  it('rejects files that are behind the index, because acknowledged blocks were lost', () =>
    withRoot(async (_root, disk) => {
      const store = await openStore(disk)
      await store.appendAll(longChain(30))
      await store.close()
      const file = await disk.open('blocks/blocks-000000')
      await file.truncate(file.size - FRAME_HEADER_BYTES - 5)
      await file.close()
      await assert.rejects(openStore(disk), hasCode('LEDGER_BLOCKS_LOST', 'LEDGER_BLOCK_CORRUPT'))
    }))

  it('rejects a flipped bit in the last block', () =>
    withRoot(async (root, disk) => {
      const store = await openStore(disk)
      await store.appendAll(longChain(5))
      await store.close()
      const file = await open(join(root, 'blocks', 'blocks-000000'), 'r+')
      const { size } = await file.stat()
      const byte = Buffer.alloc(1)
      await file.read(byte, 0, 1, size - 20)
      byte[0]! ^= 4
      await file.write(byte, 0, 1, size - 20)
      await file.close()
      await assert.rejects(openStore(disk), hasCode('LEDGER_BLOCK_CORRUPT'))
    }))

  it('rejects a second store on the same folder', () =>
    withRoot(async (_root, disk) => {
      const store = await openStore(disk)
      await assert.rejects(openStore(disk), hasCode('DISK_LOCKED'))
      await store.close()
    }))
})

it('accepts a block that is larger than any message', async () => {
  const disk = memoryDisk()
  const store = await openStore(disk)
  await store.append(Block.create(0, new Uint8Array(0), new Array(101).fill(new Uint8Array(1 << 20))))
  await store.close()
  const again = await openStore(disk)
  assert.equal((await again.get(0))?.data.length, 101)
  await again.close()
})

it('shares one read among concurrent requests for a block', async () => {
  const store = await openStore((await written(3)).disk, { cacheBytes: 0 })
  const [one, other] = await Promise.all([store.get(1), store.get(1)])
  assert.equal(one?.number, 1)
  assert.equal(one, other)
  assert.notEqual(await store.get(1), one)
  await store.close()
})
