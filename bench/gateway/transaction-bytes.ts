// Builds and parses Fabric's client messages without a codec. The constant bytes of each message are computed once.
import { createHash, createPrivateKey, type KeyObject, randomFillSync, sign } from 'node:crypto'

const NONCE_BYTES = 24
/** The order of P-256. Fabric rejects a signature whose S is above half of it. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n
const HALF = ORDER >> 1n

export interface Member {
  readonly creator: Uint8Array
  readonly key: KeyObject
}

/** Creates a member of an organization from a PEM certificate and its key. */
export function memberOf(of: { readonly mspId: string; readonly certificate: string; readonly privateKey: string }): Member {
  const creator = Buffer.concat([field(1, text(of.mspId)), field(2, text(of.certificate))])
  return { creator, key: createPrivateKey(of.privateKey) }
}

/** A signed proposal, with the fields that are repeated in the transaction. */
export interface SignedProposal {
  readonly txId: string
  /** protos.SignedProposal */
  readonly bytes: Buffer
  /** common.Header */
  readonly header: Buffer
  /** common.SignatureHeader */
  readonly signatureHeader: Buffer
  /** ChaincodeProposalPayload */
  readonly payload: Buffer
}

const varint = (value: number): number[] => {
  const bytes: number[] = []
  for (; value > 0x7f; value = Math.floor(value / 128)) bytes.push((value & 0x7f) | 0x80)
  return [...bytes, value]
}

/** Encodes a length-delimited field. */
export function field(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  let length = 0
  for (const part of parts) length += part.length
  return Buffer.concat([Buffer.from([(tag << 3) | 2, ...varint(length)]), ...parts])
}

const number = (tag: number, value: number): Buffer => Buffer.from([tag << 3, ...varint(value)])
const text = (value: string): Buffer => Buffer.from(value)

/** Returns a DER signature over SHA-256 with low S, as Fabric requires. */
export function signLow(data: Uint8Array, key: KeyObject): Buffer {
  const der = sign('sha256', data, key)
  const second = der.subarray(4 + der[3]! + 2)
  const s = BigInt(`0x${second.toString('hex')}`)
  if (s <= HALF) return der
  let low = (ORDER - s).toString(16)
  if (low.length % 2 === 1) low = `0${low}`
  // The first bit is the sign bit.
  if (Number.parseInt(low.slice(0, 2), 16) > 0x7f) low = `00${low}`
  const bytes = Buffer.from(low, 'hex')
  const first = der.subarray(2, 4 + der[3]!)
  return Buffer.concat([Buffer.from([0x30, first.length + 2 + bytes.length]), first, Buffer.from([0x02, bytes.length]), bytes])
}

/** Encodes a message and its signature: an Envelope, a SignedProposal or a SignedCommitStatusRequest. */
export function signed(message: Uint8Array, key: KeyObject): Buffer {
  return Buffer.concat([field(1, message), field(2, signLow(message, key))])
}

/** Encodes the gateway's EndorseRequest, SubmitRequest or CommitStatusRequest, which differ only in their third field. */
export function gatewayRequest(txId: string, channel: string, content: Uint8Array): Buffer {
  return Buffer.concat([field(1, text(txId)), field(2, text(channel)), field(3, content)])
}

/** Returns field 1 of a message, or undefined if it has the default value. */
export function firstField(bytes: Buffer): Buffer | number | undefined {
  let first: Buffer | number | undefined
  fields(bytes, (tag, value) => {
    if (tag === 1) first = value
  })
  return first
}

/** Returns a function that builds one client's proposals for one chaincode. */
export function proposalMaker(channel: string, chaincode: string, { creator, key }: Member) {
  const chaincodeId = field(2, field(2, text(chaincode)))
  const extension = field(7, chaincodeId)
  const channelId = field(4, text(channel))
  const creatorField = field(1, creator)
  return (...args: readonly Uint8Array[]): SignedProposal => {
    const nonce = randomFillSync(Buffer.allocUnsafe(NONCE_BYTES))
    const txId = createHash('sha256').update(nonce).update(creator).digest('hex')
    const timestamp = field(3, number(1, Math.floor(Date.now() / 1000)))
    const channelHeader = field(1, number(1, 3), timestamp, channelId, field(5, text(txId)), extension)
    const signatureHeader = Buffer.concat([creatorField, field(2, nonce)])
    const header = Buffer.concat([channelHeader, field(2, signatureHeader)])
    const input = field(3, ...args.map((arg) => field(1, arg)))
    const payload = field(1, field(1, number(1, 2), chaincodeId, input))
    const proposal = Buffer.concat([field(1, header), field(2, payload)])
    const bytes = signed(proposal, key)
    return { txId, bytes, header, signatureHeader, payload }
  }
}

