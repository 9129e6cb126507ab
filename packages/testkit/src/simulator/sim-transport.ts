import { type RemoteNode, type Route, type Transport, TransportError } from '@heddle/api/transport'
import { HeddleError } from '@heddle/api/utilities'
import type { Owner } from './scheduler.ts'
import { type LinkNetwork, SimLink } from './sim-stream.ts'
import { Backlog, type Uplink } from './uplink.ts'

type MessageHandler = (from: RemoteNode, message: Uint8Array) => void
type RequestHandler = (from: RemoteNode, message: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>
type StreamHandler = (from: RemoteNode, message: Uint8Array, signal: AbortSignal) => AsyncIterable<Uint8Array>

/** What a transport needs from `SimNetwork`. */
interface Network extends LinkNetwork {
  add(transport: SimTransport): void
  drop(transport: SimTransport): void
  find(name: string): SimTransport | undefined
  transmit(sender: SimTransport, route: Route, key: string, message: Uint8Array): void
}

/** The transport of one incarnation of a node. */
export class SimTransport implements Transport {
  readonly self: string
  readonly owner: Owner
  readonly identity: RemoteNode
  readonly network: Network
  readonly uplink: Uplink
  readonly requests = new Map<string, RequestHandler>()
  readonly streams = new Map<string, StreamHandler>()
  private readonly messages = new Map<string, MessageHandler>()
  /** By receiver, and then by service. */
  private readonly backlogs = new Map<string, Map<string, Backlog>>()
  private started = false

  constructor(network: Network, identity: RemoteNode, owner: Owner, uplink: Uplink) {
    this.network = network
    this.self = identity.name
    this.identity = identity
    this.owner = owner
    this.uplink = uplink
  }

  async start(): Promise<void> {
    this.network.add(this)
    this.started = true
  }

  async stop(): Promise<void> {
    if (!this.started) return
    this.started = false
    this.network.drop(this)
  }

  send(route: Route, message: Uint8Array): void {
    if (this.started && this.owner.alive) this.network.transmit(this, route, serviceKey(route), message)
  }

  backlog(route: Route): number {
    return this.backlogOf(route.to, serviceKey(route)).at(this.network.scheduler.now)
  }

  /** @internal */
  backlogOf(to: string, key: string): Backlog {
    if (!this.backlogs.has(to)) this.backlogs.set(to, new Map())
    const services = this.backlogs.get(to)!
    if (!services.has(key)) services.set(key, new Backlog())
    return services.get(key)!
  }

  onMessage(service: string, channel: string, handler: MessageHandler): void {
    register(this.self, this.messages, { service, channel }, handler)
  }

  async request(route: Route, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const link = this.openLink(route, signal)
    try {
      const handler = await link.reach(
        message.length,
        () => this.network.find(route.to),
        (target) => target.requests.get(serviceKey(route)),
      )
      return accepted(
        await link.call(
          () => handler(this.identity, message.slice(), link.signal),
          (response) => response.length,
        ),
        route,
      )
    } catch (error) {
      throw remoteError(error, route)
    } finally {
      link.end()
    }
  }

  onRequest(service: string, channel: string, handler: RequestHandler): void {
    register(this.self, this.requests, { service, channel }, handler)
  }

  async *stream(...[route, message, signal, , onProgress]: Parameters<Transport['stream']>): AsyncIterable<Uint8Array> {
    const link = this.openLink(route, signal)
    let responses: AsyncIterator<Uint8Array> | undefined
    try {
      const handler = await link.reach(
        message.length,
        () => this.network.find(route.to),
        (target) => target.streams.get(serviceKey(route)),
      )
      responses = handler(this.identity, message.slice(), link.signal)[Symbol.asyncIterator]()
      for (;;) {
        const response = await link.call(
          () => responses!.next(),
          (item) => item.value?.length ?? 0,
          onProgress,
        )
        if (response.done === true) return
        yield accepted(response.value, route)
      }
    } catch (error) {
      throw remoteError(error, route)
    } finally {
      link.end()
      responses?.return?.().catch(() => {})
    }
  }

  onStream(service: string, channel: string, handler: StreamHandler): void {
    register(this.self, this.streams, { service, channel }, handler)
  }

  withdraw(service: string, channel: string): void {
    const key = serviceKey({ service, channel })
    this.messages.delete(key)
    this.requests.delete(key)
    this.streams.delete(key)
  }

  /** @internal Dispatches a one-way message. */
  receive(from: RemoteNode, key: string, message: Uint8Array): void {
    if (this.started) this.messages.get(key)?.(from, message)
  }

  private openLink(route: Route, signal: AbortSignal | undefined): SimLink {
    if (!this.started) throw new TransportError('TRANSPORT_CLOSED', `${this.self} is stopped`, { node: this.self })
    return new SimLink(this, route, signal)
  }
}

function accepted(response: Uint8Array, { maxResponseBytes: limit = Infinity }: Route): Uint8Array {
  const bytes = response.length
  if (bytes <= limit) return response
  throw new TransportError('TRANSPORT_TOO_LARGE', `a response of ${bytes} bytes exceeds the limit of ${limit}`, { bytes, limit })
}

function remoteError(error: unknown, route: Route): Error {
  if (error instanceof HeddleError) return error
  const message = `${route.service} on ${route.to} failed: ${(error as Error | undefined)?.message ?? error}`
  return new TransportError('TRANSPORT_HANDLER_FAILED', message, { ...route }, { cause: error })
}

function register<H>(node: string, handlers: Map<string, H>, at: { service: string; channel: string }, handler: H): void {
  const key = serviceKey(at)
  if (handlers.has(key))
    throw new TransportError('TRANSPORT_BAD_HANDLER', `${node} has a handler for ${at.service} of ${at.channel} already`, at)
  handlers.set(key, handler)
}

// Keys are cached, because a string built for every message would be hashed for every message.
const keys = new Map<string, Map<string, string>>()

function serviceKey({ service, channel }: { readonly service: string; readonly channel: string }): string {
  let channels = keys.get(service)
  if (channels === undefined) {
    channels = new Map()
    keys.set(service, channels)
  }
  let key = channels.get(channel)
  if (key === undefined) {
    key = `${service}\0${channel}`
    channels.set(channel, key)
  }
  return key
}
