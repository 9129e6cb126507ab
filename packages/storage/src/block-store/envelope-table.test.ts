import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { fileDisk } from '@heddle/sdk/testing'
import { expect, it, onTestFinished } from 'vitest'
import { BlockFileStore } from './block-file-store.ts'

it('reads each envelope without the others after a restart, and reports a damaged one', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-envelopes-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const open = () =>
    BlockFileStore.open({ disk: fileDisk(folder), folder: 'blocks', random: seededRandom(1), logger: silentLogger })
  // The lengths at which the size of a varint changes.
  const data = [50, 0, 1, 127, 128, 16_383, 16_384, 2 ** 21].map((length, i) => Buffer.alloc(length, 100 + i))
  const written = await open()
  await written.append(Block.of({ number: 0, previousHash: Buffer.alloc(0), dataHash: Buffer.alloc(32) }, data, []))
  await written.close()

  const store = await open()
  onTestFinished(() => store.close())
  const file = join(folder, 'blocks/blocks-000000')
  const bytes = readFileSync(file)
  bytes[bytes.indexOf(data[0]!)] = 0
  writeFileSync(file, bytes)
  for (let i = 1; i < data.length; i++) expect(data[i]!.equals((await store.envelope(0, i))!)).toBe(true)
  expect(await store.envelope(0, 4, 128)).toHaveLength(128)
  expect(await store.envelope(0, 4, 127)).toBeUndefined()
  await expect(store.envelope(0, 0)).rejects.toMatchObject({ code: 'LEDGER_BLOCK_CORRUPT' })
})
