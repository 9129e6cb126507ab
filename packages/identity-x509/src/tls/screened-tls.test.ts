import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import { createSecureServer } from 'node:http2'
import net, { type AddressInfo, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import tls, { type SecureContextOptions, type TLSSocket } from 'node:tls'
import { overload } from '@heddle/api/internal/transport/overload'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { element, sequence } from '../../test/support/crypto/der.fixture.ts'
import {
  authority,
  ecKey,
  extension,
  type HandMade,
  member,
  oid,
  pems,
  rsaKey,
  times,
  withCurveParameters,
} from '../../test/support/identity/hand-made.fixture.ts'
import { connectScreened, createScreenedServer, screenedAcceptor } from './screened-tls.ts'

const root = authority()
const leaf = member(root)
const credentials = (own: HandMade = leaf, ...chain: readonly string[]): SecureContextOptions => ({
  key: own.key.privateKey!.export({ type: 'pkcs8', format: 'pem' }),
  cert: [own.certificate, ...chain].join(''),
})

const cleanups: (() => unknown)[] = []
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup()
})

function closedLater<S extends Socket>(socket: S): S {
  cleanups.push(() => socket.destroy())
  return socket.on('error', () => {})
}

async function listen(server: net.Server): Promise<{ host: string; port: number }> {
  cleanups.push(() => server.close())
  await once(server.on('connection', closedLater).listen(0, '127.0.0.1'), 'listening')
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
}

/** A second socket on the same connection, which writes past TLS. */
const tcpSocketOf = (socket: TLSSocket): Pick<Socket, 'write'> => ({
  write: (bytes: Uint8Array) => writeSync((socket as unknown as { _handle: { fd: number } })._handle.fd, bytes) > 0,
})
const BAD_RECORD = Buffer.concat([Buffer.from('1703030020', 'hex'), Buffer.alloc(32)])

const UNVERIFIED = { requestCert: true, rejectUnauthorized: false }

/** Connects an ordinary socket with the options `theirs` to a screened one. `screened` rejects if the handshake is refused. */
type Pairing = (
  theirs: SecureContextOptions,
  ours?: SecureContextOptions,
) => Promise<{ readonly screened: Promise<TLSSocket>; readonly remote: Promise<TLSSocket> }>

const secured = (socket: TLSSocket, event: string): Promise<TLSSocket> => once(closedLater(socket), event).then(() => socket)
const dial = (options: tls.ConnectionOptions): Promise<TLSSocket> =>
  optional(secured(tls.connect({ ...UNVERIFIED, ...options }), 'secureConnect'))
function optional<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {})
  return promise
}
function firstClientOf(server: tls.Server): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    server.once('secureConnection', (socket) => resolve(closedLater(socket))).once('tlsClientError', reject)
  })
}

const screenedServer = (options: tls.TlsOptions = {}): tls.Server =>
  createScreenedServer((all) => tls.createServer(all), { ...UNVERIFIED, ...credentials(), ...options })

const PAIRINGS: Readonly<Record<string, Pairing>> = {
  async 'createScreenedServer after a renewal'(theirs, ours) {
    const server = screenedServer()
    server.setSecureContext({ ...credentials(), ...ours })
    const address = await listen(server)
    return { screened: firstClientOf(server), remote: dial({ ...address, ...theirs }) }
  },
  async connectScreened(theirs, ours) {
    const server = tls.createServer({ ...UNVERIFIED, ...theirs })
    const raw = net.connect(await listen(server))
    const screened = secured(connectScreened(raw, { ...UNVERIFIED, ...credentials(), ...ours }), 'secureConnect')
    return { screened, remote: optional(firstClientOf(server)) }
  },
  async screenedAcceptor(theirs, ours) {
    const server = net.createServer()
    const remote = dial({ ...(await listen(server)), ...theirs })
    const [raw] = await once(server, 'connection')
    return { screened: secured(screenedAcceptor({ ...UNVERIFIED, ...credentials(), ...ours })(raw), 'secure'), remote }
  },
  async createScreenedServer(theirs, ours) {
    const server = screenedServer(ours)
    const address = await listen(server)
    return { screened: firstClientOf(server), remote: dial({ ...address, ...theirs }) }
  },
}

