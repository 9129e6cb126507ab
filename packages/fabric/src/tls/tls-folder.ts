import { join } from 'node:path'
import { systemRandom } from '@heddle/api/utilities'
import { NetworkError, systemClock } from '@heddle/sdk'
import { openTlsAuthority, type TlsAuthority } from '@heddle/sdk/host'
import { ServiceError } from '../errors.ts'
import { CertificateFiles } from './certificate-files.ts'
import type { ServerTls } from './listener-tls.ts'

/** A certificate is reissued when less than this fraction of its lifetime remains, which is 30 days of a year. */
const RENEW_BEFORE_FRACTION = 30 / 365

/**
 * The TLS certificates of an organization's nodes, in the layout of Fabric's test network: `tlsca/tlsca.ORG-cert.pem`,
 * and `peers/NODE/tls/{ca.crt,server.crt,server.key}` for each node. The CA belongs to the organization and signs only
 * TLS certificates.
 */
export class TlsFolder {
  private readonly nodes: string
  private readonly stored: TlsAuthority

  private constructor(nodes: string, stored: TlsAuthority) {
    this.nodes = nodes
    this.stored = stored
  }

  /**
   * Opens the CA stored in the folder, or creates one.
   *
   * @param folder the network folder, which contains `organizations/`
   * @throws ServiceError SERVICE_BAD_CERTIFICATE if the stored CA cannot be used
   */
  static async open(folder: string, role: 'peer' | 'orderer', organization: string): Promise<TlsFolder> {
    try {
      const environment = { clock: systemClock, random: systemRandom() }
      return new TlsFolder(`${role}s`, await openTlsAuthority(folder, role, organization, environment))
    } catch (cause) {
      if (!(cause instanceof NetworkError)) throw cause
      throw new ServiceError('SERVICE_BAD_CERTIFICATE', cause.message, cause.data, { cause })
    }
  }

  /** The CA certificate that clients must trust, in PEM. */
  get authorityCertificate(): string {
    return this.stored.authority.certificate
  }

  /**
   * Returns a node's key and certificate. The stored pair is reused if it covers these hosts and is valid for at least
   * another 30 days. Otherwise, a new pair is issued.
   *
   * @param hosts the names and addresses at which clients reach the node
   */
  async certificateOf(node: string, hosts: readonly string[]): Promise<ServerTls> {
    const files = new CertificateFiles(join(this.stored.path, this.nodes, node, 'tls'))
    const authority = this.authorityCertificate
    const found = await files.read()
    const fits = found !== undefined && files.fits(found.certificate, hosts, authority)
    if (fits && !this.stored.authority.shouldRenew(found.certificate, RENEW_BEFORE_FRACTION)) return { ...found, authority }
    const issued = this.stored.authority.issueTls(node, hosts, { replaces: found?.certificate })
    await this.stored.save()
    const pair = { key: issued.privateKey!, certificate: issued.certificate }
    await files.write(pair, authority)
    return { ...pair, authority }
  }
}
