import type { Identity, IdentityProvider } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { findConsenter } from '@heddle/api/internal/channel/consenters'
import { MAX_VERIFIED_BLOCK_SIGNATURES } from '@heddle/api/internal/ordering/limits'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import { blockHeaderBytes, IdentifierHeader, type MetadataSignature, sha256Hex } from '@heddle/api/model'
import type { BlockDraft, BlockSignature } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Random } from '@heddle/api/utilities'
import { BoundedMap } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { memberOf } from '../channel/policy/signed-data.ts'
import { signedBytes } from './block-assembly.ts'

const NONCE_BYTES = 24
const EMPTY = new Uint8Array(0)

export interface ConsenterSignaturesDeps {
  readonly signer: Signer
  readonly provider: IdentityProvider
  readonly random: Random
  readonly genesisHash: Uint8Array
}

/** Creates and verifies the votes and block signatures of a BFT channel's consenters. */
export class ConsenterSignatures {
  private readonly deps: ConsenterSignaturesDeps
  /** The block signatures that this node created or verified, so that `decide` need not verify them again. */
  private readonly verified = new BoundedMap<string, true>(MAX_VERIFIED_BLOCK_SIGNATURES)

  constructor(deps: ConsenterSignaturesDeps) {
    this.deps = deps
  }

  async signVote(config: ChannelConfig, vote: Uint8Array): Promise<Uint8Array> {
    return this.sign(config, this.voteBytes(config, this.ownId(config), vote))
  }

  verifyVote(config: ChannelConfig, consenter: number, vote: Uint8Array, signature: Uint8Array): Promise<boolean> {
    return this.verify(identityOf(config, consenter), this.voteBytes(config, consenter, vote), signature)
  }

  async signBlock(config: ChannelConfig, draft: BlockDraft): Promise<BlockSignature> {
    const unsigned = { consenter: this.ownId(config), nonce: this.deps.random.bytes(NONCE_BYTES) }
    const signed = { ...unsigned, signature: await this.sign(config, blockBytes(draft, unsigned)) }
    this.verified.set(cacheKey(config, draft, signed), true)
    return signed
  }

  async verifyBlockSignature(config: ChannelConfig, draft: BlockDraft, signed: BlockSignature): Promise<boolean> {
    const identity = identityOf(config, signed.consenter)
    if (identity === undefined || signed.nonce.length !== NONCE_BYTES) return false
    const key = cacheKey(config, draft, signed)
    if (this.verified.has(key)) return true
    const isValid = await this.verify(identity, blockBytes(draft, signed), signed.signature)
    if (isValid) this.verified.set(key, true)
    return isValid
  }

  /**
   * Returns one valid signature per consenter, in the form that a block stores. The result is synchronous if all of the
   * signatures are already known to be valid.
   *
   * @param config the configuration before the block
   * @throws OrderError ORDER_BAD_DECISION if the signatures do not satisfy its BlockValidation policy
   */
  quorum(
    config: ChannelConfig,
    draft: BlockDraft,
    signatures: readonly BlockSignature[],
  ): readonly MetadataSignature[] | Promise<readonly MetadataSignature[]> {
    const claimed = requireQuorum(config, draft, signatures)
    if (signatures.every((each) => this.verified.has(cacheKey(config, draft, each)))) return claimed
    return Promise.all(signatures.map((each) => this.verifyBlockSignature(config, draft, each))).then((verdicts) =>
      requireQuorum(
        config,
        draft,
        signatures.filter((_, i) => verdicts[i]),
      ),
    )
  }

  /**
   * Returns the bytes that a vote's signature covers. A prefix alone would not separate votes from blocks, because a
   * block signature starts with bytes that a peer does not interpret. This is printable ASCII throughout, so it cannot
   * contain the DER tags of a block header, with which the bytes of every block signature end.
   */
  private voteBytes({ sequence }: ChannelConfig, consenter: number, vote: Uint8Array): Uint8Array {
    const chain = Buffer.from(this.deps.genesisHash).toString('hex')
    return Buffer.from(`heddle vote ${chain} ${sequence} ${consenter} ${sha256Hex(vote)}`)
  }

  /** The other consenters would drop a longer signature as malformed, and the channel would stall without a reason in any log. */
  private async sign({ channel, maxSignatureBytes }: ChannelConfig, data: Uint8Array): Promise<Uint8Array> {
    const signature = await this.deps.signer.sign(data)
    if (signature.length <= maxSignatureBytes) return signature
    const message = `a signature has ${signature.length} bytes, but BFT carries ${maxSignatureBytes}; the identity plugin must declare its size in maxSignatureBytes`
    throw new PluginError('PLUGIN_NOT_SUITED', message, { channel, signatureBytes: signature.length })
  }

  private async verify(identity: Identity | undefined, data: Uint8Array, signature: Uint8Array): Promise<boolean> {
    if (identity === undefined) return false
    return (await this.deps.provider.verifyAll([{ key: identity.publicKey, data, signature }]))[0] === true
  }

  private ownId({ channel, ordering }: ChannelConfig): number {
    const own = findConsenter(ordering, this.deps.signer.identity)
    if (own !== undefined) return own.id
    throw new OrderError('ORDER_UNAVAILABLE', `this orderer is not a consenter of channel ${channel}`, { channel })
  }
}

/** Returns undefined for an unknown or revoked consenter, whose signatures peers ignore. */
function identityOf({ ordering, membership }: ChannelConfig, consenter: number): Identity | undefined {
  const found = ordering.consenters.find(({ id }) => id === consenter)
  return found && memberOf(membership, found.identity)
}

function requireQuorum(config: ChannelConfig, draft: BlockDraft, signatures: readonly BlockSignature[]): MetadataSignature[] {
  const distinct = [...new Map(signatures.map((each) => [each.consenter, each])).values()]
  const signers = distinct.flatMap(({ consenter }) => identityOf(config, consenter) ?? [])
  if (config.policies.policy('/Channel/Orderer/BlockValidation')?.evaluate(signers) === true)
    return distinct.map((each) => ({
      signatureHeader: EMPTY,
      identifierHeader: identifierHeader(each),
      signature: each.signature,
    }))
  const { number } = draft.header
  const message = `block ${number} was decided with valid signatures of at most ${signers.length} consenters; it needs ${config.ordering.quorum}`
  throw new OrderError('ORDER_BAD_DECISION', message, { channel: config.channel, number })
}

function identifierHeader({ consenter, nonce }: Omit<BlockSignature, 'signature'>): Uint8Array {
  return IdentifierHeader.encode({ identifier: consenter, nonce })
}

function blockBytes({ header, metadata }: BlockDraft, signer: Omit<BlockSignature, 'signature'>): Uint8Array {
  return signedBytes(metadata, identifierHeader(signer), blockHeaderBytes(header.number, header.previousHash, header.dataHash))
}

function cacheKey({ sequence }: ChannelConfig, draft: BlockDraft, signed: BlockSignature): string {
  const bytes = blockBytes(draft, signed)
  return `${sequence} ${signed.consenter} ${signed.nonce.length} ${bytes.length} ${sha256Hex(bytes, signed.signature)}`
}
