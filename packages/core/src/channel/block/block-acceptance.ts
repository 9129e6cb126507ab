import type { Block } from '../../model/block.ts'
import { isWellFormedBlockEntry } from '../../model/canonical-envelope.ts'
import {
  BlockMetadataIndex,
  HeaderType,
  IdentifierHeader,
  LastConfig,
  Metadata,
  type MetadataSignature,
  SignatureHeader,
} from '../../model/messages/common.ts'
import { SerializedIdentity } from '../../model/messages/identities.ts'
import { DecodeError, decoded } from '../../model/protobuf/errors.ts'
import type { VerificationResult } from '../../ports/dissemination.ts'
import type { IdentityProvider, SignedData } from '../../ports/identity.ts'
import type { ChannelConfig } from '../config/channel-config.ts'
import { evaluateSigned, LazySignedData } from '../policy/signed-data.ts'
import { BLOCK_VALIDATION } from './block-signers.ts'
import { BlockRefused } from './errors.ts'

/** With this capability, BFT ordering services sign with a consenter id instead of an identity. */
const CONSENTER_ID_CAPABILITY = 'V3_0'

/** The end of the chain that the next block must extend. */
export interface ChainEnd {
  /** The number that the next block must have. */
  readonly height: number
  /** Hash of the last block's header; undefined before the genesis block. */
  readonly lastHash: Uint8Array | undefined
}

/**
 * Checks that a block from any source is the next one in the chain, is intact, and is signed by the channel's orderers.
 *
 * Fabric: internal/peer/gossip/mcs.go, VerifyBlock, and protoutil/blockutils.go.
 *
 * @throws BlockRefused
 */
export async function acceptBlock(block: Block, end: ChainEnd, config: ChannelConfig, provider: IdentityProvider): Promise<void> {
  checkChain(block, end)
  checkData(block, config.channel)
  await checkBlockSignatures(block, config, provider)
}

/**
 * Verifies a block whose number is already known to be right. Returns `forked` if it is valid but does not follow
 * `previousHash`, which means that the orderers have signed two blocks at some height.
 *
 * @param headerOnly the block has no transactions, so its data is not checked
 */
export async function verifyBlockAfter(
  block: Block,
  previousHash: Uint8Array,
  headerOnly: boolean,
  config: ChannelConfig,
  provider: IdentityProvider,
): Promise<Exclude<VerificationResult, 'not-next'>> {
  try {
    if (!headerOnly) checkData(block, config.channel)
    await checkBlockSignatures(block, config, provider)
  } catch (error) {
    if (error instanceof BlockRefused || error instanceof DecodeError) return 'bad'
    throw error
  }
  return Buffer.compare(block.header.previousHash, previousHash) === 0 ? 'good' : 'forked'
}

/** Checks the block's number and previous hash. @throws BlockRefused */
export function checkChain(block: Block, { height, lastHash }: ChainEnd): void {
  if (block.number !== height) {
    throw rejection('BLOCK_WRONG_NUMBER', `received block ${block.number}, expected block ${height}`, block, {
      expected: height,
    })
  }
  if (Buffer.compare(block.header.previousHash, lastHash ?? new Uint8Array(0)) !== 0) {
    throw rejection('BLOCK_WRONG_PREVIOUS_HASH', `the previous hash of block ${block.number} does not match`, block)
  }
}

/** Checks the transactions' encoding, the data hash and the channel. @throws BlockRefused */
export function checkData(block: Block, channel: string): void {
  if (block.data.length === 0) throw rejection('BLOCK_NOT_CANONICAL', `block ${block.number} is empty`, block)
  if (!isConfigBlock(block)) {
    const invalidIndex = block.data.findIndex((entry) => !isWellFormedBlockEntry(entry))
    if (invalidIndex >= 0) {
      const message = `transaction ${invalidIndex} of block ${block.number} is not a canonical envelope`
      throw rejection('BLOCK_NOT_CANONICAL', message, block, { transaction: invalidIndex })
    }
  }
  if (!block.hasDataHash())
    throw rejection('BLOCK_WRONG_DATA_HASH', `the data hash of block ${block.number} does not match its data`, block)
  const found = decoded(() => block.envelope(0).channelId)
  if (found !== channel)
    throw rejection('BLOCK_WRONG_CHANNEL', `block ${block.number} does not belong to channel ${channel}`, block, { found })
}

/** Whether a block contains exactly one transaction, of type CONFIG. */
export function isConfigBlock(block: Block): boolean {
  return block.data.length === 1 && decoded(() => block.envelope(0).type) === HeaderType.CONFIG
}

/** Returns the number of the last config block up to this one, which the orderers state in the metadata of every block. */
export function lastConfigOf(block: Block): number {
  return Number(LastConfig.decode(Metadata.decode(block.metadataAt(BlockMetadataIndex.LAST_CONFIG)).value).index)
}

/** Checks the orderers' signatures against the configuration that precedes the block. @throws BlockRefused */
export async function checkBlockSignatures(block: Block, config: ChannelConfig, provider: IdentityProvider): Promise<void> {
  const policy = config.policies.policy(BLOCK_VALIDATION)
  const signed = blockSignatures(block, config)
  if (policy !== undefined && (await evaluateSigned(policy, config.membership, provider, signed))) return
  throw rejection('BLOCK_NOT_SIGNED', `the signatures of block ${block.number} do not satisfy the policy of the channel`, block, {
    signatures: signed.length,
  })
}

/**
 * Returns the signed data and claimed identity of each block signature. @throws BlockRefused BLOCK_BAD_METADATA
 *
 * @param slot pass LAST_CONFIG for the signatures over the last config index, which orderers added up to Fabric 1.4.0
 */
export function blockSignatures(block: Block, config: ChannelConfig, slot: number = BlockMetadataIndex.SIGNATURES): SignedData[] {
  if (block.metadata.length === 0) throw rejection('BLOCK_BAD_METADATA', `block ${block.number} has no metadata`, block)
  const byConsenterId = config.capabilities.channel.has(CONSENTER_ID_CAPABILITY)
  const signed = decoded(() => {
    const { value, signatures } = Metadata.decode(block.metadataAt(slot))
    return signatures.flatMap((each) => signedData(block, value, each, byConsenterId ? config : undefined) ?? [])
  })
  if (signed === undefined) throw rejection('BLOCK_BAD_METADATA', `the signatures of block ${block.number} cannot be read`, block)
  return signed
}

/** Returns undefined for an unknown consenter id, whose signature is ignored. */
function signedData(
  block: Block,
  value: Uint8Array,
  entry: MetadataSignature,
  config: ChannelConfig | undefined,
): SignedData | undefined {
  const { signatureHeader, identifierHeader, signature } = entry
  if (config !== undefined && signatureHeader.length === 0 && identifierHeader.length > 0) {
    const { identifier } = IdentifierHeader.decode(identifierHeader)
    const consenter = config.consenters.find(({ id }) => id === identifier)
    if (consenter === undefined || consenter.mspId.length + consenter.identity.length === 0) return undefined
    const identity = SerializedIdentity.encode({ mspid: consenter.mspId, idBytes: consenter.identity })
    return new LazySignedData([value, identifierHeader, block.headerBytes()], identity, signature)
  }
  const identity = SignatureHeader.decode(signatureHeader).creator
  return new LazySignedData([value, signatureHeader, block.headerBytes()], identity, signature)
}

function rejection(
  code: ConstructorParameters<typeof BlockRefused>[0],
  message: string,
  block: Block,
  data: object = {},
): BlockRefused {
  return new BlockRefused(code, message, { block: block.number, ...data })
}
