import { Block } from '@heddle/api/ledger'
import { expect, it } from 'vitest'
import { MessageReader } from './message-reader.ts'
import { blockMessage } from './relay.ts'

const MAX_BYTES = 1 << 20
const block = Block.create(7, new Uint8Array(32), [Uint8Array.of(1, 2), Uint8Array.of(3, 4, 5)])
const id = (data: Uint8Array): string => Buffer.from(new MessageReader(MAX_BYTES).id(data)).toString('hex')

it('gives duplicates the same ID, and changes it if any byte differs', () => {
  const message = Buffer.from(blockMessage(block, MAX_BYTES, 'origin', 5))
  expect(id(Buffer.from(message))).toBe(id(message))
  const ids = new Set([id(message)])
  for (let i = 0; i < message.length; i++) {
    const changed = Buffer.from(message)
    changed[i]! ^= 1
    ids.add(id(changed))
  }
  expect(ids.size).toBe(message.length + 1)
})

it('changes the ID when entry boundaries differ, even though the data hash is the same', () => {
  const other = Block.of(block.header, [Uint8Array.of(1, 2, 3), Uint8Array.of(4, 5)], block.metadata)
  expect(other.hasDataHash()).toBe(true)
  expect(id(blockMessage(other, MAX_BYTES, 'origin', 5))).not.toBe(id(blockMessage(block, MAX_BYTES, 'origin', 5)))
})

it('gives an ID to undecodable and non-block messages', () => {
  expect(id(Uint8Array.of(255))).toHaveLength(66)
  expect(id(Uint8Array.of(255))).not.toBe(id(Uint8Array.of(254)))
})

it('decodes a message only once, and also reads one that it has not seen', () => {
  const reader = new MessageReader(MAX_BYTES)
  const data = blockMessage(block, MAX_BYTES, 'origin', 5)
  reader.id(data)
  const { block: read, message } = reader.read(data)
  expect(message.origin).toBe('origin')
  expect(Buffer.from(read!.hash())).toEqual(Buffer.from(block.hash()))
  expect(reader.read(data).block).not.toBe(read)
  expect(() => new MessageReader(4).read(data)).toThrow('a block of')
})
