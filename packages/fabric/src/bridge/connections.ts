import { X509Certificate } from 'node:crypto'
import { checkServerIdentity } from 'node:tls'
import { sha256 } from '@heddle/api/model'
import { TransportError } from '@heddle/api/transport'
import { FairPool, type Logger, scaledToMemory, serverNameOf } from '@heddle/api/utilities'
import { IDENTIFY, Status } from '@heddle/client/protocol'
import type { ChannelConfig } from '@heddle/sdk'
import { keyFingerprint, parseAddress, type SharedChannel, tlsAuthoritiesOf } from '@heddle/sdk/host'
import { GrpcConnection } from '../grpc/client-connection.ts'
import type { GrpcStatus } from '../grpc/status.ts'
import type { ServerTls } from '../tls/listener-tls.ts'
import {
  CONNECT_TIMEOUT_MS,
  HEARTBEAT_MS,
  IDLE_MS,
  MAX_RESPONSE_MEMORY_BYTES,
  MAX_STATUS_BYTES,
  REDIAL_MS,
  TRANSPORT_REDIAL_MS,
} from './limits.ts'

/** A node's service, and whom its certificate must come from. */
export interface Target {
  /** The `host:port` under which the node is known, and the one to dial. Its certificate may have either host. */
  readonly address: string
  readonly dial: string
  /** Empty if the node's organization is not known. */
  readonly mspId: string
  /** The TLS CAs in PEM. */
  readonly authorities: string
}

export interface NodeConnection {
  readonly grpc: GrpcConnection
  /** The hash of the certificate that this side has presented, which binds signed requests to the connection. */
  readonly certificateHash: Uint8Array | undefined
  /** Whether the node also serves Heddle's transport. */
  readonly isHeddle: boolean
}

interface Attempt {
  readonly target: Target
  readonly result: Promise<NodeConnection>
  connection?: GrpcConnection
  retryAt?: number
  reason?: string | undefined
  isUsed: boolean
}

const authoritiesByConfig = new WeakMap<ChannelConfig, Map<string, string>>()

/** @param mspId the node's organization, or empty to accept any member's TLS CA */
export function targetOf({ config, settings }: SharedChannel, mspId: string, address: string): Target {
  const known = authoritiesByConfig.get(config) ?? new Map<string, string>()
  if (!known.has(mspId)) {
    const all = (mspId === '' ? config.membership.mspIds : [mspId]).flatMap((each) => tlsAuthoritiesOf(config, each))
    authoritiesByConfig.set(config, known.set(mspId, all.filter((pem) => keyFingerprint(pem) !== undefined).join('\n')))
  }
  return { address, dial: settings.addressOverrides[address] ?? address, mspId, authorities: known.get(mspId)! }
}

export function certificateHashOf({ certificate }: Pick<ServerTls, 'certificate'>): Uint8Array {
  return sha256(new X509Certificate(certificate).raw)
}

/** One node's connections to the services of others. Each opens on first use, and closes when it is idle or silent. */
export class Connections implements Disposable {
  /** By address. Channels may trust different CAs for one. */
  private readonly attempts = new Map<string, readonly Attempt[]>()
  private readonly memory = new FairPool(scaledToMemory(MAX_RESPONSE_MEMORY_BYTES))
  private readonly closed = new AbortController()
  private readonly timer = setInterval(() => this.closeIdle(), IDLE_MS).unref()

  constructor(
    private readonly client: () => Pick<ServerTls, 'key' | 'certificate'> | undefined,
    private readonly logger: Logger,
  ) {}

  /** @throws TransportError TRANSPORT_UNREACHABLE, with the code of Node's error as `data.reason` */
  connect(target: Target): Promise<NodeConnection> {
    const all = this.attempts.get(target.address) ?? []
    const last = all.find((each) => each.target.authorities === target.authorities && each.target.dial === target.dial)
    if (last !== undefined && (last.connection?.isOpen ?? performance.now() < (last.retryAt ?? Number.POSITIVE_INFINITY))) {
      last.isUsed = true
      return last.result
    }
    last?.connection?.[Symbol.dispose]()
    const failed = (cause: NodeJS.ErrnoException): never => {
      const { dial: address } = target
      const isTransport = cause.code?.endsWith('NO_APPLICATION_PROTOCOL') === true
      attempt.retryAt = performance.now() + (isTransport ? TRANSPORT_REDIAL_MS : REDIAL_MS)
      attempt.reason = cause.code ?? 'NO_ANSWER'
      if (attempt.reason !== last?.reason && !isTransport && !this.closed.signal.aborted)
        this.logger.warn({ address, reason: cause.message }, 'cannot connect to a node')
      throw new TransportError(
        'TRANSPORT_UNREACHABLE',
        `cannot connect to ${address}: ${cause.message}`,
        { address, reason: attempt.reason },
        { cause },
      )
    }
    const opened = (connection: NodeConnection): NodeConnection => {
      attempt.connection = connection.grpc
      return connection
    }
    const attempt: Attempt = { target, isUsed: true, result: this.dial(target).then(opened, failed) }
    this.attempts.set(target.address, [...all.filter((each) => each !== last), attempt])
    return attempt.result
  }

  [Symbol.dispose](): void {
    this.closed.abort()
    clearInterval(this.timer)
    for (const { connection } of [...this.attempts.values()].flat()) connection?.[Symbol.dispose]()
  }

  private async dial({ address, dial, mspId, authorities }: Target): Promise<NodeConnection> {
    // Without CAs, Node would trust the web's.
    if (authorities === '') throw new Error('its organization has no TLS root certificate')
    const signal = AbortSignal.any([this.closed.signal, AbortSignal.timeout(CONNECT_TIMEOUT_MS)])
    const [{ host }, dialed, client] = [parseAddress(address), parseAddress(dial), this.client()]
    const grpc = await GrpcConnection.dial(
      {
        ...dialed,
        servername: serverNameOf(host),
        ...(client && { key: Buffer.from(client.key), cert: Buffer.from(client.certificate) }),
        ca: authorities,
        allowPartialTrustChain: true,
        checkServerIdentity: (_, certificate) =>
          checkServerIdentity(dialed.host, certificate) && checkServerIdentity(host, certificate),
      },
      signal,
    )
    try {
      const isHeddle = await grpc.unary(IDENTIFY, new Uint8Array(0), { signal, maxBytes: MAX_STATUS_BYTES }).then(
        () => true,
        (error: GrpcStatus) => (error.status === Status.UNIMPLEMENTED ? false : Promise.reject(error)),
      )
      signal.throwIfAborted()
      grpc.keepAlive(HEARTBEAT_MS)
      grpc.reserve = (bytes) => this.memory.take({ mspId, id: address }, bytes)
      return { grpc, isHeddle, certificateHash: client && certificateHashOf(client) }
    } catch (error) {
      grpc[Symbol.dispose]()
      throw error
    }
  }

  private closeIdle(): void {
    for (const [address, all] of this.attempts) {
      const kept = all.filter(({ isUsed, connection }) => isUsed || (connection?.calls ?? 0) > 0)
      for (const each of all) if (!kept.includes(each)) each.connection?.[Symbol.dispose]()
      for (const each of kept) each.isUsed = false
      if (kept.length > 0) this.attempts.set(address, kept)
      else this.attempts.delete(address)
    }
  }
}
