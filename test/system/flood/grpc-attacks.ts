import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants, type IncomingHttpHeaders } from 'node:http2'
import { ChaincodeEventsRequest, DiscoveryRequest } from '@heddle/api/model'
import { MAX_BATCH_RECORDS, MAX_RECORD_BYTES, ResponseBatch, SESSION } from '@heddle/client/protocol'
import { field, firstField, gatewayRequest, readEndorsement, seek, signed } from '../../../bench/gateway/transaction-bytes.ts'
import { FrameReader, frame } from '../../../packages/fabric/src/grpc/frame-reader.ts'
import { batchesOf } from '../hostile-member/raw-session.ts'
import {
  type Approach,
  type Attack,
  CHAINCODE,
  CHANNEL,
  type Connection,
  closeOf,
  dial,
  type Key,
  KIB,
  MEMBERS,
  MIB,
  OpenCalls,
  padding,
  SERVED,
  type Shape,
  write,
  writePieces,
} from './attack.ts'
import {
  envelope,
  fillProposal,
  hideProposal,
  historyProposal,
  MAX_ENVELOPE_BYTES,
  MAX_RESPONSE_BYTES,
  paddedProposal,
  readProposal,
  STORED_BYTES,
  wordyProposal,
} from './requests.ts'

const PREFIX_BYTES = 5
const MAX_MESSAGE_BYTES = 99 * MIB
const EVALUATE = '/gateway.Gateway/Evaluate'
const PEER_DELIVER = '/protos.Deliver/Deliver'
const ORDERER_DELIVER = '/orderer.AtomicBroadcast/Deliver'
const BROADCAST = '/orderer.AtomicBroadcast/Broadcast'

/** Returns the outcome that a response stands for. */
type Judge = (response: Buffer) => string

const ofStatus = (status: unknown): string => (typeof status !== 'number' || status === 200 ? SERVED : `status ${status}`)
const byFirstField: Judge = (response) => ofStatus(firstField(response))
const byEndorsement: Judge = (response) => ofStatus(readEndorsement(response).status)
const byDiscovery: Judge = (response) => (response.includes('access denied') ? 'access denied' : SERVED)

/** Starts a call. `ended` resolves with its status. */
function start(session: ClientHttp2Session, path: string): { stream: ClientHttp2Stream; ended: Promise<string> } {
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' })
  const ended = new Promise<string>((resolve) => {
    const onHeaders = ({ 'grpc-status': status }: IncomingHttpHeaders): void => {
      // The last response may still be on its way to the reader.
      if (status !== undefined) setImmediate(resolve, `gRPC ${status}`)
    }
    void closeOf(stream.on('response', onHeaders).on('trailers', onHeaders)).then((closed) => setImmediate(resolve, closed))
  })
  return { stream, ended }
}

function read(stream: ClientHttp2Stream, { manner }: Shape, onResponse: (response: Buffer) => void): void {
  const reader = new FrameReader(Number.POSITIVE_INFINITY)
  if (manner !== 'unread') stream.on('data', (chunk: Buffer) => reader.push(chunk, onResponse))
}

/** Writes the prefix separately, so that all calls can share a large request. */
async function writeMessage(stream: ClientHttp2Stream, request: Uint8Array, shape: Shape): Promise<void> {
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(request.length, 1)
  stream.write(prefix)
  await writePieces(stream, request, shape)
}

/** A member first signs a request, because a node treats the connection as anonymous until then. */
async function open(approach: Approach): Promise<ClientHttp2Session> {
  const { listener, role, key, shape } = approach
  const socket = await dial(approach)
  const settings = { initialWindowSize: shape.manner === 'unread' ? KIB : MIB }
  const session = connect('http://node', { createConnection: () => socket, maxSessionMemory: 4096, settings })
  session.on('error', () => {})
  if (role !== 'outsider' && listener !== 'chaincode') {
    const { stream, ended } = start(session, listener === 'peer-grpc' ? `${PEER_DELIVER}Filtered` : ORDERER_DELIVER)
    stream.once('data', () => stream.close(constants.NGHTTP2_CANCEL)).end(frame(seek(CHANNEL, 0, key)))
    await ended
  }
  return session
}

