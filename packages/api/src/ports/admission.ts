import type { RemoteNode } from './transport.ts'

/**
 * What a certificate is checked against. Without `mspId` or `node`, any MSP may accept it. That screens a caller before it has stated its
 * MSP, and does not establish who it is.
 */
export interface Claim {
  /** The MSP that a caller states as its own. */
  readonly mspId?: string | undefined
  /** The node that this side dialed. The certificate must identify it. */
  readonly node?: string | undefined
  /** The channel that must accept the certificate. Default: any channel. */
  readonly channel?: string | undefined
}

/** The authenticated owner of a certificate, according to the network's current membership. */
export interface Admitted extends RemoteNode {
  readonly mspId: string
  /** Whether this is a node of the network or a client. A client's name contains a slash, which a node's name never does. */
  readonly isNode: boolean
  /** Whether that node is an orderer. */
  readonly isOrderer: boolean
  /** The certificate's expiry time, in milliseconds since the epoch. */
  readonly expiresAt: number
  /** The certificate in DER, which is checked again when the membership changes. */
  readonly certificate: Uint8Array
  readonly claim: Claim
  /** The channels that accepted the certificate. */
  readonly channels: readonly string[]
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
  authenticate(certificate: Uint8Array, claim?: Claim): Admitted
  /**
   * Returns who the remote side is according to the config of one channel, or undefined if it is not a member. For a channel that this
   * node does not serve, it returns `peer`.
   */
  onChannel(peer: Admitted, channel: string): Admitted | undefined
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