const PROTOCOLS: Readonly<Record<string, SecureContextOptions>> = {
  'TLS 1.2': { maxVersion: 'TLSv1.2' },
  'TLS 1.3 with AES-128': { ciphers: 'TLS_AES_128_GCM_SHA256' },
  'TLS 1.3 with AES-256': { ciphers: 'TLS_AES_256_GCM_SHA384' },
  'TLS 1.3 with ChaCha20': { ciphers: 'TLS_CHACHA20_POLY1305_SHA256' },
}

const dnsNames = (count: number) =>
  extension('551d11', sequence(...times(count, (i) => element(0x82, Buffer.from(`n${i}.test`)))))

describe.each(Object.entries(PAIRINGS))('%s', (name, pair) => {
  describe.each(Object.entries(PROTOCOLS))('with %s', (_protocol, protocol) => {
    it('carries data in both directions, and knows the certificate and the address of the remote side', async () => {
      const pairing = await pair({ ...credentials(leaf, root.certificate), ...protocol })
      const [screened, remote] = await Promise.all([pairing.screened, pairing.remote])
      expect(screened.getPeerCertificate().subject.CN).toBe('a user')
      expect([screened.remoteAddress, screened.remotePort]).toEqual(['127.0.0.1', remote.localPort])
      const sent = randomBytes(300_000)
      screened.pipe(screened)
      expect((await buffer(remote.end(sent))).equals(sent)).toBe(true)
    })

    it('refuses a key with curve parameters behind a good certificate', async () => {
      const { screened } = await pair({ ...credentials(leaf, root.certificate, withCurveParameters()), ...protocol })
      await expect(screened).rejects.toMatchObject({ code: 'CRYPTO_BAD_KEY' })
    })

    it('finds a certificate in a message that spans several records', async () => {
      const large = authority({ extensions: [extension('2a0304', element(0x04, Buffer.alloc(20_000, 0xff)))] }).certificate
      await (await pair({ ...credentials(leaf, large), ...protocol })).screened
      const { screened } = await pair({ ...credentials(leaf, large, withCurveParameters()), ...protocol })
      await expect(screened).rejects.toMatchObject({ code: 'CRYPTO_BAD_KEY' })
    })
  })

  it('reads a handshake in which the server asks for a second hello', async () => {
    // The client's first hello has no key share for this curve.
    const curve = { ecdhCurve: 'secp384r1' }
    const retried = (theirs: SecureContextOptions) =>
      name === 'connectScreened' ? pair({ ...theirs, ...curve }) : pair(theirs, curve)
    await (await retried(credentials())).screened
    await expect((await retried(credentials(leaf, withCurveParameters()))).screened).rejects.toMatchObject({
      code: 'CRYPTO_BAD_KEY',
    })
  })

  it('does not renegotiate, which would hide a second list of certificates', async () => {
    const pairing = await pair({ ...credentials(), maxVersion: 'TLSv1.2' })
    const [screened, remote] = await Promise.all([pairing.screened, pairing.remote])
    screened.resume()
    remote.resume().renegotiate({}, () => {})
    const [error] = await once(screened, 'error')
    expect(error.message).toBe('TLS renegotiation is not supported')
  })

  it('has renegotiation turned off in OpenSSL, which alone sees one inside the Finished record', async () => {
    const screened = await (await pair({ ...credentials(), maxVersion: 'TLSv1.2' })).screened
    const error = await new Promise((resolve) => screened.renegotiate({}, resolve))
    expect(error).toMatchObject({ code: 'ERR_SSL_NO_RENEGOTIATION' })
  })

  it('closes at a bad record, even during an empty write', async () => {
    const pairing = await pair(credentials())
    const [screened, remote] = await Promise.all([pairing.screened, pairing.remote])
    const tcp = tcpSocketOf(remote)
    await new Promise((written) => screened.resume().write('first', written))
    // After a timer, the event loop reads the record before it completes the write.
    await setTimeout(1)
    tcp.write(BAD_RECORD)
    screened.write('')
    const [error] = await once(screened, 'error')
    expect(error.code).toMatch(/^ERR_SSL_/)
    // An open socket would buffer all further input.
    expect(screened.destroyed).toBe(true)
  })

  it('keeps unread data after both sides have ended', async () => {
    const pairing = await pair(credentials())
    const [screened, remote] = await Promise.all([pairing.screened, pairing.remote])
    screened.end()
    remote.resume().end('last words')
    await once(remote, 'close')
    expect(String(await buffer(screened))).toBe('last words')
  })

  it('stops reading from the network while the application does not read', async () => {
    const pairing = await pair(credentials())
    const [screened, remote] = await Promise.all([pairing.screened, pairing.remote])
    const size = 32 * 1024 * 1024
    remote.resume().end(Buffer.alloc(size))
    await once(screened, 'readable')
    // Without backpressure, every turn of the event loop would take more of the data.
    for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate)
    expect(remote.writableFinished).toBe(false)
    expect(await buffer(screened)).toHaveLength(size)
  })
})

