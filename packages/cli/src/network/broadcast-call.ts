import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import tls from 'node:tls'
import { formatAddress } from '@heddle/core/host'
import { BroadcastResponse } from '@heddle/core/model'
import { CommandError } from '../errors.ts'
import { BROADCAST_TIMEOUT_MS, NODE_REQUEST_TIMEOUT_MS } from '../limits.ts'
import { nodeIdentityCheck, type UserTls } from './endpoint.ts'

/** A gRPC message starts with a compression flag and a 4-byte length. */
const PREFIX_BYTES = 5
const MAX_BROADCAST_RESPONSE_BYTES = 1024 * 1024

/** An orderer's gRPC service. */
export interface OrdererService {
  readonly node: string
  readonly address: { readonly host: string; readonly port: number }
  /** Default: the host of `address`. */
  readonly advertisedHost?: string
  /** The root of its TLS certificate. */
  readonly authority: Buffer
  readonly user?: UserTls
}

/**
 * Calls orderer.AtomicBroadcast/Broadcast with one envelope.
 *
 * @throws CommandError COMMAND_UNREACHABLE if the envelope was not sent. After any other error, the outcome is unknown.
 */
export async function callBroadcast(
  orderer: OrdererService,
  envelope: Uint8Array,
  signal?: AbortSignal,
): Promise<BroadcastResponse> {
  const timeout = AbortSignal.timeout(BROADCAST_TIMEOUT_MS)
  const limits = { signal: AbortSignal.any([timeout, ...(signal ? [signal] : [])]), maxBytes: MAX_BROADCAST_RESPONSE_BYTES }
  for await (const response of callOrderer(orderer, 'Broadcast', envelope, limits)) return BroadcastResponse.decode(response)
  throw new Error(`${orderer.node} closed the stream without a response`)
}

/**
 * Sends one envelope to a method of orderer.AtomicBroadcast and yields the responses. It does not use grpc-js, which cannot close a
 * socket during the TLS handshake: one hung orderer would keep the command from ever exiting.
 *
 * @throws CommandError COMMAND_UNREACHABLE if the envelope was not sent
 */
export async function* callOrderer(
  { node, address, advertisedHost = address.host, authority, user }: OrdererService,
  method: 'Broadcast' | 'Deliver',
  envelope: Uint8Array,
  { signal, maxBytes }: { readonly signal: AbortSignal; readonly maxBytes: number },
): AsyncGenerator<Uint8Array, void, undefined> {
  const name = net.isIP(node) === 0 ? { servername: node } : {}
  const checkServerIdentity = nodeIdentityCheck(node, advertisedHost)
  const socket = tls.connect({ ...address, ...user, ...name, checkServerIdentity, ca: authority, ALPNProtocols: ['h2'] })
  try {
    const connecting = AbortSignal.any([signal, AbortSignal.timeout(NODE_REQUEST_TIMEOUT_MS)])
    await once(socket, 'secureConnect', { signal: connecting }).catch((cause: Error) => {
      const reason = connecting.aborted ? 'timed out' : cause.message
      throw new CommandError('COMMAND_UNREACHABLE', `cannot connect to ${node}: ${reason}`, { node }, { cause })
    })
    const session = http2.connect(`https://${formatAddress(address)}`, { createConnection: () => socket })
    // A session's error also fails its stream.
    session.on('error', () => {})
    const headers = {
      ':method': 'POST',
      ':path': `/orderer.AtomicBroadcast/${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
    }
    const stream = session.request(headers, { signal })
    // The signal may also abort after the caller has stopped reading.
    stream.on('error', () => {})
    const prefix = Buffer.alloc(PREFIX_BYTES)
    prefix.writeUInt32BE(envelope.length, 1)
    stream.end(Buffer.concat([prefix, envelope]))
    yield* messagesOf(stream, node, maxBytes)
  } finally {
    socket.destroy()
  }
}

async function* messagesOf(
  stream: AsyncIterable<Buffer>,
  node: string,
  maxBytes: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  let chunks: Buffer[] = []
  let size = 0
  let needed = PREFIX_BYTES
  for await (const chunk of stream) {
    chunks.push(chunk)
    size += chunk.length
    while (size >= needed) {
      const received = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
      chunks = [received]
      needed = PREFIX_BYTES + received.readUInt32BE(1)
      if (needed > maxBytes) throw new Error(`${node} sent a message of more than ${maxBytes} bytes`)
      if (size < needed) break
      yield received.subarray(PREFIX_BYTES, needed)
      chunks = [received.subarray(needed)]
      size -= needed
      needed = PREFIX_BYTES
    }
  }
}
