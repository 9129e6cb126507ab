import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Block } from '@heddle/api/ledger'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openLedgerFolder } from './ledger-folder.ts'
import type { StoredBlock } from './stored-block.ts'

const VECTORS = fileURLToPath(new URL('../../../../core/test/vectors/fabric-ledger', import.meta.url))
/** The location of a channel's blocks in a Fabric peer's data folder. */
const CHAIN = 'ledgersData/chains/chains/ch1'

let serialized: readonly Uint8Array[]
let folder: string
beforeAll(async () => {
  const names = (await readdir(VECTORS)).filter((name) => name.endsWith('.block')).sort()
  serialized = await Promise.all(names.map(async (name) => new Uint8Array(await readFile(join(VECTORS, name)))))
  folder = await mkdtemp(join(tmpdir(), 'verify-'))
  await mkdir(join(folder, CHAIN), { recursive: true })
})
afterAll(() => rm(folder, { recursive: true }))

function varint(value: number): Buffer {
  return value < 0x80 ? Buffer.of(value) : Buffer.concat([Buffer.of((value & 0x7f) | 0x80), varint(value >>> 7)])
}
const sized = (bytes: Uint8Array): Buffer => Buffer.concat([varint(bytes.length), bytes])
const listed = (items: readonly Uint8Array[]): Buffer => Buffer.concat([varint(items.length), ...items.map(sized)])

/** Serializes a block as Fabric does (common/ledger/blkstorage/block_serialization.go). */
function record(bytes: Uint8Array): Buffer {
  const { header, data, metadata } = Block.decode(bytes)
  const parts = [varint(header.number), sized(header.dataHash), sized(header.previousHash), listed(data), listed(metadata)]
  return sized(Buffer.concat(parts))
}

const write = (index: number, bytes: Uint8Array): Promise<void> =>
  writeFile(join(folder, CHAIN, `blockfile_${String(index).padStart(6, '0')}`), bytes)

async function stored(): Promise<StoredBlock[]> {
  const blocks: StoredBlock[] = []
  for await (const block of await openLedgerFolder(folder)) blocks.push(block)
  return blocks
}

it('reads the blocks of a Fabric peer byte for byte', async () => {
  await write(0, Buffer.concat(serialized.slice(0, 30).map(record)))
  await write(1, Buffer.concat(serialized.slice(30).map(record)))
  const blocks = await stored()
  expect(blocks.map(({ number }) => number)).toEqual(serialized.map((_, i) => i))
  for (const { number, bytes } of blocks) expect(Buffer.compare(bytes!, serialized[number]!)).toBe(0)
})

it('reports a truncated block and foreign data', async () => {
  const good = Buffer.concat(serialized.slice(0, 3).map(record))
  for (const rest of [record(serialized[3]!).subarray(0, 99), sized(Buffer.of(3, 1, 7, 0, 0, 0, 0)), Buffer.alloc(20, 0xff)]) {
    await write(0, Buffer.concat([good, rest]))
    const blocks = await stored()
    expect(blocks.at(-1)).toMatchObject({
      number: 3,
      bytes: undefined,
      problem: expect.stringContaining(`from ${good.length} on`),
    })
  }
})

it('rejects the ledger of a peer that joined from a snapshot', async () => {
  const joined = join(folder, 'joined', CHAIN)
  await mkdir(joined, { recursive: true })
  await writeFile(join(joined, 'blockfile_000000'), record(serialized[9]!))
  await writeFile(join(joined, 'bootstrappingSnapshot.info'), '')
  await expect(openLedgerFolder(join(folder, 'joined'))).rejects.toMatchObject({ code: 'VERIFY_BEGINS_AT_SNAPSHOT' })
})