describe('the certificates of the remote side', () => {
  const chainOf = (count: number, key: () => HandMade['key']) => pems(times(count, () => authority({ key: key() }, root)))

  const subtrees = times(500, (i) => sequence(element(0x82, Buffer.from(`c${i}.test`))))
  const constrained = (...more: readonly Uint8Array[]) =>
    authority({ extensions: [extension('551d1e', sequence(element(0xa1, ...subtrees))), ...more] })
  const relativeName = element(0xa1, sequence(oid('550403'), element(0x0c, Buffer.from('a'))))
  const points = extension('551d1f', sequence(...times(100, () => sequence(element(0xa0, relativeName)))))

  it.each([
    ['five hundred name constraints', () => pems([constrained()])],
    ['ten CAs with P-521 keys', () => chainOf(10, () => ecKey('P-521'))],
    ['four CAs with RSA keys of 8,192 bits', () => chainOf(4, () => rsaKey(1024))],
    ['an Ed25519 key', () => chainOf(1, () => generateKeyPairSync('ed25519'))],
    ['a thousand host names', () => pems([member(root, { extensions: [dnsNames(1000)] })])],
  ])('may have %s', async (_what, chain) => {
    const { screened } = await PAIRINGS.createScreenedServer!(credentials(leaf, ...chain()))
    expect((await screened).getPeerCertificate().subject.CN).toBe('a user')
  })

  it.each([
    ['sixty CAs', () => chainOf(60, ecKey)],
    ['three RSA keys with huge exponents', () => chainOf(3, () => rsaKey(384, Buffer.alloc(383, 0xff)))],
    ['seven thousand host names', () => pems(times(2, () => member(root, { extensions: [dnsNames(3500)] })))],
    ['many names under many constraints', () => pems([member(root, { extensions: [dnsNames(500)] }), constrained()])],
    ['the same constraints in a list that has an extension twice', () => pems([constrained(dnsNames(1), dnsNames(1))])],
    [
      'many distribution points below a long name',
      () => pems([member({ ...root, name: 'x'.repeat(2000) }, { extensions: [points] })]),
    ],
  ])('are too expensive with %s', async (_what, chain) => {
    const { screened } = await PAIRINGS.createScreenedServer!(credentials(leaf, ...chain()))
    await expect(screened).rejects.toMatchObject({ code: 'IDENTITY_TOO_EXPENSIVE' })
  })
})

