import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { request as secureRequest } from 'node:https'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { Transaction } from '@heddle/client'
import { TlsFolder } from '@heddle/fabric'
import { rest, restApi, type ServerOptions } from '@heddle/rest'
import { createNetwork, type Network } from '@heddle/sdk'
import { conformance, freePorts } from '@heddle/testkit'
import Fastify from 'fastify'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { refuseConnection } from '../src/problem.ts'
import { call, counter, definition, hooks, send, tokenOf, tokens } from './network.fixture.ts'

const urlOf = (network: Network, peer = 'peer0.org1') => network.peer(peer).status().services[0]!.details.url as string

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-rest-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

/** Unlike `fetch`, this can set any Host header. */
const head = (url: string, headers: Record<string, string>) =>
  new Promise<IncomingMessage>((resolve, reject) =>
    get(url, { headers }, (response) => resolve(response.resume())).on('error', reject),
  )

conformance(rest, { describe, it, options: { port: 0, anonymous: 'admin' } })

it.each<[ServerOptions, string]>([
  [{}, 'set tokens'],
  [{ host: '0.0.0.0', anonymous: 'client' }, 'needs tokens'],
  [{ proxy: true, anonymous: 'client' }, 'needs tokens'],
  [{ host: '0.0.0.0', tokens }, 'plain text'],
  [{ tokens, anonymous: 'client' }, 'either tokens or anonymous'],
  [{ tokens: [{ identity: 'client', env: 'HEDDLE_UNSET_TOKEN' }] }, 'HEDDLE_UNSET_TOKEN is not set'],
  [{ tokens: [{ identity: 'client', env: 'HEDDLE_SHORT_TOKEN' }] }, 'at least 16 characters'],
  [{ anonymous: 'client', address: '0.0.0.0:80' }, 'no client can connect'],
  [{ anonymous: 'nobody' }, 'Org1/client'],
  [{ tokens, tls: { key: 'absent', certificate: 'absent' } }, 'tls: ENOENT'],
])('refuses to start with %j', async (options, message) => {
  vi.stubEnv('HEDDLE_SHORT_TOKEN', 'short')
  await expect(createNetwork(definition(options))).rejects.toThrow(message)
})

it('answers at its advertised address, and keeps a seeded network on loopback', async () => {
  const [port] = await freePorts(1)
  const behindProxy = definition({ port: port!, address: 'ledger.example:443', proxy: true, tokens })
  await expect(createNetwork({ ...behindProxy, seed: 'x' })).rejects.toThrow("cannot use 'seed'")
  await using network = await createNetwork(behindProxy)
  expect(urlOf(network)).toBe('https://ledger.example:443')
  const headers = { host: 'ledger.example', authorization: `Bearer ${tokenOf('client')}` }
  expect((await head(`http://127.0.0.1:${port}/openapi.json`, headers)).statusCode).toBe(200)
})

it('checks Host and Origin, sets a content security policy, and bounds bodies', async () => {
  const options = { anonymous: 'client', hosts: ['ledger.example'], origins: ['https://app.example'], maxBodyBytes: 1024 }
  await using network = await createNetwork(definition(options))
  const url = urlOf(network)
  const status = async (headers: Record<string, string>) => (await head(`${url}/channels`, headers)).statusCode
  for (const host of ['localhost:1', '[::1]:1', 'Ledger.example']) expect(await status({ host })).toBe(200)
  for (const host of ['evil.example', 'localhost.evil.example', '127.0.0.1.evil.example'])
    expect(await status({ host })).toBe(403)
  for (const origin of ['https://evil.example', 'null', 'http://127.0.0.1:1']) expect(await status({ origin })).toBe(403)
  expect(await status({ origin: url })).toBe(200)
  expect((await head(`${url}/channels`, { origin: 'https://app.example' })).headers).toMatchObject({
    'access-control-allow-origin': 'https://app.example',
    'content-security-policy': expect.stringContaining("default-src 'none'"),
  })
  const large = await call(`${url}/channels/main/chaincodes/counter/submit/put`, { body: { args: ['a', 'x'.repeat(1024)] } })
  expect(large).toMatchObject({ status: 413, body: { code: 'REST_BAD_REQUEST' } })
})

it('answers with a problem if a request is not HTTP, has oversized headers, or times out', async () => {
  const problem = (status: number) =>
    RegExp(`^HTTP/1.1 ${status} .*content-type: application/problem\\+json.*"status":${status}.*REST_BAD_REQUEST`, 's')
  await using network = await createNetwork(definition())
  const answer = (request: string) => {
    const socket = connect(Number(new URL(urlOf(network)).port), '127.0.0.1')
    socket.write(request)
    return text(socket)
  }
  expect(await answer('not HTTP\r\n\r\n')).toMatch(problem(400))
  expect(await answer(`GET /channels HTTP/1.1\r\nx: ${'x'.repeat(17_000)}\r\n\r\n`)).toMatch(problem(431))
  // Node raises this error after the request timeout, which is too long to wait for.
  const slow = new PassThrough()
  const write = vi.spyOn(slow, 'write')
  refuseConnection(Object.assign(new Error(), { code: 'ERR_HTTP_REQUEST_TIMEOUT' }), slow)
  expect(write.mock.calls[0]![0]).toMatch(problem(408))
})

