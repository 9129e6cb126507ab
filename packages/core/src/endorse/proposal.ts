import type { Identity } from '@heddle/api'
import { decodeChannelHeader, decodeSignatureHeader } from '@heddle/api/internal/model/hot-codec'
import {
  decodeChaincodeHeaderExtension,
  decodeChaincodeInvocationSpec,
  decodeChaincodeProposalPayload,
  decodeHeader,
  decodeProposal,
} from '@heddle/api/internal/model/proposal-codec'
import { MAX_MESSAGE_BYTES } from '@heddle/api/internal/model/protocol-limits'
import { isUnambiguousCreator, isUnambiguousProposal } from '@heddle/api/internal/model/unambiguous-proposal'
import {
  ChaincodeProposalPayload,
  DecodeError,
  decoded,
  HeaderType,
  proposalHash,
  requestDecodeLimits,
  SignedProposal,
  transactionId,
} from '@heddle/api/model'
import { EndorserError } from './errors.ts'

/** The largest proposal, as in Fabric. It may hold a chaincode package or transient data, which are never ordered. */
export const MAX_PROPOSAL_BYTES: number = MAX_MESSAGE_BYTES

/**
 * A decoded, internally consistent proposal. Its creator and signature are not verified yet. The peers of a process
 * share it.
 */
export interface ParsedProposal {
  /** The serialized protos.SignedProposal. */
  readonly bytes: Uint8Array
  readonly proposalBytes: Uint8Array
  readonly signature: Uint8Array
  /** The serialized common.Header. */
  readonly header: Uint8Array
  /** The serialized common.SignatureHeader inside the header. */
  readonly signatureHeader: Uint8Array
  /** The serialized protos.ChaincodeInvocationSpec. */
  readonly input: Uint8Array
  readonly channelId: string
  readonly txId: string
  readonly creator: Uint8Array
  readonly nonce: Uint8Array
  readonly timestamp: { readonly seconds: number; readonly nanos: number }
  readonly chaincode: string
  readonly args: readonly Uint8Array[]
  readonly isInit: boolean
  /**
   * The block after which the state is to be read. The header's epoch is this number plus one. Peers that cannot read the past refuse an
   * epoch other than zero, and so does validation.
   */
  readonly asOfBlock?: number | undefined
  readonly transient: ReadonlyMap<string, Uint8Array>
  readonly hasTransient: boolean
  /** The number of arguments and transient values. If there are many, each use of `args` or `transient` decodes them again. */
  readonly elements: number
  /** The proposal hash that the endorsement refers to. It excludes transient data. */
  readonly hash: Uint8Array
  /** The call that brought the proposal. Once its signal aborts, the proposal no longer waits for a turn. */
  call?: { readonly signal: AbortSignal } | undefined
}

/** An argument costs less than other elements: it is only a view of the proposal's bytes. */
const argumentLimits = { ...requestDecodeLimits, maxElements: 120_000 }

/**
 * Decodes and checks a signed proposal as Fabric's endorser does (core/endorser/msgvalidation.go).
 *
 * @throws EndorserError ENDORSER_BAD_PROPOSAL, ENDORSER_PROPOSAL_TOO_LARGE
 */
export function parseProposal(bytes: Uint8Array): ParsedProposal {
  if (bytes.length > MAX_PROPOSAL_BYTES) throw tooLarge(bytes.length)
  return checked(() => {
    const { proposalBytes, signature } = SignedProposal.decode(bytes)
    return parse(proposalBytes, signature, bytes)
  })
}

/**
 * Like {@link parseProposal}, for a caller that has the proposal bytes and the signature separately.
 *
 * @throws EndorserError ENDORSER_BAD_PROPOSAL, ENDORSER_PROPOSAL_TOO_LARGE
 */
export function parseProposalParts(proposalBytes: Uint8Array, signature: Uint8Array): ParsedProposal {
  const size = proposalBytes.length + signature.length
  if (size > MAX_PROPOSAL_BYTES) throw tooLarge(size)
  return checked(() => parse(proposalBytes, signature, undefined))
}

/** Returns whether an endorser accepts a proposal whose timestamp differs from its clock by this many milliseconds. */
export function isInTimeWindow(offsetMs: number, windowMs: number): boolean {
  return Math.abs(offsetMs) <= windowMs
}

/**
 * Checks the time that the client states, on which chaincode relies for deadlines (CVE-2024-45244). A missing timestamp
 * counts as 1970.
 *
 * @param now the endorser's clock, in milliseconds since 1970
 * @throws EndorserError ENDORSER_BAD_TIMESTAMP
 */
