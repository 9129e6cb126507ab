import { once } from 'node:events'
import tls from 'node:tls'
import { manualClock, systemClock, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509'
import { MemoryMetrics, serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import { pemBlock } from '@heddle/sdk/testing'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { withCurveParameters } from '../../identity-x509/test/support/identity/hand-made.fixture.ts'
import { RawClient } from '../test/support/raw-client.fixture.ts'
import { TestNetwork } from '../test/support/tcp.fixture.ts'
import { ALPN } from './frame.ts'
import type { TcpTransport } from './tcp-transport.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const route = { to: 'b', service: 'echo', channel: 'c' }
const REFUSED = 'heddle_transport_refused_total'

let network: TestNetwork
beforeEach(() => {
  network = new TestNetwork(['Org1MSP', 'Org2MSP'])
})
afterEach(() => network.stop())

/** Starts an echo node `b` that records the sender of everything it receives. */
async function server(options: Parameters<TestNetwork['node']>[1] = {}) {
  const metrics = new MemoryMetrics()
  const senders: string[] = []
  const b = await network.node('b', { metrics, ...options })
  b.onRequest('echo', 'c', async (from, message) => {
    senders.push(from.name)
    return message
  })
  b.onMessage('echo', 'c', (from) => void senders.push(from.name))
  return { b, metrics, heard: senders }
}

/** Sends a message and a request to `b`, and returns 'admitted' or the error code and reason. */
async function attempt(a: TcpTransport) {
  // An urgent message shares the connection of the request.
  a.send({ ...route, urgent: true }, bytes('x'))
  const error = await a.request(route, bytes('x')).then(
    () => undefined,
    (reason: { code: string; data: { reason?: string } }) => reason,
  )
  return error === undefined ? 'admitted' : `${error.code} ${error.data.reason}`
}

describe('the TCP transport admits', () => {
  it('a node with a certificate from its organization in its own name', async () => {
    const { heard: senders } = await server()
    expect(await attempt(await network.node('a'))).toBe('admitted')
    expect(senders).toEqual(['a', 'a'])
  })

  it('a node whose certificate is from an intermediate CA', async () => {
    network.intermediates.set('Org1MSP', network.authority('Org1MSP').createIntermediate({ commonName: 'lower' }))
    await server()
    expect(await attempt(await network.node('a'))).toBe('admitted')
  })

  it('a node with a renewed certificate, and keeps its connections with the old one', async () => {
    const { b } = await server()
    const a = await network.node('a')
    const old = a.stream(route, bytes(''))[Symbol.asyncIterator]()
    b.onStream('echo', 'c', async function* (from) {
      yield from.identity
      yield from.identity
    })
    const first = (await old.next()).value
    const renewed = network.enroll('Org1MSP', 'a')
    a.rotate(renewed.credentials)
    b.onRequest('who', 'c', async (from) => from.identity)
    expect(Buffer.from(await a.request({ ...route, service: 'who' }, bytes('')))).toEqual(Buffer.from(renewed.identity))
    expect(Buffer.from((await old.next()).value)).toEqual(Buffer.from(first))
  })

  it('a called node with a renewed certificate', async () => {
    const { b } = await server()
    b.rotate(network.enroll('Org1MSP', 'b').credentials)
    expect(await attempt(await network.node('a'))).toBe('admitted')
  })

  it('a client, under a name that no node can have', async () => {
    const { heard: senders } = await server()
    const who = network.enroll('Org2MSP', 'alice', 'client')
    const client = network.transport('Org2MSP/alice', who)
    await client.start()
    expect(await attempt(client)).toBe('admitted')
    expect(new Set(senders)).toEqual(new Set(['Org2MSP/alice']))
  })

  it('a client as a member of its own organization, even if another organization lists the same CA', () => {
    const admission = network.admission()
    const roots = ['Org2MSP', 'Org1MSP'].map((mspId) => network.authority(mspId).certificate)
    const configs = [
      { mspId: 'Org2MSP', roots },
      { mspId: 'Org1MSP', roots: roots.slice(1) },
    ]
    admission.setChannel('c', network.provider.createMembership(configs.map(mspConfig)))
    const { certificate } = network.enroll('Org1MSP', 'alice', 'client')
    expect(admission.authenticate(pemBlock(Buffer.from(certificate)).bytes, { mspId: 'Org1MSP' }).name).toBe('Org1MSP/alice')
  })

  it("a client certificate with a node's name only as a client", async () => {
    const { heard: senders } = await server()
    network.nodes.set('a', { mspId: 'Org1MSP', role: 'peer' })
    const client = network.transport('Org1MSP/a', network.enroll('Org1MSP', 'a', 'client'))
    await client.start()
    expect(await attempt(client)).toBe('admitted')
    expect(new Set(senders)).toEqual(new Set(['Org1MSP/a']))
  })

  it("a node's name from another organization's CA only as a client of that organization", async () => {
    const { heard: senders } = await server()
    network.nodes.set('a', { mspId: 'Org1MSP', role: 'peer' })
    const client = network.transport('Org2MSP/a', network.enroll('Org2MSP', 'a'))
    await client.start()
    expect(await attempt(client)).toBe('admitted')
    expect(new Set(senders)).toEqual(new Set(['Org2MSP/a']))
  })

  it("a peer certificate with an orderer's name only as a client", async () => {
    const { heard: senders } = await server()
    network.nodes.set('orderer0', { mspId: 'Org1MSP', role: 'orderer' })
    const client = network.transport('Org1MSP/orderer0', network.enroll('Org1MSP', 'orderer0', 'peer'))
    await client.start()
    expect(await attempt(client)).toBe('admitted')
    expect(senders).not.toContain('orderer0')
  })
})

describe('the TCP transport rejects', () => {
  const foreign = () =>
    CertificateAuthority.createRoot({ commonName: 'ca of Org1MSP' }, { clock: systemClock, random: systemRandom() })

  it.each([
    ['from a foreign CA', 'IDENTITY_NOT_TRUSTED', () => foreign().issue({ enrollmentId: 'a', role: 'peer' })],
    [
      'that is self-signed',
      'IDENTITY_NOT_TRUSTED',
      () => {
        const own = foreign()
        return { certificate: own.certificate, privateKey: own.record().privateKey }
      },
    ],
    [
      'that has expired',
      'EXPIRED',
      () => {
        const end = Date.now() - 60_000
        return network
          .authority('Org1MSP', undefined)
          .issue({ enrollmentId: 'a', role: 'peer' }, { lifetime: end - (end - 3_000_000), notBefore: end - 3_000_000 })
      },
    ],
  ])('a node with a certificate %s', async (_what, reason, issue) => {
    const { metrics, heard: senders } = await server()
    const { certificate, privateKey } = issue()
    const mine = new MemoryMetrics()
    const a = await network.node('a', {
      metrics: mine,
      who: {
        identity: serializeIdentity('Org1MSP', certificate),
        certificate,
        credentials: { certificates: certificate, privateKey: privateKey! },
      },
    })
    expect(await attempt(a)).toBe(`TRANSPORT_REFUSED ${reason}`)
    expect(senders).toEqual([])
    expect(metrics.value(REFUSED, { node: 'b', side: 'incoming', reason })).toBe(1)
    expect(mine.value(REFUSED, { node: 'a', side: 'outgoing', reason })).toBe(1)
    // In the other direction, outbound connections to such a node are rejected too.
    const c = await network.node('c', { metrics: mine })
    const error = await c.request({ ...route, to: 'a' }, bytes('')).catch((error) => error)
    expect([error.code, error.data.reason]).toEqual(['TRANSPORT_PEER_REFUSED', reason])
    expect(mine.value(REFUSED, { node: 'c', side: 'outgoing', reason })).toBe(1)
  })

  it('a node whose certificate is revoked', async () => {
    const who = network.enroll('Org1MSP', 'a')
    network.authority('Org1MSP').revoke(who.certificate)
    const admission = network.admission()
    admission.setChannel('c', network.membership(undefined, true))
    const { metrics, heard: senders } = await server({ admission })
    expect(await attempt(await network.node('a', { who }))).toBe('TRANSPORT_REFUSED IDENTITY_REVOKED')
    expect(senders).toEqual([])
    expect(metrics.value(REFUSED, { node: 'b', side: 'incoming', reason: 'IDENTITY_REVOKED' })).toBe(1)
  })

  it("a node that responds at another node's address", async () => {
    const { heard: senders } = await server()
    await network.node('c')
    network.nodes.set('b', { ...network.nodes.get('b')!, address: network.nodes.get('c')!.address! })
    const metrics = new MemoryMetrics()
    expect(await attempt(await network.node('a', { metrics }))).toBe('TRANSPORT_PEER_REFUSED WRONG_NAME')
    expect(senders).toEqual([])
    expect(metrics.value(REFUSED, { node: 'a', side: 'outgoing', reason: 'WRONG_NAME' })).toBe(1)
  })

  it('to call a node on a channel whose MSP of the same name does not accept it', async () => {
    const { heard } = await server()
    const admission = network.admission()
    admission.setChannel('other', network.membership())
    const elsewhere = new TestNetwork()
    elsewhere.enroll('Org1MSP', 'b')
    admission.setChannel('c', elsewhere.membership(['Org1MSP']))
    const a = await network.node('a', { admission })
    await expect(a.request(route, bytes('x'))).rejects.toMatchObject({ data: { reason: 'IDENTITY_NOT_TRUSTED' } })
    expect(heard).toEqual([])
  })

  it('the name of a node that it does not know yet, and treats that node as a client', async () => {
    const { heard } = await server()
    const a = await network.node('a')
    network.nodes.delete('a')
    await a.request(route, bytes('x'))
    expect(heard).toEqual(['Org1MSP/a'])
  })

  it("a client that responds in a node's name", async () => {
    await server({ who: network.enroll('Org1MSP', 'b', 'client') })
    expect(await attempt(await network.node('a'))).toBe('TRANSPORT_PEER_REFUSED WRONG_NAME')
  })

  it.each([
    ['a', 'b'],
    ['b', 'a'],
  ])('a chain with curve parameters, which could stall OpenSSL, from %s to %s', async (sender) => {
    const enrolled = (name: string) => {
      const who = network.enroll('Org1MSP', name)
      const certificates = who.credentials.certificates + (name === sender ? withCurveParameters() : '')
      return { ...who, credentials: { ...who.credentials, certificates } }
    }
    const { heard: senders } = await server({ who: enrolled('b') })
    expect(await attempt(await network.node('a', { who: enrolled('a') }))).toMatch(/^TRANSPORT_UNREACHABLE/)
    expect(senders).toEqual([])
  })

  it('a connection without a certificate', async () => {
    const { metrics, heard: senders } = await server()
    const raw = await RawClient.connect(network.nodes.get('b')!.address!, {})
    raw.hello('b')
    expect(await raw.byeReason()).toBe('NO_CERTIFICATE')
    expect(senders).toEqual([])
    expect(metrics.value(REFUSED, { node: 'b', side: 'incoming', reason: 'NO_CERTIFICATE' })).toBe(1)
  })

  it.each([
    ['TLS 1.2', { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2', ALPNProtocols: [ALPN] } as const],
    ['another protocol', { ALPNProtocols: ['http/1.1'] } as const],
  ])('a connection that uses %s', async (_what, options) => {
    await server()
    const who = network.enroll('Org1MSP', 'a')
    const { host, port } = network.nodes.get('b')!.address!
    const { certificates: cert, privateKey: key } = who.credentials
    const socket = tls.connect({ host, port, cert, key, rejectUnauthorized: false, ...options })
    const [error] = await once(socket, 'error')
    expect((error as NodeJS.ErrnoException).code).toMatch(/^ERR_SSL_/)
  })

  it('a connection without ALPN', async () => {
    await server()
    const who = network.enroll('Org1MSP', 'a')
    const raw = await RawClient.connect(network.nodes.get('b')!.address!, { ...who.credentials, alpn: false })
    raw.hello('b')
    expect(await raw.byeReason()).toBe('WRONG_PROTOCOL')
  })

  it('TLS session resumption, so that every connection proves its key', async () => {
    await server()
    const { credentials } = network.enroll('Org1MSP', 'a')
    const address = network.nodes.get('b')!.address!
    const sessions: Buffer[] = []
    const first = await RawClient.connect(address, credentials, { onSession: (session) => sessions.push(session) })
    first.hello('b')
    await first.handshakeSucceeded()
    const session = first.socket.getSession() ?? Buffer.alloc(0)
    first.socket.destroy()
    for (const each of [...sessions, session]) {
      const second = await RawClient.connect(address, credentials, { session: each })
      expect(second.socket.isSessionReused()).toBe(false)
      second.socket.destroy()
    }
  })

  it('a handshake that is addressed to another node', async () => {
    await server()
    const raw = await RawClient.connect(network.nodes.get('b')!.address!, network.enroll('Org1MSP', 'a').credentials)
    raw.hello('c')
    expect(await raw.byeReason()).toBe('WRONG_NAME')
  })

  it('calls on a channel by a non-member, but allows its other channels', async () => {
    const admission = network.admission()
    admission.setChannel('c', network.membership(['Org1MSP']))
    admission.setChannel('d', network.membership(['Org1MSP', 'Org2MSP']))
    const { b, heard: senders } = await server({ admission })
    b.onRequest('echo', 'd', async (_from, message) => message)
    b.onStream('echo', 'c', async function* () {
      yield bytes('secret')
    })
    const a = await network.node('a', { mspId: 'Org2MSP' })
    expect(await attempt(a)).toBe('TRANSPORT_REFUSED NO_MEMBER')
    await expect(a.stream(route, bytes(''))[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'TRANSPORT_REFUSED' })
    expect(await a.request({ ...route, channel: 'd' }, bytes('x'))).toEqual(bytes('x'))
    expect(senders).toEqual([])
  })
})

describe('established connections', () => {
  it('close, with all their calls, when the remote certificate is revoked', async () => {
    const who = network.enroll('Org1MSP', 'a')
    const admission = network.admission()
    const { b, metrics } = await server({ admission })
    const sourceEnded = new Promise<void>((resolve) => {
      b.onStream('echo', 'c', async function* (_from, _message, signal) {
        signal.addEventListener('abort', () => resolve())
        yield bytes('first')
        await new Promise(() => {})
      })
    })
    b.onRequest('never', 'c', () => new Promise(() => {}))
    const a = await network.node('a', { who })
    const reader = a.stream(route, bytes(''))[Symbol.asyncIterator]()
    await reader.next()
    const next = reader.next()
    const waiting = a.request({ ...route, service: 'never' }, bytes(''))
    await a.request(route, bytes(''))
    const ends = Promise.all(
      [next, waiting].map((each) =>
        expect(each).rejects.toMatchObject({ code: 'TRANSPORT_REFUSED', data: { reason: 'IDENTITY_REVOKED' } }),
      ),
    )
    network.authority('Org1MSP').revoke(who.certificate)
    admission.setChannel('c', network.membership(undefined, true))
    await ends
    await sourceEnded
    expect(metrics.value(REFUSED, { node: 'b', side: 'living', reason: 'IDENTITY_REVOKED' })).toBe(2)
    await expect(a.request(route, bytes(''))).rejects.toMatchObject({ code: 'TRANSPORT_REFUSED' })
  })

  it('close when this side learns that the called node is revoked', async () => {
    const who = network.enroll('Org1MSP', 'b')
    const { b } = await server({ who })
    b.onRequest('never', 'c', () => new Promise(() => {}))
    const admission = network.admission()
    const a = await network.node('a', { admission })
    const waiting = a.request({ ...route, service: 'never' }, bytes(''))
    await a.request(route, bytes(''))
    network.authority('Org1MSP').revoke(who.certificate)
    admission.setChannel('c', network.membership(undefined, true))
    await expect(waiting).rejects.toMatchObject({ code: 'TRANSPORT_PEER_REFUSED', data: { reason: 'IDENTITY_REVOKED' } })
  })

  it('lose access to a channel that their organization leaves, and keep the others', async () => {
    const admission = network.admission()
    admission.setChannel('c', network.membership())
    admission.setChannel('d', network.membership())
    const { b } = await server({ admission })
    b.onRequest('echo', 'd', async (_from, message) => message)
    b.onStream('echo', 'c', async function* () {
      yield bytes('first')
      await new Promise(() => {})
    })
    const a = await network.node('a', { mspId: 'Org2MSP' })
    const reader = a.stream(route, bytes(''))[Symbol.asyncIterator]()
    await reader.next()
    const next = reader.next()
    admission.setChannel('c', network.membership(['Org1MSP']))
    await expect(next).rejects.toMatchObject({ code: 'TRANSPORT_REFUSED', data: { reason: 'NO_MEMBER' } })
    await expect(a.request(route, bytes(''))).rejects.toMatchObject({ data: { reason: 'NO_MEMBER' } })
    expect(await a.request({ ...route, channel: 'd' }, bytes('x'))).toEqual(bytes('x'))
  })

  it('close when the remote certificate expires', async () => {
    const clock = manualClock(Date.now())
    const admission = network.admission(clock)
    const { b } = await server({ admission, clock })
    b.onRequest('never', 'c', () => new Promise(() => {}))
    const a = await network.node('a', { who: network.enroll('Org1MSP', 'a', 'peer', { lifetime: 2 * 3_600_000 }) })
    await a.request(route, bytes(''))
    const waiting = a.request({ ...route, service: 'never' }, bytes(''))
    await a.request(route, bytes(''))
    clock.setTime(clock.now() + 2 * 3_600_000)
    clock.advance(3000)
    await expect(waiting).rejects.toMatchObject({ code: 'TRANSPORT_REFUSED', data: { reason: 'EXPIRED' } })
  })
})
