import { X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { decodePem, plainTextProblem } from '@heddle/api/utilities'
import { isRenewalDue, newKeyFor, presentedCertificate } from '@heddle/identity-x509'
import { type Network, NetworkError } from '@heddle/sdk'
import { advertisedHosts, formatAddress, hostOf, type NetworkCertificates, readTlsPair, serviceHosts } from '@heddle/sdk/host'
import { ServiceError } from './errors.ts'
import { checkAdminAccess } from './participation/admin-access.ts'
import { type FabricServices, type ServeOptions, serveFabric } from './serve.ts'
import { CertificateFiles } from './tls/certificate-files.ts'
import type { ServerTls } from './tls/listener-tls.ts'

type Service = Network['config']['services'][number]

/**
 * Starts the services that the network config defines for the nodes of this process. If the network has a key folder,
 * they use TLS with certificates that are renewed before they expire, and mutual TLS where it is configured. They stop with the network.
 *
 * @param options `nodes` limits it to some nodes, such as the orderers that a migration has added
 * @throws ServiceError SERVICE_BAD_CERTIFICATE, SERVICE_LISTEN_FAILED, SERVICE_OPEN_TO_ALL
 */
export async function serveConfigured(
  network: Network,
  options: Omit<ServeOptions, 'endpoint'> & { readonly nodes?: readonly string[] } = {},
): Promise<FabricServices> {
  const serviceOf = (node: string): Service | undefined =>
    options.nodes?.includes(node) === false ? undefined : network.config.services.find(({ name }) => name === node)
  using _ = hostOf(network).markUnready('starting', 'starting its gRPC services')
  const { certificates } = hostOf(network)
  const listeners = new Map<string, ServiceCertificate>()
  for (const { name, mspId } of [...network.peers, ...network.orderers]) {
    const service = serviceOf(name)
    if (service === undefined) continue
    checkService(service, network.config)
    if (certificates !== undefined) listeners.set(name, await ServiceCertificate.open(network, certificates, service, mspId))
  }
  const services = await serveFabric(network, {
    ...options,
    endpoint: (node) => {
      const service = serviceOf(node)
      if (service === undefined) return undefined
      const tls = listeners.get(node)?.tls ?? service.tls
      return { ...service.listen, advertised: service.address, ...(tls === undefined ? {} : { tls }) }
    },
  })
  hostOf(network).own('gRPC services', () => services.stop())
  for (const [node, listener] of listeners) {
    if (listener.tls.clientAuthorities !== undefined)
      certificates?.followMemberTlsRoots(node, (roots) => {
        listener.memberRoots = roots.filter(isCertificate)
        services.rotate(node, listener.tls)
      })
    certificates?.manage({
      node,
      kind: 'tls',
      current: () => String(listener.tls.certificate),
      async reload() {
        if (await listener.reload(serviceOf(node)!.address.host)) services.rotate(node, listener.tls)
      },
      async renew(signal) {
        await listener.renew(signal)
        services.rotate(node, listener.tls)
      },
    })
  }
  return services
}

/**
 * Refuses what {@link serveConfigured} refuses in the configuration of a node's services, without starting them.
 *
 * @throws ServiceError SERVICE_BAD_CERTIFICATE, SERVICE_OPEN_TO_ALL
 */
export function checkService(
  { name: node, address, listen, tls, mutualTls, admin }: Service,
  { folder }: Network['config'],
): void {
  const hasCertificates = folder !== undefined
  // Connection profiles and the commands expect TLS from every node that has a certificate.
  if (hasCertificates && tls === false)
    throw new ServiceError(
      'SERVICE_BAD_CERTIFICATE',
      `services.${node}: a node with a data folder always uses TLS; remove \`tls: false\``,
      { node },
    )
  const local = formatAddress(listen) === formatAddress(address) ? '' : `, listen: '${formatAddress(listen)}'`
  const allow = `${node}: { address: '${formatAddress(address)}'${local}, tls: false }`
  const problem = plainTextProblem(listen.host, hasCertificates || tls, 'set storage.folder, where certificates are kept', allow)
  if (problem !== undefined)
    throw new ServiceError('SERVICE_OPEN_TO_ALL', `services.${node}: ${problem}`, { address: formatAddress(listen) })
  if (hasCertificates) return
  if (mutualTls)
    throw new ServiceError('SERVICE_BAD_CERTIFICATE', `${node}: mutual TLS needs a folder for keys; set storage.folder`, { node })
  if (admin !== undefined) checkAdminAccess(admin.listen)
}

/** One member's malformed TLS root must not keep the listener from accepting the others. */
function isCertificate(pem: string): boolean {
  try {
    new X509Certificate(pem)
    return true
  } catch {
    return false
  }
}

/** The key and certificate of a node's listener, stored in the node's folder. */
class ServiceCertificate {
  /** The client CAs that the configs of the node's channels add. */
  memberRoots: readonly string[] = []
  private readonly certificates: NetworkCertificates
  private readonly files: CertificateFiles
  private readonly node: string
  private readonly hosts: readonly string[]
  private readonly trust: Pick<ServerTls, 'clientAuthorities' | 'authority' | 'client'>
  private current: ServerTls | undefined

  private constructor(
    certificates: NetworkCertificates,
    files: CertificateFiles,
    node: string,
    hosts: readonly string[],
    trust: Pick<ServerTls, 'clientAuthorities' | 'authority' | 'client'>,
  ) {
    this.certificates = certificates
    this.files = files
    this.node = node
    this.hosts = hosts
    this.trust = trust
  }

  static async open(
    network: Network,
    certificates: NetworkCertificates,
    service: Service,
    mspId: string,
  ): Promise<ServiceCertificate> {
    const { name } = service
    const { organizations, orderers } = network.config
    const organization = [...organizations, ...orderers].find((each) => each.mspId === mspId)!.name
    const authority = await certificates.tlsRoot(organization)
    const clientAuthorities = service.mutualTls ? await authoritiesOf(network, certificates, service) : undefined
    const folder = await certificates.tlsFolder(name)
    const files = new CertificateFiles(folder)
    const hosts = serviceHosts(service)
    const found = new ServiceCertificate(certificates, files, name, hosts, {
      client: await readTlsPair(folder, 'client'),
      ...(authority === undefined ? {} : { authority }),
      ...(clientAuthorities === undefined ? {} : { clientAuthorities }),
    })
    const stored = await files.read()
    if (stored !== undefined) found.use(stored.key, stored.certificate)
    const fits = stored !== undefined && files.fits(stored.certificate, advertisedHosts(service), authority)
    // A certificate that is merely close to expiry is renewed once the node is running.
    if (!fits || !found.isValidNow(stored.certificate))
      await found.renew().catch((error: unknown) => {
        if (stored === undefined || presentedCertificate(stored.certificate).notAfter < certificates.now()) throw error
        // The certificate of a CA that is out of reach only has to be valid for the advertised host.
        const isOutOfReach = error instanceof NetworkError && error.code === 'NETWORK_NOT_HERE'
        // One that is not valid yet is kept, because the clock may be behind. The node reports it, and keeps trying to renew it.
        if (!fits && !(isOutOfReach && files.fits(stored.certificate, [service.address.host], undefined))) throw error
      })
    if (stored !== undefined && found.tls.certificate !== stored.certificate)
      hostOf(network).logger.warn(
        { node: name, folder },
        "replaced a TLS certificate that was not valid now, lacked a host name or was not from the organization's TLS CA",
      )
    return found
  }

  get tls(): ServerTls {
    const { clientAuthorities } = this.trust
    return { ...this.current!, ...(clientAuthorities && { clientAuthorities: [...clientAuthorities, ...this.memberRoots] }) }
  }

  async renew(signal?: AbortSignal): Promise<void> {
    const { node, hosts, files, trust } = this
    const { privateKey, request } = newKeyFor(node)
    const old = this.current && String(this.current.certificate)
    const replaces = old !== undefined && files.fits(old, [], trust.authority) ? old : undefined
    const certificate = await this.certificates.certifyTls(node, request, hosts, signal, replaces)
    if (!presentedCertificate(certificate).belongsTo(privateKey) || !files.fits(certificate, hosts, trust.authority)) {
      const message = `the CA issued ${node} a certificate that does not match its key, its host names or its root certificate`
      throw new ServiceError('SERVICE_BAD_CERTIFICATE', message, { node })
    }
    await files.write({ key: privateKey, certificate }, trust.authority)
    this.use(privateKey, certificate)
  }

  /** Returns whether the files have another certificate, which is then in use. */
  async reload(host: string): Promise<boolean> {
    const { node, files, trust, current } = this
    const stored = await files.read()
    if (stored?.certificate === current!.certificate) return false
    // Clients that trust the organization's root would refuse a certificate from another CA.
    const isFromRoot = files.fits(String(current!.certificate), [], trust.authority)
    const fits = stored !== undefined && files.fits(stored.certificate, [host], isFromRoot ? trust.authority : undefined)
    if (!fits || !this.isValidNow(stored.certificate))
      throw new ServiceError(
        'SERVICE_BAD_CERTIFICATE',
        `server.crt of ${node} is not valid now, or is not for its key, its CA and ${host}`,
        { node },
      )
    this.use(stored.key, stored.certificate)
    return true
  }

  private isValidNow(certificate: string): boolean {
    return !isRenewalDue(presentedCertificate(certificate), this.certificates.now(), 0)
  }

  private use(key: string, certificate: string): void {
    this.current = { key, certificate, ...this.trust }
  }
}

/** Returns the TLS root certificates of all organizations in the network, plus the configured client CAs. */
async function authoritiesOf(
  network: Network,
  certificates: NetworkCertificates,
  { name, clientAuthorities }: Service,
): Promise<readonly string[]> {
  const roots = await Promise.all(network.organizations.map((organization) => certificates.tlsRoot(organization)))
  const files = await Promise.all(
    clientAuthorities.map(async (path) => {
      try {
        return decodePem(await readFile(path))
      } catch (cause) {
        throw new ServiceError('SERVICE_BAD_CERTIFICATE', `${name}: ${path} cannot be read`, { node: name, path }, { cause })
      }
    }),
  )
  return [...roots.filter((root) => root !== undefined), ...files]
}