/** Makes a call for each request. */
function calls(path: string, judge: Judge = () => SERVED): Pick<Attack, 'connect' | 'isMultiplexed'> {
  const connect = async (approach: Approach): Promise<Connection> => {
    const { shape } = approach
    const session = await open(approach)
    return {
      closed: closeOf(session),
      close: () => session.destroy(),
      async send(request) {
        const { stream, ended } = start(session, path)
        const answered = new Promise<string>((resolve) => read(stream, shape, (response) => resolve(judge(response))))
        await Promise.race([writeMessage(stream, request, shape), ended])
        if (shape.manner !== 'incomplete') stream.end()
        return { outcome: Promise.race([answered, ended]), cancel: () => stream.close(constants.NGHTTP2_CANCEL) }
      },
    }
  }
  return { connect, isMultiplexed: true }
}

/** Opens one stream for each caller of a connection, and uses it for all of the caller's requests. */
function streams(path: string, begin: (stream: ClientHttp2Stream, calls: OpenCalls, shape: Shape) => Connection['send']) {
  const connect = async (approach: Approach): Promise<Connection> => {
    const session = await open(approach)
    const idle = new Set<{ stream: ClientHttp2Stream; send: Connection['send'] }>()
    const another = () => {
      const { stream, ended } = start(session, path)
      void ended.then(() => stream.destroy())
      return { stream, send: begin(stream, new OpenCalls(ended), approach.shape) }
    }
    return {
      closed: closeOf(session),
      close: () => session.destroy(),
      async send(request) {
        const [sender = another()] = idle
        idle.delete(sender)
        const call = await sender.send(request)
        if (!sender.stream.closed && approach.shape.manner !== 'incomplete') idle.add(sender)
        return call
      },
    }
  }
  return { connect, isMultiplexed: true }
}

const broadcastStreams = streams(BROADCAST, (stream, waiting, shape) => {
  read(stream, shape, (response) => waiting.settle(byFirstField(response)))
  return async (request) => {
    const { outcome } = waiting.add()
    await writeMessage(stream, request, shape)
    return { outcome, cancel: () => stream.close(constants.NGHTTP2_CANCEL) }
  }
})

/** Fills each batch with copies of the request. The outcome is that of the first copy. */
const sessions = (path: string) =>
  streams(SESSION, (stream, waiting, shape) => {
    stream.write(frame(padding(0)))
    read(stream, shape, (batch) => {
      for (const { id, status } of ResponseBatch.decode(batch).records)
        waiting.settle(status === 0 ? SERVED : `gRPC ${status}`, id / MAX_BATCH_RECORDS)
    })
    return async (request) => {
      const { id, outcome } = waiting.add()
      const length = Math.min(MAX_BATCH_RECORDS, Math.ceil(MAX_RECORD_BYTES / request.length))
      const ids = Array.from({ length }, (_, i) => ({ id: id * MAX_BATCH_RECORDS + i }))
      await writePieces(stream, batchesOf(ids.map((record) => ({ ...record, call: { path, request } }))), shape)
      return { outcome, cancel: () => void write(stream, batchesOf(ids)) }
    }
  })

const toGateway = (make: typeof envelope) => (key: Key, size: number) => {
  const { txId, bytes } = make(key, size)
  return gatewayRequest(txId, CHANNEL, bytes)
}

/** Adds an unknown field, which a decoder skips. */
const padded = (message: Uint8Array, bytes: number): Buffer => Buffer.concat([message, field(15, padding(bytes))])

const seekAll = (key: Key, bytes: number): Buffer => padded(seek(CHANNEL, 0, key), bytes)

function events({ creator, key }: Key, bytes: number): Buffer {
  const request = { channelId: CHANNEL, chaincodeId: CHAINCODE, identity: creator, startPosition: { specified: { number: 1 } } }
  return signed(padded(ChaincodeEventsRequest.encode(request), bytes), key)
}

function discover({ client: { creator, key } }: Key, bytes: number): Buffer {
  const queries = Array(Math.min(100, bytes)).fill({ channel: CHANNEL, configQuery: {} })
  return signed(padded(DiscoveryRequest.encode({ authentication: { clientIdentity: creator }, queries }), bytes), key)
}

/** Asks for a transaction that never comes, so the call stays open. */
const commitStatus = ({ creator, key }: Key, bytes: number): Buffer =>
  signed(padded(gatewayRequest('0'.repeat(64), CHANNEL, creator), bytes), key)

