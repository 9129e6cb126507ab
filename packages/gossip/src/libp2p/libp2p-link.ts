import type { Tenant } from '@heddle/api/utilities'
import type { Libp2p } from 'libp2p'
import type { FrameStream, Link } from '../network.ts'
import { Frames } from './frames.ts'

export type Connection = ReturnType<Libp2p['getConnections']>[number]

/** A `Link` backed by a libp2p connection. */
export class Libp2pLink implements Link {
  readonly connection: Connection
  received = 0
  owner: Tenant = { mspId: '', id: '' }

  constructor(connection: Connection) {
    this.connection = connection
  }

  get id(): string {
    return this.connection.id
  }

  get peer(): string {
    return this.connection.remotePeer.toString()
  }

  get outbound(): boolean {
    return this.connection.direction === 'outbound'
  }

  get address(): string {
    return this.connection.remoteAddr.toString()
  }

  get isOpen(): boolean {
    return this.connection.status === 'open'
  }

  async open(protocol: string, signal: AbortSignal): Promise<FrameStream> {
    return new Frames(await this.connection.newStream(protocol, { signal }))
  }

  close(): void {
    // Abort rather than close gracefully, because an unwanted peer could delay a graceful close.
    try {
      this.connection.abort(new Error('closed by this side'))
    } catch {
      // yamux sends a go-away frame even if the remote peer has just closed the connection, and throws when that fails.
    }
  }

  onClose(listener: () => void): void {
    this.connection.addEventListener('close', listener, { once: true })
  }
}
