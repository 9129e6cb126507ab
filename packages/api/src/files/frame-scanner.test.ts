import { crc32 } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import type { DiskFile } from '../ports/disk.ts'
import { classifyTail, type FrameHeader, type FrameLayout, scanFrames } from './frame-scanner.ts'

const SALT = 7
/** "TEST", length u32, durable u32, crc32 u32. */
const layout: FrameLayout<FrameHeader> = {
  magic: Buffer.from('TEST'),
  headerBytes: 16,
  decodeHeader: (header) => ({ length: header.readUInt32BE(4), durable: header.readUInt32BE(8) }),
  isIntact: (bytes) => bytes.readUInt32BE(12) === checksum(bytes, SALT),
}

const checksum = (bytes: Buffer, salt: number): number => crc32(bytes.subarray(16), crc32(bytes.subarray(0, 12), salt))

function frame(body: string | Buffer, durable = 0, salt = SALT): Buffer {
  const bytes = Buffer.concat([layout.magic, Buffer.alloc(12), Buffer.from(body)])
  bytes.writeUInt32BE(body.length, 4)
  bytes.writeUInt32BE(durable, 8)
  bytes.writeUInt32BE(checksum(bytes, salt), 12)
  return bytes
}

function fileOf(...chunks: Buffer[]): DiskFile {
  const bytes = Buffer.concat(chunks)
  const read = async (offset: number, length: number) => bytes.subarray(offset, offset + length)
  return { size: bytes.length, read } as unknown as DiskFile
}

const garbage = (length: number): Buffer => Buffer.alloc(length, 0xff)

describe('scanFrames', () => {
  it.each([
    ['an incomplete header', frame('c').subarray(0, 15)],
    ['an incomplete body', frame('cc').subarray(0, 17)],
    ['a frame with another salt', frame('c', 0, SALT + 1)],
    ['garbage before an intact frame', Buffer.concat([garbage(1), frame('c')])],
  ])('stops at %s', async (_, tail) => {
    const frames = []
    for await (const { offset, end, body } of scanFrames(fileOf(frame('a'), frame('bb'), tail), layout, 0))
      frames.push([offset, end, Buffer.from(body).toString()])
    expect(frames).toEqual([
      [0, 17, 'a'],
      [17, 35, 'bb'],
    ])
  })
})

describe('classifyTail', () => {
  it.each([
    ['zeros', [Buffer.alloc(100)], 'unwritten'],
    ['equal bytes other than zeros', [garbage(100)], 'torn'],
    ['zeros followed by garbage', [Buffer.alloc(100), garbage(1)], 'torn'],
    ['a later frame from before the bad one was durable', [garbage(20), frame('a', 5)], 'torn'],
    ['a later frame from after the bad one was durable', [garbage(20), frame('a', 5), frame('b', 6)], 'corrupt'],
    ['such a frame with another salt', [garbage(20), frame('b', 6, SALT + 1)], 'torn'],
    ['such a frame inside the body of an intact one', [garbage(20), frame(frame('b', 6), 5)], 'torn'],
  ])('classifies %s', async (_, chunks, expected) => {
    expect(await classifyTail(fileOf(...chunks), layout, 0, 5)).toBe(expected)
  })

  it.each([0, 1, (1 << 20) - 1, 1 << 20, (1 << 20) + 1])('notices a single byte at %i among zeros', async (at) => {
    const bytes = Buffer.alloc((1 << 20) + 2).fill(1, at, at + 1)
    expect(await classifyTail(fileOf(bytes), layout, 0, 0)).toBe('torn')
  })

  it('finds a frame whose magic bytes straddle two read windows', async () => {
    for (let before = 0; before <= 4; before++)
      expect(await classifyTail(fileOf(garbage((1 << 20) - before), frame('a', 1)), layout, 0, 0)).toBe('corrupt')
  })
})
