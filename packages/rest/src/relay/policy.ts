import { verify, X509Certificate } from 'node:crypto'
import type { SignedData } from '@heddle/api/identity'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  ChaincodeHeaderExtension,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  ChannelHeader,
  decoded,
  Envelope,
  Header,
  HeaderType,
  Payload,
  ProcessedTransaction,
  Proposal,
  SerializedIdentity,
  SignatureHeader,
  sha256Hex,
} from '@heddle/api/model'
import { RestError } from '../errors.ts'

/** What a relay serves. It refuses everything else, because its callers could otherwise read the whole ledger. */
export interface Served {
  readonly channel: string
  /** The chaincodes that may be called, and for whose transactions a caller may get its own receipts. */
  readonly chaincodes: readonly string[]
  /** The chaincodes whose events any member may stream. Default: none. */
  readonly events?: readonly string[]
}

/** What an admitted proposal or transaction addresses. */
export interface Admitted {
  readonly channel: string
  readonly chaincode: string
  readonly transactionId: string
}

const SYSTEM_CHAINCODE = /^(_|(q|c|l|e|v)scc$)/

/** Decides which requests a relay passes on. It reads only what the caller has signed, since the peer acts on that. */
export class RelayPolicy {
  private readonly served: Required<Served>

  /** @throws RestError REST_BAD_OPTIONS */
  constructor({ channel, chaincodes, events = [] }: Served) {
    if (typeof channel !== 'string' || channel === '') throw new RestError('REST_BAD_OPTIONS', 'channel: expected a name')
    for (const [option, names] of Object.entries({ chaincodes, events }))
      if (!Array.isArray(names) || names.some((name) => typeof name !== 'string' || SYSTEM_CHAINCODE.test(name)))
        throw new RestError('REST_BAD_OPTIONS', `${option}: expected a list of chaincode names, without system chaincodes`)
    this.served = { channel, chaincodes: [...chaincodes], events: [...events] }
  }

  /**
   * Admits a call of a served chaincode or, for endorsement, a request for a receipt. In that case, `receiptFor` is the caller.
   *
   * @throws RestError REST_FORBIDDEN; DecodeError
   */
  proposal(proposalBytes: Uint8Array, step: 'evaluate' | 'endorse'): Admitted & { readonly receiptFor?: Uint8Array } {
    const { header, payload } = Proposal.decode(proposalBytes)
    const { channelHeader, signatureHeader } = Header.decode(header)
    const target = this.targetOf(channelHeader)
    const spec = ChaincodeInvocationSpec.decode(ChaincodeProposalPayload.decode(payload).input).chaincodeSpec
    // Fabric's gateway plans by the one name, and its endorser runs the other.
    if (spec?.chaincodeId?.name !== target.chaincode) throw forbidden('the proposal names two different chaincodes')
    const [name, channel] = (spec.input?.args ?? []).slice(0, 2).map((argument) => Buffer.from(argument).toString())
    const isReceipt =
      step === 'endorse' && target.chaincode === 'qscc' && name === 'GetTransactionByID' && channel === target.channel
    if (isReceipt) return { ...target, receiptFor: SignatureHeader.decode(signatureHeader).creator }
    return this.checked(target)
  }

  /** @throws RestError REST_FORBIDDEN; DecodeError */
  transaction(payload: Uint8Array): Admitted {
    return this.checked(this.targetOf(Payload.decode(payload).header?.channelHeader ?? new Uint8Array(0)))
  }

  /**
   * Admits the answer to a request for a receipt. The peers have authenticated the caller by then.
   *
   * @throws RestError REST_FORBIDDEN
   */
  receipt(caller: Uint8Array, answer: Uint8Array): void {
    const isOwn = decoded(() => {
      const envelope = new EnvelopeView(Envelope.encode(ProcessedTransaction.decode(answer).transactionEnvelope ?? {}))
      const chaincode = envelope.type === HeaderType.ENDORSER_TRANSACTION ? chaincodeOf(envelope.channelHeader) : undefined
      return this.served.chaincodes.some((name) => name === chaincode) && isSameOwner(caller, envelope.creator)
    })
    if (isOwn !== true) throw forbidden("this relay gives receipts only for the caller's own transactions on its chaincodes")
  }

  /** @throws RestError REST_FORBIDDEN */
  events(channel: string, chaincode: string): void {
    this.channel(channel)
    if (!this.served.events.includes(chaincode))
      throw forbidden(
        `this relay does not serve the events of ${chaincode.slice(0, 250)}; its option events lists those that it does`,
      )
  }

  /** @throws RestError REST_FORBIDDEN */
  channel(channel: string): void {
    if (channel !== this.served.channel) throw forbidden(`this relay does not serve the channel ${channel.slice(0, 250)}`)
  }

  private targetOf(channelHeader: Uint8Array): Admitted {
    const header = ChannelHeader.decode(channelHeader)
    if (header.type !== HeaderType.ENDORSER_TRANSACTION) throw forbidden('a relay passes only calls of chaincodes')
    // It would show the records that a contract has deleted or no longer shows, as blocks would.
    if (header.epoch !== 0) throw forbidden('a relay does not serve reads of the past')
    this.channel(header.channelId)
    return { channel: header.channelId, chaincode: chaincodeOf(header), transactionId: header.txId }
  }

  private checked(target: Admitted): Admitted {
    if (this.served.chaincodes.includes(target.chaincode)) return target
    throw forbidden(
      `this relay does not serve the chaincode ${target.chaincode.slice(0, 250)}; its option chaincodes lists those that it does`,
    )
  }
}

function chaincodeOf({ extension }: Pick<ChannelHeader, 'extension'>): string {
  return ChaincodeHeaderExtension.decode(extension).chaincodeId?.name ?? ''
}

/**
 * Returns a text that is the same for all certificates of one owner, however they are encoded. As in Fabric's contracts, the MSP, the subject and
 * the issuer identify the owner. It is undefined unless the identity is just one certificate: of several, the peer may have checked another.
 *
 * @throws DecodeError
 */
export function ownerOf(identity: Uint8Array): string | undefined {
  const { mspid, idBytes } = SerializedIdentity.decode(identity)
  if (Buffer.from(idBytes).lastIndexOf('-----BEGIN') !== 0) return undefined
  try {
    const { subject, issuer } = new X509Certificate(idBytes)
    return subject && sha256Hex(Buffer.from(JSON.stringify([mspid, subject, issuer])))
  } catch {
    return undefined
  }
}

/**
 * Returns a text for the key that has signed a request, or undefined without a P-256 signature by the identity's key. It does not say that
 * the identity is a member's, but nobody can act under another person's key.
 */
export function keyOf({ identity, data, signature }: SignedData): string | undefined {
  try {
    const { publicKey } = new X509Certificate(SerializedIdentity.decode(identity).idBytes)
    // Browsers sign with P-256. A stranger's key of another kind could be slow to use.
    const isSigned = publicKey.asymmetricKeyDetails?.namedCurve === 'prime256v1' && verify('sha256', data, publicKey, signature)
    return isSigned ? publicKey.export({ format: 'jwk' }).x : undefined
  } catch {
    return undefined
  }
}

function isSameOwner(a: Uint8Array, b: Uint8Array): boolean {
  const owner = ownerOf(a)
  return Buffer.compare(a, b) === 0 || (owner !== undefined && owner === ownerOf(b))
}

function forbidden(message: string): RestError {
  return new RestError('REST_FORBIDDEN', message)
}
