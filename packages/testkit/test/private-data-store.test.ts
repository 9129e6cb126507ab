import type { Disk } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../api/src/environment/random.ts'
import { PrivateFileStore } from '../../storage/src/private-data/private-file-store.ts'
import { faultyDisk } from '../src/disk/faulty-disk.ts'
import { withErrors } from '../src/faults/io-errors.ts'
import { privateDataConformance } from '../src/private-data-conformance/suite.ts'
import { folderContains } from './collect.fixture.ts'

const FOLDER = 'ledgers/c/private'
const FILE = `${FOLDER}/000000000000.private`
const newDisk = (seed = 0) => faultyDisk({ random: seededRandom(seed) })
const open = (disk: Disk) => new PrivateFileStore(disk, FOLDER, seededRandom('salt'))
const sets = (text: string) => [{ txNumber: 1, namespace: 'cc', collection: 'c', rwset: Buffer.from(text.repeat(700)) }]
const letterIn = async (store: PrivateFileStore, block: number) =>
  (await store.get(block)).map(({ rwset }) => String.fromCharCode(rwset[0]!)).join()

privateDataConformance(
  { describe, it },
  {
    name: 'files on a disk that loses unsynced writes',
    async create() {
      const disk = newDisk()
      let isFailing = false
      const failing = withErrors(disk, 'read', () => isFailing)
      let store = open(failing)
      return {
        store,
        async reopen() {
          disk.crash()
          store = open(failing)
          return store
        },
        failReads() {
          isFailing = true
          return () => (isFailing = false)
        },
        contains: (bytes) => folderContains(disk, FOLDER, bytes),
        dispose: () => store.close(),
      }
    },
  },
)

it.each(['put', 'erase'])('a power failure at any step of %s leaves the old or the new write sets', async (call) => {
  const outcomes = new Set<string>()
  for (let steps = 0; steps < 200; steps++) {
    const disk = newDisk(steps)
    const store = open(disk)
    await store.put(1, sets('a'))
    await store.put(2, sets('b'))
    const writing = (call === 'put' ? store.put(1, sets('c')) : store.erase(new Map([[1, sets('c')]]))).catch(() => {})
    for (let i = 0; i < steps; i++) await Promise.resolve()
    disk.crash()
    await writing
    const after = open(disk)
    outcomes.add(`${await letterIn(after, 1)} ${await letterIn(after, 2)}`)
    await after.erase(new Map([[2, []]]))
    expect(await disk.list(FOLDER)).toEqual(['.000000000000.private.durable', '000000000000.private'])
  }
  expect([...outcomes].sort()).toEqual(['a b', 'c b'])
})

it('reports a damaged frame that later frames show to have been durable', async () => {
  const disk = newDisk()
  const store = open(disk)
  for (const block of [1, 2]) await store.put(block, sets('a'))
  await store.close()
  disk.flipBit(FILE, 100)
  await expect(open(disk).get(2)).rejects.toMatchObject({ code: 'PRIVATE_STORE_CORRUPT' })
})

it('rejects a file of another format version', async () => {
  const disk = newDisk()
  const store = open(disk)
  await store.put(1, sets('a'))
  await store.close()
  // The version is the big-endian u32 after the 8-byte magic. It becomes 3.
  disk.flipBit(FILE, 11, 1)
  await expect(open(disk).get(1)).rejects.toMatchObject({ code: 'PRIVATE_STORE_CORRUPT' })
  // A real header of another version has another checksum too.
  disk.flipBit(FILE, 31, 1)
  await expect(open(disk).get(1)).rejects.toMatchObject({ code: 'PRIVATE_STORE_FORMAT_UNKNOWN' })
})

it('accepts no write after a failed sync', async () => {
  const disk = newDisk()
  const store = open(disk)
  await store.put(1, sets('a'))
  disk.failNext('datasync')
  for (const block of [2, 3]) await expect(store.put(block, sets('b'))).rejects.toMatchObject({ code: 'PRIVATE_STORE_FAILED' })
})
