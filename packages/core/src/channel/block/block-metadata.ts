// No hash covers a block's metadata, and the signatures cover only a part of it. Whoever relays a block can change the rest.

import type { Block } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  decoded,
  IdentifierHeader,
  LastConfig,
  Metadata,
  type MetadataSignature,
  OrdererBlockMetadata,
  SignatureHeader,
} from '@heddle/api/model'

const { SIGNATURES, LAST_CONFIG, ORDERER } = BlockMetadataIndex
const NONE = new Uint8Array(0)

/**
 * Returns the number of the last config block up to this one. Orderers state it with their signatures since Fabric 1.4.1, and
 * in a slot of its own before.
 */
export function lastConfigOf(block: Block): number {
  const lastConfig =
    signedMetadata(block)?.lastConfig ?? decoded(() => LastConfig.decode(Metadata.decode(block.metadataAt(LAST_CONFIG)).value))
  return Number(lastConfig?.index ?? 0)
}

/**
 * Whether a signature's header is encoded as orderers write it. A signature covers the concatenation of the OrdererBlockMetadata
 * and that header, so anyone can move trailing fields from the first into the second without invalidating it.
 */
export function hasCanonicalHeader({ signatureHeader, identifierHeader }: MetadataSignature): boolean {
  return signatureHeader.length > 0
    ? isSame(SignatureHeader.encode(SignatureHeader.decode(signatureHeader)), signatureHeader)
    : isSame(IdentifierHeader.encode(IdentifierHeader.decode(identifierHeader)), identifierHeader)
}

/**
 * Returns the block with only the metadata that follows from some verified signatures. That is the same object for a block
 * as its orderer wrote it.
 */
export function withSignedMetadata(block: Block, verified: readonly MetadataSignature[]): Block {
  const { value } = Metadata.decode(block.metadataAt(SIGNATURES))
  // A signature covers only one of its two headers.
  const signatures = verified.map((each) => (each.signatureHeader.length > 0 ? { ...each, identifierHeader: NONE } : each))
  const signed = signedMetadata(block)
  let [lastConfig, orderer] = [block.metadataAt(LAST_CONFIG), block.metadataAt(ORDERER)]
  // Orderers up to Fabric 1.4.0 signed no copy of these slots.
  if (signed?.lastConfig !== undefined) {
    lastConfig = Metadata.encode({ value: LastConfig.encode(signed.lastConfig) })
    if (!isSame(orderer, signed.consenterMetadata)) orderer = NONE
  }
  const slots = [Metadata.encode({ value, signatures }), lastConfig, NONE, orderer, NONE]
  const isUnchanged = block.metadata.length === slots.length && slots.every((slot, i) => isSame(slot, block.metadataAt(i)))
  return isUnchanged ? block : block.withAllMetadata(slots)
}

function signedMetadata(block: Block): OrdererBlockMetadata | undefined {
  return decoded(() => OrdererBlockMetadata.decode(Metadata.decode(block.metadataAt(SIGNATURES)).value))
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}
