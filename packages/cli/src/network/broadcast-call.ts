import { once } from 'node:events'
import http2 from 'node:http2'
import tls from 'node:tls'
import { formatAddress } from '@heddle/core/host'
import { BroadcastResponse } from '@heddle/core/model'
import { CommandError } from '../errors.ts'
import { BROADCAST_TIMEOUT_MS } from '../limits.ts'
import type { UserTls } from './endpoint.ts'

/** A gRPC message starts with a compression flag and a 4-byte length. */
const PREFIX_BYTES = 5
const MAX_RESPONSE_BYTES = 1024 * 1024

/** An orderer's gRPC service. */
export interface OrdererService {
  readonly node: string
  readonly address: { readonly host: string; readonly port: number }
  /** The root of its TLS certificate. */
  readonly authority: Buffer
  readonly user?: UserTls
}

/**
 * Calls orderer.AtomicBroadcast/Broadcast with one envelope. It does not use grpc-js, which cannot close a socket during the TLS
 * handshake: one hung orderer would keep the command from ever exiting.
 *
 * @throws CommandError COMMAND_UNREACHABLE if the envelope was not sent. After any other error, the outcome is unknown.
 */
export async function callBroadcast(
  { node, address, authority, user }: OrdererService,
  envelope: Uint8Array,
  signal?: AbortSignal,
): Promise<BroadcastResponse> {
  const socket = tls.connect({ ...address, ...user, servername: node, ca: authority, ALPNProtocols: ['h2'] })
  const timeout = AbortSignal.timeout(BROADCAST_TIMEOUT_MS)
  const options = { signal: signal === undefined ? timeout : AbortSignal.any([signal, timeout]) }
  try {
    await once(socket, 'secureConnect', options).catch((cause: Error) => {
      const reason = timeout.aborted ? 'timed out' : cause.message
      throw new CommandError('COMMAND_UNREACHABLE', `cannot connect to ${node}: ${reason}`, { node }, { cause })
    })
    const session = http2.connect(`https://${formatAddress(address)}`, { createConnection: () => socket })
    // A session's error also fails its stream.
    session.on('error', () => {})
    const headers = {
      ':method': 'POST',
      ':path': '/orderer.AtomicBroadcast/Broadcast',
      'content-type': 'application/grpc',
      te: 'trailers',
    }
    const stream = session.request(headers, options)
    const prefix = Buffer.alloc(PREFIX_BYTES)
    prefix.writeUInt32BE(envelope.length, 1)
    stream.end(Buffer.concat([prefix, envelope]))
    let received = Buffer.alloc(0)
    for await (const chunk of stream) {
      received = Buffer.concat([received, chunk])
      if (received.length > MAX_RESPONSE_BYTES) break
      if (received.length < PREFIX_BYTES) continue
      const end = PREFIX_BYTES + received.readUInt32BE(1)
      if (received.length >= end) return BroadcastResponse.decode(received.subarray(PREFIX_BYTES, end))
    }
    throw new Error(`${node} closed the stream without a response`)
  } finally {
    socket.destroy()
  }
}
