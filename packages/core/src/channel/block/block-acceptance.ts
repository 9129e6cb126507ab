import type { IdentityProvider } from '@heddle/api'
import { BlockRefused } from '@heddle/api/dissemination'
import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import type { Block } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  DecodeError,
  decoded,
  defaultDecodeLimits,
  HeaderType,
  IdentifierHeader,
  isWellFormedBlockEntry,
  Metadata,
  type MetadataSignature,
  SerializedIdentity,
  SignatureHeader,
} from '@heddle/api/model'
import type { ChannelConfig } from '../config/channel-config.ts'
import type { Policy } from '../policy/policy.ts'
import { LazySignedData, memberOf, type VerifiedSigner, verifiedSigners } from '../policy/signed-data.ts'
import { hasCanonicalHeader, withSignedMetadata } from './block-metadata.ts'
import { BLOCK_VALIDATION } from './block-signers.ts'

/** With this capability, BFT ordering services sign with a consenter id instead of an identity. */
const CONSENTER_ID_CAPABILITY = 'V3_0'

// Every signature covers the whole signed metadata, and the source of a block chooses both. What orderers write is far below these.
/** The signatures that a block may have beyond one for each consenter. */
const SPARE_SIGNATURES = 16
/** The bytes of metadata that several signatures may cover together. */
const MAX_SIGNED_METADATA_BYTES = 16 * 1024 * 1024
/** What a signature's header may hold apart from the signer's identity. Its nonce has 24 bytes. */
const MAX_HEADER_OVERHEAD_BYTES = 1024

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
 * @returns the block to store, as {@link checkBlockSignatures} returns it
 * @throws BlockRefused
 */
export async function acceptBlock(
  block: Block,
  end: ChainEnd,
  config: ChannelConfig,
  provider: IdentityProvider,
): Promise<Block> {
  checkChain(block, end)
  checkData(block, config.channel)
  return checkBlockSignatures(block, config, provider)
}

/**
 * Verifies a block whose number is already known to be right, and returns it as {@link acceptBlock} does. Returns `forked` if it is
 * valid but does not follow `previousHash`, which means that the orderers have signed two blocks at some height.
 *
 * @param headerOnly the block has no transactions, so its data is not checked
 */
export async function verifyBlockAfter(
  block: Block,
  previousHash: Uint8Array,
  headerOnly: boolean,
  config: ChannelConfig,
  provider: IdentityProvider,
): Promise<Block | 'bad' | 'forked'> {
  try {
    if (!headerOnly) checkData(block, config.channel)
    const verified = await checkBlockSignatures(block, config, provider)
    return Buffer.compare(block.header.previousHash, previousHash) === 0 ? verified : 'forked'
  } catch (error) {
    if (error instanceof BlockRefused || error instanceof DecodeError) return 'bad'
    throw error
  }
}

/**
 * Checks the block's number and previous hash.
 *
 * @throws BlockRefused
 */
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

/**
 * Checks the transactions' encoding, the data hash and the channel.
 *
 * @throws BlockRefused
 */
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

/**
 * Checks the orderers' signatures against the configuration that precedes the block.
 *
 * @returns the block without any metadata that the orderers have not signed, which its source may have added or changed
 * @throws BlockRefused
 */
export async function checkBlockSignatures(block: Block, config: ChannelConfig, provider: IdentityProvider): Promise<Block> {
  const policy = config.policies.policy(BLOCK_VALIDATION)
  const signed = blockSignatures(block, config)
  const signers = await verifiedSigners(config.membership, provider, signed)
  if (policy === undefined || !isSatisfied(policy, signers)) {
    const message = `the signatures of block ${block.number} do not satisfy the policy of the channel`
    throw rejection('BLOCK_NOT_SIGNED', message, block, { signatures: signed.length })
  }
  const kept = orderersAmong(signers, policy, config).map(({ at }) => signed[at]!.entry)
  // One honest signer with a canonical header shows where the signed metadata ends.
  const { faults } = bftQuorum(Math.max(1, config.ordering.consenters.length))
  if (kept.length > 0 && kept.filter(hasCanonicalHeader).length <= faults)
    throw rejection('BLOCK_BAD_METADATA', `the signature headers of block ${block.number} were altered`, block)
  return withSignedMetadata(block, kept)
}

