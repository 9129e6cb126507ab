// @module-tag extended
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect as connectTcp, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { promisify } from 'node:util'
import { type ManualClock, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority, newKeyFor, presentedCertificate, signerOfKey } from '@heddle/identity-x509'
import { manualClock } from '@heddle/sdk'
import fc from 'fast-check'
import { afterEach, describe, expect, it } from 'vitest'
import { withCurveParameters } from '../../identity-x509/test/support/identity/hand-made.fixture.ts'
import {
  certificateIn,
  organizationKeys,
  TestService,
  type TestServiceOptions,
  tokenOf,
} from '../test/support/service.fixture.ts'
import { AuthorityOverHttps } from './client.ts'
import { Code } from './failure.ts'

const DAY_MS = 24 * 3600 * 1000
const running: TestService[] = []
afterEach(async () => {
  await Promise.all(running.splice(0).map((each) => each.stop()))
})

async function serve(options: TestServiceOptions = {}): Promise<TestService> {
  const service = await TestService.start(options)
  running.push(service)
  return service
}

/** The response to a request with missing or invalid credentials. */
const REFUSED = { status: 401, success: false, code: Code.AUTHENTICATION }

describe('authentication', () => {
  it('rejects a request without an authorization header on every endpoint but cainfo', async () => {
    const service = await serve()
    const endpoints = [
      'POST enroll',
      'POST reenroll',
      'POST register',
      'POST revoke',
      'POST gencrl',
      'GET identities',
      'GET certificates',
    ]
    for (const endpoint of [
      ...endpoints,
      'GET identities/admin',
      'PUT identities/admin',
      'DELETE identities/admin',
      'GET affiliations',
    ]) {
      const [method, path] = endpoint.split(' ') as [string, string]
      const reply = await service.raw(method, `/api/v1/${path}`, {}, method === 'GET' ? '' : '{}')
      expect(reply, endpoint).toMatchObject({ status: 401, success: false, code: Code.NO_AUTHORIZATION })
    }
    expect(await service.raw('GET', '/cainfo')).toMatchObject({ status: 200, success: true })
    expect(await service.raw('HEAD', '/api/v1/cainfo')).toMatchObject({ status: 200 })
  })

  it('does not reveal whether the identity exists or the secret was wrong', async () => {
    const service = await serve()
    await service.register('alice')
    const [wrong, unknown, none] = await Promise.all([
      service.enroll('alice', 'guess'),
      service.enroll('nobody', 'guess'),
      // This identity was imported from the folder and has no secret.
      service.enroll('peer0.org1', ''),
    ])
    for (const reply of [wrong, unknown, none]) expect(reply).toMatchObject({ ...REFUSED, message: 'Authentication failure' })
  })

  it('locks out an identity after too many guesses, even concurrent ones, until a registrar sets a new secret', async () => {
    const service = await serve({ passwordAttempts: 3 })
    const secret = await service.register('alice')
    const replies = await Promise.all(Array.from({ length: 8 }, (_, i) => service.enroll('alice', `guess ${i}`)))
    expect(replies.filter(({ code }) => code === Code.PASSWORD_ATTEMPTS)).toHaveLength(5)
    expect(await service.enroll('alice', secret)).toMatchObject({ status: 401, code: Code.PASSWORD_ATTEMPTS })
    await service.request(service.admin, 'PUT', 'identities/alice', { secret: 'another' })
    expect(await service.enroll('alice', secret)).toMatchObject(REFUSED)
    expect(await service.enroll('alice', 'another')).toMatchObject({ status: 201 })
  })

  it('enforces the enrollment limit under concurrent requests', async () => {
    const service = await serve()
    const secret = await service.register('twice', { max_enrollments: 2 })
    const replies = await Promise.all(Array.from({ length: 6 }, () => service.enroll('twice', secret)))
    expect(replies.filter(({ success }) => success)).toHaveLength(2)
  })

  it('rejects a token for a different body, path, query or method', async () => {
    const service = await serve()
    const { admin } = service
    const uri = '/api/v1/register'
    const body = Buffer.from(JSON.stringify({ id: 'mallory', affiliation: '.' }))
    const authorization = tokenOf(admin, 'POST', uri, body)
    const other = JSON.stringify({ id: 'mallory', affiliation: '.', attrs: [{ name: 'hf.Revoker', value: 'true' }] })
    expect(await service.raw('POST', uri, { authorization }, other)).toMatchObject(REFUSED)
    expect(await service.raw('POST', '/api/v1/identities', { authorization }, body)).toMatchObject(REFUSED)
    expect(await service.raw('POST', `${uri}?ca=ca.org1`, { authorization }, body)).toMatchObject(REFUSED)
    expect(await service.raw('PUT', '/api/v1/identities/admin', { authorization }, body)).toMatchObject(REFUSED)
    expect(await service.raw('POST', uri, { authorization }, body)).toMatchObject({ status: 201 })
  })

  it('accepts a legacy token, which covers only the body, only if configured', async () => {
    const body = Buffer.from(JSON.stringify({ id: 'bob', affiliation: '.' }))
    for (const legacyTokens of [false, true]) {
      const service = await serve({ legacyTokens })
      const { certificate, privateKey } = service.admin
      const encoded = Buffer.from(certificate).toString('base64')
      const signature = signerOfKey(privateKey)(Buffer.from(`${body.toString('base64')}.${encoded}`))
      const authorization = `${encoded}.${Buffer.from(signature).toString('base64')}`
      const reply = await service.raw('POST', '/api/v1/register', { authorization }, body)
      expect(reply.status).toBe(legacyTokens ? 201 : 401)
    }
  })

  it('rejects a certificate from a CA of the same name, a CA certificate and a TLS certificate', async () => {
    const service = await serve()
    const other = organizationKeys(service.clock)
    const holder = (pair: { certificate: string; privateKey: string | undefined }) => ({ ...pair, privateKey: pair.privateKey! })
    expect(await service.request(holder(other.admin), 'GET', 'identities')).toMatchObject(REFUSED)
    const { enrollment, tls } = service.keys
    const ca = { certificate: enrollment.certificate, privateKey: enrollment.record().privateKey }
    expect(await service.request(ca, 'GET', 'identities')).toMatchObject(REFUSED)
    expect(await service.request(holder(tls.issueTls('admin', [])), 'GET', 'identities')).toMatchObject(REFUSED)
    // The CA key signed this certificate, but it is not in the registry.
    const unknown = enrollment.renew({ enrollmentId: 'admin', role: 'admin' }, { request: newKeyFor('admin').request })
    expect(await service.request({ ...service.admin, certificate: unknown.certificate }, 'GET', 'identities')).toMatchObject(
      REFUSED,
    )
  })

  it('lets a TLS certificate re-enroll only for another TLS certificate', async () => {
    const service = await serve()
    const secret = await service.register('server', { type: 'peer' })
    const { holder } = await service.enroll('server', secret, { profile: 'tls' })
    const { privateKey, request } = newKeyFor('server')
    expect(await service.request(holder!, 'POST', 'reenroll', { certificate_request: request })).toMatchObject(REFUSED)
    const reply = await service.request(holder!, 'POST', 'reenroll', { certificate_request: request, profile: 'tls' })
    expect(presentedCertificate(certificateIn(reply)).belongsTo(privateKey)).toBe(true)
    expect(presentedCertificate(certificateIn(reply)).isIssuedBy(service.keys.tls.certificate)).toBe(true)
  })

  it('rejects a revoked or removed identity and a certificate outside its validity period', async () => {
    const clock: ManualClock = manualClock(Date.now())
    const service = await serve({ clock, removeIdentities: true })
    const [gone, removed, old] = await Promise.all([service.member('gone'), service.member('removed'), service.member('old')])
    const again = (who: typeof gone, id: string) =>
      service.request(who, 'POST', 'reenroll', { certificate_request: newKeyFor(id).request })
    expect(await service.request(service.admin, 'POST', 'revoke', { id: 'gone' })).toMatchObject({ success: true })
    expect(await again(gone, 'gone')).toMatchObject(REFUSED)
    await service.request(service.admin, 'DELETE', 'identities/removed')
    expect(await again(removed, 'removed')).toMatchObject(REFUSED)
    clock.setTime(clock.now() + 366 * DAY_MS)
    expect(await again(old, 'old')).toMatchObject(REFUSED)
    clock.setTime(clock.now() - 400 * DAY_MS)
    expect(await again(old, 'old')).toMatchObject(REFUSED)
  })

  it('rejects malformed tokens', async () => {
    const service = await serve()
    const pem = Buffer.from(service.admin.certificate).toString('base64')
    const garbage = [
      'x',
      '.',
      'a.b',
      `${pem}.`,
      `${pem}.AAAA`,
      `${pem}.${'A'.repeat(96)}`,
      `${pem}.====`,
      `.${pem}`,
      `${pem}.a.b`,
    ]
    for (const authorization of [...garbage, 'Basic !!!', 'Basic', 'Bearer abc', `${'A'.repeat(12_000)}.AAAA`])
      expect(await service.raw('GET', '/api/v1/identities', { authorization }), authorization.slice(0, 40)).toMatchObject(REFUSED)
    for (const authorization of ['Basic !!!', 'Basic', 'Basic QUFB', 'Bearer abc'])
      expect(await service.raw('POST', '/api/v1/enroll', { authorization }, '{}'), authorization).toMatchObject(REFUSED)
  })
})