export function checkTimestamp({ timestamp: { seconds, nanos } }: ParsedProposal, now: number, windowMs: number): void {
  const offsetMs = seconds * 1000 + nanos / 1e6 - now
  const isWellFormed = nanos >= 0 && nanos < 1e9
  if (isWellFormed && isInTimeWindow(offsetMs, windowMs)) return
  const offset = `${Math.round(Math.abs(offsetMs))} ms ${offsetMs < 0 ? 'behind' : 'ahead of'} the peer's clock`
  const reason = isWellFormed ? `is ${offset}, and limits.proposalTimeWindow allows ${windowMs} ms` : `has ${nanos} nanoseconds`
  throw new EndorserError('ENDORSER_BAD_TIMESTAMP', `the proposal's timestamp ${reason}`, { offsetMs, limit: windowMs })
}

/**
 * Checks that a proposal may be endorsed, and not only evaluated.
 *
 * @throws EndorserError ENDORSER_BAD_PROPOSAL
 */
export function checkEndorsable({ asOfBlock }: ParsedProposal): void {
  if (asOfBlock !== undefined) throw bad('epoch is non-zero, which asks for the past; such a proposal can only be evaluated')
}

const MAX_REMEMBERED_CREATOR_BYTES = 4096
/** The creator with which each identity has last passed `checkCreator`. */
const checkedCreators = new WeakMap<Identity, Uint8Array>()

/**
 * Checks that a contract sees the identity that the endorser has authenticated.
 *
 * @throws EndorserError ENDORSER_BAD_PROPOSAL
 */
export function checkCreator({ creator }: ParsedProposal, identity: Identity): void {
  const known = checkedCreators.get(identity)
  if (known !== undefined && Buffer.compare(known, creator) === 0) return
  if (decoded(() => isUnambiguousCreator(creator)) !== true)
    throw bad('the first PEM block of its creator is not a plain, well-formed certificate')
  // A longer one is rare, and is not worth its memory.
  if (creator.length <= MAX_REMEMBERED_CREATOR_BYTES) checkedCreators.set(identity, new Uint8Array(creator))
}

function checked(parsing: () => ParsedProposal): ParsedProposal {
  try {
    return parsing()
  } catch (error) {
    if (error instanceof DecodeError) throw bad(error.message, error)
    throw error
  }
}

function parse(proposalBytes: Uint8Array, signature: Uint8Array, bytes: Uint8Array | undefined): ParsedProposal {
  if (proposalBytes.length === 0) throw bad('empty proposal bytes')
  if (signature.length === 0) throw bad('empty signature bytes')
  const proposal = decodeProposal(proposalBytes)
  const header = decodeHeader(proposal.header)
  const channelHeader = decodeChannelHeader(header.channelHeader)
  const { creator, nonce } = decodeSignatureHeader(header.signatureHeader)
  if (!isUnambiguousProposal(proposalBytes)) throw bad('its headers have a field twice, out of order or of the wrong type')
  // Fabric's clients use CONFIG to make a peer join a channel. Orderers do not accept such a transaction.
  if (channelHeader.type !== HeaderType.ENDORSER_TRANSACTION && channelHeader.type !== HeaderType.CONFIG)
    throw bad(`invalid header type ${channelHeader.type}`)
  const epoch = Number(channelHeader.epoch)
  if (!Number.isSafeInteger(epoch)) throw bad('its epoch is not a number of blocks')
  if (nonce.length === 0) throw bad('nonce is empty')
  if (creator.length === 0) throw bad('creator is empty')
  const chaincode = decodeChaincodeHeaderExtension(channelHeader.extension).chaincodeId?.name ?? ''
  if (chaincode === '') throw bad('the header names no chaincode')
  const payload = decodeChaincodeProposalPayload(proposal.payload, requestDecodeLimits)
  const spec = decodeChaincodeInvocationSpec(payload.input, argumentLimits).chaincodeSpec
  if (spec === undefined) throw bad('no chaincode specification')
  if (spec.input === undefined) throw bad('no chaincode input')
  // Fabric uses the name in the header. With two different names, a transaction would run one chaincode and display
  // another.
  if (spec.chaincodeId !== undefined && spec.chaincodeId.name !== '' && spec.chaincodeId.name !== chaincode) {
    throw bad(`the header names chaincode ${chaincode}, the input ${spec.chaincodeId.name}`)
  }
  const txId = transactionId(nonce, creator)
  if (channelHeader.txId !== txId) throw bad(`incorrectly computed txid '${channelHeader.txId}' -- expected '${txId}'`)
  const { seconds, nanos } = channelHeader.timestamp ?? { seconds: 0, nanos: 0 }
  const publicPayload =
    payload.transientMap.size === 0 && isOnlyInput(proposal.payload, payload.input) ? proposal.payload : undefined
  return new DecodedProposal(bytes, proposalBytes, signature, {
    header: proposal.header,
    signatureHeader: header.signatureHeader,
    input: payload.input,
    channelId: channelHeader.channelId,
    txId,
    creator,
    nonce,
    timestamp: { seconds: Number(seconds), nanos },
    chaincode,
    args: spec.input.args,
    isInit: spec.input.isInit,
    asOfBlock: epoch === 0 ? undefined : epoch - 1,
    transient: payload.transientMap,
    hash: proposalHash(
      header.channelHeader,
      header.signatureHeader,
      publicPayload ?? ChaincodeProposalPayload.encode({ input: payload.input }),
    ),
  })
}

