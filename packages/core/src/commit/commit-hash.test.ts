import { finish } from '@heddle/api/internal/model/steps'
import { utf8Bytes } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { UpdateBatch } from '../validate/update-batch.ts'
import { commitHash, commitHashMetadata, commitHashOf, updateBytes } from './commit-hash.ts'

const encoded = (updates: UpdateBatch): Uint8Array => new Uint8Array(Buffer.concat(finish(updateBytes(updates))))
const at = (blockNumber: number, txNumber: number) => ({ blockNumber, txNumber })
const text = utf8Bytes

function batch(
  ...entries: [namespace: string, key: string, value: string | undefined, block: number, tx: number][]
): UpdateBatch {
  const updates = new UpdateBatch()
  for (const [namespace, key, value, block, tx] of entries)
    updates.set(namespace, key, value === undefined ? undefined : text(value), undefined, at(block, tx))
  return updates
}

/** Encodes a protobuf field as tag, length and content. */
const field = (tag: number, content: Uint8Array | string): Uint8Array => {
  const bytes = typeof content === 'string' ? text(content) : content
  return Buffer.concat([
    Uint8Array.of(tag, ...(bytes.length < 0x80 ? [bytes.length] : [bytes.length | 0x80, bytes.length >> 7])),
    bytes,
  ])
}
const entry = (...fields: Uint8Array[]): Uint8Array => field(0x0a, Buffer.concat(fields))
const version = (...bytes: number[]): Uint8Array => field(0x32, Uint8Array.of(...bytes))

describe('updateBytes', () => {
  it('lists namespace and collection only in their first entry, in byte order', () => {
    const updates = batch(['b', 'k', 'v', 1, 0], ['a\u0000col', '6b', 'h', 1, 2], ['a', 'y', 'v', 1, 1], ['a', 'x', 'v', 1, 0])
    const expected = [
      entry(field(0x0a, 'a'), field(0x1a, 'x'), field(0x2a, 'v'), version(1, 1, 0)),
      entry(field(0x1a, 'y'), field(0x2a, 'v'), version(1, 1, 1, 1)),
      entry(field(0x12, 'col'), field(0x1a, 'k'), field(0x2a, 'h'), version(1, 1, 1, 2)),
      entry(field(0x0a, 'b'), field(0x1a, 'k'), field(0x2a, 'v'), version(1, 1, 0)),
    ]
    expect(Buffer.from(encoded(updates))).toEqual(Buffer.concat(expected))
  })

  it('writes the namespace with the first collection when there are no public writes', () => {
    const expected = entry(field(0x0a, 'a'), field(0x12, 'col'), field(0x1a, 'k'), field(0x2a, 'h'), version(1, 1, 0))
    expect(Buffer.from(encoded(batch(['a\u0000col', '6b', 'h', 1, 0])))).toEqual(expected)
  })

  it('encodes large values like small ones, without copying them', () => {
    const values = [2000, 1, 1024, 1025, 9000].map((length, i) => `${i}`.repeat(length))
    const updates = batch(...values.map((value, i): Parameters<typeof batch>[0] => ['a', `${i}`, value, 1, 0]))
    const expected = values.map((value, i) =>
      entry(i === 0 ? field(0x0a, 'a') : text(''), field(0x1a, `${i}`), field(0x2a, value), version(1, 1, 0)),
    )
    expect(Buffer.from(encoded(updates))).toEqual(Buffer.concat(expected))
    expect(finish(updateBytes(updates))).toContain(updates.get('a', '4')!.value)
  })

  it('marks deletions and omits their value', () => {
    const expected = entry(field(0x0a, 'a'), field(0x1a, 'k'), Uint8Array.of(0x20, 1), version(1, 5, 0))
    expect(Buffer.from(encoded(batch(['a', 'k', undefined, 5, 0])))).toEqual(expected)
  })

  it('encodes versions in the fewest bytes', () => {
    const expected = entry(field(0x0a, 'a'), field(0x1a, 'k'), field(0x2a, 'v'), version(3, 0x01, 0x00, 0x00, 2, 0x01, 0x2c))
    expect(Buffer.from(encoded(batch(['a', 'k', 'v', 65_536, 300])))).toEqual(expected)
  })

  it('excludes the channel configuration and key metadata', () => {
    const updates = batch(['', 'CHANNEL_CONFIG_ENV_BYTES', 'config', 1, 0])
    expect(encoded(updates)).toEqual(new Uint8Array(0))
    const plain = batch(['a', 'k', 'v', 1, 0])
    const withMetadata = new UpdateBatch()
    withMetadata.set('a', 'k', text('v'), text('metadata'), at(1, 0))
    expect(encoded(withMetadata)).toEqual(encoded(plain))
  })
})

describe('the commit hash', () => {
  it('covers the number of flags, the flags, the updates and the previous hash', () => {
    const updates = batch(['a', 'k', 'v', 2, 0])
    const flags = new Uint8Array(200).fill(11)
    const previous = sha256(text('block 1'))
    expect(commitHash(flags, updates, previous)).toEqual(sha256(Uint8Array.of(0xc8, 0x01), flags, encoded(updates), previous))
    expect(commitHash(Uint8Array.of(0), updates, new Uint8Array(0))).toEqual(sha256(Uint8Array.of(1, 0), encoded(updates)))
  })

  it('depends on the flags, but not on the order of the updates', () => {
    const one = batch(['a', 'k', 'v', 1, 0], ['a', 'l', 'w', 1, 1])
    const other = batch(['a', 'l', 'w', 1, 1], ['a', 'k', 'v', 1, 0])
    const none = new Uint8Array(0)
    expect(commitHash(Uint8Array.of(0, 0), one, none)).toEqual(commitHash(Uint8Array.of(0, 0), other, none))
    expect(commitHash(Uint8Array.of(0, 11), one, none)).not.toEqual(commitHash(Uint8Array.of(0, 0), one, none))
  })

  it('round-trips through a metadata slot', () => {
    const hash = sha256(text('x'))
    expect(commitHashOf(commitHashMetadata(hash))).toEqual(hash)
    expect(commitHashOf(new Uint8Array(0))).toEqual(new Uint8Array(0))
  })
})