it('refuses to start if an MSP folder belongs to another organization than its mspId', async () => {
  const [own, foreign] = [temporaryFolder(), temporaryFolder()]
  for (const folder of [own, foreign]) await (await createNetwork({ ...definition(), storage: { folder } })).stop()
  const start = async (folder: string, mspId?: string) => {
    const msp = join(folder, 'organizations/peerOrganizations/org2/users/Client@org2/msp')
    const identity = mspId === undefined ? { msp } : { msp, mspId }
    const options = { tokens: [{ sha256: tokens[0]!.sha256, identity }] }
    await using network = await createNetwork({ ...definition(options), storage: { folder: own } })
    return (await call(`${urlOf(network)}/channels/main`)).status
  }
  await expect(start(own)).rejects.toThrow('belongs to Org2MSP, not to Org1MSP; set mspId: Org2MSP')
  await expect(start(own, 'Org2')).rejects.toThrow('belongs to Org2MSP, not to Org2;')
  expect(await start(own, 'Org2MSP')).toBe(200)
  // An unknown organization may join a channel later.
  expect(await start(foreign, 'Org3MSP')).toBe(403)
})

it('serves any address over TLS, with a token from a file and an identity from an MSP folder', async () => {
  const folder = temporaryFolder()
  const storage = { folder: join(folder, 'data') }
  await (await createNetwork({ ...definition(), storage })).stop()
  const tls = await (await TlsFolder.open(folder, 'peer', 'web')).certificateOf('web', ['localhost'])
  for (const [name, content] of [
    ['key', tls.key],
    ['certificate', tls.certificate],
    ['token', `${tokenOf('file')}\n`],
  ] as const)
    writeFileSync(join(folder, name), content)
  const msp = readdirSync(storage.folder, { recursive: true, encoding: 'utf8' }).find((path) =>
    /Org1.*client[^/]*\/msp$/i.test(path),
  )!
  const options = {
    host: '0.0.0.0',
    tls: { key: join(folder, 'key'), certificate: join(folder, 'certificate') },
    tokens: [{ file: join(folder, 'token'), identity: { msp: join(storage.folder, msp) } }],
  }
  await using network = await createNetwork({ ...definition(options), storage })
  const { port } = new URL(urlOf(network))
  const request = { method: 'POST', ca: tls.authority!, family: 4, headers: { authorization: `Bearer ${tokenOf('file')}` } }
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    secureRequest(`https://localhost:${port}/channels/main/chaincodes/counter/evaluate/echo`, request, resolve)
      .on('error', reject)
      .end(),
  )
  expect(response.statusCode).toBe(200)
  response.destroy()
})

it('commits once if a request is repeated at the servers of two peers, and after a restart of the network', async () => {
  const both = {
    ...definition(),
    peerServices: { rest: rest({ port: 0, anonymous: 'Org1/client' }) },
    storage: { folder: temporaryFolder() },
  }
  const add = (network: Network, peer: string, key: number) =>
    call(`${urlOf(network, peer)}/channels/main/chaincodes/counter/submit/add`, {
      body: { args: [`k${key}`] },
      headers: { 'idempotency-key': `${key}` },
    })
  const keys = [...Array(10).keys()]
  for (const _ of ['first run', 'second run']) {
    await using network = await createNetwork(both)
    const answers = await Promise.all(keys.flatMap((key) => ['peer0.org1', 'peer0.org2'].map((peer) => add(network, peer, key))))
    expect(answers.map(({ body }) => body.result?.text ?? body)).toEqual(answers.map(() => '1'))
  }
})

it('answers with the first result if another server commits the key after this one has endorsed it', async () => {
  await using network = await createNetwork({
    ...definition(),
    peerServices: { rest: rest({ port: 0, anonymous: 'Org1/client' }) },
  })
  const add = (peer: string) =>
    call(`${urlOf(network, peer)}/channels/main/chaincodes/counter/submit/add`, {
      body: { args: ['k'] },
      headers: { 'idempotency-key': 'k' },
    })
  const { send } = Transaction.prototype
  using late = vi.spyOn(Transaction.prototype, 'send').mockImplementationOnce(async function (this: Transaction, ...args) {
    await add('peer0.org2')
    return send.apply(this, args)
  })
  expect((await add('peer0.org1')).body).toMatchObject({ result: { text: '1' } })
  expect(late.mock.settledResults[0]).toMatchObject({ type: 'rejected', value: { code: 'SUBMIT_REFUSED' } })
})