describe('request validation', () => {
  const rsa = async (): Promise<string> => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-csr-'))
    const options = ['req', '-new', '-newkey', 'rsa:2048', '-nodes', '-subj', '/CN=admin', '-keyout', join(folder, 'key')]
    const { stdout } = await promisify(execFile)('openssl', options)
    await rm(folder, { recursive: true })
    return stdout
  }

  it('requires a well-formed, self-signed P-256 CSR in the name of the caller', async () => {
    const service = await serve()
    const ask = (certificate_request: unknown) => service.request(service.admin, 'POST', 'reenroll', { certificate_request })
    const good = newKeyFor('admin').request
    const forged = Buffer.from(good.replace(/-----.*-----|\n/g, ''), 'base64')
    forged[forged.length - 5]! ^= 1
    const pem = (bytes: Uint8Array, kind = 'CERTIFICATE REQUEST') =>
      `-----BEGIN ${kind}-----\n${Buffer.from(bytes).toString('base64')}\n-----END ${kind}-----\n`
    const bad = [
      '',
      'nonsense',
      pem(Buffer.from('nonsense')),
      pem(forged),
      pem(forged.subarray(0, 50)),
      service.admin.certificate,
    ]
    for (const request of [...bad, await rsa()])
      expect(await ask(request), String(request).slice(0, 60)).toMatchObject({ status: 400, code: Code.BAD_CSR })
    expect(await ask(await rsa())).toMatchObject({ message: expect.stringContaining('p256 or ed25519') })
    expect(await ask(newKeyFor('peer0.org1').request)).toMatchObject({ status: 403, code: Code.COMMON_NAME })
    expect(await ask(12)).toMatchObject({ status: 400, code: Code.BAD_BODY })
    expect(await ask('x'.repeat(50_000))).toMatchObject({ status: 400, code: Code.BAD_BODY })
    expect(await ask(good)).toMatchObject({ status: 201 })
  })

  it('renews a key with long signatures, but leaves no more room for the certificate in a token', async () => {
    // Its signatures have 17,088 bytes.
    const keyType = 'slh-dsa-sha2-128f'
    const service = await serve({ keyType })
    const { privateKey, request } = newKeyFor('peer0.org1', undefined, keyType)
    // This stands in for the 29,792 bytes of slh-dsa-sha2-256s, which takes seconds to sign.
    const body = { certificate_request: request.padEnd(42_000, '\n') }
    const first = await service.request(service.peer, 'POST', 'reenroll', body)
    expect(first).toMatchObject({ status: 201 })
    const certificate = certificateIn(first)
    // Node's TLS refuses such a key, so the client must not offer it.
    const client = new AuthorityOverHttps({
      name: 'ca.org1',
      host: 'localhost',
      port: service.port,
      trusted: [service.keys.tls.certificate],
    })
    const renewed = await client.reenroll({ certificate, privateKey, request, purpose: 'member' })
    expect(presentedCertificate(renewed).keyType).toBe(keyType)
    const padded = { ...service.admin, certificate: service.admin.certificate.padEnd(13_000, '\n') }
    expect(await service.request(padded, 'GET', 'identities')).toMatchObject(REFUSED)
  })

  it('rejects invalid hosts and the enrollment IDs of other identities as hosts', async () => {
    const service = await serve()
    const ask = (hosts: unknown) =>
      service.request(service.peer, 'POST', 'reenroll', {
        certificate_request: newKeyFor('peer0.org1').request,
        profile: 'tls',
        hosts,
      })
    expect(await ask(['peer0.org1', 'localhost', '127.0.0.1', '::1', '*.org1'])).toMatchObject({ status: 201 })
    expect(await ask(['admin'])).toMatchObject({ status: 403 })
    for (const host of ['a b', 'http://x', 'x\u0000y', 'ü.example', 'a'.repeat(254), '-x.y', 'a@b'])
      expect(await ask([host]), host.slice(0, 20)).toMatchObject({ status: 400 })
    expect(await ask(Array.from({ length: 51 }, (_, i) => `h${i}`))).toMatchObject({ status: 400 })
    expect(await ask('localhost')).toMatchObject({ status: 400, code: Code.BAD_BODY })
  })

  it('refuses a CA certificate without hf.IntermediateCA', async () => {
    const service = await serve()
    const member = await service.member('plain')
    const request = { certificate_request: newKeyFor('plain').request, profile: 'ca' }
    expect(await service.request(member, 'POST', 'reenroll', request)).toMatchObject({ status: 403, code: Code.AUTHORIZATION })
    const denied = await service.member('denied', { attrs: [{ name: 'hf.IntermediateCA', value: 'false' }] })
    const own = { ...request, certificate_request: newKeyFor('denied').request }
    expect(await service.request(denied, 'POST', 'reenroll', own)).toMatchObject({ status: 403, code: Code.AUTHORIZATION })
    const reply = await service.request(service.admin, 'POST', 'reenroll', {
      ...request,
      certificate_request: newKeyFor('admin').request,
    })
    expect(presentedCertificate(certificateIn(reply)).isAuthority).toBe(true)
  })

  it('rejects a body of the wrong shape', async () => {
    const service = await serve()
    const post = (body: string | Uint8Array) => {
      const bytes = Buffer.from(body)
      return service.raw(
        'POST',
        '/api/v1/register',
        { authorization: tokenOf(service.admin, 'POST', '/api/v1/register', bytes) },
        bytes,
      )
    }
    expect(await post('')).toMatchObject({ status: 400, code: Code.EMPTY_BODY })
    const bad = [
      '{',
      'null',
      '[]',
      '"x"',
      '12',
      '{"id":1}',
      '{"id":"x","attrs":{}}',
      '{"id":"x","attrs":[null]}',
      '{"id":"x","attrs":[{}]}',
    ]
    for (const body of [
      ...bad,
      '{"id":"x","max_enrollments":1.5}',
      '{"id":"x","max_enrollments":"1"}',
      '{"id":{}}',
      '{"id":"a\\u0000b"}',
    ])
      expect(await post(body), body).toMatchObject({ status: 400, code: Code.BAD_BODY })
    expect(await post(Buffer.from([0x7b, 0xff, 0x7d]))).toMatchObject({ status: 400, code: Code.BAD_BODY })
    expect(await post(`{"id":"${'x'.repeat(65)}"}`)).toMatchObject({ status: 400 })
    expect(await post('{"id":"x","max_enrollments":-2}')).toMatchObject({ status: 400, code: Code.MAX_ENROLLMENTS })
    expect(await post(`{"a":`.repeat(20_000))).toMatchObject({ status: 400 })
    expect(await service.raw('GET', '/api/v1/nothing')).toMatchObject({ status: 404 })
    expect(await service.raw('GET', '/api/v1/identities/a/b')).toMatchObject({ status: 404 })
    expect(await service.raw('GET', '/api/v1/identities/%zz')).toMatchObject({ status: 404 })
    expect(await service.raw('DELETE', '/api/v1/cainfo')).toMatchObject({ status: 405, code: Code.METHOD_NOT_ALLOWED })
    expect(await service.raw('GET', '/api/v1/cainfo?ca=other')).toMatchObject({ status: 404, code: Code.CA_NOT_FOUND })
  })

  it('survives arbitrary JSON bodies', async () => {
    const service = await serve({ removeIdentities: true, removeAffiliations: true })
    const member = await service.member('fuzzer', {
      attrs: [
        { name: 'hf.Registrar.Roles', value: '*' },
        { name: 'hf.AffiliationMgr', value: 'true' },
      ],
    })
    const names = [
      'id',
      'type',
      'affiliation',
      'attrs',
      'max_enrollments',
      'secret',
      'caname',
      'name',
      'serial',
      'aki',
      'reason',
      'gencrl',
    ]
    const more = ['certificate_request', 'profile', 'hosts', 'subject', 'attr_reqs', 'revokedafter', 'expirebefore']
    const body = fc.dictionary(
      fc.constantFrom(...names, ...more),
      fc.oneof(fc.jsonValue(), fc.constantFrom('fuzzer', 'org1', '.', 'tls', 'ca', '')),
    )
    const endpoints = [
      'POST reenroll',
      'POST register',
      'POST revoke',
      'POST gencrl',
      'POST identities',
      'PUT identities/fuzzer',
      'POST affiliations',
      'PUT affiliations/org1',
    ]
    await fc.assert(
      fc.asyncProperty(fc.constantFrom(...endpoints), body, async (endpoint, content) => {
        const [method, path] = endpoint.split(' ') as [string, string]
        // Revoking the caller would make all later requests fail early.
        if (path === 'revoke') delete content.id
        const reply = await service.request(member, method, path, content)
        expect(reply.status, `${endpoint} ${JSON.stringify(content)}: ${reply.message}`).not.toBe(500)
      }),
      { numRuns: 250 },
    )
    for (const query of [
      'id=%00',
      'serial=zz',
      'revoked_start=x',
      'expired_end=-1y',
      'notexpired=maybe',
      'aki=%F0',
      'id=a&id=b',
      '=',
      '&&&',
      'ca=%2e',
    ])
      expect((await service.request(member, 'GET', `certificates?${query}`)).status, query).toBeLessThan(500)
  })

  it('limits a registrar to what it may grant', async () => {
    const service = await serve()
    const limited = await service.member('limited', {
      affiliation: 'org1',
      attrs: [
        { name: 'hf.Registrar.Roles', value: 'client' },
        { name: 'hf.Registrar.Attributes', value: 'app.*,hf.Registrar.Roles' },
      ],
    })
    const registry = (rest: object) =>
      service.request(limited, 'POST', 'register', { id: 'new', type: 'client', affiliation: 'org1', ...rest })
    const refused = { status: 403, code: Code.AUTHORIZATION, message: 'Authorization failure' }
    expect(await registry({ type: 'peer' })).toMatchObject(refused)
    expect(await registry({ type: 'admin' })).toMatchObject(refused)
    expect(await registry({ affiliation: '.' })).toMatchObject(refused)
    expect(await registry({ affiliation: 'org1.nowhere' })).toMatchObject(refused)
    for (const [name, value] of [
      ['other', 'x'],
      ['hf.Revoker', 'true'],
      ['hf.Registrar.Roles', 'client,peer'],
      ['hf.Type', 'admin'],
      ['hf.new', 'x'],
    ])
      expect(await registry({ attrs: [{ name, value }] }), name).toMatchObject(refused)
    expect(
      await registry({
        attrs: [
          { name: 'app.color', value: 'red' },
          { name: 'hf.Registrar.Roles', value: 'client' },
        ],
      }),
    ).toMatchObject({
      status: 201,
    })
    expect(await registry({})).toMatchObject({ status: 409, code: Code.DUPLICATE_IDENTITY })
    // A registrar cannot manage identities of a higher affiliation or another type.
    expect(await service.request(limited, 'PUT', 'identities/admin', { type: 'client' })).toMatchObject(refused)
    expect(await service.request(limited, 'POST', 'revoke', { id: 'new' })).toMatchObject(refused)
    expect(await service.request(limited, 'POST', 'gencrl', {})).toMatchObject(refused)
    expect(await service.request(limited, 'GET', 'affiliations')).toMatchObject(refused)
    expect(
      (await service.request(limited, 'GET', 'identities')).result.identities.map(({ id }: { id: string }) => id).sort(),
    ).toEqual(['limited', 'new'])
    const plain = await service.member('plain')
    for (const path of ['identities', 'certificates', 'affiliations', 'identities/admin', 'identities/nobody'])
      expect(await service.request(plain, 'GET', path), path).toMatchObject(refused)
  })
})

