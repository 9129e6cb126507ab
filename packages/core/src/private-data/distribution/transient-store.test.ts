import { sha256 } from '@heddle/api/model'
import type { Disk } from '@heddle/api/utilities'
import { DiskError, manualClock, silentLogger, wrapPort } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { describe, expect, it, vi } from 'vitest'
import { IN_FLIGHT_MS } from './limits.ts'
import { TransientFiles } from './transient-files.ts'
import { TransientStore, type TransientWriteSet } from './transient-store.ts'

const FOLDER = 'ledgers/main/transient'

function writeSet(txId: string, value = `value of ${txId}`, account = 'A'): TransientWriteSet {
  const rwset = new TextEncoder().encode(value)
  return {
    txId,
    namespace: 'cc',
    collection: 'c',
    hash: sha256(rwset),
    rwset,
    account,
    height: 1,
    expiresAtHeight: 9,
    isMember: true,
  }
}

async function open(disk: Disk = memoryDisk(), maxBytes = 1 << 20) {
  const clock = manualClock()
  const files = new TransientFiles(disk, FOLDER, silentLogger)
  const evicted = { count: 0 }
  const store = new TransientStore(files, clock, maxBytes, () => evicted.count++)
  await store.load()
  return { disk, clock, files, store, evicted }
}

async function contents(disk: Disk): Promise<string> {
  const read = async (name: string): Promise<string> => {
    const file = await disk.open(`${FOLDER}/${name}`)
    return Buffer.from(await file.read(0, file.size).finally(() => file.close())).toString('latin1')
  }
  return (await Promise.all((await disk.list(FOLDER)).map(read))).join()
}

const text = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString()

describe('the files', () => {
  it('keep several write sets of one transaction across a restart', async () => {
    const { disk, store, files } = await open()
    const sets = [writeSet('t1', 'one'), writeSet('t1', 'another'), writeSet('t2', '')]
    await Promise.all([...sets, sets[0]!].map((set) => store.put(set)))
    await files.close()
    const reopened = await open(disk)
    expect(sets.map((set) => text(reopened.store.get(set)))).toEqual(['one', 'another', ''])
    expect(reopened.store.bytes).toBe(store.bytes)
  })

  it('keep what precedes a bad sector, and are erased all the same', async () => {
    const { disk, store, files } = await open()
    const sets = [writeSet('t1'), writeSet('t2', 'lost'.repeat(2000))]
    for (const set of sets) await store.put(set)
    await files.close()
    const failing = wrapPort(disk, {
      async open(...args) {
        const file = await disk.open(...args)
        const bad = new DiskError('DISK_FAILED', 'read: EIO', { system: 'EIO' })
        return wrapPort(file, { read: (at, length) => (at + length > 4096 ? Promise.reject(bad) : file.read(at, length)) })
      },
    })
    const reopened = await open(failing)
    expect(sets.map((set) => text(reopened.store.get(set)))).toEqual(['value of t1', undefined])
    await reopened.files.erase()
    expect(await contents(disk)).not.toContain('lost')
  })

  it('lose the bytes of released sets and keep the others, also if a set is released before it is written', async () => {
    const { disk, store, files } = await open()
    await Promise.all(['t1', 't2'].map((txId) => store.put(writeSet(txId))))
    const unwritten = store.put(writeSet('t3'))
    for (const txId of ['t1', 't3']) store.release(txId)
    await unwritten
    expect(await contents(disk)).toContain('value of t1')
    await files.erase()
    expect((await contents(disk)).match(/value of t\d/g)).toEqual(['value of t2'])
    store.release('t2')
    await files.erase()
    expect([await disk.list(FOLDER), store.bytes]).toEqual([[], 0])
  })

  it('survive truncation at any byte, and erase the torn rest', async () => {
    const { disk, store, files } = await open()
    for (const txId of ['t1', 't2']) await store.put(writeSet(txId))
    await files.close()
    const whole = Buffer.from(await contents(disk), 'latin1')
    const endOfFirst = whole.indexOf('value of t1') + 'value of t1'.length
    for (let length = 0; length < whole.length; length++) {
      const torn = memoryDisk()
      await (await torn.open(`${FOLDER}/0`, { create: true })).append([whole.subarray(0, length)])
      await (await torn.open(`${FOLDER}/0.new`, { create: true })).append([whole])
      const reopened = await open(torn)
      expect(reopened.store.transactionIds).toEqual(length < endOfFirst ? [] : ['t1'])
      await reopened.files.erase()
      expect(await contents(torn)).toBe(length < endOfFirst ? '' : whole.subarray(0, endOfFirst).toString('latin1'))
    }
  })

  it('of a later version are rejected', async () => {
    const disk = memoryDisk()
    await (await disk.open(`${FOLDER}/0`, { create: true })).append([Buffer.from('heddle-transient 2\n')])
    await expect(open(disk)).rejects.toMatchObject({ code: 'TRANSIENT_STORE_FORMAT_UNKNOWN' })
  })

  it('do not acknowledge a failed write, and recover with the disk', async () => {
    const disk = memoryDisk()
    const { store } = await open(disk)
    const working = disk.open
    disk.open = () => Promise.reject(new Error('disk full'))
    await expect(store.put(writeSet('t1'))).rejects.toThrow('disk full')
    expect(store.durable(writeSet('t1'))).toBeUndefined()
    disk.open = working
    await store.put(writeSet('t1'))
    expect((await open(disk)).store.transactionIds).toEqual(['t1'])
  })
})

