import { blockHeaderBytes } from './block-header.ts'
import { joinBytes } from './byte-slab.ts'
import { equalBytes } from './bytes.ts'
import { EnvelopeView } from './envelope-view.ts'
import { BlockHeader as BlockHeaderMessage, BlockMessage } from './messages/common.ts'
import { DecodeError } from './protobuf/errors.ts'
import type { DecodeLimits } from './protobuf/limits.ts'
import { plainBytes } from './protobuf/reader.ts'
import { varintSize } from './protobuf/varint.ts'
import { Writer } from './protobuf/writer.ts'
import { sha256, sha256OfList } from './sha256.ts'

/** The header of a block, which the block hash covers. */
export interface BlockHeaderFields {
  readonly number: number
  readonly previousHash: Uint8Array
  readonly dataHash: Uint8Array
}

const METADATA_SLOTS = 5
const NONE = new Uint8Array(0)

/** The cached values that blocks with the same header and data share, whatever their metadata. */
interface Memo {
  headerBytes?: Uint8Array
  hash?: Uint8Array
  hasDataHash?: boolean
  dataBytes?: number
  /** The serialized header and data. */
  front?: Uint8Array | undefined
  readonly envelopes: (EnvelopeView | undefined)[]
}

/**
 * A block of the chain. It is immutable, so the nodes of one process can share it. `withMetadata` returns a modified
 * copy that shares the header, data, hashes and decoded envelopes.
 */
export class Block {
  readonly header: BlockHeaderFields
  /** The serialized envelopes. */
  readonly data: readonly Uint8Array[]
  /** The metadata by BlockMetadataIndex. Blocks from `create` have five slots; others may have fewer. */
  readonly metadata: readonly Uint8Array[]
  private readonly memo: Memo
  private encoded: Uint8Array | undefined
  private readonly computed: { readonly compute: (block: Block) => unknown; readonly result: unknown }[] = []

  private constructor(header: BlockHeaderFields, data: readonly Uint8Array[], metadata: readonly Uint8Array[], memo: Memo) {
    this.header = header
    this.data = data
    this.metadata = metadata
    this.memo = memo
  }

  /**
   * Creates a block of envelopes with empty metadata.
   *
   * @param views the decoded envelopes by index, if the caller has them
   */
  static create(
    number: number,
    previousHash: Uint8Array,
    data: readonly Uint8Array[],
    views: readonly (EnvelopeView | undefined)[] = [],
  ): Block {
    const metadata = new Array<Uint8Array>(METADATA_SLOTS).fill(NONE)
    const header = { number, previousHash, dataHash: blockDataHash(data) }
    return new Block(header, data, metadata, { envelopes: [...views], hasDataHash: true })
  }

  /** Creates a block from existing fields without checking them. */
  static of(header: BlockHeaderFields, data: readonly Uint8Array[], metadata: readonly Uint8Array[]): Block {
    return new Block(header, data, metadata, { envelopes: [] })
  }

  /**
   * Decodes a serialized common.Block. The envelopes are views of `bytes`. The data hash is not verified; see
   * `hasDataHash`.
   *
   * @throws DecodeError if the bytes are malformed, there is no header, or the block number exceeds 2^53 - 1
   */
  static decode(bytes: Uint8Array, limits?: DecodeLimits): Block {
    const { header, data, metadata } = BlockMessage.decode(bytes, limits)
    if (header === undefined) throw new DecodeError('DECODE_BAD_VALUE', 'block without a header')
    const { number, previousHash, dataHash } = header
    if (typeof number !== 'number') throw new DecodeError('DECODE_BAD_VALUE', `block number ${number}`, { number: `${number}` })
    const block = Block.of({ number, previousHash, dataHash }, data?.data ?? [], metadata?.metadata ?? [])
    block.memo.front = frontWithin(plainBytes(bytes), block)
    return block
  }

  get number(): number {
    return this.header.number
  }

  /** The total size of the envelopes, in bytes. */
  get dataBytes(): number {
    this.memo.dataBytes ??= this.data.reduce((sum, { length }) => sum + length, 0)
    return this.memo.dataBytes
  }

  /** Returns the DER bytes that the block hash and the block signatures cover. */
  headerBytes(): Uint8Array {
    const { number, previousHash, dataHash } = this.header
    this.memo.headerBytes ??= blockHeaderBytes(number, previousHash, dataHash)
    return this.memo.headerBytes
  }

  /** Returns the block hash, which is the SHA-256 of the header bytes. */
  hash(): Uint8Array {
    this.memo.hash ??= sha256(this.headerBytes())
    return this.memo.hash
  }

  /** Whether the header's data hash matches the data. The result is cached. */
  hasDataHash(): boolean {
    this.memo.hasDataHash ??= Buffer.compare(blockDataHash(this.data), this.header.dataHash) === 0
    return this.memo.hasDataHash
  }

