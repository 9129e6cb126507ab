import type { Duplex } from 'node:stream'
import type { Address } from '../model/address.ts'
import type { Admission, Credentials } from './admission.ts'
import type { Environment } from './environment.ts'
import type { Transport } from './transport.ts'

/** What the transport of one node or client is made from. */
export interface TransportOptions extends Pick<Environment, 'clock' | 'random' | 'metrics' | 'logger'> {
  /** The node's name, as in its certificate. */
  readonly self: string
  /** The node's SerializedIdentity. */
  readonly identity: Uint8Array
  readonly credentials: Credentials
  /** The listen address. If absent, this transport only makes outbound calls. */
  readonly listen?: Address
  /** Returns the addresses at which a node may be, the most likely first. Call it for each connection attempt. */
  readonly addressesOf: (name: string) => readonly Address[]
  /** Decides who the remote side of a connection is. The transport must first have it prove that it holds the certificate's key. */
  readonly admission: Admission
}

/** A transport between processes. */
export interface RemoteTransport extends Transport {
  /** Uses a new certificate for new connections. Established connections continue. */
  rotate(credentials: Credentials): void
  /** Serves a `net.Socket` that another listener has accepted, and whose first bytes it has put back. It lets a node use a single port. */
  adopt?(socket: Duplex): void
}

/** What a transport plugin creates, once in each process. */
export interface TransportProvider {
  /** Returns the transport of a node or a client. The host starts and stops it. */
  open(options: TransportOptions): RemoteTransport
}
