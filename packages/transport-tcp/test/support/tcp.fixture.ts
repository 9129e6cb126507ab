import net from 'node:net'
import type { Membership } from '@heddle/api/identity'
import type { Credentials } from '@heddle/api/transport'
import { type Clock, silentLogger, systemClock, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority, X509IdentityProvider } from '@heddle/identity-x509'
import { MemoryMetrics, serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import type { KnownNode } from '@heddle/sdk/testing'
import { InlineSignaturePool, MspAdmission } from '@heddle/sdk/testing'
import type { EnrollmentRole } from '@heddle/sdk/types'
import type { Endpoint } from '../../src/listener.ts'
import { TcpTransport, type TcpTransportOptions } from '../../src/tcp-transport.ts'

/** An identity with a certificate and its key. */
export interface TestIdentity {
  readonly identity: Uint8Array
  readonly credentials: Credentials
  /** PEM. */
  readonly certificate: string
}

/** A test network on loopback, with a CA for each organization. */
export class TestNetwork {
  readonly provider = new X509IdentityProvider(new InlineSignaturePool())
  readonly authorities = new Map<string, CertificateAuthority>()
  readonly intermediates = new Map<string, CertificateAuthority>()
  readonly nodes = new Map<string, Omit<KnownNode, 'name'> & { address?: { host: string; port: number } }>()
  readonly started: TcpTransport[] = []

  constructor(mspIds: readonly string[] = ['Org1MSP']) {
    for (const mspId of mspIds) this.authority(mspId)
  }

  authority(mspId: string, environment = { clock: systemClock, random: systemRandom() }): CertificateAuthority {
    let known = this.authorities.get(mspId)
    if (known === undefined) {
      known = CertificateAuthority.createRoot({ commonName: `ca of ${mspId}` }, environment)
      this.authorities.set(mspId, known)
    }
    return known
  }

  /** Enrolls an identity. Its certificate chain includes the intermediate CA, if there is one. */
  enroll(
    mspId: string,
    name: string,
    role: EnrollmentRole = 'peer',
    options: { lifetime?: number; notBefore?: number } = {},
  ): TestIdentity {
    const intermediate = this.intermediates.get(mspId)
    const authority = intermediate ?? this.authority(mspId)
    const { certificate, privateKey } = authority.issue({ enrollmentId: name, role }, options)
    return {
      identity: serializeIdentity(mspId, certificate),
      certificate,
      credentials: { certificates: certificate + (intermediate?.certificate ?? ''), privateKey: privateKey! },
    }
  }

  membership(mspIds: readonly string[] = [...this.authorities.keys()], isRevoking = false): Membership {
    return this.provider.createMembership(
      mspIds.map((mspId) =>
        mspConfig({
          mspId,
          roots: [this.authority(mspId).certificate],
          intermediates: [this.intermediates.get(mspId)?.certificate].filter((each) => each !== undefined),
          revocationLists: isRevoking ? [(this.intermediates.get(mspId) ?? this.authority(mspId)).revocationList()] : [],
        }),
      ),
    )
  }

  admission(clock = systemClock): MspAdmission {
    return new MspAdmission({
      clock,
      base: this.membership(),
      nodes: (name) => (this.nodes.has(name) ? [{ ...this.nodes.get(name)!, name }] : []),
    })
  }

  /** Starts a node on a free port and makes it known to the other nodes. */
  async node(
    name: string,
    options: Partial<TcpTransportOptions> & { mspId?: string; who?: TestIdentity } = {},
  ): Promise<TcpTransport> {
    const { mspId = 'Org1MSP', who = this.enroll(mspId, name), ...rest } = options
    if (!this.nodes.has(name)) this.nodes.set(name, { mspId, role: 'peer' })
    const transport = this.transport(name, who, { listen: { host: '127.0.0.1', port: 0 }, ...rest })
    await transport.start()
    this.nodes.set(name, { ...this.nodes.get(name)!, address: transport.endpoint! })
    return transport
  }

  transport(self: string, who: TestIdentity, options: Partial<TcpTransportOptions> = {}): TcpTransport {
    const transport = new TcpTransport({
      self,
      identity: who.identity,
      credentials: who.credentials,
      addressesOf: (name) => [this.nodes.get(name)?.address ?? []].flat(),
      admission: this.admission(),
      clock: systemClock,
      random: systemRandom(),
      metrics: new MemoryMetrics(),
      logger: silentLogger,
      ...options,
    })
    this.started.push(transport)
    return transport
  }

  async stop(): Promise<void> {
    await Promise.all(this.started.map((transport) => transport.stop()))
  }
}

/** A proxy that can silently hold back traffic to simulate a black hole, and forward it later on release. */
export async function blackHoleProxy(target: Endpoint): Promise<{ at: Endpoint; hold(): void; release(): void; close(): void }> {
  const sockets: net.Socket[] = []
  let swallows = false
  const kept: (() => void)[] = []
  const pass = (to: net.Socket, data: Buffer): void => {
    if (swallows) kept.push(() => to.write(data))
    else to.write(data)
  }
  const server = net.createServer((near) => {
    const far = net.connect(target)
    sockets.push(near, far)
    for (const socket of [near, far]) socket.on('error', () => {})
    near.on('data', (data) => pass(far, data))
    far.on('data', (data) => pass(near, data))
    near.on('close', () => far.destroy())
    far.on('close', () => void (swallows || near.destroy()))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
  return {
    at: { host: '127.0.0.1', port: (server.address() as net.AddressInfo).port },
    hold() {
      swallows = true
    },
    release() {
      swallows = false
      for (const go of kept.splice(0)) go()
    },
    close() {
      for (const socket of sockets) socket.destroy()
      server.close()
    },
  }
}

/** A clock that jumps forward and only then runs the due timers, as after a process pause. */
export function pausingClock(): Clock & { pass(milliseconds: number, runs?: boolean): void } {
  let time = 0
  const timers = new Set<{ readonly due: number; readonly task: () => void }>()
  return {
    now: () => Date.now(),
    monotonic: () => time,
    setTimer(delay, task) {
      const timer = { due: time + delay, task }
      timers.add(timer)
      return { cancel: () => void timers.delete(timer) }
    },
    pass(milliseconds, runs = true) {
      time += milliseconds
      const due = [...timers].filter((timer) => runs && timer.due <= time)
      for (const timer of due) timers.delete(timer)
      for (const { task } of due) task()
    },
  }
}
