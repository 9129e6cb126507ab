import { type Route, TransportError } from '@heddle/api/transport'
import type { Rng } from './rng.ts'
import type { Owner, Scheduler } from './scheduler.ts'

/** A large response arrives in parts of this size, as it does over TLS. */
const PART_BYTES = 16 * 1024

/** What a link needs from `SimNetwork`. */
export interface LinkNetwork {
  readonly scheduler: Scheduler
  readonly rng: Rng
  readonly counts: { broken: number }
  readonly traits: { readonly breaks: number }
  register(link: SimLink): void
  unregister(link: SimLink): void
  breakSoon(link: SimLink): void
  isCut(from: string, to: string): boolean
  delay(from: string, to: string): number
  carry(link: SimLink, from: string, to: string, length: number, sent: () => void): void
}

/** The calling end of a link. */
interface Caller {
  readonly self: string
  readonly owner: Owner
  readonly network: LinkNetwork
}

/** A request or stream in flight between two nodes. It is reliable and ordered, but may break at any time. */
export class SimLink {
  private readonly transport: Caller
  private readonly route: Route
  private readonly abort = new AbortController()
  private readonly callerSignal: AbortSignal | undefined
  private readonly onAbort: () => void
  private waiting: ((error: Error) => void) | undefined
  private error: Error | undefined

  constructor(transport: Caller, route: Route, signal: AbortSignal | undefined) {
    this.transport = transport
    this.route = route
    this.callerSignal = signal
    this.onAbort = () =>
      this.close(new TransportError('TRANSPORT_ABORTED', `${route.service} on ${route.to} was aborted`, { ...route }))
    transport.network.register(this)
    transport.network.scheduler.trace.log(transport.self, () => `calls the service '${route.service}' of ${route.to}`)
    if (signal?.aborted === true) this.onAbort()
    else signal?.addEventListener('abort', this.onAbort, { once: true })
  }

  /** The signal for the remote handler. It aborts when the caller stops listening. */
  get signal(): AbortSignal {
    return this.abort.signal
  }

  runsBetween(a: string, b: string): boolean {
    const { self } = this.transport
    return (self === a && this.route.to === b) || (self === b && this.route.to === a)
  }

  touches(name: string): boolean {
    return this.transport.self === name || this.route.to === name
  }

  /** Breaks the connection. */
  fail(): void {
    if (this.error !== undefined) return
    this.transport.network.counts.broken++
    const { self } = this.transport
    this.close(new TransportError('TRANSPORT_CLOSED', `the connection between ${self} and ${this.route.to} ended`, { self }))
  }

  /** Looks up the remote handler once a request of `length` bytes has arrived. */
  reach<T, H>(length: number, findNode: () => T | undefined, find: (target: T) => H | undefined): Promise<H> {
    const { self } = this.transport
    const { to, service, channel } = this.route
    return this.travel('request', length, () => {
      const target = findNode()
      if (target === undefined)
        throw new TransportError('TRANSPORT_UNREACHABLE', `${self} cannot reach ${to}`, { from: self, to })
      const handler = find(target)
      if (handler === undefined)
        throw new TransportError('TRANSPORT_NO_SERVICE', `${to} does not serve ${service} of channel ${channel}`, { to })
      return handler
    })
  }

  /** Runs the remote handler and returns its response once that has arrived. */
  async call<T>(work: () => Promise<T>, lengthOf: (response: T) => number, onProgress?: (bytes: number) => void): Promise<T> {
    // A handler's error is delayed like a response.
    const response = await this.race(
      work().then(
        (value) => ({ value }),
        (error: unknown) => ({ error }),
      ),
    )
    await this.travel('response', 'error' in response ? 0 : lengthOf(response.value), () => undefined, onProgress)
    if ('error' in response) throw response.error
    return response.value
  }

  end(): void {
    this.transport.network.unregister(this)
    this.callerSignal?.removeEventListener('abort', this.onAbort)
    this.error ??= new TransportError('TRANSPORT_ABORTED', 'the caller stopped reading')
    if (!this.abort.signal.aborted) this.abort.abort(this.error)
  }

  private travel<T>(
    what: 'request' | 'response',
    length: number,
    arrive: () => T,
    onProgress?: (bytes: number) => void,
  ): Promise<T> {
    const { network, self, owner } = this.transport
    const { to } = this.route
    const broken = network.isCut(self, to) || network.isCut(to, self) || network.rng.chance(network.traits.breaks)
    if (broken) network.breakSoon(this)
    return this.race(
      new Promise<T>((resolve, reject) => {
        if (broken) return
        const arrived = (): void => {
          try {
            resolve(arrive())
          } catch (error) {
            reject(error)
          }
        }
        const [sender, receiver] = what === 'request' ? [self, to] : [to, self]
        const send = (rest: number): void => {
          const part = Math.min(rest, PART_BYTES)
          network.carry(this, sender, receiver, part, () => {
            network.scheduler.after(network.delay(self, to), owner, () => {
              if (this.error === undefined && part > 0) onProgress?.(part)
              if (part === rest) arrived()
            })
            if (part < rest && this.error === undefined) send(rest - part)
          })
        }
        send(length)
      }),
    )
  }

  private race<T>(promise: Promise<T>): Promise<T> {
    if (this.error !== undefined) {
      promise.catch(() => {})
      return Promise.reject(this.error)
    }
    return new Promise((resolve, reject) => {
      this.waiting = reject
      promise.then(resolve, reject)
    })
  }

  private close(error: Error): void {
    if (this.error !== undefined) return
    this.error = error
    this.transport.network.unregister(this)
    this.abort.abort(error)
    this.waiting?.(error)
  }
}
