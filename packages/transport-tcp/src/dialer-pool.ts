import { type Admitted, TransportError } from '@heddle/api/transport'
import { Dialer, type DialerDeps } from './dialer.ts'
import type { Lane } from './frame.ts'
import type { Link } from './link.ts'

export interface DialerPoolDeps extends Omit<DialerDeps, 'to' | 'lane' | 'channel' | 'carries' | 'failed'> {
  readonly failed: (error: TransportError, to: string, lane: Lane) => void
}

/** The connections to one node on one lane. */
interface Destination {
  readonly to: string
  readonly lane: Lane
  readonly shared: Dialer
  /** The latest connection of the shared dialer. */
  link: Link | undefined
  /** The dialer of each channel in use. */
  readonly channels: Map<string, Dialer>
}

/**
 * The outbound connections of a transport. All channels share one connection to a node, as long as they accept its certificate. A
 * channel that does not gets a connection of its own. Another channel, where an MSP of the same name may have other roots, can therefore
 * neither receive its traffic nor keep it from the real node.
 */
export class DialerPool {
  private readonly deps: DialerPoolDeps
  private readonly lanes = { messages: new Map<string, Destination>(), streams: new Map<string, Destination>() }

  constructor(deps: DialerPoolDeps) {
    this.deps = deps
  }

  /** The established connections. */
  get links(): Link[] {
    return this.destinations.flatMap(dialersOf).flatMap(({ link }) => link ?? [])
  }

  /** Returns the dialer that currently carries a channel to a node, or undefined if the node has no address. */
  dialer(to: string, channel: string, lane: Lane): Dialer | undefined {
    const destination = this.lanes[lane].get(to) ?? this.add(to, lane)
    if (destination === undefined) return undefined
    if (!destination.channels.has(channel)) this.assign(destination, channel)
    return destination.channels.get(channel)
  }

  /** Ends the backoff for a node that has connected to this one, on the dialers whose channels all accept it. */
  seen(node: Admitted): void {
    for (const lane of Object.values(this.lanes)) {
      const channels = lane.get(node.name)?.channels ?? []
      for (const [dialer, carried] of Map.groupBy(channels, ([, dialer]) => dialer))
        if (carried.every(([channel]) => this.deps.admission.mayCall(node, channel))) dialer.seen()
    }
  }

  /** Drops the nodes that were removed, and assigns the channels again. Call it when the membership has changed. */
  recheck(): void {
    for (const destination of this.destinations) {
      const { to, lane } = destination
      if (this.deps.addressesOf(to).length > 0) {
        this.reassign(destination)
        continue
      }
      this.lanes[lane].delete(to)
      for (const dialer of dialersOf(destination))
        dialer.stop(new TransportError('TRANSPORT_CLOSED', `${to} was removed`, { node: to }))
    }
  }

  stop(reason: TransportError): void {
    for (const dialer of this.destinations.flatMap(dialersOf)) dialer.stop(reason)
  }

  private get destinations(): Destination[] {
    return Object.values(this.lanes).flatMap((lane) => [...lane.values()])
  }

  private add(to: string, lane: Lane): Destination | undefined {
    if (this.deps.addressesOf(to).length === 0) return undefined
    const shared: Dialer = this.create(to, lane, {
      carries: (channel) => destination.channels.get(channel) === shared,
      link: (...parameters) => {
        const link = this.deps.link(...parameters)
        destination.link = link
        this.reassign(destination)
        return link
      },
    })
    const destination: Destination = { to, lane, shared, link: undefined, channels: new Map() }
    this.lanes[lane].set(to, destination)
    return destination
  }

  private reassign(destination: Destination): void {
    for (const channel of destination.channels.keys()) this.assign(destination, channel)
  }

  private assign({ to, lane, shared, link, channels }: Destination, channel: string): void {
    const current = channels.get(channel) ?? shared
    if (link === undefined || link.closeReason !== undefined) channels.set(channel, current)
    else if (this.deps.admission.mayCall(link.peer, channel)) {
      channels.set(channel, shared)
      if (current !== shared)
        current.stop(new TransportError('TRANSPORT_CLOSED', `the connection to ${to} was replaced`, { node: to }))
    } else if (current === shared) channels.set(channel, this.create(to, lane, { channel }))
  }

  private create(to: string, lane: Lane, rest: Partial<DialerDeps>): Dialer {
    return new Dialer({ ...this.deps, to, lane, failed: (error) => this.deps.failed(error, to, lane), ...rest })
  }
}

function dialersOf({ shared, channels }: Destination): Dialer[] {
  return [...new Set([shared, ...channels.values()])]
}