const peer = {
  listeners: ['peer-grpc'],
  serves: MEMBERS,
  refusal: /^gRPC (2|7|9|10)$|^status (403|500)|access denied/,
  maxBytes: MAX_MESSAGE_BYTES,
} as const
const orderer = {
  ...peer,
  listeners: ['orderer-grpc'],
  maxBytes: MAX_ENVELOPE_BYTES,
  request: (key: Key, bytes: number) => envelope(key, bytes).bytes,
} as const
const evaluate = { ...peer, request: toGateway(paddedProposal) }
const fill = { ...peer, request: toGateway(fillProposal), maxBytes: MAX_RESPONSE_BYTES }
const status = { ...peer, request: commitStatus, isNeverAnswered: true }
const deliver = { request: seekAll, maxBytes: 60 * KIB }

export const GRPC_ATTACKS: readonly Attack[] = [
  { name: 'evaluate', ...evaluate, ...calls(EVALUATE) },
  { name: 'endorse', ...evaluate, ...calls('/gateway.Gateway/Endorse') },
  { name: 'reads', ...peer, ...calls(EVALUATE), request: toGateway(readProposal), maxBytes: 1 },
  { name: 'history', ...peer, ...calls(EVALUATE), request: toGateway(historyProposal), maxBytes: 1 },
  { name: 'arguments', ...peer, ...calls(EVALUATE), request: toGateway(wordyProposal), maxBytes: 50_000 },
  {
    name: 'private-writes',
    ...peer,
    ...calls('/gateway.Gateway/Endorse'),
    request: toGateway(hideProposal),
    maxBytes: 2 * STORED_BYTES,
  },
  { name: 'private-blocks', ...peer, ...deliver, ...calls('/protos.Deliver/DeliverWithPrivateData', byFirstField) },
  { name: 'filtered-blocks', ...peer, ...deliver, ...calls('/protos.Deliver/DeliverFiltered', byFirstField) },
  { name: 'responses', ...fill, ...calls(EVALUATE) },
  {
    name: 'propose',
    ...peer,
    ...calls('/protos.Endorser/ProcessProposal', byEndorsement),
    request: (key, bytes) => paddedProposal(key, bytes).bytes,
  },
  { name: 'submit', ...peer, ...calls('/gateway.Gateway/Submit'), request: toGateway(envelope), maxBytes: MAX_ENVELOPE_BYTES },
  { name: 'status', ...status, ...calls('/gateway.Gateway/CommitStatus') },
  { name: 'events', ...peer, ...calls('/gateway.Gateway/ChaincodeEvents'), request: events },
  { name: 'discover', ...peer, ...calls('/discovery.Discovery/Discover', byDiscovery), request: discover },
  { name: 'deliver', ...peer, ...deliver, ...calls(PEER_DELIVER, byFirstField) },
  { name: 'session', ...evaluate, ...sessions(EVALUATE), maxBytes: MAX_RECORD_BYTES },
  { name: 'session-responses', ...fill, ...sessions(EVALUATE) },
  { name: 'session-status', ...status, ...sessions('/gateway.Gateway/CommitStatus'), maxBytes: MAX_RECORD_BYTES },
  {
    name: 'tiny-records',
    ...peer,
    ...sessions(EVALUATE),
    request: (_, bytes) => Buffer.alloc(bytes),
    maxBytes: 16,
    serves: [],
    refusal: /^gRPC 3$/,
  },
  { name: 'deliver', ...orderer, ...deliver, ...calls(ORDERER_DELIVER, byFirstField) },
  { name: 'broadcast', ...orderer, ...broadcastStreams },
  { name: 'broadcast-calls', ...orderer, ...calls(BROADCAST, byFirstField), maxBytes: MAX_MESSAGE_BYTES },
  {
    name: 'register',
    listeners: ['chaincode'],
    ...calls('/protos.ChaincodeSupport/Register'),
    // A ChaincodeMessage of the type REGISTER, for a chaincode that the peer does not expect.
    request: (_, bytes) => padded(Buffer.concat([Buffer.of(8, 1), field(3, field(2, padding(8)))]), bytes),
    maxBytes: MAX_MESSAGE_BYTES,
    serves: [],
    refusal: /^gRPC (?!12)/,
  },
]
