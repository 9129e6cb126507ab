import { setImmediate } from 'node:timers'
import { microtask } from '../concurrency/microtask.ts'
import { noMetrics } from '../environment/metrics-decorators.ts'
import { HeddleError } from '../model/errors.ts'
import type { Counter, Metrics } from '../ports/metrics.ts'
import type { RemoteNode, Route, Transport } from '../ports/transport.ts'
import { Handlers, type MessageHandler, type RequestHandler, type StreamHandler, serviceKey } from './handlers.ts'
import { TransportError } from './transport-errors.ts'

/** Options of {@link inProcessHub}. */
export interface HubOptions {
  /** Maximum message size in bytes. Default: 128 MiB, many times Fabric's absolute block size limit. */
  readonly maxMessageBytes?: number
  /** Maximum number of queued one-way messages per sender and receiver. Beyond it, the oldest is dropped. Default: 4,096. */
  readonly maxQueue?: number
  /** Maximum number of concurrent requests and streams from one node to another. Default: 4,096. */
  readonly maxRequests?: number
}

/** The number of one-way messages handled before yielding to timers and I/O. */
const MESSAGES_PER_TICK = 256

/**
 * Connects the nodes of one process. It has the same interface as a network transport, but passes messages without
 * copying them. Having a reference to the hub counts as authentication. Messages are never handled synchronously within
 * the sender's call.
 */
export class InProcessHub {
  readonly limits: Required<HubOptions>
  private readonly nodes = new Map<string, InProcessTransport>()
  private readonly partitions = new Set<string>()

  constructor(options: HubOptions = {}) {
    this.limits = { maxMessageBytes: 128 << 20, maxQueue: 4096, maxRequests: 4096, ...options }
  }

  /**
   * Returns a node's transport, which is reachable between `start` and `stop`.
   *
   * @param handlers the node's handler registry; default: a new one
   */
  connect(self: RemoteNode, metrics: Metrics = noMetrics, handlers = new Handlers(self.name)): Transport {
    return new InProcessTransport(this, self, metrics, handlers)
  }

  /** Makes a running node present another identity from now on, after its certificate was renewed. */
  rotate({ name, identity, tlsKey }: RemoteNode): void {
    this.nodes.get(name)?.rotate({ name, identity, tlsKey })
  }

  /** Partitions two nodes, for tests. Messages are lost, requests fail and streams end. */
  cut(a: string, b: string): void {
    this.partitions.add(linkKey(a, b))
    this.nodes.get(a)?.dropLinks(b)
    this.nodes.get(b)?.dropLinks(a)
  }

  /** Heals the partition between two nodes, or all partitions if called without arguments. */
  heal(a?: string, b?: string): void {
    if (a === undefined || b === undefined) this.partitions.clear()
    else this.partitions.delete(linkKey(a, b))
  }

  /** @internal */
  add(transport: InProcessTransport): void {
    const known = this.nodes.get(transport.self)
    if (known !== undefined && known !== transport) {
      throw new TransportError('TRANSPORT_BAD_HANDLER', `two nodes have the name ${transport.self}`, { node: transport.self })
    }
    this.nodes.set(transport.self, transport)
  }

  /** @internal */
  drop(transport: InProcessTransport): void {
    if (this.nodes.get(transport.self) === transport) this.nodes.delete(transport.self)
    for (const other of this.nodes.values()) other.dropLinks(transport.self)
  }

  /** @internal */
  find(from: string, to: string): InProcessTransport | undefined {
    return this.partitions.has(linkKey(from, to)) ? undefined : this.nodes.get(to)
  }
}

class InProcessTransport implements Transport {
  readonly self: string
  private readonly hub: InProcessHub
  private identity: RemoteNode
  private readonly dropped: Counter
  private readonly handlers: Handlers
  /** The queued one-way messages, by sender. */
  private readonly inbox = new Map<string, { readonly from: RemoteNode; readonly key: string; readonly message: Uint8Array }[]>()
  /** The in-flight requests and streams, by remote node. */
  private readonly links = new Map<string, Set<AbortController>>()
  private draining = false
  private started = false