/** Builds the common.Envelope of a transaction from a proposal and its endorsements. */
export function transaction(proposal: SignedProposal, endorsed: readonly Endorsed[], key: KeyObject): Buffer {
  const endorsements = endorsed.map(({ endorsement }) => field(2, endorsement))
  const action = field(2, field(1, endorsed[0]!.payload), ...endorsements)
  const actionPayload = field(2, field(1, proposal.payload), action)
  const payload = Buffer.concat([
    field(1, proposal.header),
    field(2, field(1, field(1, proposal.signatureHeader), actionPayload)),
  ])
  return signed(payload, key)
}

/** Builds the envelope of an open-ended seek that starts at a block. */
export function seek(channel: string, from: number, { creator, key }: Member): Buffer {
  const nonce = randomFillSync(Buffer.allocUnsafe(NONCE_BYTES))
  const channelHeader = field(1, number(1, 5), field(3, number(1, Math.floor(Date.now() / 1000))), field(4, text(channel)))
  const position = (block: Uint8Array): Buffer => field(3, block)
  const start = position(number(1, from))
  const stop = position(Buffer.concat([number(1, Number.MAX_SAFE_INTEGER)]))
  const header = field(1, channelHeader, field(2, field(1, creator), field(2, nonce)))
  const payload = Buffer.concat([header, field(2, field(1, start), field(2, stop))])
  return signed(payload, key)
}

/** The fields of a ProposalResponse that a client needs. */
export interface Endorsed {
  readonly status: number
  readonly message: string
  readonly payload: Buffer
  /** The encoded protos.Endorsement. */
  readonly endorsement: Buffer
}

const EMPTY = Buffer.alloc(0)

export function readEndorsement(bytes: Buffer): Endorsed & { readonly result: Buffer } {
  const read = { status: 0, message: '', result: EMPTY as Buffer, payload: EMPTY as Buffer, endorsement: EMPTY as Buffer }
  fields(bytes, (tag, value) => {
    if (tag === 4)
      fields(value as Buffer, (inner, each) => {
        if (inner === 1) read.status = each as number
        else if (inner === 2) read.message = String(each)
        else if (inner === 3) read.result = each as Buffer
      })
    else if (tag === 5) read.payload = value as Buffer
    else if (tag === 6) read.endorsement = value as Buffer
  })
  return read
}

/** Returns the status and info of an orderer.BroadcastResponse. */
export function readBroadcast(bytes: Buffer): { readonly status: number; readonly info: string } {
  const read = { status: 0, info: '' }
  fields(bytes, (tag, value) => {
    if (tag === 1) read.status = value as number
    else if (tag === 2) read.info = String(value)
  })
  return read
}

/** Calls `each` with the ID and validation code of every transaction in the filtered block of a protos.DeliverResponse. */
export function readFilteredBlock(bytes: Buffer, each: (txId: string, code: number) => void): void {
  fields(bytes, (tag, block) => {
    if (tag === 1) throw new Error(`the peer ended the stream of blocks with status ${block}`)
    if (tag !== 3) return
    fields(block as Buffer, (inner, filtered) => {
      if (inner !== 4) return
      let txId = ''
      let code = 0
      fields(filtered as Buffer, (part, value) => {
        if (part === 1) txId = (value as Buffer).toString('latin1')
        else if (part === 3) code = value as number
      })
      each(txId, code)
    })
  })
}

/** Calls back with each field of a message, as bytes or a number. */
function fields(bytes: Buffer, take: (tag: number, value: Buffer | number) => void): void {
  let at = 0
  const read = (): number => {
    let value = 0
    for (let scale = 1; ; scale *= 128) {
      const byte = bytes[at++]!
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
  }
  while (at < bytes.length) {
    const key = read()
    const value = read()
    if ((key & 7) === 0) take(key >>> 3, value)
    else {
      take(key >>> 3, bytes.subarray(at, at + value))
      at += value
    }
  }
}
