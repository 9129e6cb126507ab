import { Reader } from '@heddle/api/internal/model/protobuf/reader'
import { Block } from '@heddle/api/ledger'
import { DecodeError, decoded, defaultDecodeLimits } from '@heddle/api/model'
import type { StoredBlock } from './stored-block.ts'

/**
 * Yields the blocks in a `blockfile_NNNNNN` of a Hyperledger Fabric node. If the file ends in data that is not a block,
 * the last entry has no bytes. In this format (common/ledger/blkstorage), each block consists of its length, number,
 * data hash, previous hash, envelopes and metadata, encoded as untagged varints and byte strings.
 *
 * @param first the expected number of the first block
 */
export function* fabricBlocks(file: Uint8Array, name: string, first: number): Iterable<StoredBlock> {
  const reader = new Reader(file, { ...defaultDecodeLimits, maxBytes: file.length })
  for (let number = first; reader.pos < file.length; number++) {
    const at = reader.pos
    try {
      const bytes = readBlock(reader.byteString()).encode()
      yield { number, place: `${name} at byte ${at}`, bytes }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      yield { number, place: name, bytes: undefined, problem: `bytes from ${at} on that are no block: ${error.message}` }
      return
    }
  }
}

/** Returns the number of the first block in a file, or undefined if it has none. */
export function firstFabricNumber(file: Uint8Array): number | undefined {
  const reader = new Reader(file, { ...defaultDecodeLimits, maxBytes: file.length })
  return decoded(() => readBlock(reader.byteString()).number)
}

function readBlock(content: Uint8Array): Block {
  const reader = new Reader(content)
  const number = reader.varintNumber()
  const dataHash = reader.byteString()
  const previousHash = reader.byteString()
  const data = readList(reader)
  const metadata = readList(reader)
  if (reader.pos < content.length) throw new DecodeError('DECODE_BAD_VALUE', `${content.length - reader.pos} bytes after a block`)
  return Block.of({ number, previousHash, dataHash }, data, metadata)
}

function readList(reader: Reader): Uint8Array[] {
  const list: Uint8Array[] = []
  for (let left = reader.varintNumber(); left > 0; left--) {
    reader.element()
    list.push(reader.byteString())
  }
  return list
}
