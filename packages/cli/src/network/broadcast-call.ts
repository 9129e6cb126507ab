import { BroadcastResponse } from '@heddle/api/model'
import { serverNameOf } from '@heddle/api/utilities'
import { GrpcConnection } from '@heddle/fabric/grpc-client'
import { nodeIdentityCheck, type UserTls } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { BROADCAST_TIMEOUT_MS, NODE_REQUEST_TIMEOUT_MS } from '../limits.ts'
import { printable } from '../output.ts'

const KEEPALIVE_MS = 30_000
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
 * Sends one envelope to a method of orderer.AtomicBroadcast and yields the responses.
 *
 * @throws CommandError COMMAND_UNREACHABLE if the envelope was not sent
 */
export async function* callOrderer(
  { node, address, advertisedHost = address.host, authority, user }: OrdererService,
  method: 'Broadcast' | 'Deliver',
  envelope: Uint8Array,
  { signal, maxBytes }: { readonly signal: AbortSignal; readonly maxBytes: number },
): AsyncGenerator<Uint8Array, void, undefined> {
  const checkServerIdentity = nodeIdentityCheck(node, advertisedHost)
  const connecting = AbortSignal.any([signal, AbortSignal.timeout(NODE_REQUEST_TIMEOUT_MS)])
  using connection = await GrpcConnection.dial(
    { ...address, ...user, servername: serverNameOf(advertisedHost), checkServerIdentity, ca: authority },
    connecting,
  ).catch((cause: Error) => {
    throw new CommandError('COMMAND_UNREACHABLE', `cannot connect to ${node}: ${cause.message}`, { node }, { cause })
  })
  connection.keepAlive(KEEPALIVE_MS)
  try {
    yield* connection.stream(`/orderer.AtomicBroadcast/${method}`, envelope, { signal, maxBytes })
  } catch (cause) {
    throw signal.aborted ? cause : new Error(`${node}: ${printable((cause as Error).message)}`, { cause })
  }
}
