import { request as httpsRequest } from 'node:https'
import type { AuthorityHost, AuthorityServer } from '@heddle/api/certificate-authority'
import { type Clock, type Disk, noMetrics, silentLogger, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority, newKeyFor, signerOfKey } from '@heddle/identity-x509'
import { manualClock } from '@heddle/sdk'
import { memoryDisk } from '@heddle/sdk/testing'
import { createToken } from '../../src/identity/token.ts'
import type { Options } from '../../src/options.ts'
import { SECRET_FILE, serveCertificateAuthority } from '../../src/service.ts'

/** A certificate from the CA and its key. */
export interface Holder {
  readonly certificate: string
  readonly privateKey: string
}

/** A parsed response. */
export interface Reply {
  readonly status: number
  readonly success: boolean
  // biome-ignore lint/suspicious/noExplicitAny: what endpoints answer with differs; tests say what they expect.
  readonly result: any
  /** The code of the first error. */
  readonly code: number | undefined
  readonly message: string
}

/** Creates an organization's keys, which can be reused across service restarts. */
export function organizationKeys(clock: Clock, name = 'Org1') {
  const environment = { clock, random: systemRandom() }
  const root = (commonName: string) => CertificateAuthority.createRoot({ commonName, organization: name }, environment)
  const enrollment = root(`ca.${name.toLowerCase()}`)
  const tls = root(`tlsca.${name.toLowerCase()}`)
  const peer = enrollment.issue({ enrollmentId: 'peer0.org1', role: 'peer' })
  const admin = enrollment.issue({ enrollmentId: 'admin', role: 'admin' })
  return { enrollment, tls, peer, admin }
}

export type OrganizationKeys = ReturnType<typeof organizationKeys>

export interface TestServiceOptions extends Options {
  readonly clock?: Clock
  readonly disk?: Disk
  readonly keys?: OrganizationKeys
  /** The default is any free port. */
  readonly port?: number
  readonly keyType?: string
}

/** Org1's CA service on a loopback port. */
export class TestService {
  readonly server: AuthorityServer
  readonly keys: OrganizationKeys
  readonly disk: Disk
  readonly clock: Clock

  private constructor(server: AuthorityServer, keys: OrganizationKeys, disk: Disk, clock: Clock) {
    this.server = server
    this.keys = keys
    this.disk = disk
    this.clock = clock
  }

  static async start({
    clock = manualClock(Date.now()),
    disk = memoryDisk(),
    keys,
    port = 0,
    keyType,
    ...options
  }: TestServiceOptions = {}) {
    const own = keys ?? organizationKeys(clock)
    const { enrollment, tls, peer, admin } = own
    const host: AuthorityHost = {
      name: 'ca.org1',
      organization: 'Org1',
      mspId: 'Org1MSP',
      listen: { host: '127.0.0.1', port },
      hosts: ['localhost', '127.0.0.1'],
      enrollment: enrollment.record(),
      tls: tls.record(),
      keyType,
      known: [
        {
          name: 'peer0.org1',
          role: 'peer',
          certificate: peer.certificate,
          revokedAt: enrollment.revokedAt(peer.certificate),
        },
        { name: 'admin', role: 'admin', certificate: admin.certificate },
      ],
      environment: { clock, random: systemRandom(), disk, logger: silentLogger, metrics: noMetrics },
    }
    return new TestService(await serveCertificateAuthority(host, options), own, disk, clock)
  }

  get port(): number {
    return this.server.address.port
  }

  get url(): string {
    return `https://localhost:${this.port}`
  }

  /** The registrar, with its certificate from the organization's folder. */
  get admin(): Holder {
    return holder(this.keys.admin)
  }

  get peer(): Holder {
    return holder(this.keys.peer)
  }

  async registrarSecret(): Promise<string> {
    const file = await this.disk.open(SECRET_FILE)
    return Buffer.from(await file.read(0, file.size))
      .toString()
      .trim()
  }

  /** Sends a request exactly as given. */
  raw(method: string, path: string, headers: Record<string, string> = {}, body: string | Uint8Array = ''): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const call = httpsRequest(
        {
          host: 'localhost',
          port: this.port,
          path,
          method,
          headers: framed(headers, body),
          ca: this.keys.tls.certificate,
          agent: false,
        },
        (response) => {
          const chunks: Buffer[] = []
          response.on('data', (chunk) => chunks.push(chunk))
          response.on('error', reject)
          response.on('end', () => {
            const text = Buffer.concat(chunks).toString()
            const { success, result, errors } = text === '' ? { success: true, result: undefined, errors: [] } : JSON.parse(text)
            const [first] = errors
            resolve({ status: response.statusCode!, success, result, code: first?.code, message: first?.message ?? '' })
          })
        },
      )
      call.on('error', reject)
      call.end(body)
    })
  }

  /** Sends a request that is authenticated by a token. */
  request(who: Holder, method: string, path: string, body?: object): Promise<Reply> {
    const uri = `/api/v1/${path}`
    const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body))
    return this.raw(method, uri, { authorization: tokenOf(who, method, uri, bytes) }, bytes)
  }

  /** Enrolls with a secret and a new key. */
  async enroll(id: string, secret: string, rest: object = {}): Promise<Reply & { readonly holder: Holder | undefined }> {
    const { privateKey, request } = newKeyFor(id)
    const authorization = `Basic ${Buffer.from(`${id}:${secret}`).toString('base64')}`
    const reply = await this.raw(
      'POST',
      '/api/v1/enroll',
      { authorization },
      JSON.stringify({ certificate_request: request, ...rest }),
    )
    return { ...reply, holder: reply.success ? { privateKey, certificate: certificateIn(reply) } : undefined }
  }

  async register(id: string, rest: object = {}, who = this.admin): Promise<string> {
    const reply = await this.request(who, 'POST', 'register', { id, type: 'client', affiliation: '.', ...rest })
    if (!reply.success) throw new Error(`register ${id}: ${reply.status} ${reply.code} ${reply.message}`)
    return reply.result.secret
  }

  /** Registers and enrolls an identity. */
  async member(id: string, rest: object = {}): Promise<Holder> {
    const { holder: found, message } = await this.enroll(id, await this.register(id, rest))
    if (found === undefined) throw new Error(message)
    return found
  }

  stop(): Promise<void> {
    return this.server.stop()
  }
}

/** Adds the content length, which Node omits for some methods. */
function framed(headers: Record<string, string>, body: string | Uint8Array): Record<string, string> {
  const known = 'content-length' in headers || 'transfer-encoding' in headers
  return known || body.length === 0 ? headers : { ...headers, 'content-length': String(Buffer.byteLength(body)) }
}

export function tokenOf({ certificate, privateKey }: Holder, method: string, uri: string, body: Uint8Array): string {
  return createToken(certificate, { method, uri, body }, signerOfKey(privateKey))
}

export function certificateIn({ result }: Reply): string {
  return Buffer.from(result.Cert, 'base64').toString()
}

function holder({ certificate, privateKey }: { certificate: string; privateKey: string | undefined }): Holder {
  return { certificate, privateKey: privateKey! }
}