describe('resource limits', () => {
  it('limits the body size with or without a declared length', async () => {
    const service = await serve({ limits: { bodyBytes: 1000 } })
    const big = 'x'.repeat(2000)
    expect(await service.raw('POST', '/api/v1/enroll', { 'content-length': '2000' }, big)).toMatchObject({ status: 413 })
    expect(await service.raw('POST', '/api/v1/enroll', { 'transfer-encoding': 'chunked' }, big)).toMatchObject({ status: 413 })
    expect(await service.raw('GET', '/cainfo')).toMatchObject({ status: 200 })
  })

  const open = (service: TestService): Promise<Socket> =>
    new Promise((resolve, reject) => {
      const socket = connectTls({ host: 'localhost', port: service.port, ca: service.keys.tls.certificate }, () =>
        resolve(socket),
      )
      socket.on('error', reject)
    })
  const ended = (socket: Socket) =>
    new Promise<void>((resolve) =>
      socket
        .resume()
        .once('close', () => resolve())
        .on('error', () => {}),
    )

  it('times out slow request headers and bodies', async () => {
    const service = await serve({ limits: { head: 300, request: 600 } })
    const head = await open(service)
    head.write('POST /api/v1/enroll HTTP/1.1\r\nHost: localhost\r\n')
    const body = await open(service)
    body.write('POST /api/v1/enroll HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{')
    await Promise.all([ended(head), ended(body)])
    expect(await service.raw('GET', '/cainfo')).toMatchObject({ status: 200 })
  })

  it('closes a thousand silent connections and keeps serving other clients', async () => {
    const service = await serve({ limits: { head: 300, connections: 100 } })
    const silent: Promise<void>[] = []
    for (let i = 0; i < 1000; i++) {
      const socket = connectTcp({ host: '127.0.0.1', port: service.port })
      socket.on('error', () => {})
      silent.push(ended(socket))
    }
    // `localhost` may resolve to another address. Only the closing of all connections matters.
    await Promise.all(silent)
    const greeted = await open(service)
    await ended(greeted)
    expect(await service.raw('GET', '/cainfo')).toMatchObject({ status: 200 })
  })

  it('stops without waiting for a connection that never starts its handshake', async () => {
    const service = await serve({ limits: { head: 40_000, request: 40_000 } })
    const socket = connectTcp({ host: '127.0.0.1', port: service.port })
    await new Promise((resolve) => socket.on('connect', resolve))
    // The server accepts connections in order, so the earlier one has arrived.
    await service.raw('GET', '/cainfo')
    await Promise.all([service.stop(), ended(socket)])
  }, 30_000)

  it('checks the secret of a member while invented names from its address fill the queue', async () => {
    const service = await serve({ limits: { hashing: 1, waiting: 6 } })
    await service.register('alice')
    const guesses = Array.from({ length: 30 }, (_, i) => service.enroll(`nobody${i}`, 'guess'))
    expect(await service.enroll('alice', 'guess')).toMatchObject({ status: 401 })
    expect((await Promise.all(guesses)).map(({ status }) => status)).toContain(503)
  })

  it('limits concurrent secret checks and responds with 503 when the queue is full', async () => {
    const service = await serve({ limits: { hashing: 1, waiting: 2 } })
    const replies = await Promise.all(Array.from({ length: 12 }, (_, i) => service.enroll(`nobody${i}`, 'guess')))
    // Nine requests exceed the limit, unless one arrives after a slot is free again.
    const refused = replies.filter(({ status }) => status === 503).length
    expect(refused).toBeGreaterThan(0)
    expect(refused).toBeLessThanOrEqual(9)
    expect(replies.filter(({ status }) => status === 401).length).toBe(12 - refused)
  })
})

