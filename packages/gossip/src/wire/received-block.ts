import { Block } from '@heddle/api/ledger'
import { defaultDecodeLimits } from '@heddle/api/model'
import { MIN_BYTES_PER_ELEMENT, SPARE_BLOCK_ELEMENTS, SPARE_BUFFER_BYTES } from '../limits/limits.ts'

/**
 * Decodes a neighbor's block, unless its lists would take many times its size in memory.
 *
 * @throws DecodeError
 */
export function decodeBlock(bytes: Uint8Array): Block {
  const maxElements = SPARE_BLOCK_ELEMENTS + Math.floor(bytes.length / MIN_BYTES_PER_ELEMENT)
  return Block.decode(bytes, { ...defaultDecodeLimits, maxElements: Math.min(maxElements, defaultDecodeLimits.maxElements) })
}

/**
 * Returns a block that retains about as much memory as `sizeOf` reports. A decoded block consists of views of `source`, whose
 * buffer a neighbor can pad at will.
 */
export function withoutPadding(block: Block, source: Uint8Array): Block {
  return source.buffer.byteLength <= 2 * sizeOf(block) + SPARE_BUFFER_BYTES ? block : Block.decode(block.encode())
}

/** Returns the bytes of a block's content. */
export function sizeOf({ header, dataBytes, metadata }: Block): number {
  let bytes = header.previousHash.length + header.dataHash.length + dataBytes
  for (const slot of metadata) bytes += slot.length
  return bytes
}
