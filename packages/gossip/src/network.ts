/** The peer-to-peer network abstraction. `libp2p/` implements it, and the simulator has a model of it. */
import type { Tenant } from '@heddle/api/utilities'

/** An encrypted connection to another peer. */
export interface Link {
  readonly id: string
  /** The remote peer ID, authenticated by the encryption handshake. */
  readonly peer: string
  /** Whether this side dialed. */
  readonly outbound: boolean
  /** The remote address. */
  readonly address: string
  readonly isOpen: boolean
  /** The total number of bytes received. */
  readonly received: number
  /** The member to which the connection's memory and work are charged. It is set once the remote peer has authenticated. */
  owner?: Tenant
  open(protocol: string, signal: AbortSignal): Promise<FrameStream>
  close(): void
  onClose(listener: () => void): void
}

/** A stream of length-prefixed messages. */
export interface FrameStream {
  /** Sends messages in one write. Resolves when there is room for more, and throws if the stream is closed. */
  send(...frames: Uint8Array[]): Promise<void>
  /**
   * Yields messages until the remote peer ends the stream. Throws if a message exceeds `maxBytes` or the stream is
   * interrupted.
   */
  frames(maxBytes: number): AsyncIterable<Uint8Array>
  /** Closes the sending side. */
  end(): void
  abort(): void
}

/** The result of validating a topic message. `reject` penalizes the sender. */
export type MessageVerdict = 'accept' | 'ignore' | 'reject'

export interface TopicHandlers {
  /** Returns the message ID, which is equal only for identical messages. */
  identify(data: Uint8Array): Uint8Array
  /** Validates a message before it is forwarded. */
  validate(from: string, data: Uint8Array): Promise<MessageVerdict>
  /**
   * Returns whether a peer is about to be admitted, which it may learn before this side does. Streams from other peers
   * are aborted.
   */
  expects(peer: string): boolean
}

/** A subscription whose messages reach only admitted peers. */
export interface Topic {
  /** Starts exchanging the subscription and messages with the peer over this link. */
  admit(link: Link): void
  /** Stops exchanging messages with the peer. */
  expel(peer: string): void
  /** Resolves with the peers to which the message was sent. */
  publish(data: Uint8Array): Promise<readonly string[]>
  /** Returns all peers of the topic if a published message goes directly to each of them, otherwise an empty list. */
  directRecipients(): readonly string[]
  /** Returns the peers with which full messages are exchanged. */
  mesh(): readonly string[]
  /** Returns whether a part of a large message has arrived from a peer. */
  isReceiving(peer: string): boolean
  /** Returns the admitted peers that have no writable stream. */
  unwritable(): readonly string[]
  /** Returns the number of duplicate messages received. */
  duplicates(): number
  stop(): Promise<void>
}

/** The peer at a dialed address is the local one. */
export class SelfDialError extends Error {}

export interface GossipNetwork {
  /** The local peer ID. */
  readonly self: string
  /** Returns the addresses at which other peers can reach this one. */
  addresses(): readonly string[]
  /**
   * Resolves when the connection is established, which is after `onLink` was called with it.
   * @throws SelfDialError, or any other error if the address cannot be reached
   */
  dial(address: string, signal: AbortSignal): Promise<Link>
  onLink(listener: (link: Link) => void): void
  serve(protocol: string, maxStreams: number, handler: (link: Link, stream: FrameStream) => void): Promise<void>
  topic(name: string, handlers: TopicHandlers): Promise<Topic>
  /** Resolves when the messages that were published or accepted so far have been handed to the connections. */
  flush(): Promise<void>
  stop(): Promise<void>
}