it("runs inside the application's own Fastify app, with its own authentication", async () => {
  await using network = await createNetwork({
    organizations: ['Org1'],
    base: import.meta.url,
    chaincodes: { counter: { chaincode: counter } },
  })
  const client = network.organization('Org1').identity('client')
  await using app = Fastify()
  app.get('/own', () => Promise.reject(new Error('not a problem document')))
  await app.register(restApi, {
    prefix: '/ledger',
    peer: network.peer('peer0.org1').host,
    identify: ({ headers }) => (headers['x-user'] === 'alice' ? client : undefined),
  })
  const add = (user: string) =>
    app.inject({
      method: 'POST',
      url: '/ledger/channels/main/chaincodes/counter/submit/add',
      payload: { args: ['a'] },
      headers: { 'x-user': user },
    })
  expect((await add('alice')).json()).toMatchObject({ result: { json: 1 } })
  expect((await add('mallory')).statusCode).toBe(401)
  expect((await app.inject('/own')).json()).toMatchObject({ message: 'not a problem document' })
  const { paths } = (await app.inject({ url: '/ledger/openapi.json', headers: { 'x-user': 'alice' } })).json()
  expect(Object.keys(paths)).toContain('/ledger/channels/{channel}/blocks')
})

it("adds a contract's functions to the OpenAPI document", async () => {
  // The answer of fabric-contract-api for a TypeScript contract, shortened.
  const asset = { $id: 'Asset', type: 'object', properties: { parent: { $ref: 'Asset' } } }
  const transactions = [
    { name: 'Read', tags: ['EVALUATE'], parameters: [{ name: 'id', schema: { type: 'string' } }] },
    {
      name: 'Create',
      tags: ['SUBMIT', 'submitTx'],
      parameters: [{ name: 'asset', schema: { $ref: '#/components/schemas/Asset' } }],
    },
  ]
  const contracts = {
    Assets: { contractInstance: { default: true }, transactions },
    Admin: { transactions: [{ name: 'Reset' }] },
    'org.hyperledger.fabric': {},
  }
  const chaincodes = {
    assets: { chaincode: () => JSON.stringify({ contracts, components: { schemas: { Asset: asset } } }) },
    odd: { chaincode: () => '{"contracts":{"x":null}}' },
    tooManyFunctions: {
      chaincode: () => JSON.stringify({ contracts: { x: { transactions: Array(2001).fill({ name: 'f' }) } } }),
    },
    tooLarge: { chaincode: () => JSON.stringify({ contracts: { x: { transactions: [{ name: 'f'.repeat(300_000) }] } } }) },
    counter: { chaincode: counter },
  }
  await using network = await createNetwork({ ...definition(), chaincodes })
  const { paths, components } = (await call(`${urlOf(network)}/openapi.json`)).body
  const concrete = Object.keys(paths).filter((path) => path.startsWith('/channels/main/'))
  expect(concrete.map((path) => path.slice('/channels/main/chaincodes/'.length))).toEqual([
    'assets/evaluate/Read',
    'assets/submit/Create',
    'assets/submit/Admin%3AReset',
  ])
  const ids = Object.values<object>(paths).flatMap((path) => Object.values(path).map(({ operationId }) => operationId))
  expect(ids).toEqual(expect.arrayContaining(['submit', 'listBlocks', 'main/assets/Admin:Reset']))
  expect(new Set(ids.filter(Boolean)).size).toBe(ids.length)
  const reference = { $ref: '#/components/schemas/main.assets.Asset' }
  expect(paths[concrete[1]!].post.requestBody.content['application/json'].schema.properties.args.prefixItems).toEqual([
    { title: 'asset', ...reference },
  ])
  expect(components.schemas['main.assets.Asset']).toEqual({ type: 'object', properties: { parent: reference } })
})

it('drops a held proposal when its client disconnects', async () => {
  await using network = await createNetwork({ ...definition(), limits: { holdLease: 600_000 }, operations: { port: 0 } })
  await network.gateway('Org1').contract('counter').newProposal('add', 'k').endorse()
  const client = new AbortController()
  hooks.afterRead = async () => client.abort()
  onTestFinished(() => void delete hooks.afterRead)
  const url = `${urlOf(network)}/channels/main/chaincodes/counter/submit/add`
  await expect(send(url, { body: { args: ['k'] }, signal: client.signal })).rejects.toThrow('aborted')
  const metrics = async () => (await fetch(`${network.operationsUrl}/metrics`)).text()
  await expect.poll(metrics, { timeout: 60_000 }).toMatch(/heddle_gateway_waits_total\{.*outcome="canceled"/)
})

it('says that the history of a pruned peer is incomplete', async () => {
  await using network = await createNetwork({ ...definition(), storage: { folder: temporaryFolder() } })
  for (const key of ['k', 'later']) await network.gateway('Org1').contract('counter').submit('add', key)
  const snapshots = network.peer('peer0.org1').snapshots('main')
  const { block } = await snapshots.create()
  await snapshots.prune(block)
  const response = await send(`${urlOf(network)}/channels/main/chaincodes/counter/state/history?key=k`, { as: 'admin' })
  expect(await response.json()).toEqual({ changes: [], firstBlock: block })
  expect((await send(`${urlOf(network)}/channels/main/blocks/1`, { as: 'admin' })).status).toBe(410)
})
