import { envelopeBytes } from '@heddle/api/internal/ordering/submission'
import type { EnvelopeView } from '@heddle/api/ledger'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, LastConfig, Metadata, type MetadataSignature, OrdererBlockMetadata } from '@heddle/api/model'
import type { Batch, Tip } from '@heddle/api/ordering-service'

const EMPTY = new Uint8Array(0)

/** Returns the serialized envelopes of a batch, in order. */
function batchData(batch: Batch): Uint8Array[] {
  return batch.envelopes.map(envelopeBytes)
}

/** Builds the block that follows `parent` from a batch. Its metadata is still empty. */
export function nextBlock(parent: { readonly number: number; readonly headerHash: Uint8Array }, batch: Batch): Block {
  const views = batch.envelopes.map((envelope): EnvelopeView | undefined =>
    envelope instanceof Uint8Array ? undefined : envelope,
  )
  return Block.create(parent.number + 1, parent.headerHash, batchData(batch), views)
}

/**
 * Encodes the OrdererBlockMetadata that block signatures cover. It is identical on all orderers. As in Fabric, the
 * plugin's bytes are wrapped in an additional Metadata message, except on a BFT channel.
 */
export function ordererMetadata(lastConfig: number, consenterMetadata: Uint8Array, isBft = false): Uint8Array {
  return OrdererBlockMetadata.encode({
    lastConfig: { index: lastConfig },
    consenterMetadata: isBft ? consenterMetadata : Metadata.encode({ value: consenterMetadata }),
  })
}

/** Returns the bytes that a block signature covers: OrdererBlockMetadata, signature header and DER-encoded block header. */
export function signedBytes(metadata: Uint8Array, signatureHeader: Uint8Array, headerBytes: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(metadata.length + signatureHeader.length + headerBytes.length)
  bytes.set(metadata)
  bytes.set(signatureHeader, metadata.length)
  bytes.set(headerBytes, metadata.length + signatureHeader.length)
  return bytes
}

/**
 * Returns the block with the orderer's metadata entries set. The peer's entries (validation flags, commit hash) remain
 * present and empty.
 */
export function sealBlock(
  block: Block,
  lastConfig: number,
  metadata: Uint8Array,
  signatures: readonly Partial<MetadataSignature>[],
): Block {
  return block.withMetadata({
    [BlockMetadataIndex.SIGNATURES]: Metadata.encode({ value: metadata, signatures }),
    [BlockMetadataIndex.LAST_CONFIG]: Metadata.encode({ value: LastConfig.encode({ index: lastConfig }) }),
  })
}

/**
 * Reads the chain tip from the last block.
 *
 * @throws DecodeError if the block's metadata is malformed
 */
export function tipOf(block: Block): Tip {
  const { lastConfig, consenterMetadata } = ordererFields(block)
  return { number: block.number, headerHash: block.hash(), lastConfig, consenterMetadata }
}

function ordererFields(block: Block): { lastConfig: number; consenterMetadata: Uint8Array } {
  const { value, signatures } = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES))
  // The genesis block is unsigned, and is its own last config block.
  if (block.number === 0 || value.length === 0) return { lastConfig: 0, consenterMetadata: EMPTY }
  const { lastConfig, consenterMetadata } = OrdererBlockMetadata.decode(value)
  // Only the consenters of a BFT channel sign by id.
  const isBft = signatures.some(({ identifierHeader }) => identifierHeader.length > 0)
  return {
    lastConfig: Number(lastConfig?.index ?? 0),
    consenterMetadata: isBft || consenterMetadata.length === 0 ? consenterMetadata : Metadata.decode(consenterMetadata).value,
  }
}