/** Any member can add a valid signature to a block. Returns those of BFT consenters, or else those that the policy needs. */
function orderersAmong(signers: readonly VerifiedSigner[], policy: Policy, config: ChannelConfig): readonly VerifiedSigner[] {
  if (config.ordering.quorum > 0) {
    const consenters = config.ordering.consenters.map(({ identity }) => memberOf(config.membership, identity))
    return signers.filter(({ identity }) => consenters.some((each) => each?.id === identity.id && each.mspId === identity.mspId))
  }
  let needed = signers
  for (const signer of signers.toReversed()) {
    const rest = needed.filter((each) => each !== signer)
    if (rest.length > 0 && isSatisfied(policy, rest)) needed = rest
  }
  return needed
}

function isSatisfied(policy: Policy, signers: readonly VerifiedSigner[]): boolean {
  return policy.evaluate(signers.map(({ identity }) => identity))
}

/** A block signature as the block holds it, with the data that it covers and the identity that it claims. */
class BlockSignedData extends LazySignedData {
  readonly entry: MetadataSignature

  constructor(parts: readonly Uint8Array[], identity: Uint8Array, entry: MetadataSignature) {
    super(parts, identity, entry.signature)
    this.entry = entry
  }
}

/**
 * Returns the signed data and claimed identity of each block signature.
 *
 * @throws BlockRefused BLOCK_BAD_METADATA
 *
 * @param slot pass LAST_CONFIG for the signatures over the last config index, which orderers added up to Fabric 1.4.0
 */
export function blockSignatures(
  block: Block,
  config: ChannelConfig,
  slot: number = BlockMetadataIndex.SIGNATURES,
): BlockSignedData[] {
  if (block.metadata.length === 0) throw rejection('BLOCK_BAD_METADATA', `block ${block.number} has no metadata`, block)
  const byConsenterId = config.capabilities.channel.has(CONSENTER_ID_CAPABILITY)
  const signed = decoded(() => {
    const limits = { ...defaultDecodeLimits, maxElements: config.consenters.length + SPARE_SIGNATURES }
    const { value, signatures } = Metadata.decode(block.metadataAt(slot), limits)
    if (signatures.length > 1 && signatures.length * value.length > MAX_SIGNED_METADATA_BYTES) return undefined
    return signatures.flatMap((each) => signedData(block, value, each, byConsenterId ? config : undefined) ?? [])
  })
  if (signed === undefined)
    throw rejection('BLOCK_BAD_METADATA', `the signatures of block ${block.number} cannot be read, or are too many`, block)
  return signed
}

/** Returns undefined for a signature that is ignored: one with an unknown consenter id, or with a padded header. */
function signedData(
  block: Block,
  value: Uint8Array,
  entry: MetadataSignature,
  config: ChannelConfig | undefined,
): BlockSignedData | undefined {
  const { signatureHeader, identifierHeader } = entry
  if (config !== undefined && signatureHeader.length === 0 && identifierHeader.length > 0) {
    if (identifierHeader.length > MAX_HEADER_OVERHEAD_BYTES) return undefined
    const { identifier } = IdentifierHeader.decode(identifierHeader)
    const consenter = config.consenters.find(({ id }) => id === identifier)
    if (consenter === undefined || consenter.mspId.length + consenter.identity.length === 0) return undefined
    const identity = SerializedIdentity.encode({ mspid: consenter.mspId, idBytes: consenter.identity })
    return new BlockSignedData([value, identifierHeader, block.headerBytes()], identity, entry)
  }
  const identity = SignatureHeader.decode(signatureHeader).creator
  if (signatureHeader.length > identity.length + MAX_HEADER_OVERHEAD_BYTES) return undefined
  // A consenter could pad its certificate instead.
  if (config?.ordering.quorum && !config.ordering.consenters.some((each) => Buffer.compare(each.identity, identity) === 0))
    return undefined
  return new BlockSignedData([value, signatureHeader, block.headerBytes()], identity, entry)
}

function rejection(
  code: ConstructorParameters<typeof BlockRefused>[0],
  message: string,
  block: Block,
  data: object = {},
): BlockRefused {
  return new BlockRefused(code, message, { block: block.number, ...data })
}
