import { ChaincodeSpecType } from '@heddle/api/internal/model/messages/chaincode'
import { HeaderType } from '@heddle/api/internal/model/messages/common'
import { Writer } from '@heddle/api/internal/model/protobuf/writer'
import { compareUtf8 } from '@heddle/api/internal/model/utf8'

/** The contents of a proposal. */
export interface ProposalFields {
  readonly channel: string
  readonly chaincode: string
  readonly transactionId: string
  readonly creator: Uint8Array
  readonly nonce: Uint8Array
  /** The timestamp, in milliseconds since the epoch. */
  readonly now: number
  /** The function name and arguments. */
  readonly args: readonly (string | Uint8Array)[]
  readonly transient: ReadonlyMap<string, Uint8Array> | undefined
  /** Default: false. */
  readonly isInit?: boolean
  /** The number of blocks of the state that is to be read, or 0 for the present. Default: 0. */
  readonly epoch?: number
  /** An entry of ChaincodeInput.decorations. It stays in the transaction, and peers do not pass it to the chaincode. */
  readonly decoration?: readonly [name: string, value: Uint8Array] | undefined
}

/** The space reserved for everything except the arguments and the creator. */
const OVERHEAD_BYTES = 512

/**
 * Encodes a protos.Proposal in one pass into one buffer. The bytes equal those of the generic message codecs (a test
 * compares them), with far fewer allocations. The writer works backward, so fields are written last to first.
 */
export function encodeProposal(fields: ProposalFields): Uint8Array {
  let size = OVERHEAD_BYTES + fields.creator.length
  for (const argument of fields.args) size += 4 + argument.length * 3
  const writer = new Writer(size)
  try {
    const end = writer.written
    writePayload(writer, fields)
    writer.close(end, 0x12)
    const header = writer.written
    writeSignatureHeader(writer, fields)
    writeChannelHeader(writer, fields)
    writer.close(header, 0x0a)
  } catch (error) {
    writer.release()
    throw error
  }
  return writer.finish()
}

/** ChaincodeProposalPayload { input: ChaincodeInvocationSpec, TransientMap }. */
function writePayload(writer: Writer, { chaincode, args, transient, isInit, decoration }: ProposalFields): void {
  if (transient !== undefined) {
    // Map entries are encoded in the byte order of their keys, so they are written in reverse order.
    const names = [...transient.keys()].sort((a, b) => compareUtf8(b, a))
    for (const name of names) writeEntry(writer, name, transient.get(name)!)
  }
  const input = writer.written
  // ChaincodeSpec { type, chaincode_id { name }, input { args, decorations, is_init } }
  const spec = writer.written
  if (isInit === true) {
    writer.varint32(1)
    writer.varint32(0x18)
  }
  if (decoration !== undefined) writeEntry(writer, ...decoration)
  for (let i = args.length - 1; i >= 0; i--) {
    const argument = args[i]!
    if (typeof argument === 'string') writer.string(argument)
    else writer.byteString(argument)
    writer.varint32(0x0a)
  }
  writer.close(spec, 0x1a)
  const id = writer.written
  writer.textField(chaincode, 0x12)
  writer.close(id, 0x12)
  writer.varint32(ChaincodeSpecType.NODE)
  writer.varint32(0x08)
  writer.close(spec, 0x0a)
  writer.close(input, 0x0a)
}

/** Writes an entry of a map that is field 2 of its message. */
function writeEntry(writer: Writer, name: string, value: Uint8Array): void {
  const entry = writer.written
  writer.byteString(value)
  writer.varint32(0x12)
  writer.string(name)
  writer.varint32(0x0a)
  writer.close(entry, 0x12)
}

function writeSignatureHeader(writer: Writer, { creator, nonce }: ProposalFields): void {
  const end = writer.written
  writer.byteString(nonce)
  writer.varint32(0x12)
  writer.byteString(creator)
  writer.varint32(0x0a)
  writer.close(end, 0x12)
}

function writeChannelHeader(writer: Writer, { channel, chaincode, transactionId, now, epoch = 0 }: ProposalFields): void {
  const end = writer.written
  // ChaincodeHeaderExtension { chaincode_id { name } }
  const id = writer.written
  writer.textField(chaincode, 0x12)
  writer.close(id, 0x12)
  writer.close(id, 0x3a)
  if (epoch !== 0) {
    writer.varint64(epoch)
    writer.varint32(0x30)
  }
  writer.textField(transactionId, 0x2a)
  writer.textField(channel, 0x22)
  const timestamp = writer.written
  const seconds = Math.floor(now / 1000)
  const nanos = Math.floor((now - seconds * 1000) * 1_000_000)
  if (nanos !== 0) {
    writer.varint32(nanos)
    writer.varint32(0x10)
  }
  if (seconds !== 0) {
    writer.varint64(seconds)
    writer.varint32(0x08)
  }
  writer.close(timestamp, 0x1a)
  writer.varint32(HeaderType.ENDORSER_TRANSACTION)
  writer.varint32(0x08)
  writer.close(end, 0x0a)
}