describe('a screened server', () => {
  async function serve(options: tls.TlsOptions = {}) {
    const server = screenedServer(options)
    return { server, address: await listen(server) }
  }

  it.each(['TLSv1.2', 'TLSv1.3'] as const)('resumes a session of %s', async (maxVersion) => {
    const { server, address } = await serve({ maxVersion })
    const [session] = await once(closedLater(tls.connect({ ...UNVERIFIED, ...address, ...credentials() })).resume(), 'session')
    const accepted = new Promise<TLSSocket>((resolve) => {
      server.on('secureConnection', (socket) => socket.isSessionReused() && resolve(socket))
    })
    const client = await dial({ ...address, session })
    expect((await accepted).remotePort).toBe(client.localPort)
  })

  it('still refuses a client that its CAs have not certified', async () => {
    const { server, address } = await serve({ ca: authority().certificate, rejectUnauthorized: true })
    const accepted = firstClientOf(server)
    void dial({ ...address, ...credentials() })
    await expect(accepted).rejects.toThrow()
  })

  it('reads a hello that was put back, as on a shared port', async () => {
    const { server } = await serve()
    const front = net.createServer((raw) =>
      raw.once('readable', () => {
        raw.unshift(raw.read())
        server.emit('connection', raw)
      }),
    )
    const accepted = firstClientOf(server)
    const client = await dial({ ...(await listen(front)), ...credentials() })
    expect((await accepted).remotePort).toBe(client.localPort)
  })

  it.each([true, false])(
    'closes a client of HTTP/2 that has no ALPN and sends a bad record, with requestCert %s',
    async (requestCert) => {
      const server = createScreenedServer((options) => createSecureServer(options), {
        ...UNVERIFIED,
        ...credentials(),
        requestCert,
      })
      const accepted = once(server, 'unknownProtocol')
      const client = await dial(await listen(server))
      const [socket] = await accepted
      tcpSocketOf(client).write(BAD_RECORD)
      await once(socket.resume(), 'error')
      expect(socket.destroyed).toBe(true)
    },
  )

  it('refuses a hello in the format of SSL 2, whose end it could not find', async () => {
    const { server, address } = await serve()
    closedLater(net.connect(address)).write(Buffer.from('802e0103030015', 'hex'))
    await expect(firstClientOf(server)).rejects.toThrow('does not speak TLS')
  })
})

describe('a screened client', () => {
  it('does not offer finite-field Diffie-Hellman', async () => {
    const own = member(root, { key: generateKeyPairSync('rsa', { modulusLength: 2048 }) })
    const theirs = { ...credentials(own), maxVersion: 'TLSv1.2', dhparam: 'auto', ciphers: 'DHE-RSA-AES128-GCM-SHA256' } as const
    await dial(await listen(tls.createServer(theirs)))
    await expect((await PAIRINGS.connectScreened!(theirs)).screened).rejects.toThrow('handshake failure')
  })

  it('checks the name of the server once, although Node signals each refused renegotiation as a handshake', async () => {
    const checkServerIdentity = vi.fn(() => undefined)
    const raw = net.connect(await listen(tls.createServer(credentials())))
    const socket = await secured(connectScreened(raw, { ca: root.certificate, checkServerIdentity }), 'secureConnect')
    socket.emit('secure')
    expect(checkServerIdentity).toHaveBeenCalledOnce()
  })

  it('passes its settings on to its TCP socket', async () => {
    const raw = net.connect(await listen(tls.createServer(credentials())))
    const [unref, setNoDelay] = [vi.spyOn(raw, 'unref'), vi.spyOn(raw, 'setNoDelay')]
    const socket = await secured(connectScreened(raw, UNVERIFIED), 'secureConnect')
    expect(socket.unref().setNoDelay(true)).toBe(socket)
    expect(unref).toHaveBeenCalled()
    expect(setNoDelay).toHaveBeenCalledWith(true)
  })

  it('reports the error of its TCP socket', async () => {
    const server = net.createServer()
    const address = await listen(server)
    await once(server.close(), 'close')
    await expect(secured(connectScreened(net.connect(address), {}), 'secureConnect')).rejects.toMatchObject({
      code: 'ECONNREFUSED',
    })
  })
})

it('rations the handshakes of clients with costly certificates while the event loop is late, and no others', async () => {
  using _clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  const costly = credentials(leaf, ...times(8, () => root.certificate))
  const accept = async (theirs: SecureContextOptions) => (await PAIRINGS.screenedAcceptor!(theirs)).screened
  await accept(costly)
  overload.update({ memory: 0, delay: 1 }, 0)
  cleanups.push(() => overload.update({ memory: 0, delay: 0 }, 0))
  await accept(costly)
  await expect(accept(costly)).rejects.toMatchObject({ code: 'IDENTITY_OVERLOADED' })
  await accept(credentials(leaf, root.certificate))
  await (await PAIRINGS.connectScreened!(costly)).screened
})
