import type { Tip } from '@heddle/api/ordering-service'
import { ByteReader, ByteWriter } from '@heddle/api/utilities'

/** How far a node is in the protocol's sequence of batches. Some of those have no block, so the chain alone does not tell. */
export interface BatchPosition {
  readonly index: number
  readonly term: number
  /** The number of the last block up to that index. */
  readonly block: number
}

export function writePosition(writer: ByteWriter, { index, term, block }: BatchPosition): ByteWriter {
  return writer.varint(index).varint(term).varint(block)
}

export function readPosition(reader: ByteReader): BatchPosition {
  return { index: reader.varint(), term: reader.varint(), block: reader.varint() }
}

/** Returns the consenter metadata of a position's block. */
export function metadataOf({ index, term }: BatchPosition): Uint8Array {
  return new ByteWriter(16).varint(index).varint(term).done()
}

/** Returns the position of a block's batch. Index and term are 0 if the block does not record them. */
export function positionOf({ number, consenterMetadata }: Tip): BatchPosition {
  if (consenterMetadata.length === 0) return { index: 0, term: 0, block: number }
  const reader = new ByteReader(consenterMetadata)
  return { index: reader.varint(), term: reader.varint(), block: number }
}
