import type { Socket } from 'node:net'
import { SeekInfo } from '@heddle/api/model'
import { field } from '../../../bench/gateway/transaction-bytes.ts'
import { encodeBatch } from '../../../packages/sdk/src/rpc/broadcast-codec.ts'
import {
  CHUNK_BYTES,
  encodeFrame,
  encodeHello,
  encodeRoute,
  Flag,
  FrameReader,
  FrameType,
  MAX_FRAME_BYTES,
  WIRE_VERSION,
} from '../../../packages/transport-tcp/src/frame.ts'
import {
  type Approach,
  type Attack,
  CHANNEL,
  type Connection,
  closeOf,
  dial,
  type Key,
  LISTENERS,
  MEMBERS,
  MIB,
  OpenCalls,
  padding,
  piecesOf,
  SERVED,
  type Shape,
  write,
} from './attack.ts'
import { envelope, fillProposal, MAX_ENVELOPE_BYTES, MAX_RESPONSE_BYTES, paddedProposal } from './requests.ts'

const { REQUEST, STREAM, MESSAGE } = FrameType
const ANSWERS: readonly number[] = [FrameType.RESPONSE, FrameType.ITEM, FrameType.END]
/** Every transfer takes route 0. */
const ROUTE = Buffer.alloc(2)
const FRAMES_PER_WRITE = 64

async function writeTransfer(socket: Socket, type: number, id: number, request: Uint8Array, shape: Shape): Promise<void> {
  if (request.length <= CHUNK_BYTES)
    return write(socket, encodeFrame(type, Flag.FIRST | Flag.LAST, id, Buffer.concat([ROUTE, request])))
  const total = Buffer.alloc(4)
  total.writeUInt32BE(request.length)
  const frames: Buffer[] = []
  let sent = 0
  for (const piece of piecesOf(request, shape, CHUNK_BYTES)) {
    if (socket.destroyed) return
    if (sent === 0) frames.push(encodeFrame(type, Flag.FIRST, id, Buffer.concat([ROUTE, total, piece])))
    else frames.push(encodeFrame(type, sent + piece.length === request.length ? Flag.LAST : 0, id, piece))
    sent += piece.length
    if (frames.length === FRAMES_PER_WRITE) await write(socket, Buffer.concat(frames.splice(0)))
  }
  await write(socket, Buffer.concat(frames))
}

/** Sends transfers of one type to a service. It grants a stream no credit beyond the first window. */
function to(service: string, type: number): Attack['connect'] {
  return async (approach: Approach): Promise<Connection> => {
    const { listener, key, shape } = approach
    const socket = await dial(approach)
    const ending = Promise.withResolvers<string>()
    const admitted = Promise.withResolvers<void>()
    void closeOf(socket).then(ending.resolve)
    const calls = new OpenCalls(ending.promise)
    const reader = new FrameReader()
    reader.limit = MAX_FRAME_BYTES
    socket.on('data', (data: Buffer) =>
      reader.push(data, ({ type, flags, id, body }) => {
        if (type === FrameType.HELLO) admitted.resolve()
        else if (type === FrameType.BYE) ending.resolve(`bye ${body}`)
        else if (type === FrameType.PING) socket.write(encodeFrame(FrameType.PONG, 0, id, body))
        // Broadcast reports a refused envelope within a successful response.
        else if (ANSWERS.includes(type))
          calls.settle(/"code":"(\w+)"/.exec(body.toString('latin1', 0, 200))?.[1] ?? (flags & Flag.ERROR ? 'error' : SERVED), id)
        return true
      }),
    )
    const lane = type === STREAM ? 'streams' : 'messages'
    const limits = { maxMessageBytes: 128 * MIB, streamWindow: 4 * MIB }
    socket.write(encodeHello({ version: WIRE_VERSION, to: LISTENERS[listener].node, mspId: key.mspId, lane, ...limits }))
    await Promise.race([admitted.promise, ending.promise])
    socket.write(encodeFrame(FrameType.ROUTE, 0, 0, encodeRoute(service, CHANNEL)))
    if (shape.manner === 'unread') socket.pause()
    return {
      closed: ending.promise,
      close: () => socket.destroy(),
      async send(request) {
        const { id, outcome } = calls.add()
        await writeTransfer(socket, type, id, request, shape)
        return { outcome, cancel: () => socket.write(encodeFrame(FrameType.CANCEL, 0, id)) }
      },
    }
  }
}

/** A request to the endorser starts with its type and a height, for which zeros mean "endorse at any height". */
const toEndorser =
  (make: typeof envelope) =>
  (key: Key, bytes: number): Buffer =>
    Buffer.concat([Buffer.alloc(9), make(key, bytes).bytes])

const unknownField = (_: Key, bytes: number): Buffer => field(15, padding(bytes))

const SEEK_ALL = SeekInfo.encode({ start: { oldest: {} }, stop: { specified: { number: Number.MAX_SAFE_INTEGER } } })

/** Only a node may send more than 32 MiB. */
const peer = { listeners: ['peer-transport'], serves: MEMBERS, refusal: /^bye /, maxBytes: 31 * MIB } as const
const orderer = { ...peer, listeners: ['orderer-transport'] } as const

export const TRANSPORT_ATTACKS: readonly Attack[] = [
  {
    name: 'responses',
    ...peer,
    connect: to('endorse', REQUEST),
    request: toEndorser(fillProposal),
    maxBytes: MAX_RESPONSE_BYTES,
  },
  { name: 'propose', ...peer, connect: to('endorse', REQUEST), request: toEndorser(paddedProposal), maxBytes: 99 * MIB },
  {
    name: 'private-data',
    ...peer,
    connect: to('private-data-pull', REQUEST),
    request: unknownField,
    maxBytes: 127 * MIB,
    serves: ['node'],
    refusal: /^bye |^PRIVATE_/,
  },
  {
    name: 'broadcast',
    ...orderer,
    connect: to('broadcast-at', REQUEST),
    request: (key, bytes) => Buffer.concat([Buffer.alloc(6), encodeBatch([envelope(key, bytes).bytes])]),
    maxBytes: MAX_ENVELOPE_BYTES,
  },
  {
    name: 'deliver',
    ...orderer,
    connect: to('deliver', STREAM),
    request: (key, bytes) => Buffer.concat([SEEK_ALL, unknownField(key, bytes)]),
  },
  {
    name: 'consensus',
    ...orderer,
    connect: to('order', MESSAGE),
    request: unknownField,
    maxBytes: 127 * MIB,
    isNeverAnswered: true,
  },
]
