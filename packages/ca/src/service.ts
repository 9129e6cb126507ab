import { randomBytes } from 'node:crypto'
import { chmod } from 'node:fs/promises'
import type { AuthorityHost, AuthorityServer } from '@heddle/api/certificate-authority'
import { hostsOfListener, readFile, type Timer } from '@heddle/api/utilities'
import { type IssuedCertificate, isRenewalDue, presentedCertificate } from '@heddle/identity-x509'
import { Authorities } from './authorities.ts'
import { CrlPublisher } from './crl-publisher.ts'
import type { CaContext } from './endpoints/call.ts'
import { CaServiceError } from './errors.ts'
import { HostRegistry } from './host-registry.ts'
import { Listener, type ListenerTls } from './http/listener.ts'
import { Login } from './identity/login.ts'
import { SecretHasher } from './identity/secret.ts'
import { CERTIFICATE_CHECK_INTERVAL_MS } from './limits.ts'
import { type Options, type Settings, settingsOf } from './options.ts'
import type { Change } from './registry/records.ts'
import { REGISTRY_FILE, Registry } from './registry/registry.ts'
import { newIdentity, REGISTRAR_ATTRIBUTES, withFixed } from './rules/attributes.ts'

/** The file on the service's disk that holds the registrar's initial secret. */
export const SECRET_FILE = 'registrar-secret'

/**
 * Serves an organization's CA until `stop` is called. It imports the existing members, so that they can re-enroll with
 * their certificates. On the first start it generates the registrar's secret and writes it to `registrar-secret`.
 *
 * @throws CaServiceError CA_SERVICE_LISTEN_FAILED, CA_SERVICE_REGISTER_CORRUPT
 */
export async function serveCertificateAuthority(host: AuthorityHost, options: Options = {}): Promise<AuthorityServer> {
  const { name, environment } = host
  const { clock, disk, metrics } = environment
  const logger = environment.logger.child({ subsystem: 'ca', ca: name })
  const settings = settingsOf(options, host.organization)
  const authorities = new Authorities(host)
  const registry = await Registry.open(disk)
  try {
    await restrictToOwner(disk, REGISTRY_FILE)
    const { limits } = settings
    const hasher = new SecretHasher({ concurrent: limits.hashing, waiting: limits.waiting })
    const known = host.known.map(({ name, revokedAt, ...member }) => {
      return { name, serialNumber: presentedCertificate(member.certificate).serialNumber, revokedAt, member }
    })
    const hostRegistry = new HostRegistry(registry, authorities.members, host.registry ?? (async () => known))
    await hostRegistry.sync()
    await bootstrap(host, settings, registry, hasher)
    const context: CaContext = {
      authorities,
      registry,
      hostRegistry,
      login: new Login(registry, hasher, settings),
      hasher,
      settings,
      crlPublisher: new CrlPublisher({ authorities, registry, settings, logger }, host.publish),
      clock,
      logger,
    }
    await context.crlPublisher.settled()
    const certificate = new ListenerCertificate(host, settings, authorities)
    const sites = {
      hosts: hostsOfListener(host.listen.host, [name, ...host.hosts]),
      origins: 'none',
      hostSetting: 'ca.address',
    } as const
    const listener = await Listener.listen(host.listen, certificate.current, { context, limits, logger, metrics, name, sites })
    certificate.startRenewal((tls) => listener.rotate(tls))
    logger.info({ port: listener.port }, 'CA service started')
    let stopped: Promise<void> | undefined
    const stop = async () => {
      certificate.stop()
      await listener.stop()
      await registry.close()
    }
    const server: AuthorityServer = {
      address: { host: host.listen.host, port: listener.port },
      failed: registry.failed,
      stop: () => (stopped ??= stop()),
    }
    // The service must stop responding once the registry cannot be written.
    server.failed.catch((error: unknown) => {
      logger.fatal({ err: error }, 'registry write failed; stopping the CA service')
      return server.stop().catch(() => {})
    })
    return server
  } catch (error) {
    await registry.close()
    throw error
  }
}

/**
 * Adds the initial affiliations, identities and registrar in one atomic change, so that an interrupted start can be
 * repeated.
 */
