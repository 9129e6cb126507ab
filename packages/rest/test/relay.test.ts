import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import {
  CommitStatusRequest,
  CommitStatusResponse,
  EndorseResponse,
  SerializedIdentity,
  SignedCommitStatusRequest,
  SubmitRequest,
} from '@heddle/api/model'
import { certificateRequest, connect, type RelayTarget, webCryptoSigner } from '@heddle/client'
import { relay, serveRelay } from '@heddle/rest'
import { receiptTrust, verifyReceipt } from '@heddle/sdk/admin'
import Fastify from 'fastify'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { BOTH, startRelay } from './relay.fixture.ts'

type Setup = Awaited<ReturnType<typeof startRelay>>
const code = (expected: string, text = '') => expect.objectContaining({ code: expected, message: expect.stringContaining(text) })

describe.each(['in this process', 'over gRPC'] as const)('a relay for a peer %s', (upstream) => {
  let setup: Setup
  beforeAll(async () => {
    setup = await startRelay(upstream)
  })
  afterAll(() => setup[Symbol.asyncDispose]())

  it('passes calls, errors and events, and resumes a stream after a position', async () => {
    const { contract, channel } = await setup.person('ada')
    const events = channel.chaincodeEvents('counter')[Symbol.asyncIterator]()
    for (const total of ['2', '4']) expect(String(await contract.submit('add', 'schlüssel', '2'))).toBe(total)
    expect(String(await contract.evaluate('get', 'schlüssel'))).toBe('4')
    await expect(contract.submit('fail')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED', data: { status: 500 } })
    await expect(contract.evaluate('fail')).rejects.toEqual(code('EVALUATE_REFUSED', 'against the rules'))
    const { value: first } = await events.next()
    await events.return?.()
    expect(JSON.parse(Buffer.from(first.payload).toString())).toEqual({ key: 'schlüssel', value: 2 })
    for await (const { payload } of channel.chaincodeEvents('counter', { after: first.position })) {
      expect(Buffer.from(payload).toString()).toContain('"value":4')
      break
    }
  })

  it('tells a new listener its position at once, and refuses a position whose transaction is gone', async () => {
    const { contract, channel } = await setup.person('ada')
    const { promise, resolve } = Promise.withResolvers<string>()
    // No heartbeat may bring the position.
    const intervals = vi.spyOn(globalThis, 'setInterval').mockImplementation(() => setTimeout(() => {}))
    const live = channel.chaincodeEvents('counter', { onPosition: resolve })[Symbol.asyncIterator]()
    const next = live.next()
    await promise.finally(() => intervals.mockRestore())
    for (const amount of ['1', '2']) await contract.submit('add', 'restored', amount)
    const { position, transactionId } = (await next).value
    await live.return?.()
    const after = position.replace(transactionId, '0'.repeat(64))
    const resumed = channel.chaincodeEvents('counter', { after })
    await expect(resumed[Symbol.asyncIterator]().next()).rejects.toEqual(code('EVENTS_WRONG_LEDGER'))
  })

  it('serves only the channel, chaincodes and events that it is told to, and no blocks', async () => {
    const { gateway, channel } = await setup.person('ada')
    const first = async (stream: AsyncIterable<unknown>) => stream[Symbol.asyncIterator]().next()
    await expect(channel.contract('hidden').submit('add', 'a')).rejects.toEqual(code('ENDORSE_REFUSED', 'does not serve'))
    await expect(gateway.channel('other').contract('counter').evaluate('get', 'a')).rejects.toEqual(
      code('EVALUATE_REFUSED', 'does not serve'),
    )
    await expect(first(channel.chaincodeEvents('silent'))).rejects.toEqual(code('EVENTS_REFUSED', 'does not serve'))
    await expect(first(channel.blockEvents())).rejects.toEqual(code('EVENTS_REFUSED', 'no blocks'))
    for (const step of ['evaluate', 'endorse'] as const)
      for (const [chaincode, ...args] of [
        ['qscc', 'GetBlockByNumber', 'main', '0'],
        ['qscc', 'GetTransactionByID', 'other', '0'],
        ['cscc', 'GetChannels'],
      ] as const)
        await expect(
          channel
            .contract(chaincode)
            .newProposal(args[0], { arguments: args.slice(1), ...BOTH })
            [step](),
        ).rejects.toThrow('does not serve')
  })

  it('submits no transaction of another chaincode that was endorsed elsewhere', async () => {
    const { gateway, keys } = await setup.person('ada')
    using direct = await connect(setup.network, { identity: gateway.identity, channel: 'main' })
    const transaction = await direct.contract('hidden').newProposal('add', 'a').endorse()
    const signature = await webCryptoSigner(keys.privateKey).sign(transaction.getMessage())
    await expect(gateway.newSignedTransaction(transaction.getBytes(), signature).submit()).rejects.toEqual(
      code('SUBMIT_REFUSED', 'does not serve'),
    )
  })

  it("gives receipts only for the caller's own transactions on its chaincodes, also after a renewal", async () => {
    const [ada, renewed, eve] = [await setup.person('ada'), await setup.person('ada'), await setup.person('eve')]
    const id = (await (await ada.contract.submitAsync('add', 'paid', '7')).getStatus()).transactionId
    const trust = await receiptTrust((await setup.network.channel('main').block(0))!.encode(), { chaincodes: ['counter'] })
    for (const { channel } of [ada, renewed])
      expect(await verifyReceipt(await channel.receipt(id, BOTH), trust)).toMatchObject({
        transactionId: id,
        hasTakenEffect: true,
      })
    const read = await eve.contract.newProposal('get', 'paid', BOTH).receipt()
    expect(await verifyReceipt(read, trust)).toMatchObject({ kind: 'read', result: Uint8Array.from(Buffer.from('7')) })
    await expect(eve.channel.receipt(id, BOTH)).rejects.toEqual(code('ENDORSE_REFUSED', "the caller's own"))
    await expect(eve.channel.contract('qscc').evaluate('GetTransactionByID', 'main', id)).rejects.toThrow('does not serve')
    using direct = await connect(setup.network, { identity: ada.gateway.identity, channel: 'main' })
    const hidden = await (await direct.contract('hidden').submitAsync('add', 'a')).getStatus()
    await expect(ada.channel.receipt(hidden.transactionId, BOTH)).rejects.toEqual(code('ENDORSE_REFUSED', "the caller's own"))
  })

  it("answers nothing to a member's certificate without its key", async () => {
    const [ada, eve] = [await setup.person('ada'), await setup.person('eve')]
    const commit = await (await ada.contract.newProposal('add', 'a').endorse()).submit()
    const identity = { mspId: 'Org1MSP', certificate: ada.certificate, signer: webCryptoSigner(eve.keys.privateKey) }
    using gateway = await connect({ relay: setup.url }, { channel: 'main', identity })
    await expect(gateway.contract('counter').evaluate('get', 'a')).rejects.toEqual(code('EVALUATE_REFUSED'))
    await expect(gateway.newCommit(commit.getBytes()).getStatus()).rejects.toEqual(code('COMMIT_STATUS_REFUSED'))
    const events = gateway.channel('main').chaincodeEvents('counter', { startBlock: 0 })
    await expect(events[Symbol.asyncIterator]().next()).rejects.toEqual(code('EVENTS_REFUSED'))
  })

  it('lets one person wait for only so many transactions, however the certificate is encoded', async () => {
    const { certificate, keys } = await setup.person('eve')
    const left = new AbortController()
    const wait = async (i: number) => {
      const identity = SerializedIdentity.encode({ mspid: 'Org1MSP', idBytes: Buffer.from(certificate + '\n'.repeat(i % 2)) })
      const request = CommitStatusRequest.encode({ channelId: 'main', transactionId: '0'.repeat(64), identity })
      const body = SignedCommitStatusRequest.encode({ request, signature: await webCryptoSigner(keys.privateKey).sign(request) })
      const headers = { 'content-type': 'application/x-protobuf' }
      return fetch(`${setup.url}/status`, { method: 'POST', headers, body, signal: left.signal })
    }
    expect((await Promise.any(Array.from({ length: 101 }, (_, i) => wait(i)))).status).toBe(429)
    expect(String(await (await setup.person('ada')).contract.submit('add', 'beside'))).toBe('1')
    left.abort()
  })

  it('refuses malformed and large requests, and pages of other sites', async () => {
    const post = (method: string, body: Uint8Array | string, headers = {}) =>
      fetch(`${setup.url}/${method}`, { method: 'POST', body, headers: { 'content-type': 'application/x-protobuf', ...headers } })
    for (const method of ['evaluate', 'endorse', 'submit', 'status', 'events'])
      for (const body of ['', 'garbage', Uint8Array.of(0x1a, 0)])
        expect((await post(method, body)).status, method).toBeOneOf([400, 403])
    expect((await post('submit', '{}', { 'content-type': 'application/json' })).status).toBe(415)
    const large = SubmitRequest.encode({ preparedTransaction: { payload: new Uint8Array(2 << 20) } })
    expect(
      await post('submit', large).then(
        ({ status }) => status,
        () => 413,
      ),
    ).toBe(413)
    expect((await post('submit', '', { origin: 'https://evil.example.com' })).status).toBe(403)
    const allowed = await post('submit', '', { origin: 'https://app.example.com' })
    expect(allowed.headers.get('access-control-allow-origin')).toBe('https://app.example.com')
  })
})

describe('with one relay', () => {
  let setup: Setup
  beforeAll(async () => {
    setup = await startRelay('in this process')
  })
  afterAll(() => setup[Symbol.asyncDispose]())

  /** A relay that answers one method itself. */
  const lying = (method: string, answer: (honest: () => Promise<Response>) => Response | Promise<Response>): RelayTarget => ({
    relay: setup.url,
    fetch: async (url, request) => (url.pathname === `/${method}` ? answer(() => fetch(url, request)) : fetch(url, request)),
  })

  it('the client signs no transaction but the one that it has proposed', async () => {
    const other = await (await setup.person('eve')).contract.newProposal('add', 'stolen').endorse()
    const body = EndorseResponse.encode({ preparedTransaction: { payload: other.getMessage() } })
    const { contract, signed } = await setup.person(
      'ada',
      lying('endorse', () => new Response(body)),
    )
    await expect(contract.submit('add', 'own')).rejects.toEqual(code('ENDORSE_WRONG_TRANSACTION'))
    expect(signed).toHaveLength(1)
  })

  it.each([
    ['a conflict', 11, {}, 'TRANSACTION_CONFLICT'],
    ['a policy failure', 10, {}, 'TRANSACTION_INVALID'],
    ['success for a chosen nonce', 0, { nonce: new Uint8Array(24).fill(7) }, undefined],
  ])(
    'the client signs one proposal, one transaction and one status request, although the relay reports %s',
    async (_, result, options, expected) => {
      const { contract, signed } = await setup.person(
        'ada',
        lying('status', () => new Response(CommitStatusResponse.encode({ result, blockNumber: 9 }))),
      )
      expect(
        await contract.submit('put', 'a', '1', options).then(
          () => undefined,
          (error) => error.code,
        ),
      ).toBe(expected)
      expect(signed).toHaveLength(3)
      await expect(contract.submit('put', 'a', '1', { retryConflicts: 1 })).rejects.toEqual(
        code('GATEWAY_BAD_ARGUMENT', 'retryConflicts'),
      )
      expect(signed).toHaveLength(3)
    },
  )

  it.each<[string, string, () => Response | Promise<Response>, string]>([
    ['submit', 'a lost connection', () => Promise.reject(new TypeError('fetch failed')), 'OUTCOME_UNKNOWN'],
    ['submit', "a proxy's error", () => new Response('<html>', { status: 502 }), 'OUTCOME_UNKNOWN'],
    ['submit', "the application's page", () => new Response('<html>'), 'OUTCOME_UNKNOWN'],
    ['submit', 'overload', () => new Response('{}', { status: 429 }), 'SUBMIT_UNAVAILABLE'],
    ['submit', "another step's code", () => Response.json({ code: 'TRANSACTION_CONFLICT' }, { status: 500 }), 'OUTCOME_UNKNOWN'],
    ['status', 'nothing', () => new Response(''), 'COMMIT_STATUS_UNAVAILABLE'],
    [
      'endorse',
      'malformed details',
      () => Response.json({ code: 'ENDORSE_REFUSED', data: { details: 1 } }, { status: 500 }),
      'ENDORSE_UNAVAILABLE',
    ],
  ])('%s that ends in %s has the error of that step', async (method, _, answer, expected) => {
    const { contract } = await setup.person('ada', lying(method, answer))
    await expect(contract.submit('put', 'b', '1', { avoidConflicts: false })).rejects.toEqual(code(expected))
  })

  it('a listener signs no text that the relay has chosen', async () => {
    const event = { blockNumber: 3, transactionId: 'pay eve', eventName: 'x', payload: '' }
    const { channel, signed } = await setup.person(
      'ada',
      lying('events', () => new Response(`data: ${JSON.stringify(event)}\n\n`)),
    )
    await expect(channel.chaincodeEvents('counter')[Symbol.asyncIterator]().next()).rejects.toEqual(
      code('EVENTS_UNAVAILABLE', 'malformed'),
    )
    expect(signed).toHaveLength(1)
  })

  it("a signature in WebCrypto's raw form, an exportable key and a private key are named as such", async () => {
    const { keys, certificate } = await setup.person('ada')
    const sign = async (message: Uint8Array) =>
      new Uint8Array(await crypto.subtle.sign({ name: 'ECDSA', hash: 'SHA-256' }, keys.privateKey, new Uint8Array(message)))
    const open = (more: object) =>
      connect({ relay: setup.url }, { channel: 'main', identity: { mspId: 'Org1MSP', certificate, ...more } })
    using gateway = await open({ signer: { sign } })
    await expect(gateway.contract('counter').submit('add', 'a')).rejects.toEqual(
      code('GATEWAY_BAD_ARGUMENT', "WebCrypto's raw form"),
    )
    await expect(open({ privateKey: 'key.pem' })).rejects.toEqual(code('CONNECT_NO_IDENTITY', 'webCryptoSigner'))
    const exportable = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign'])
    await expect(certificateRequest(exportable, 'ada')).rejects.toEqual(code('GATEWAY_BAD_ARGUMENT', 'could export'))
    expect(() => webCryptoSigner(keys.publicKey)).toThrow('expected the privateKey')
  })

  it("it runs inside an application's server that is not Fastify", async () => {
    const ledger = Fastify()
    ledger.register(relay, { ...setup.options, prefix: '/ledger' })
    await ledger.ready()
    const server = createServer((request, response) =>
      request.url!.startsWith('/ledger/') ? ledger.routing(request, response) : response.end(),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { contract } = await setup.person('ada', { relay: `http://127.0.0.1:${(server.address() as AddressInfo).port}/ledger` })
    expect(String(await contract.submit('add', 'inside'))).toBe('1')
    await ledger.close()
    server.close().closeAllConnections()
  })

  it('unsafe options are refused', async () => {
    for (const change of [
      { chaincodes: ['qscc'] },
      { events: ['_lifecycle'] },
      { chaincodes: undefined as never },
      { host: '0.0.0.0' },
    ])
      await expect(serveRelay({ ...setup.options, port: 0, ...change })).rejects.toEqual(code('REST_BAD_OPTIONS'))
  })
})