it('requires a certificate of the organization under mutual TLS', async () => {
  const service = await serve({ mutualTls: true })
  await expect(service.raw('GET', '/cainfo')).rejects.toThrow()
  const other = CertificateAuthority.createRoot({ commonName: 'x' }, { clock: service.clock, random: systemRandom() }).issueTls(
    'x',
    [],
  )
  const ask = ({ certificate, privateKey }: { certificate: string; privateKey: string | undefined }): Promise<string> =>
    new Promise((resolve, reject) => {
      const { tls } = service.keys
      const options = { host: 'localhost', port: service.port, ca: tls.certificate, cert: certificate, key: privateKey }
      const socket = connectTls(options, () =>
        socket.write('GET /cainfo HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n'),
      )
      let text = ''
      socket
        .on('data', (chunk) => (text += chunk))
        .on('error', reject)
        .on('close', () => resolve(text))
    })
  expect(await ask(service.keys.tls.issueTls('client', []))).toContain('"success":true')
  expect(await ask(service.admin)).toContain('"success":true')
  const verdict = await ask(other).catch(() => '')
  expect(verdict).not.toContain('success')
  const crafted = { privateKey: service.admin.privateKey, certificate: service.admin.certificate + withCurveParameters() }
  expect(await ask(crafted).catch(() => '')).not.toContain('success')
})