  constructor(hub: InProcessHub, identity: RemoteNode, metrics: Metrics, handlers: Handlers) {
    this.self = identity.name
    this.hub = hub
    this.handlers = handlers
    this.identity = identity
    this.dropped = metrics.counter(
      'heddle_transport_dropped_messages_total',
      'One-way messages dropped because the receiver was slow',
    )
  }

  async start(): Promise<void> {
    this.hub.add(this)
    this.started = true
  }

  async stop(): Promise<void> {
    if (!this.started) return
    this.started = false
    this.hub.drop(this)
    for (const to of [...this.links.keys()]) this.dropLinks(to)
    this.inbox.clear()
  }

  send(route: Route, message: Uint8Array): void {
    this.checkSize(message)
    if (!this.started) return
    this.hub.find(this.self, route.to)?.receive(this.identity, serviceKey(route.service, route.channel), message)
  }

  /** A message reaches its receiver at once. */
  backlog(): number {
    return 0
  }

  onMessage(service: string, channel: string, handler: MessageHandler): void {
    this.handlers.register(this.handlers.messages, service, channel, handler)
  }

  async request(route: Route, message: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const { target, link, end } = this.open(route, message, signal)
    try {
      // As on a network, the handler never runs synchronously within the caller's call.
      await undefined
      const handler = target.handlers.requests.get(serviceKey(route.service, route.channel))
      if (handler === undefined) throw noService(route)
      const response = await raceAbort(handler(this.identity, message, link.signal), link)
      this.checkSize(response, route.maxResponseBytes ?? Infinity)
      return response
    } catch (error) {
      throw remoteError(error, route, link)
    } finally {
      end()
    }
  }

  onRequest(service: string, channel: string, handler: RequestHandler): void {
    this.handlers.register(this.handlers.requests, service, channel, handler)
  }

  async *stream(route: Route, message: Uint8Array, signal?: AbortSignal): AsyncIterable<Uint8Array> {
    const { target, link, end } = this.open(route, message, signal)
    let items: AsyncIterator<Uint8Array> | undefined
    try {
      await undefined
      const handler = target.handlers.streams.get(serviceKey(route.service, route.channel))
      if (handler === undefined) throw noService(route)
      items = handler(this.identity, message, link.signal)[Symbol.asyncIterator]()
      for (;;) {
        const item = await raceAbort(items.next(), link)
        if (item.done === true) return
        this.checkSize(item.value, route.maxResponseBytes)
        yield item.value
      }
    } catch (error) {
      throw remoteError(error, route, link)
    } finally {
      end()
      link.abort(new TransportError('TRANSPORT_ABORTED', 'the reader closed the stream'))
      // Not awaited, so that a handler that ignores the signal cannot block the reader.
      items?.return?.().catch(() => {})
    }
  }

  onStream(service: string, channel: string, handler: StreamHandler): void {
    this.handlers.register(this.handlers.streams, service, channel, handler)
  }

  withdraw(service: string, channel: string): void {
    this.handlers.withdraw(service, channel)
  }

  rotate(identity: RemoteNode): void {
    this.identity = identity
  }

  /** Fails everything that is in flight with another node. */
  dropLinks(to: string): void {
    for (const link of this.links.get(to) ?? []) {
      link.abort(
        new TransportError('TRANSPORT_CLOSED', `the connection between ${this.self} and ${to} was closed`, {
          from: this.self,
          to,
        }),
      )
    }
    this.inbox.delete(to)
  }

  /** Queues a one-way message from another node. */
  receive(from: RemoteNode, key: string, message: Uint8Array): void {
    let queue = this.inbox.get(from.name)
    if (queue === undefined) {
      queue = []
      this.inbox.set(from.name, queue)
    }
    if (queue.length >= this.hub.limits.maxQueue) {
      queue.shift()
      this.dropped.add()
    }
    queue.push({ from, key, message })
    if (this.draining) return
    this.draining = true
    microtask(() => this.drain())
  }

