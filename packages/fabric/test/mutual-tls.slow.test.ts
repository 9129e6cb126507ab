import { createHash, X509Certificate } from 'node:crypto'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import * as grpc from '@grpc/grpc-js'
import { ChannelHeader, DeliverResponse, Envelope, HeaderType, Payload, SeekInfo, SignatureHeader } from '@heddle/api/model'
import { type ManualClock, systemRandom } from '@heddle/api/utilities'
import { type FabricServices, serveConfigured } from '@heddle/fabric'
import { CertificateAuthority } from '@heddle/identity-x509'
import { createNetwork, MemoryMetrics, manualClock, type Network, type NetworkOptions, systemClock } from '@heddle/sdk'
import { hostOf, openTlsAuthority } from '@heddle/sdk/host'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

let folder: string
let network: Network
let services: FabricServices
const clients: grpc.Client[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-mutual-'))
})
afterEach(async () => {
  for (const client of clients.splice(0)) client.close()
  await services.stop()
  await network.stop()
  await rm(folder, { recursive: true })
})

async function serve(options: Partial<NetworkOptions> = {}): Promise<void> {
  network = await createNetwork({
    organizations: ['Org1'],
    storage: { folder },
    base: import.meta.url,
    services: { 'peer0.org1': { address: '127.0.0.1:0', mutualTls: true } },
    log: { level: 'silent' },
    ...options,
  })
  services = await serveConfigured(network, { now: () => (options.clock ?? systemClock).now() })
}

const rootOf = () => readFile(join(folder, 'organizations/peerOrganizations/org1/tlsca/tlsca.org1-cert.pem'))

interface Pair {
  readonly certificate: string
  readonly privateKey: string | undefined
}

/** Issues a client TLS certificate from the organization's CA. */
async function clientCertificate(): Promise<Pair> {
  const environment = { clock: systemClock, random: systemRandom() }
  return (await openTlsAuthority(folder, 'peer', 'Org1', environment)).authority.issueTls('client.org1', [])
}

async function clientWith(pair: Pair | undefined): Promise<grpc.Client> {
  const own = pair === undefined ? [] : [Buffer.from(pair.privateKey!), Buffer.from(pair.certificate)]
  const created = new grpc.Client(services.address('peer0.org1')!, grpc.credentials.createSsl(await rootOf(), ...own))
  clients.push(created)
  return created
}

/** Returns the status of a seek for block 0, or the gRPC code if the call fails. */
async function deliver(
  client: grpc.Client,
  hashOf: string | undefined,
): Promise<{ status?: number; blocks: number; code?: number }> {
  const identity = network.organization('Org1').identity('admin')
  const hash = hashOf === undefined ? new Uint8Array(0) : createHash('sha256').update(new X509Certificate(hashOf).raw).digest()
  const zero = { specified: { number: 0n } }
  const payload = Payload.encode({
    header: {
      channelHeader: ChannelHeader.encode({
        type: HeaderType.DELIVER_SEEK_INFO,
        channelId: 'main',
        timestamp: { seconds: BigInt(Math.floor(Date.now() / 1000)), nanos: 0 },
        tlsCertHash: hash,
      }),
      signatureHeader: SignatureHeader.encode({ creator: identity.identity, nonce: new Uint8Array(24) }),
    },
    data: SeekInfo.encode({ start: zero, stop: zero, behavior: 1 }),
  })
  const envelope = Envelope.encode({ payload, signature: await identity.signer!.sign(payload) })
  const call = client.makeBidiStreamRequest(
    '/protos.Deliver/Deliver',
    (bytes: Uint8Array) => Buffer.from(bytes),
    (bytes: Buffer) => DeliverResponse.decode(bytes),
  )
  return new Promise((resolve) => {
    let blocks = 0
    let status: number | undefined
    call.on('data', (answer: ReturnType<typeof DeliverResponse.decode>) => {
      if (answer.block !== undefined) blocks++
      else status = answer.status
    })
    call.on('error', (error: grpc.ServiceError) => resolve({ blocks, code: error.code }))
    call.on('end', () => resolve({ blocks, ...(status === undefined ? {} : { status }) }))
    call.write(envelope)
    call.end()
  })
}

