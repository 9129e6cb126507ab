// The messages that the hosts of two orderers exchange. Orderers of the previous release read them too, so their encoding must not change.

import { type ByteReader, type ByteWriter, MalformedError } from '@heddle/api/utilities'

/** An envelope that a follower forwards to the leader. */
export interface ForwardedEnvelope {
  readonly bytes: Uint8Array
  readonly isConfig: boolean
  /** Sequence of the configuration against which it was validated. */
  readonly configSequence: number
}

/** Envelopes for the leader, numbered consecutively within a session so that duplicates are ignored. */
export interface Forward {
  readonly kind: 'forward'
  /** The leader's term. A leader of another term drops the message. */
  readonly term: number
  readonly session: number
  /** Sequence number of the first envelope, starting at 1. */
  readonly first: number
  /** Number of rejections that the sender has received in this session. */
  readonly rejectionsSeen: number
  readonly envelopes: readonly ForwardedEnvelope[]
}

/** The leader's rejection of a forwarded envelope. */
export interface Rejection {
  readonly number: number
  readonly code: string
  readonly message: string
}

/** The leader's response to a {@link Forward}. */
export interface ForwardAck {
  readonly kind: 'forward-ack'
  readonly term: number
  readonly session: number
  /** All envelopes up to this sequence number were accepted. */
  readonly upTo: number
  /** Asks the sender to resend everything after `upTo`, because some of it was lost or the queue has room again. */
  readonly resend: boolean
  /** Zero-based position of the first of `rejections` among all rejections of the session. */
  readonly firstRejection: number
  readonly rejections: readonly Rejection[]
}

/** Requests a node's chain height. Sent by nodes that are not consenters or have no leader, and to test a link. */
export interface HeightRequest {
  readonly kind: 'height-request'
}

/** The number of durable blocks that the sender has. */
export interface HeightResponse {
  readonly kind: 'height'
  readonly height: number
}

/** A message of the host, which a driver carries to the host of another orderer. */
export type PipelineMessage = Forward | ForwardAck | HeightRequest | HeightResponse

const MAX_CODE_BYTES = 64
const MAX_TEXT_BYTES = 4096

/** Encodes the messages of the host without their kind, which is part of the driver's framing. */
export const pipelineMessages = {
  /** Estimates the encoded size of forwarded envelopes, in bytes. The other messages are small. */
  sizeOf(message: Forward): number {
    let size = 64
    for (const { bytes } of message.envelopes) size += bytes.length + 16
    return size
  },

  write(writer: ByteWriter, message: PipelineMessage): void {
    if (message.kind === 'forward') writeForward(writer, message)
    else if (message.kind === 'forward-ack') writeForwardAck(writer, message)
    else if (message.kind === 'height') writer.varint(message.height)
  },

  /** @throws MalformedError */
  read(kind: PipelineMessage['kind'], reader: ByteReader): PipelineMessage {
    if (kind === 'forward') return readForward(reader)
    if (kind === 'forward-ack') return readForwardAck(reader)
    return kind === 'height' ? { kind, height: reader.varint() } : { kind }
  },
}

function writeForward(writer: ByteWriter, { term, session, first, rejectionsSeen, envelopes }: Forward): void {
  writer.varint(term).varint(session).varint(first).varint(rejectionsSeen).varint(envelopes.length)
  for (const { bytes, isConfig, configSequence } of envelopes)
    writer
      .u8(isConfig ? 1 : 0)
      .varint(configSequence)
      .bytes(bytes)
}

function readForward(reader: ByteReader): Forward {
  const [term, session, first, rejectionsSeen] = [reader.varint(), reader.varint(), reader.varint(), reader.varint()]
  const envelopes = Array.from({ length: reader.count() }, () => {
    const flag = reader.u8()
    if (flag > 1) throw new MalformedError('unknown flag')
    return { isConfig: flag === 1, configSequence: reader.varint(), bytes: reader.bytes() }
  })
  return { kind: 'forward', term, session, first, rejectionsSeen, envelopes }
}

function writeForwardAck(writer: ByteWriter, { term, session, upTo, resend, firstRejection, rejections }: ForwardAck): void {
  writer
    .varint(term)
    .varint(session)
    .varint(upTo)
    .u8(resend ? 1 : 0)
    .varint(firstRejection)
    .varint(rejections.length)
  for (const { number, code, message } of rejections) writer.varint(number).text(code).text(truncate(message))
}

function readForwardAck(reader: ByteReader): ForwardAck {
  const [term, session, upTo, flag, firstRejection] = [
    reader.varint(),
    reader.varint(),
    reader.varint(),
    reader.u8(),
    reader.varint(),
  ]
  if (flag > 1) throw new MalformedError('unknown flag')
  const rejections = Array.from({ length: reader.count() }, () => ({
    number: reader.varint(),
    code: reader.text(MAX_CODE_BYTES),
    message: reader.text(MAX_TEXT_BYTES),
  }))
  return { kind: 'forward-ack', term, session, upTo, resend: flag === 1, firstRejection, rejections }
}

const truncate = (text: string): string => (text.length > MAX_TEXT_BYTES / 4 ? text.slice(0, MAX_TEXT_BYTES / 4) : text)