  private drain(): void {
    let left = MESSAGES_PER_TICK
    for (const [name, queue] of this.inbox) {
      this.inbox.delete(name)
      for (let i = 0; i < queue.length; i++) {
        if (left-- === 0) {
          const rest = queue.slice(i)
          this.inbox.set(name, rest.concat(this.inbox.get(name) ?? []))
          setImmediate(() => this.drain())
          return
        }
        const { from, key, message } = queue[i]!
        try {
          this.handlers.messages.get(key)?.(from, message)
        } catch (error) {
          // Rethrow asynchronously. The handler's error crashes the process like any uncaught error, but does not
          // interrupt delivery.
          setImmediate(() => {
            throw error
          })
        }
      }
    }
    this.draining = false
  }

  private open(
    route: Route,
    message: Uint8Array,
    signal: AbortSignal | undefined,
  ): { target: InProcessTransport; link: AbortController; end(): void } {
    this.checkSize(message)
    if (!this.started) throw new TransportError('TRANSPORT_CLOSED', `${this.self} is stopped`, { node: this.self })
    if (signal?.aborted === true) throw aborted(route, signal)
    const target = this.hub.find(this.self, route.to)
    if (target === undefined) {
      throw new TransportError('TRANSPORT_UNREACHABLE', `${this.self} cannot reach ${route.to}`, {
        from: this.self,
        to: route.to,
      })
    }
    let links = this.links.get(route.to)
    if (links === undefined) {
      links = new Set()
      this.links.set(route.to, links)
    }
    if (links.size >= this.hub.limits.maxRequests) {
      throw new TransportError('TRANSPORT_BUSY', `${links.size} requests from ${this.self} to ${route.to} are in flight`, {
        to: route.to,
      })
    }
    const link = new AbortController()
    const onAbort = (): void => link.abort(aborted(route, signal!))
    signal?.addEventListener('abort', onAbort, { once: true })
    links.add(link)
    const end = (): void => {
      links.delete(link)
      signal?.removeEventListener('abort', onAbort)
    }
    return { target, link, end }
  }

  private checkSize(message: Uint8Array, maxMessageBytes = this.hub.limits.maxMessageBytes): void {
    if (message.length > maxMessageBytes) {
      const data = { bytes: message.length, limit: maxMessageBytes }
      throw new TransportError(
        'TRANSPORT_TOO_LARGE',
        `a message of ${message.length} bytes exceeds the limit of ${maxMessageBytes}`,
        data,
      )
    }
  }
}

/** Settles like the promise, or rejects with the abort reason if that comes first. */
function raceAbort<T>(promise: Promise<T>, link: AbortController): Promise<T> {
  const { signal } = link
  if (signal.aborted) {
    promise.catch(() => {})
    return Promise.reject(signal.reason)
  }
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason)
    signal.addEventListener('abort', onAbort, { once: true })
    const settle = (): void => signal.removeEventListener('abort', onAbort)
    promise.then(
      (value) => {
        settle()
        resolve(value)
      },
      (error: unknown) => {
        settle()
        reject(error)
      },
    )
  })
}

/**
 * Returns the error that the caller sees. A HeddleError passes through, and any other error is wrapped as
 * TRANSPORT_HANDLER_FAILED.
 */
function remoteError(error: unknown, route: Route, link: AbortController): Error {
  if (link.signal.aborted && link.signal.reason instanceof TransportError) return link.signal.reason as Error
  if (error instanceof HeddleError) return error
  const message = `${route.service} on ${route.to} failed: ${(error as Error | undefined)?.message ?? error}`
  return new TransportError('TRANSPORT_HANDLER_FAILED', message, { ...route }, { cause: error })
}

function aborted(route: Route, signal: AbortSignal): TransportError {
  const data = { ...route }
  return new TransportError('TRANSPORT_ABORTED', `${route.service} on ${route.to} was aborted`, data, { cause: signal.reason })
}

function noService(route: Route): TransportError {
  const message = `${route.to} does not serve ${route.service} of channel ${route.channel}`
  return new TransportError('TRANSPORT_NO_SERVICE', message, { ...route })
}

function linkKey(a: string, b: string): string {
  return a < b ? `${a}\0${b}` : `${b}\0${a}`
}

/** Returns a hub that connects the nodes of one process. */
export function inProcessHub(options?: HubOptions): InProcessHub {
  return new InProcessHub(options)
}
