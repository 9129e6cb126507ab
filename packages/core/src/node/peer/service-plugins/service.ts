// The port of service plugins. It is not in ports/, because it hands out components of a running peer.

import type { Awaitable } from '../../../ports/lifecycle.ts'
import type { CommitEvent, LedgerReader } from '../ledger-reader.ts'
import type { PeerHost } from './peer-host.ts'

declare module '../../../ports/plugin.ts' {
  interface PluginKinds {
    service: { product: Service; capabilities: Record<never, never> }
  }
}

/** What a peer offers to a service. */
export interface ServiceHost extends PeerHost {
  /** The key of the service under `peerServices`. */
  readonly name: string
  /** The ledgers that are open now, by channel. The map is empty during `start` and `stop`, and gains the channels that the peer joins. */
  readonly channels: ReadonlyMap<string, LedgerReader>
}

/** A committed block, as delivered to a service. */
export interface ServiceEvent extends CommitEvent {
  readonly channel: string
  /** The ledger as it is now, which may be ahead of `block`. */
  readonly ledger: LedgerReader
}

/** The point at which the delivery of a channel's blocks continues. */
export interface ResumeEvent {
  readonly channel: string
  readonly ledger: LedgerReader
  /** The number of the next block to be delivered. */
  readonly next: number
}

/**
 * Code that runs on a peer and reads its ledgers, such as an indexer, an audit trail or an HTTP server. Each start of the peer
 * creates a new one.
 */
export interface Service {
  /** Called before the peer opens its channels. An error makes the start of the peer fail. */
  start(host: ServiceHost): Awaitable<void>
  /** Called after the last event, and also if `start` failed. It may be called twice. */
  stop(): Awaitable<void>
  /**
   * Receives every block of every channel, from block `ledger.first` on, at least once. The calls for one channel are sequential and
   * in block order, and commits never wait for them. If a call fails, the block is delivered again after a backoff.
   *
   * @param signal aborts when the peer stops
   */
  onCommit?(event: ServiceEvent, signal: AbortSignal): Awaitable<void>
  /**
   * Called each time a channel opens, before its first `onCommit`, and retried in the same way. Whatever the service has stored for
   * blocks from `next` on will be delivered again, or belongs to a history that was reverted.
   *
   * @returns a lower block number, to continue there instead; a higher one is ignored
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: an implementation need not have a return statement.
  onResume?(event: ResumeEvent, signal: AbortSignal): Awaitable<number | void>
  /** Returns details for the peer's status, such as the address of a server. */
  status?(): Readonly<Record<string, unknown>>
}

/** How far a service is on one channel. */
export interface ServiceProgress {
  readonly channel: string
  /** The number of blocks that the service has handled. */
  readonly height: number
  /** The number of committed blocks that it has yet to handle. */
  readonly lag: number
  /** The latest error and the number of consecutive failures, while the peer retries. */
  readonly failing: { readonly attempts: number; readonly message: string } | undefined
}

/** The state of a service at one moment. */
export interface ServiceStatus {
  readonly name: string
  readonly plugin: string
  /** Empty for a service without `onCommit`. */
  readonly channels: readonly ServiceProgress[]
  /** The result of the service's own `status`. */
  readonly details: Readonly<Record<string, unknown>>
}
