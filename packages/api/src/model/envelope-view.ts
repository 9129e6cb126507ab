import { isCanonicalEnvelope } from './canonical-envelope.ts'
import { EndorserTransactionView } from './endorser-transaction-view.ts'
import { decodeChannelHeader, decodeEnvelope, decodePayload, decodeSignatureHeader } from './hot-codec.ts'
import type { ChannelHeader, Envelope, Payload, SignatureHeader } from './messages/common.ts'
import { plainBytes } from './protobuf/reader.ts'
import { sha256Hex } from './sha256.ts'
import { type Cost, envelopeCost } from './transaction-cost.ts'

const NONE = new Uint8Array(0)

/**
 * A lazily decoded envelope. It retains the original bytes, and decodes and caches each level on first access. It is
 * immutable, so all nodes of a process can share it. Byte values are views of the original and must not be modified.
 *
 * Every getter throws DecodeError if its level or an enclosing one is malformed. The enclosing levels that did decode
 * remain readable.
 */
export class EnvelopeView {
  readonly bytes: Uint8Array
  private envelope: Envelope | undefined
  private decodedPayload: Payload | undefined
  private channel: ChannelHeader | undefined
  private signer: SignatureHeader | undefined
  private endorserTransaction: EndorserTransactionView | undefined
  private digest: string | undefined
  private knownCost: Cost | undefined
  private lastCompute: ((view: EnvelopeView) => unknown) | undefined
  private lastResult: unknown

  constructor(bytes: Uint8Array) {
    this.bytes = plainBytes(bytes)
  }

  /** The signed bytes: a serialized common.Payload. */
  get payload(): Uint8Array {
    return this.outer().payload
  }

  get signature(): Uint8Array {
    return this.outer().signature
  }

  /** Whether the payload has a header at all; without one, both headers read as empty. */
  get hasHeader(): boolean {
    return this.inner().header !== undefined
  }

  get channelHeaderBytes(): Uint8Array {
    return this.inner().header?.channelHeader ?? NONE
  }

  get signatureHeaderBytes(): Uint8Array {
    return this.inner().header?.signatureHeader ?? NONE
  }

  /** The content of the envelope: a serialized Transaction, ConfigEnvelope or other message, depending on `type`. */
  get data(): Uint8Array {
    return this.inner().data
  }

  get channelHeader(): Readonly<ChannelHeader> {
    this.channel ??= decodeChannelHeader(this.channelHeaderBytes)
    return this.channel
  }

  get signatureHeader(): Readonly<SignatureHeader> {
    this.signer ??= decodeSignatureHeader(this.signatureHeaderBytes)
    return this.signer
  }

  /** A HeaderType. */
  get type(): number {
    return this.channelHeader.type
  }

  get channelId(): string {
    return this.channelHeader.channelId
  }

  /** The transaction ID in the header. Validation checks that it is the hash of nonce and creator. */
  get txId(): string {
    return this.channelHeader.txId
  }

  /** The serialized SerializedIdentity of the creator. */
  get creator(): Uint8Array {
    return this.signatureHeader.creator
  }

  get nonce(): Uint8Array {
    return this.signatureHeader.nonce
  }

  /** The `data` as an endorser transaction, regardless of `type`. */
  get transaction(): EndorserTransactionView {
    this.endorserTransaction ??= new EndorserTransactionView(this.data)
    return this.endorserTransaction
  }

  /** The work that the envelope causes on a peer. Unlike the other getters, it never throws. */
  get cost(): Cost {
    this.knownCost ??= envelopeCost(this)
    return this.knownCost
  }

  /** See {@link isCanonicalEnvelope}. */
  get isCanonical(): boolean {
    return isCanonicalEnvelope(this.bytes)
  }

  /**
   * Returns the SHA-256 of the bytes in lowercase hex, which distinguishes a resent envelope from another with the same
   * transaction ID.
   */
  hash(): string {
    this.digest ??= sha256Hex(this.bytes)
    return this.digest
  }

  /**
   * Returns `compute(this)`, cached for the most recent function. A WeakMap would not work well: results refer to their
   * view, so the young-generation collector would treat both as live.
   */
  once<T>(compute: (view: EnvelopeView) => T): T {
    if (this.lastCompute !== compute) {
      this.lastResult = compute(this)
      this.lastCompute = compute
    }
    return this.lastResult as T
  }

  private outer(): Envelope {
    this.envelope ??= decodeEnvelope(this.bytes)
    return this.envelope
  }

  private inner(): Payload {
    this.decodedPayload ??= decodePayload(this.outer().payload)
    return this.decodedPayload
  }
}