type ProposalFields = Omit<ParsedProposal, 'bytes' | 'proposalBytes' | 'signature' | 'hasTransient' | 'elements'>
type Lists = Pick<ParsedProposal, 'args' | 'transient'>

/**
 * A decoded argument can take fifty times its size in the request, which is all that a server's budget counts. A proposal with more
 * elements therefore does not keep them while it waits.
 */
const MAX_KEPT_ELEMENTS = 64

class DecodedProposal implements ParsedProposal {
  readonly proposalBytes: Uint8Array
  readonly signature: Uint8Array
  readonly header: Uint8Array
  readonly signatureHeader: Uint8Array
  readonly input: Uint8Array
  readonly channelId: string
  readonly txId: string
  readonly creator: Uint8Array
  readonly nonce: Uint8Array
  readonly timestamp: ParsedProposal['timestamp']
  readonly chaincode: string
  readonly isInit: boolean
  readonly asOfBlock: number | undefined
  readonly hash: Uint8Array
  readonly hasTransient: boolean
  readonly elements: number
  call: ParsedProposal['call']
  private readonly lists: Lists | undefined
  private serialized: Uint8Array | undefined

  constructor(bytes: Uint8Array | undefined, proposalBytes: Uint8Array, signature: Uint8Array, fields: ProposalFields) {
    this.serialized = bytes
    this.proposalBytes = proposalBytes
    this.signature = signature
    this.header = fields.header
    this.signatureHeader = fields.signatureHeader
    this.input = fields.input
    this.channelId = fields.channelId
    this.txId = fields.txId
    this.creator = fields.creator
    this.nonce = fields.nonce
    this.timestamp = fields.timestamp
    this.chaincode = fields.chaincode
    this.isInit = fields.isInit
    this.asOfBlock = fields.asOfBlock
    this.hash = fields.hash
    const { args, transient } = fields
    this.hasTransient = transient.size > 0
    this.elements = args.length + transient.size
    this.lists = this.elements > MAX_KEPT_ELEMENTS ? undefined : { args, transient }
  }

  get args(): Lists['args'] {
    return this.lists?.args ?? decodeChaincodeInvocationSpec(this.input, argumentLimits).chaincodeSpec!.input!.args
  }

  get transient(): Lists['transient'] {
    return this.lists?.transient ?? decodeChaincodeProposalPayload(decodeProposal(this.proposalBytes).payload).transientMap
  }

  /** Encoded on demand, because it is rarely needed when the proposal bytes and the signature arrived separately. */
  get bytes(): Uint8Array {
    this.serialized ??= SignedProposal.encode({ proposalBytes: this.proposalBytes, signature: this.signature })
    return this.serialized
  }
}

/**
 * Whether a payload is only its canonically encoded input, as nearly all are. It can then be hashed without being
 * encoded again.
 */
function isOnlyInput(payload: Uint8Array, input: Uint8Array): boolean {
  let size = 1
  for (let length = input.length; length > 0x7f; length >>>= 7) size++
  return input.length > 0 && payload.length === input.length + 1 + size && payload[0] === 0x0a
}

function tooLarge(size: number): EndorserError {
  const data = { size, limit: MAX_PROPOSAL_BYTES }
  return new EndorserError('ENDORSER_PROPOSAL_TOO_LARGE', `a proposal of ${size} bytes exceeds the limit of ${data.limit}`, data)
}

function bad(reason: string, cause?: Error): EndorserError {
  return new EndorserError('ENDORSER_BAD_PROPOSAL', `bad proposal: ${reason}`, { reason }, cause && { cause })
}
