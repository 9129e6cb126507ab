import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { encodeSegmentHeader } from '@heddle/api/internal/files/segment-file'
import { BLOCK_FILE_FORMAT, encodeFrameHeader } from '@heddle/storage/internal/block-store/frame'
import { expect, it, onTestFinished } from 'vitest'
import { LiveFile } from './live-file.ts'

const SALT = 7

async function fileWith(bodies: readonly Buffer[]) {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-live-file-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const frames = bodies.flatMap((body, number) => [encodeFrameHeader([body], number, 0, SALT), body])
  const path = join(folder, 'blocks')
  await writeFile(path, [encodeSegmentHeader(BLOCK_FILE_FORMAT, { base: 0, salt: SALT }), ...frames])
  return path
}

it('keeps the first frame while it scans later ones of any size', async () => {
  const bodies = [100, 700_000, 700_000, 3_000_000, 100].map((length, i) => Buffer.alloc(length, i + 1))
  await using file = await LiveFile.open(await fileWith(bodies))
  expect(await file.intactPart(BLOCK_FILE_FORMAT, 'blocks')).toEqual({
    bytes: file.size,
    base: 0,
    frames: 5,
    firstFrame: bodies[0],
  })
})

it('reads zeros where the file was truncated after it was opened', async () => {
  const path = await fileWith([Buffer.alloc(100, 1)])
  await using file = await LiveFile.open(path)
  await truncate(path, file.size - 2)
  expect([...(await file.read(file.size - 4, 4))]).toEqual([1, 1, 0, 0])
})
