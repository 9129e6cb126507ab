/** A certificate that is renewed automatically. */
export interface RenewableCertificate {
  /** The name of a node in this process. */
  readonly node: string
  /** Whether it is the node's enrollment certificate or its client-facing TLS certificate. */
  readonly kind: 'member' | 'tls'
  /** Returns the certificate in use (PEM). */
  readonly current: () => string
  /** Obtains and installs a new certificate, or throws and changes nothing. */
  readonly renew: (signal: AbortSignal) => Promise<void>
  /** Installs the stored certificate if it has been replaced, or throws and changes nothing. It is called every ten seconds. */
  readonly reload?: (() => Promise<void>) | undefined
}

/** Renews the certificates of this process's nodes before they expire. */
export interface NetworkCertificates {
  /** Renews a further certificate until the network stops. Enrollment certificates are renewed without this call. */
  manage(certificate: RenewableCertificate): void
  /**
   * Obtains a TLS certificate (PEM) for a CSR (PEM) from the CA of the node's organization, either in the data folder
   * or through its service.
   *
   * @param replaces the node's current TLS certificate (PEM), whose subject is kept if the same CA issued it
   * @throws NetworkError NETWORK_NOT_HERE, NETWORK_UNKNOWN_NAME, NETWORK_BAD_CERTIFICATE; any error of the CA service
   */
  certifyTls(node: string, request: string, hosts: readonly string[], signal?: AbortSignal, replaces?: string): Promise<string>
  /** Returns the time by which certificates are issued and judged, in milliseconds since 1970. */
  now(): number
  /** Returns an organization's TLS root certificate (PEM), if this machine has it. */
  tlsRoot(organization: string): Promise<string | undefined>
  /**
   * Calls the listener with the TLS root and intermediate certificates (PEM) of the members of a node's channels: now, and whenever a
   * channel config may have changed. The list is empty in a network that runs in one process.
   */
  followMemberTlsRoots(node: string, listener: (roots: readonly string[]) => void): void
  /** Returns the folder for a node's TLS files on this machine. */
  tlsFolder(node: string): Promise<string>
  /** Resolves when no renewal is in progress. */
  settled(): Promise<void>
}
