import type { RemoteNode } from '../../ports/transport.ts'

/** The authenticated owner of a certificate, according to the network's current membership. */
export interface Admitted extends RemoteNode {
  readonly mspId: string
  /** Whether this is a node of the network or a client. A client's name contains a slash, which a node's name never does. */
  readonly isNode: boolean
  /** The certificate's expiry time, in milliseconds since the epoch. */
  readonly expiresAt: number
  /** The certificate in DER, which is checked again when the membership changes. */
  readonly certificate: Uint8Array
}

/**
 * Decides who may connect. The web PKI is not used: a certificate is accepted only while the network's membership
 * accepts it.
 */
export interface Admission {
  /**
   * Authenticates a DER certificate whose private key the remote side has proved to hold.
   *
   * @throws TransportError TRANSPORT_PEER_REFUSED
   */
  authenticate(certificate: Uint8Array): Admitted
  /**
   * Returns whether the remote side is currently a member of a channel. Returns true for a channel that this node does
   * not serve.
   */
  admits(peer: Admitted, channel: string): boolean
  /**
   * Returns whether a request on a channel may be sent to the remote side. It may not if only another channel accepts its certificate,
   * where an MSP of the same name may have other roots.
   */
  mayCall(peer: Admitted, channel: string): boolean
  /** Calls the listener whenever a decision may have changed. Returns a function that unsubscribes it. */
  onChange(listener: () => void): () => void
}

/** The key and certificate that a node presents in TLS. */
export interface Credentials {
  /** The certificate, followed by any intermediate CA certificates, in PEM. */
  readonly certificates: string
  /** The private key, in PKCS#8 PEM. */
  readonly privateKey: string
}
