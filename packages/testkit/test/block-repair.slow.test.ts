import { cp, mkdtemp, open, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Disk, DiskError, silentLogger, wrapPort } from '@heddle/api/utilities'
import { describe, expect, it, onTestFinished } from 'vitest'
import { seededRandom } from '../../api/src/environment/random.ts'
import { BlockFileStore } from '../../storage/src/block-store/block-file-store.ts'
import { fileDisk } from '../../storage/src/disk/file-disk.ts'
import { longChain } from '../src/block-store-conformance/chain.ts'

const chain = longChain(12, 2, 40)
const copies = chain.map((block) => block.withMetadata({ 0: new Uint8Array(70) }))
const depsOf = (disk: Disk) => ({ disk, folder: 'blocks', random: seededRandom('segments'), logger: silentLogger })

/** LevelDB may compact the index meanwhile, so the copy is repeated until no file of it has come or gone. */
async function copyNode(from: string, to: string): Promise<void> {
  const names = async () => (await readdir(join(from, 'blocks-index'))).join()
  for (let isStable = false; !isStable; ) {
    const before = await names()
    await rm(to, { recursive: true, force: true })
    const isCopied = await cp(from, to, { recursive: true }).then(
      () => true,
      (error) => (error.code === 'ENOENT' ? false : Promise.reject(error)),
    )
    isStable = isCopied && before === (await names())
  }
}

describe.each([false, true])('with compress: %s', (compress) => {
  const options = { segmentBytes: 1500, compress }

  async function written(): Promise<string> {
    const root = await mkdtemp(join(tmpdir(), 'heddle-blocks-'))
    onTestFinished(() => rm(root, { recursive: true }))
    const store = await BlockFileStore.open(depsOf(fileDisk(join(root, 'node'))), options)
    for (const block of chain) await store.append(block)
    // This waits for the compression of the full files.
    await store.replace([chain[0]!])
    await store.close()
    return root
  }

  it('a disk that fills at any step of a replacement loses no block, and the replacement can be repeated', async () => {
    for (let room = 0, isDone = false; !isDone; room++) {
      const disk = fileDisk(join(await written(), 'node'))
      let left = Number.POSITIVE_INFINITY
      const filling = wrapPort(disk, {
        open: (path, how) =>
          how?.create && left-- <= 0 ? Promise.reject(new DiskError('DISK_FULL', 'no space')) : disk.open(path, how),
      })
      const store = await BlockFileStore.open(depsOf(filling), options)
      left = room
      isDone = await store.replace(copies.slice(1, 7)).then(
        () => true,
        (error) => (error.code === 'DISK_FULL' ? false : Promise.reject(error)),
      )
      expect(isDone && room < 2).toBe(false)
      for (const { number, header } of chain) expect((await store.reread(number))!.header).toEqual(header)
      left = Number.POSITIVE_INFINITY
      await store.replace(copies.slice(1, 7))
      for (const copy of copies.slice(1, 7)) expect((await store.reread(copy.number))!.encode()).toEqual(copy.encode())
      await store.close()
    }
  })

  it('a kill at any step of a replacement leaves each block as it was or replaced', async () => {
    const root = await written()
    const disk = fileDisk(join(root, 'node'))
    let images = -1
    const thenCopy =
      <A extends unknown[]>(step: (...args: A) => Promise<void>) =>
      async (...args: A) => {
        await step(...args)
        if (images >= 0) await copyNode(join(root, 'node'), join(root, `${images++}`))
      }
    const watched = wrapPort(disk, { rename: thenCopy(disk.rename.bind(disk)), remove: thenCopy(disk.remove.bind(disk)) })
    const store = await BlockFileStore.open(depsOf(watched), options)
    images = 0
    await store.replace(copies.slice(1, 7))
    const count = images
    images = -1
    await store.close()
    expect(count).toBeGreaterThan(5)
    for (let image = 0; image < count; image++) {
      const reopened = await BlockFileStore.open(depsOf(fileDisk(join(root, `${image}`))), options)
      for (const { number } of chain)
        expect([chain, copies].map((each) => Buffer.from(each[number]!.encode()))).toContainEqual(
          Buffer.from((await reopened.get(number))!.encode()),
        )
      await reopened.close()
    }
  })

  it('a flipped bit anywhere in the head of a file can be repaired', async () => {
    const sound = await written()
    for (let at = 0; at < 48; at++) {
      const root = join(sound, `${at}`)
      await cp(join(sound, 'node'), join(root, 'node'), { recursive: true })
      const path = join(root, 'node/blocks/blocks-000001')
      await using file = await open(path, 'r+')
      await file.write(Uint8Array.of((await readFile(path))[at]! ^ (1 << (at % 8))), 0, 1, at)
      const store = await BlockFileStore.openDamaged(depsOf(fileDisk(join(root, 'node'))), options, async () => {})
      const lost = []
      for (const block of chain) if (!(await store.get(block.number).catch(() => undefined))) lost.push(block)
      if (lost.length > 0) await store.replace(lost)
      expect(store.damage).toBeUndefined()
      await store.close()
      const reopened = await BlockFileStore.open(depsOf(fileDisk(join(root, 'node'))), options)
      for (const { number } of chain) expect((await reopened.get(number))?.number).toBe(number)
      await reopened.close()
    }
  })
})
