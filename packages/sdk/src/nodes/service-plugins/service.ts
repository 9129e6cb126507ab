import type { ServiceHost } from '@heddle/api/service'
import type { PeerHost } from './peer-host.ts'

/** Everything that a peer passes to the `start` of a service. */
export interface PeerServiceHost extends PeerHost, Pick<ServiceHost, 'name'> {}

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
