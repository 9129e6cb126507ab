import { once } from 'node:events'
import net from 'node:net'
import { addAbortSignal, Readable } from 'node:stream'
import tls from 'node:tls'
import { formatAddress } from '@heddle/core/host'
import { BroadcastResponse } from '@heddle/core/model'
import { GrpcClientStream, nodeIdentityCheck, type UserTls } from '@heddle/fabric/grpc-client'
import { CommandError } from '../errors.ts'
import { BROADCAST_TIMEOUT_MS, NODE_REQUEST_TIMEOUT_MS } from '../limits.ts'
import { printable } from '../output.ts'

const GRPC_OK = 0
/** Fabric's orderers close the connection of a client that pings more often. */
const KEEPALIVE_MS = 60_000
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
  let call: GrpcClientStream | undefined
  try {
    const connecting = AbortSignal.any([signal, AbortSignal.timeout(NODE_REQUEST_TIMEOUT_MS)])
    await once(socket, 'secureConnect', { signal: connecting }).catch((cause: Error) => {
      const reason = connecting.aborted ? 'timed out' : cause.message
      throw new CommandError('COMMAND_UNREACHABLE', `cannot connect to ${node}: ${reason}`, { node }, { cause })
    })
    let failure: Error | undefined
    const responses = addAbortSignal(signal, new Readable({ objectMode: true, highWaterMark: 1, read: () => call?.resume() }))
    call = new GrpcClientStream({
      target: { address: formatAddress(address), socket },
      path: `/orderer.AtomicBroadcast/${method}`,
      messageBytes: maxBytes,
      keepalive: KEEPALIVE_MS,
      keepaliveTimeout: NODE_REQUEST_TIMEOUT_MS,
      message: (message) => void (responses.push(message) || call?.pause()),
      closed(status) {
        if (status.status !== GRPC_OK) failure = new Error(`${node}: ${printable(status.message)}`, { cause: status })
        responses.push(null)
      },
    })
    call.hold(true)
    call.send(envelope)
    call.finishSending()
    yield* responses as AsyncIterable<Uint8Array>
    if (failure !== undefined) throw failure
  } finally {
    call?.end()
    socket.destroy()
  }
}