describe('a full store', () => {
  const LIMIT = 20_000
  const large = (txId: string, account: string) => writeSet(txId, txId.padEnd(1_300), account)
  const fill = (store: TransientStore, account: string): number => {
    let count = 0
    const flood = (): void => {
      for (; ; count++) void store.put(large(`${account}${count}`, account))
    }
    expect(flood).toThrow(expect.objectContaining({ code: 'TRANSIENT_STORE_FULL' }))
    expect(store.bytes).toBeLessThanOrEqual(LIMIT)
    return count
  }

  it('refuses the source of a flood, and gives another source an equal share', async () => {
    const { store, evicted } = await open(memoryDisk(), LIMIT)
    expect([fill(store, 'A'), evicted.count]).toEqual([10, 0])
    expect([fill(store, 'B'), evicted.count]).toEqual([5, 5])
    expect(() => store.put(large('more', 'A'))).toThrow()
    expect(store.transactionIds).toEqual(['A5', 'A6', 'A7', 'A8', 'A9', 'B0', 'B1', 'B2', 'B3', 'B4'])
  })

  it("gives up a source's own sets once they are no longer in flight, but not those of a smaller source", async () => {
    const { store, clock } = await open(memoryDisk(), LIMIT)
    await store.put(large('slow', 'B'))
    fill(store, 'A')
    clock.advance(IN_FLIGHT_MS)
    const admitted = Array.from({ length: 20 }, (_, index) => `later${index}`).filter((txId) => {
      try {
        return store.put(large(txId, 'A')) !== undefined
      } catch {
        return false
      }
    })
    expect(store.transactionIds).toEqual(['slow', ...admitted])
    expect(admitted).toHaveLength(9)
  })

  it('evicts nothing for a set that can never fit', async () => {
    const { store, clock } = await open(memoryDisk(), LIMIT)
    await store.put(writeSet('t1'))
    clock.advance(IN_FLIGHT_MS)
    expect(() => store.put(writeSet('t2', 'x'.repeat(LIMIT)))).toThrow()
    expect(store.transactionIds).toEqual(['t1'])
  })
})

describe('a request without a hash', () => {
  const withoutHash = { ...writeSet('t1'), hash: new Uint8Array(0) }

  it('gets the latest set that remains', async () => {
    const { store } = await open()
    await Promise.all(['a', 'b', 'c', 'd'].map((value) => store.put(writeSet('t1', value))))
    const found = ['b', 'd', 'c', 'a'].map((value) => {
      store.drop(writeSet('t1', value))
      return text(store.get(withoutHash))
    })
    expect(found).toEqual(['d', 'c', 'a', undefined])
  })

  it("is not compared with each of the transaction's sets", async () => {
    const { store } = await open()
    await Promise.all(Array.from({ length: 100 }, (_, i) => store.put(writeSet('t1', `${i}`))))
    const visits = vi.spyOn(Map.prototype, 'values')
    const found = store.get({ ...withoutHash, collection: 'other' })
    const count = visits.mock.calls.length
    visits.mockRestore()
    expect([found, count]).toEqual([undefined, 0])
  })
})
