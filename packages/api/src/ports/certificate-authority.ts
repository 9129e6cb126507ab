import type { Disk } from './disk.ts'
import type { Environment } from './environment.ts'
import type { ExternalKeys, Signer } from './identity.ts'

/** The network address of a certificate authority (CA). */
export interface AuthorityEndpoint {
  readonly host: string
  /** When listening, 0 selects any free port. */
  readonly port: number
}

/** The C, ST and L attributes of a distinguished name. */
export interface SubjectLocation {
  /** Two letters. */
  readonly country?: string
  readonly state?: string
  readonly locality?: string
}

/** The distinguished names that a CA uses. Chaincode sees them in the ID of every client. */
export interface CertificateSubjects {
  readonly ca?: SubjectLocation
  /** The default organization is that of the CA. */
  readonly members?: SubjectLocation & { readonly organization?: string }
  /** The common name and enrollment ID of users, by name. Default: the user's name. */
  readonly commonNames?: Readonly<Record<string, string>>
}

/** The certificate and private key of a CA. */
export interface AuthorityKeys {
  readonly commonName: string
  readonly organization?: string | undefined
  readonly subjects?: CertificateSubjects | undefined
  /** The CA certificate, in PEM format. */
  readonly certificate: string
  /** The private key, in PKCS#8 PEM format. It is empty if the host's `environment.externalKeys` holds the key. */
  readonly privateKey: string
  /**
   * The expiry of the CA certificate that the current one replaced, in milliseconds since the epoch. Channels may still
   * trust that certificate.
   */
  readonly formerEnd?: number | undefined
}

/** A member that the organization enrolled before its CA ran as a service. */
export interface EnrolledMember {
  readonly name: string
  readonly role: 'client' | 'peer' | 'admin' | 'orderer'
  /** The member's certificate, in PEM format. */
  readonly certificate: string
  /** The time of revocation in milliseconds since the epoch, or undefined if the certificate is not revoked. */
  readonly revokedAt?: number | undefined
}

/** A certificate that an organization's CA issued, either directly or through its service. */
export interface RegistryEntry {
  /** The enrollment ID of the certificate's owner. */
  readonly name: string
  /** Lowercase hexadecimal. */
  readonly serialNumber: string
  /** The revocation time in milliseconds since 1970, or undefined if the certificate is not revoked. */
  readonly revokedAt?: number | undefined
  /** Present if this is the member's current certificate in the organization's folder. */
  readonly member?: Pick<EnrolledMember, 'role' | 'certificate'> | undefined
}

/** What core provides to the CA service of one organization. */
export interface AuthorityHost {
  /** The CA name that clients use, such as `ca.org1`. */
  readonly name: string
  readonly organization: string
  readonly mspId: string
  readonly listen: AuthorityEndpoint
  /** The host names and IP addresses at which clients reach the service. */
  readonly hosts: readonly string[]
  /** The CA that issues enrollment certificates to members. */
  readonly enrollment: AuthorityKeys
  /** The CA that issues TLS certificates. It is the root that clients of the organization's services trust. */
  readonly tls: AuthorityKeys
  /** The type of key that the organization's members have, which the service certifies beside P-256 and Ed25519. Default: `p256`. */
  readonly keyType?: string | undefined
  readonly known: readonly EnrolledMember[]
  /**
   * Returns what the CA has issued and revoked outside the service, for example through `heddle ca revoke`. The service must apply it before
   * it handles a request. The same array is returned for as long as nothing changes.
   */
  readonly registry?: () => Promise<readonly RegistryEntry[]>
  /**
   * The service calls this after new revocations, with the complete revocation list (PEM) for member certificates.
   * Channels created afterward include the list in the organization's MSP. Resolves when the list is persisted.
   */
  readonly publish?: (revocationList: string) => Promise<void>
  /** The service has `environment.disk` to itself. */
  readonly environment: Pick<Environment, 'clock' | 'random' | 'disk' | 'logger' | 'metrics'> & {
    readonly externalKeys?: ExternalKeys | undefined
  }
}

/** A running CA service. */
export interface AuthorityServer {
  readonly address: AuthorityEndpoint
  /** Rejects when the service cannot continue, for example after a disk failure. It never resolves. */
  readonly failed: Promise<never>
  stop(): Promise<void>
}

/** The address, name and TLS roots that a client needs to connect to a CA. */
export interface AuthorityAddress extends AuthorityEndpoint {
  readonly name: string
  /** The root certificates (PEM) against which the CA's TLS certificate is verified. */
  readonly trusted: readonly string[]
}

/** A request to renew a certificate. */
export interface RenewalRequest {
  /** An unexpired certificate (PEM) of the requester. `privateKey` is its key (PKCS#8 PEM). */
  readonly certificate: string
  readonly privateKey: string
  /** Signs for a requester with an external key, whose `privateKey` is empty. */
  readonly signer?: Signer
  /** A PKCS#10 certificate request (PEM) for the new key, with the same name. */
  readonly request: string
  /** `member` requests an enrollment certificate; `tls` requests a certificate from the TLS CA. */
  readonly purpose: 'member' | 'tls'
  readonly hosts?: readonly string[]
  /** For `tls`, the TLS certificate (PEM) to renew. The new one keeps its subject, as an enrollment certificate keeps that of `certificate`. */
  readonly replaces?: string | undefined
}

/** A connection from a member to its organization's CA. */
export interface AuthorityClient {
  /** Returns the new certificate in PEM format. If a later attempt may succeed, it throws an error whose duty is `retry`. */
  reenroll(request: RenewalRequest, signal?: AbortSignal): Promise<string>
}

/** A certificate authority plugin: the server side and the client side of a CA that runs as a separate service. */
export interface AuthorityService {
  serve(host: AuthorityHost): Promise<AuthorityServer>
  /**
   * Returns the certificates that a service has issued under a CA certificate (PEM), so that revoking a member covers them too. It only reads
   * the service's disk, and the service may be running in another process.
   */
  issued?(disk: Disk, caCertificate: string): Promise<readonly RegistryEntry[]>
  connect(address: AuthorityAddress, environment: Pick<Environment, 'clock' | 'logger'>): AuthorityClient
}
