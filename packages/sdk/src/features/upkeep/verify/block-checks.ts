import { BlockRefused } from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  blockDataHash,
  DecodeError,
  decoded,
  LastConfig,
  Metadata,
  OrdererBlockMetadata,
} from '@heddle/api/model'
import { checkData, isConfigBlock } from '@heddle/core/internal/channel/block/block-acceptance'
import type { StoredBlock } from '../../../ledger-tools/offline/stored-block.ts'
import type { Difference, DifferenceKind } from './report.ts'

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const SLOTS = 5
/** Peers up to Fabric 1.4.1 had no slot for the commit hash. */
const OLD_SLOTS = 4

/** Decodes a stored block. Returns a difference if the block is missing or not canonically encoded. */
export function readStored({ number, place, bytes, problem }: StoredBlock): Block | Difference {
  const differs = (expected: string, got: string): Difference => ({
    block: number,
    transaction: null,
    what: 'file',
    expected,
    got,
  })
  if (bytes === undefined) return differs(`block ${number} in ${place}`, problem ?? 'nothing')
  try {
    const block = Block.decode(bytes)
    const encoded = block.encode()
    if (Buffer.compare(encoded, bytes) === 0) return block
    const at = firstDifferentByte(encoded, bytes)
    return differs(`a block in canonical encoding in ${place}`, `${bytes.length} bytes that deviate from byte ${at} on`)
  } catch (error) {
    if (error instanceof DecodeError)
      return differs(`a block in ${place}`, `${bytes.length} bytes that are none: ${error.message}`)
    throw error
  }
}

/** Checks a block's number, previous hash and data hash against the chain before it. */
export function chainDifferences(block: Block, number: number, lastHash: Uint8Array): Difference[] {
  const differences: Difference[] = []
  const differs = (what: DifferenceKind, expected: string, got: string): void => {
    differences.push({ block: number, transaction: null, what, expected, got })
  }
  if (block.number !== number) differs('number', `${number}`, `${block.number}`)
  if (Buffer.compare(block.header.previousHash, lastHash) !== 0)
    differs('previous-hash', hexOf(lastHash), hexOf(block.header.previousHash))
  if (!block.hasDataHash()) differs('data-hash', hexOf(block.header.dataHash), hexOf(blockDataHash(block.data)))
  return differences
}

/** Checks the encoding and channel of a block's transactions, unless its data hash is wrong. */
export function dataDifference(block: Block, channel: string): Difference | undefined {
  try {
    checkData(block, channel)
    return undefined
  } catch (error) {
    if (!(error instanceof BlockRefused)) throw error
    if (error.code === 'BLOCK_WRONG_DATA_HASH') return undefined
    const { transaction } = error.data as { transaction?: number }
    const expected = `canonical envelopes of channel ${channel}`
    return { block: block.number, transaction: transaction ?? null, what: 'data', expected, got: error.message }
  }
}

/**
 * Checks the metadata that no signature covers: the last-config and orderer slots, and the encoding of the signatures.
 * The genesis block has no signatures.
 *
 * Many chains start with blocks from Fabric 1.x orderers, which wrote more: the consensus metadata has its own slot
 * (unsigned up to 1.4.0), and the last-config slot is signed.
 *
 * @param lastConfig the number of the last config block, counting this one
 */
export function metadataDifferences(block: Block, lastConfig: number): Difference[] {
  const differences: Difference[] = []
  const differs: Differs = (what, expected, got) => {
    differences.push({ block: block.number, transaction: null, what, expected, got })
  }
  const count = block.metadata.length
  const isOld = count === OLD_SLOTS
  if (count !== SLOTS && !isOld) differs('metadata', `${SLOTS} metadata slots`, `${count}`)
  const extra = block.metadata.findIndex((slot, index) => slot.length > 0 && index >= SLOTS)
  if (extra >= 0) differs('metadata', `nothing in metadata slot ${extra}`, hexOf(block.metadataAt(extra)))

  const signed = checkSignatureSlot(block, lastConfig, differs)
  const orderer = block.metadataAt(BlockMetadataIndex.ORDERER)
  if (orderer.length > 0 && !isConsensusMetadata(orderer, signed)) {
    const note = typeof signed === 'object' && signed.consenterMetadata.length > 0 ? hexOf(signed.consenterMetadata) : 'nothing'
    differs('metadata', `${note} in metadata slot ${BlockMetadataIndex.ORDERER}`, hexOf(orderer))
  }
  const slot = block.metadataAt(BlockMetadataIndex.LAST_CONFIG)
  const value = LastConfig.encode({ index: lastConfig })
  const signatures = signed === 'header' ? (decoded(() => Metadata.decode(slot))?.signatures ?? []) : []
  const stated = Metadata.encode({ value, signatures })
  if (slot.length > 0 && Buffer.compare(slot, stated) !== 0) differs('last-config', hexOf(stated), hexOf(slot))
  return differences
}

type Differs = (what: DifferenceKind, expected: string, got: string) => void

/** What a block's signatures cover: its header and this orderer metadata or, up to Fabric 1.4.0, only the header. */
type Signed = OrdererBlockMetadata | 'header' | undefined

function isConsensusMetadata(slot: Uint8Array, signed: Signed): boolean {
  if (signed !== 'header') return signed !== undefined && Buffer.compare(slot, signed.consenterMetadata) === 0
  const value = decoded(() => Metadata.decode(slot).value)
  return value !== undefined && Buffer.compare(slot, Metadata.encode({ value })) === 0
}

/** Returns the number of the last config block, counting this one. */
export function lastConfigAfter(block: Block, before: number): number {
  return isConfigBlock(block) ? block.number : before
}

function checkSignatureSlot(block: Block, lastConfig: number, differs: Differs): Signed {
  const slot = block.metadataAt(BlockMetadataIndex.SIGNATURES)
  const isGenesis = block.number === 0
  if (isGenesis && slot.length === 0) return undefined
  try {
    const metadata = Metadata.decode(slot)
    if (Buffer.compare(Metadata.encode(metadata), slot) !== 0) {
      differs('signatures', 'block signatures in canonical encoding', hexOf(slot))
      return undefined
    }
    // A signature identifies its signer by one of two headers. The content of the other would not be signed.
    const ambiguous = metadata.signatures.some((each) => each.signatureHeader.length > 0 && each.identifierHeader.length > 0)
    if (ambiguous) differs('signatures', 'one header for each signature', 'two')
    if (!isGenesis && metadata.value.length === 0) return 'header'
    const orderer = OrdererBlockMetadata.decode(metadata.value)
    const index = orderer.lastConfig?.index ?? 0
    if (index !== lastConfig) differs('last-config', `${lastConfig}`, `${index}`)
    if (!isGenesis) return orderer
    const plain = OrdererBlockMetadata.encode({ lastConfig: { index: 0 }, consenterMetadata: orderer.consenterMetadata })
    if (metadata.signatures.length > 0 || Buffer.compare(plain, metadata.value) !== 0) {
      differs('signatures', 'no signatures in the genesis block', hexOf(slot))
    }
    return orderer
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    differs('signatures', 'block signatures', error.message)
    return undefined
  }
}

function firstDifferentByte(a: Uint8Array, b: Uint8Array): number {
  let at = 0
  while (at < a.length && at < b.length && a[at] === b[at]) at++
  return at
}