  /** @throws RangeError when the block has no envelope with this index */
  envelope(index: number): EnvelopeView {
    const bytes = this.data[index]
    if (bytes === undefined) throw new RangeError(`block ${this.number} has ${this.data.length} envelopes, no index ${index}`)
    const known = this.memo.envelopes[index]
    if (known !== undefined) return known
    const view = new EnvelopeView(bytes)
    this.memo.envelopes[index] = view
    return view
  }

  /** Returns a metadata slot by BlockMetadataIndex; empty if the block does not have it. */
  metadataAt(index: number): Uint8Array {
    return this.metadata[index] ?? NONE
  }

  /** Returns a copy of the block with the given metadata slots replaced. */
  withMetadata(slots: Readonly<Record<number, Uint8Array>>): Block {
    const metadata = [...this.metadata]
    for (const [index, value] of Object.entries(slots)) {
      while (metadata.length < Math.max(METADATA_SLOTS, Number(index) + 1)) metadata.push(NONE)
      metadata[Number(index)] = value
    }
    return this.withAllMetadata(metadata)
  }

  /** Returns a copy of the block that has only these metadata slots. */
  withAllMetadata(metadata: readonly Uint8Array[]): Block {
    return new Block(this.header, this.data, metadata, this.memo)
  }

  /** Returns `compute(this)`, cached for each function, for results that many consumers of a block share. */
  once<T>(compute: (block: Block) => T): T {
    let found = this.computed.find((each) => each.compute === compute)
    if (found === undefined) {
      found = { compute, result: compute(this) }
      this.computed.push(found)
    }
    return found.result as T
  }

  /** Returns a copy without the decoded envelopes, which take ten times the block's size. Use it to cache blocks. */
  undecoded(): Block {
    const block = new Block(this.header, this.data, this.metadata, { ...this.memo, envelopes: [] })
    block.encoded = this.encoded
    return block
  }

  /** Encodes the block as common.Block. The result is cached. */
  encode(): Uint8Array {
    if (this.encoded === undefined) {
      const { memo } = this
      const metadata = this.encodedMetadata()
      this.encoded = memo.front === undefined ? writeBlock(this, metadata) : joinBytes(memo.front, metadata)
      memo.front ??= this.encoded.subarray(0, this.encoded.length - metadata.length)
    }
    return this.encoded
  }

  /**
   * Encodes the block as common.Block in two pieces: the header with the data, and the metadata. The first piece is
   * nearly all of the block, and is encoded once for all copies that share it, such as those of the nodes of one
   * process.
   */
  encodedParts(): readonly [front: Uint8Array, metadata: Uint8Array] {
    if (this.memo.front === undefined) this.encode()
    return [this.memo.front!, this.encodedMetadata()]
  }

  private encodedMetadata(): Uint8Array {
    const writer = new Writer()
    writeList(writer, this.metadata)
    writer.close(0, 0x1a)
    return writer.finish()
  }
}

function writeBlock({ header, data }: Block, metadata: Uint8Array): Uint8Array {
  const dataLength = listLength(data)
  const prefix = dataPrefix(header, dataLength)
  const writer = new Writer(prefix.length + dataLength + metadata.length)
  writer.raw(metadata)
  writeList(writer, data)
  writer.raw(prefix)
  return writer.finish()
}

/**
 * Returns the part of a serialized block that `encodedParts` would encode again, or undefined if the sender encoded it differently. If the
 * prefix is the same and the last envelope ends where it should, then the envelopes leave no room for another field or a padded length.
 */
function frontWithin(bytes: Uint8Array, { header, data }: Block): Uint8Array | undefined {
  const last = data.at(-1)
  if (last === undefined) return undefined
  const dataLength = listLength(data)
  const prefix = dataPrefix(header, dataLength)
  const end = prefix.length + dataLength
  const isSame = last.byteOffset + last.length === bytes.byteOffset + end && equalBytes(prefix, bytes.subarray(0, prefix.length))
  return isSame ? bytes.subarray(0, end) : undefined
}

/** Encodes what precedes the envelopes: the header, and the tag and length of the data. */
function dataPrefix(header: BlockHeaderFields, dataLength: number): Uint8Array {
  const headerBytes = BlockHeaderMessage.encode(header)
  const writer = new Writer()
  writer.varint32(dataLength)
  writer.varint32(0x12)
  writer.byteString(headerBytes)
  writer.varint32(0x0a)
  return writer.finish()
}

/** Writes the content of a message whose only field, number 1, is a list of byte strings. */
function writeList(writer: Writer, list: readonly Uint8Array[]): void {
  for (let i = list.length - 1; i >= 0; i--) {
    writer.byteString(list[i]!)
    writer.varint32(0x0a)
  }
}

function listLength(list: readonly Uint8Array[]): number {
  return list.reduce((sum, { length }) => sum + 1 + varintSize(length) + length, 0)
}

/** Returns the SHA-256 of the concatenated envelopes. */
export function blockDataHash(data: readonly Uint8Array[]): Uint8Array {
  return sha256OfList(data)
}
