import { once } from 'node:events'
import { type ClientRequest, request as httpRequest, type RequestOptions } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { connect } from 'node:net'
import { Block } from '@heddle/api/ledger'
import { BlockMessage, Envelope } from '@heddle/api/model'
import { ConnectionLimit, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509'
import { createNetwork, type Network, pinoLogger, systemClock } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { withCurveParameters } from '../../../identity-x509/test/support/identity/hand-made.fixture.ts'
import { renamedGenesis } from '../../test/genesis.fixture.ts'
import { type FabricServices, serveFabric } from '../serve.ts'
import { MAX_BODY_BYTES } from './form.ts'

const ORDERER = 'orderer0.orderer'
const CHANNELS = '/participation/v1/channels'
// Networks with the same seed and wall-clock time have the same organizations and certificates, so the orderer of one
// can join a channel of the other.
const startTime = Date.now()
const clock = { ...systemClock, now: () => startTime }
const definition = { organizations: ['Org1'], seed: 'participation', clock }
const services = { [ORDERER]: { address: '127.0.0.1:0', admin: '127.0.0.1:0' } }

interface Reply {
  readonly status: number
  readonly headers: Readonly<Record<string, unknown>>
  readonly body: Buffer
}

async function reply(request: ClientRequest, body?: Uint8Array): Promise<Reply> {
  request.end(body)
  const [response] = await once(request, 'response')
  const chunks: Buffer[] = []
  for await (const chunk of response) chunks.push(chunk)
  return { status: response.statusCode, headers: response.headers, body: Buffer.concat(chunks) }
}

/** Encodes a form with these parts, as Go's mime/multipart does. */
function form(parts: readonly (readonly [name: string, content: Uint8Array, file?: string])[]): { body: Buffer; type: string } {
  const chunks = parts.flatMap(([name, content, file = 'config.block']) => [
    Buffer.from(
      `--edge\r\nContent-Disposition: form-data; name="${name}"; filename="${file}"\r\nContent-Type: application/octet-stream\r\n\r\n`,
    ),
    content,
    Buffer.from('\r\n'),
  ])
  return { body: Buffer.concat([...chunks, Buffer.from('--edge--\r\n')]), type: 'multipart/form-data; boundary=edge' }
}

describe('channel participation', () => {
  let network: Network
  let fabric: FabricServices
  let port: number
  let genesis: Uint8Array

  beforeAll(async () => {
    const other = await createNetwork({ ...definition, channels: { trade: {} } })
    genesis = (await other.orderer(ORDERER).api.block('trade', 0))!.encode()
    await other.stop()
    network = await createNetwork({ ...definition, services })
    fabric = await serveFabric(network)
    port = Number(fabric.adminAddress(ORDERER)!.split(':')[1])
  })
  afterAll(async () => {
    await fabric.stop()
    await network.stop()
  })

  const call = (method: string, path: string, options: RequestOptions = {}, body?: Uint8Array) =>
    reply(httpRequest({ host: '127.0.0.1', port, method, path, ...options }), body)
  const json = async (method: string, path: string, options?: RequestOptions, body?: Uint8Array) => {
    const { status, body: text } = await call(method, path, options, body)
    return { status, json: text.length === 0 ? undefined : JSON.parse(text.toString()) }
  }

  it.each([{ host: 'other.test' }, { origin: 'http://other.test' }])('refuses a web page that sends %j', async (headers) => {
    expect((await json('DELETE', `${CHANNELS}/main`, { headers })).status).toBe(403)
  })
  const post = (parts: Parameters<typeof form>[0], method = 'POST') => {
    const { body, type } = form(parts)
    return json(method, CHANNELS, { headers: { 'content-type': type } }, body)
  }
  const refused = (status: number, error: RegExp) => ({ status, json: { error: expect.stringMatching(error) } })

  it('lists channels and describes one', async () => {
    expect(await json('GET', CHANNELS)).toEqual({
      status: 200,
      json: { systemChannel: null, channels: [{ name: 'main', url: `${CHANNELS}/main` }] },
    })
    const { status, headers, body } = await call('GET', `${CHANNELS}/main`)
    expect([status, headers['content-type'], headers['cache-control']]).toEqual([200, 'application/json', 'no-store'])
    expect(JSON.parse(body.toString())).toEqual({
      name: 'main',
      url: `${CHANNELS}/main`,
      consensusRelation: 'other',
      status: 'active',
      height: network.orderer(ORDERER).height('main'),
    })
  })

  it('joins a channel, keeps it across a restart, leaves it permanently, and joins it again', async () => {
    const orderer = network.orderer(ORDERER)
    const { body, type } = form([['config-block', genesis]])
    const joined = await call('POST', CHANNELS, { headers: { 'content-type': type } }, body)
    expect([joined.status, joined.headers.location]).toEqual([201, `${CHANNELS}/trade`])
    expect(JSON.parse(joined.body.toString())).toMatchObject({ name: 'trade', status: 'active', height: 1 })
    expect(await post([['config-block', genesis]])).toEqual(refused(405, /cannot join: channel already exists/))

    await orderer.stop()
    expect((await json('DELETE', `${CHANNELS}/trade`)).status).toBe(503)
    expect((await json('GET', CHANNELS)).json.channels).toBeNull()
    await orderer.start()
    expect((await json('GET', CHANNELS)).json.channels.map(({ name }: { name: string }) => name)).toEqual(['main', 'trade'])

    expect(await json('DELETE', `${CHANNELS}/trade`)).toEqual({ status: 204, json: undefined })
    expect(await json('DELETE', `${CHANNELS}/trade`)).toEqual(refused(404, /cannot remove: channel does not exist/))
    expect(await json('GET', `${CHANNELS}/trade`)).toEqual(refused(404, /channel does not exist/))
    await orderer.stop()
    await orderer.start()
    expect((await json('GET', CHANNELS)).json.channels.map(({ name }: { name: string }) => name)).toEqual(['main'])

    expect((await post([['config-block', genesis]])).status).toBe(201)
    expect((await json('DELETE', `${CHANNELS}/trade`)).status).toBe(204)
  })

  it('stays out of a configured channel that it has left until it is joined again', async () => {
    const own = await createNetwork({ ...definition, channels: { main: {}, trade: {} } })
    try {
      const orderer = own.orderer(ORDERER)
      const began = (await orderer.api.block('trade', 0))!
      await orderer.leave('trade')
      await orderer.stop()
      await orderer.start()
      expect(orderer.api.channels).toEqual(['main'])
      expect(orderer.height('main')).toBeGreaterThan(0)
      await orderer.join(began)
      await orderer.stop()
      await orderer.start()
      expect([...orderer.api.channels].sort()).toEqual(['main', 'trade'])
    } finally {
      await own.stop()
    }
  })

  it('returns blocks by number and by name', async () => {
    const height = network.orderer(ORDERER).height('main')!
    for (const [at, number] of [
      ['0', 0],
      ['oldest', 0],
      ['config', 0],
      ['newest', height - 1],
    ] as const) {
      const { status, headers, body } = await call('GET', `${CHANNELS}/main/blocks/${at}`)
      expect([status, headers['content-type'], Block.decode(body).number]).toEqual([200, 'application/octet-stream', number])
    }
    expect(await json('GET', `${CHANNELS}/main/blocks/99999`)).toEqual(refused(404, /block 99999/))
    expect(await json('GET', `${CHANNELS}/main/blocks/first`)).toEqual(refused(400, /invalid block ID/))
    expect(await json('GET', `${CHANNELS}/absent/blocks/0`)).toEqual(refused(404, /channel does not exist/))
  })

  const damaged = () => {
    const { header, data, metadata } = BlockMessage.decode(genesis)
    return BlockMessage.encode({ header: { ...header!, dataHash: new Uint8Array(32) }, data: data!, metadata: metadata! })
  }
  const without = () => {
    const { header, metadata } = BlockMessage.decode(genesis)
    return BlockMessage.encode({ header: header!, metadata: metadata! })
  }

  it.each<[string, () => Parameters<typeof form>[0], RegExp]>([
    ['a form without the block', () => [['block', genesis]], /form does not contains part key: config-block/],
    [
      'two files',
      () => [
        ['config-block', genesis],
        ['more', genesis],
      ],
      /form contains too many parts/,
    ],
    ['malformed bytes', () => [['config-block', Buffer.from([0xff, 0xff])]], /invalid join block/],
    ['an empty file', () => [['config-block', Buffer.alloc(0)]], /invalid join block/],
    ['a block without a transaction', () => [['config-block', without()]], /not a config block/],
    ['a block whose hash is wrong', () => [['config-block', damaged()]], /DataHash/],
  ])('rejects a join with %s: 400', async (_what, parts, error) => {
    expect(await post(parts())).toEqual(refused(400, error))
  })

  it('rejects with 400 a later block whose predecessors no orderer has, and a block of another consensus type', async () => {
    const { header, data, metadata } = BlockMessage.decode(genesis)
    const later = BlockMessage.encode({ header: { ...header!, number: 7 }, data: data!, metadata: metadata! })
    expect(await post([['config-block', later]])).toEqual(
      refused(400, /no other orderer from which to fetch the blocks before block 7/),
    )
    const raft = await createNetwork({ ...definition, channels: { trade: {} }, ordering: '@heddle/consensus-raft' })
    const block = (await raft.orderer(ORDERER).api.block('trade', 0))!.encode()
    await raft.stop()
    expect(await post([['config-block', block]])).toEqual(refused(400, /NETWORK_CHANNEL_NOT_SUITED/))
  })

  it('reports onboarding while earlier blocks are missing, and can leave meanwhile', async () => {
    const joining = 'orderer1.orderer'
    const admin = { [joining]: { address: '127.0.0.1:0', admin: '127.0.0.1:0' } }
    await using own = await createNetwork({
      ...definition,
      orderers: 2,
      channels: { main: {} },
      ordering: '@heddle/consensus-raft',
      services: admin,
    })
    await using served = await serveFabric(own)
    const at = { port: Number(served.adminAddress(joining)!.split(':')[1]) }
    const first = (await own.orderer(ORDERER).api.block('main', 0))!
    const { header, data, metadata } = BlockMessage.decode(renamedGenesis(first.encode(), 'trade'))
    // No orderer has this channel, so onboarding keeps retrying.
    const later = BlockMessage.encode({ header: { ...header!, number: 7 }, data: data!, metadata: metadata! })
    const { body, type } = form([['config-block', later]])
    const info = {
      name: 'trade',
      url: `${CHANNELS}/trade`,
      consensusRelation: 'consenter',
      status: 'onboarding',
      height: 0,
    }
    const options = { ...at, headers: { 'content-type': type } }
    expect(await json('POST', CHANNELS, options, body)).toEqual({ status: 201, json: info })
    expect(await json('POST', CHANNELS, options, body)).toEqual(refused(405, /cannot join: channel already exists/))
    expect(await json('GET', `${CHANNELS}/trade`, at)).toEqual({ status: 200, json: info })
    const names = async () => (await json('GET', CHANNELS, at)).json.channels.map(({ name }: { name: string }) => name)
    expect(await names()).toEqual(['main', 'trade'])
    expect((await json('DELETE', `${CHANNELS}/trade`, at)).status).toBe(204)
    expect(await names()).toEqual(['main'])
  })

  it('rejects other methods, media types, paths and names', async () => {
    expect(await json('PATCH', CHANNELS)).toEqual(refused(405, /invalid request method/))
    expect((await call('POST', `${CHANNELS}/main`)).headers.allow).toBe('GET, DELETE')
    expect(await json('DELETE', `${CHANNELS}/main/blocks/0`)).toEqual(refused(405, /invalid request method/))
    expect(await json('POST', CHANNELS, { headers: { 'content-type': 'text/plain' } })).toEqual(
      refused(400, /unsupported Content-Type/),
    )
    expect(await json('GET', CHANNELS, { headers: { accept: 'text/html' } })).toEqual(refused(406, /application\/json only/))
    expect(await json('GET', '/elsewhere')).toEqual(refused(404, /no such path/))
    for (const name of ['UPPER', '%00', '..%2f..%2fetc', 'x'.repeat(300), '%ff'])
      expect(await json('DELETE', `${CHANNELS}/${name}`)).toEqual(refused(400, /invalid channel ID/))
    const { status, headers } = await call('GET', '/participation/v1/')
    expect([status, headers.location]).toEqual([302, CHANNELS])
  })

  it('rejects an oversized form and a truncated one', async () => {
    // A process that other tests have overloaded would close the connection of so large a body instead.
    using _ = vi.spyOn(ConnectionLimit.prototype, 'shed').mockReturnValue(true)
    expect(await post([['config-block', new Uint8Array(MAX_BODY_BYTES + 1)]])).toEqual(refused(400, /too large/))
    const headers = { 'content-type': 'multipart/form-data; boundary=edge' }
    // A client that keeps sending receives the error while it is still sending.
    const endless = httpRequest({ host: '127.0.0.1', port, method: 'POST', path: CHANNELS, headers })
    endless.on('error', () => {})
    const answered = once(endless, 'response')
    const block = Buffer.alloc(256 * 1024)
    for (let sent = 0; sent <= 2 * MAX_BODY_BYTES; sent += block.length) endless.write(block)
    expect((await answered)[0].statusCode).toBe(400)
    endless.destroy()
    const { body } = form([['config-block', genesis]])
    expect(await json('POST', CHANNELS, { headers }, body.subarray(0, 500))).toEqual(refused(400, /cannot read form/))
    expect(await json('POST', CHANNELS, { headers: { 'content-type': 'multipart/form-data' } }, body)).toEqual(
      refused(400, /cannot read form/),
    )
  })

  it('passes config updates to the channel for validation', async () => {
    const key = 'config-update-envelope'
    expect(await post([[key, Buffer.from([0xff])]], 'PUT')).toEqual(refused(400, /invalid config update envelope/))
    expect(await post([[key, Envelope.encode({ payload: new Uint8Array(0) })]], 'PUT')).toEqual(
      refused(400, /invalid config update envelope/),
    )
    expect(await post([['config-block', genesis]], 'PUT')).toEqual(refused(400, /part key: config-update-envelope/))
  })

  it('is not blocked by an idle connection, and closes one that sends garbage', async () => {
    const idle = connect(port, '127.0.0.1')
    await once(idle, 'connect')
    const garbage = connect(port, '127.0.0.1')
    garbage.end(Buffer.from([0x16, 0x03, 0x01, 0xff, 0xff]))
    garbage.resume()
    await once(garbage, 'close')
    expect((await json('GET', CHANNELS)).status).toBe(200)
    idle.destroy()
  })
})

describe('channel participation over TLS', () => {
  const environment = { clock: systemClock, random: systemRandom() }
  const [own, clients] = ['orderer', 'client'].map((name) =>
    CertificateAuthority.createRoot({ commonName: name, organization: name }, environment),
  )

  it("accepts only certificates from the orderer's own CA, not from the CAs of ordinary clients", async () => {
    const { privateKey: key, certificate } = own!.issueTls(ORDERER, ['localhost'])
    const tls = { key: key!, certificate, authority: own!.certificate, clientAuthorities: [clients!.certificate] }
    const lines: { level: string; by?: string; status?: number }[] = []
    const logger = await pinoLogger({ level: 'warn', destination: { write: (line) => void lines.push(JSON.parse(line)) } })
    await using network = await createNetwork({ ...definition, services, logger })
    await using fabric = await serveFabric(network, {
      endpoint: (_node, role) => (role === 'orderer' ? { tls } : undefined),
    })
    const port = Number(fabric.adminAddress(ORDERER)!.split(':')[1])
    const list = (authority: CertificateAuthority | undefined, method = 'GET', path = CHANNELS, chain = '') => {
      const issued = authority?.issueTls('admin', ['admin'])
      const options = issued === undefined ? {} : { key: issued.privateKey!, cert: issued.certificate + chain }
      return reply(httpsRequest({ host: 'localhost', port, method, path, ca: own!.certificate, agent: false, ...options }))
    }
    expect((await list(own)).status).toBe(200)
    await expect(list(undefined)).rejects.toMatchObject({
      code: expect.stringMatching(/ECONNRESET|ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED|EPIPE/),
    })
    await expect(list(clients)).rejects.toMatchObject({
      code: expect.stringMatching(/ECONNRESET|ERR_SSL_TLSV1_ALERT_UNKNOWN_CA|EPIPE/),
    })
    await expect(list(own, 'GET', CHANNELS, withCurveParameters())).rejects.toMatchObject({
      code: expect.stringMatching(/ECONNRESET|EPIPE/),
    })
    // The log records who made a change.
    expect((await list(own, 'DELETE', `${CHANNELS}/main`)).status).toBe(204)
    expect(lines).toEqual([expect.objectContaining({ level: 'warn', subsystem: 'admin', by: 'admin', status: 204 })])
    fabric.rotate(ORDERER, tls)
    expect((await list(own)).status).toBe(200)
  })

  it('refuses the clients and peers of an organization that runs both peers and orderers', async () => {
    const { privateKey: key, certificate } = own!.issueTls('orderer0.org1', ['localhost'])
    const endpoint = { tls: { key: key!, certificate, authority: own!.certificate }, admin: { host: '127.0.0.1', port: 0 } }
    await using network = await createNetwork({ organizations: ['Org1'], orderers: { organization: 'Org1' } })
    await using fabric = await serveFabric(network, { endpoint: (_node, role) => (role === 'orderer' ? endpoint : undefined) })
    const port = Number(fabric.adminAddress('orderer0.org1')!.split(':')[1])
    const statusOf = async ({ privateKey, certificate: cert }: ReturnType<CertificateAuthority['issueTls']>) => {
      const options = { host: 'localhost', port, path: CHANNELS, ca: own!.certificate, agent: false, key: privateKey!, cert }
      return (await reply(httpsRequest(options))).status
    }
    for (const [role, status] of [
      ['client', 403],
      ['peer', 403],
      ['admin', 200],
    ] as const)
      expect(await statusOf(own!.renew({ enrollmentId: `some-${role}`, role })), role).toBe(status)
    expect(await statusOf(own!.renew({ enrollmentId: 'admin', role: 'client' }))).toBe(403)
    // Like those of cryptogen, these certificates have no organizational unit.
    const byName = { 'peer0.org1': 403, 'User1@org1': 403, 'Administrative@org1': 403, 'Admin@org1': 200, 'orderer0.org1': 200 }
    for (const [name, status] of Object.entries(byName)) expect(await statusOf(own!.issueTls(name, [])), name).toBe(status)
    // This is the certificate of a client whose name is an email address.
    expect(await statusOf(own!.issueTls('Admin@partner.example@org1', []))).toBe(403)
  })

  it('does not listen where anyone could connect', async () => {
    await using network = await createNetwork(definition)
    const open = (host: string, tls?: { key: string; certificate: string }) =>
      serveFabric(network, {
        endpoint: (_node, role) =>
          role === 'orderer' ? { admin: { host, port: 0 }, ...(tls === undefined ? {} : { tls }) } : undefined,
      })
    await expect(open('0.0.0.0')).rejects.toMatchObject({ code: 'SERVICE_OPEN_TO_ALL' })
    const { privateKey, certificate } = own!.issueTls(ORDERER, ['localhost'])
    await expect(open('127.0.0.1', { key: privateKey!, certificate })).rejects.toMatchObject({ code: 'SERVICE_OPEN_TO_ALL' })
  })
})