async function bootstrap(
  { environment: { disk, logger }, known }: AuthorityHost,
  settings: Settings,
  registry: Registry,
  hasher: SecretHasher,
): Promise<void> {
  const changes: Change[] = settings.affiliations
    .flatMap((name) => name.split('.').map((_, i, segments) => segments.slice(0, i + 1).join('.')))
    .filter((name) => !registry.affiliations.has(name))
    .map((name) => ({ t: 'affiliation', name }))
  const { registrar } = settings
  const given = settings.identities.filter(({ name }) => registry.identities.get(name)?.secret === undefined)
  const hashed = await Promise.all(given.map(({ secret }) => hasher.hash(secret)))
  for (const [i, { name, type = 'client', affiliation = '' }] of given.entries()) {
    const bare = { ...newIdentity(name, type), affiliation }
    const attributes = withFixed(name === registrar ? REGISTRAR_ATTRIBUTES : [], bare)
    changes.push({ t: 'identity', v: { ...bare, attributes, secret: hashed[i] } })
  }
  const present = given.some(({ name }) => name === registrar) ? { secret: true } : registry.identities.get(registrar)
  if (present?.secret === undefined) {
    const role = known.find(({ name }) => name === registrar)?.role ?? 'client'
    // The file already exists if the service stopped right after writing it.
    const secret = (await readSecret(disk)) ?? randomBytes(18).toString('base64url')
    const identity = {
      ...newIdentity(registrar, role),
      attributes: withFixed(REGISTRAR_ATTRIBUTES, newIdentity(registrar, role)),
    }
    // This replaces the identity if it was imported without a secret.
    changes.push({ t: 'identity', v: { ...identity, secret: await hasher.hash(secret) } })
    await writeSecret(disk, secret)
    logger.info({ registrar, file: disk.realPath(SECRET_FILE) }, "generated the registrar's secret")
  }
  if (changes.length > 0) await registry.change(...changes)
}

async function writeSecret(disk: AuthorityHost['environment']['disk'], secret: string): Promise<void> {
  const file = await disk.open(`${SECRET_FILE}.new`, { create: true })
  try {
    await restrictToOwner(disk, `${SECRET_FILE}.new`)
    await file.truncate(0)
    await file.append([Buffer.from(`${secret}\n`)])
    await file.datasync()
  } finally {
    await file.close()
  }
  await disk.rename(`${SECRET_FILE}.new`, SECRET_FILE)
  await disk.syncFolder('')
}

async function readSecret(disk: AuthorityHost['environment']['disk']): Promise<string | undefined> {
  if (!(await disk.exists(SECRET_FILE))) return undefined
  return (await readFile(disk, SECRET_FILE)).toString().trim() || undefined
}

/** Makes a file accessible only to its owner, if the disk is a real file system. */
async function restrictToOwner(disk: AuthorityHost['environment']['disk'], path: string): Promise<void> {
  const real = disk.realPath(path)
  if (real !== undefined) await chmod(real, 0o600)
}

/** The listener's certificate. The TLS CA issues it at each start and again whenever it is due. */
class ListenerCertificate {
  private readonly host: AuthorityHost
  private readonly settings: Settings
  private readonly authorities: Authorities
  private issued: { readonly tls: ListenerTls; readonly certificate: IssuedCertificate }
  private timer: Timer | undefined

  constructor(host: AuthorityHost, settings: Settings, authorities: Authorities) {
    this.host = host
    this.settings = settings
    this.authorities = authorities
    this.issued = this.issue()
  }

  get current(): ListenerTls {
    return this.issued.tls
  }

  startRenewal(rotate: (tls: ListenerTls) => void): void {
    const { clock, logger } = this.host.environment
    this.timer = clock.setTimer(CERTIFICATE_CHECK_INTERVAL_MS, () => {
      if (isRenewalDue(this.issued.certificate, clock.now())) {
        try {
          this.issued = this.issue()
          rotate(this.issued.tls)
        } catch (error) {
          logger.error({ err: error }, "failed to renew the listener's certificate")
        }
      }
      this.startRenewal(rotate)
    })
  }

  stop(): void {
    this.timer?.cancel()
  }

  private issue() {
    const { name, hosts } = this.host
    const { tls, members } = this.authorities
    const { certificate, privateKey } = tls.keys.issueTls(name, [...new Set([name, ...hosts])], {
      lifetime: this.settings.lifetimes.tls,
    })
    if (privateKey === undefined) throw new CaServiceError('CA_SERVICE_BAD_OPTIONS', 'the listener has no key')
    const { notBefore, notAfter, serialNumber } = presentedCertificate(certificate)
    return {
      tls: {
        key: privateKey,
        certificate,
        ...(this.settings.mutualTls ? { clientAuthorities: [tls.certificate, members.certificate] } : {}),
      },
      certificate: { certificate, serialNumber, notBefore, notAfter },
    }
  }
}