const SUCCESS = 200
const BAD_REQUEST = 400

describe('services under mutual TLS', () => {
  it('rejects a client without a certificate', async () => {
    await serve()
    expect(await deliver(await clientWith(undefined), undefined)).toEqual({ blocks: 0, code: grpc.status.UNAVAILABLE })
  })

  it('rejects a client whose certificate is from another CA', async () => {
    await serve()
    const other = CertificateAuthority.createRoot({ commonName: 'tlsca.org1' }, { clock: systemClock, random: systemRandom() })
    const untrusted = await clientWith(other.issueTls('client.org1', []))
    expect(await deliver(untrusted, undefined)).toEqual({ blocks: 0, code: grpc.status.UNAVAILABLE })
  })

  it('delivers blocks only to a client that sends the hash of its own TLS certificate', async () => {
    await serve()
    const own = await clientCertificate()
    const other = await clientCertificate()
    const client = await clientWith(own)
    expect(await deliver(client, own.certificate)).toEqual({ blocks: 1, status: SUCCESS })
    expect(await deliver(client, other.certificate)).toEqual({ blocks: 0, status: BAD_REQUEST })
    expect(await deliver(client, undefined)).toEqual({ blocks: 0, status: BAD_REQUEST })
  })

  it('accepts clients of additional configured CAs', async () => {
    const other = CertificateAuthority.createRoot({ commonName: 'partners' }, { clock: systemClock, random: systemRandom() })
    await writeFile(join(folder, 'partners.pem'), other.certificate)
    const clientAuthorities = [join(folder, 'partners.pem')]
    await serve({ services: { 'peer0.org1': { address: '127.0.0.1:0', mutualTls: true, clientAuthorities } } })
    const partner = other.issueTls('partner', [])
    expect(await deliver(await clientWith(partner), partner.certificate)).toEqual({ blocks: 1, status: SUCCESS })
  })
})

describe('the certificate of a listener', () => {
  const DAY = 24 * 3600 * 1000

  /** Returns the serial number of the certificate that the listener currently presents. */
  const shown = async (): Promise<string> => {
    const [host, port] = services.address('peer0.org1')!.split(':')
    const { privateKey, certificate } = await clientCertificate()
    const ca = await rootOf()
    return new Promise((resolve, reject) => {
      const socket = connectTls(
        {
          host: host!,
          port: Number(port),
          ca,
          key: privateKey,
          cert: certificate,
          ALPNProtocols: ['h2'],
          rejectUnauthorized: false,
        },
        () => {
          resolve(socket.getPeerCertificate().serialNumber)
          socket.destroy()
        },
      )
      socket.on('error', reject)
    })
  }

  it('is renewed while serving: new connections see the new certificate and open ones continue', async () => {
    const clock: ManualClock = manualClock(Date.now())
    const metrics = new MemoryMetrics()
    await serve({ clock, metrics })
    const before = await shown()
    const own = await clientCertificate()
    const standing = await clientWith(own)
    await deliver(standing, own.certificate)
    for (let day = 0; day < 260; day++) {
      clock.advance(DAY)
      await hostOf(network).certificates?.settled()
    }
    const labels = { node: 'peer0.org1', kind: 'tls' }
    expect(metrics.value('heddle_certificate_renewals_total', { ...labels, outcome: 'renewed' })).toBe(1)
    expect(metrics.value('heddle_certificate_expiry_seconds', labels)).toBeGreaterThan((clock.now() + 300 * DAY) / 1000)
    expect(await shown()).not.toBe(before)
    // The seek's timestamp is now out of range, but any response shows that the existing connection still works.
    expect((await deliver(standing, own.certificate)).status).toBe(BAD_REQUEST)
    expect(standing.getChannel().getConnectivityState(false)).toBe(grpc.connectivityState.READY)
    const kept = await readFile(join(folder, 'organizations/peerOrganizations/org1/peers/peer0.org1/tls/server.crt'))
    expect(new X509Certificate(kept).serialNumber).toBe(await shown())
  })
})
