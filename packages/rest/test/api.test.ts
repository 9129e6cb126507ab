import { createNetwork, type Network } from '@heddle/sdk'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { call, definition, hooks, type Request, send, tokenOf } from './network.fixture.ts'

const COUNTER = '/channels/main/chaincodes/counter'
/** `JSON.parse` accepts it, and `JSON.stringify` overflows the stack. */
const DEEP = `${'['.repeat(50_000)}${']'.repeat(50_000)}`

let network: Network
beforeAll(async () => {
  network = await createNetwork(definition())
})
afterAll(() => network.stop())
afterEach(() => {
  hooks.afterRead = undefined
})

const url = (path: string) => `${network.peer('peer0.org1').status().services[0]!.details.url}${path}`
const api = (path: string, request?: Request) => call(url(path), request)
const submit = (name: string, args: unknown[], request?: Request) =>
  api(`${COUNTER}/submit/${name}`, { body: { args }, ...request })
const keyed = (key: string, as = 'client'): Request => ({ as, headers: { 'idempotency-key': key } })
const stored = async (key: string) => (await api(`${COUNTER}/evaluate/get`, { body: { args: [key] } })).body.result.text

/** Makes the next `add` lose against another transaction, which commits after both endorsers have read the key. */
function interfere(key: string): void {
  hooks.afterRead = async (stub) => {
    // Org2 is outside the chaincode's collection, so its peer endorses last.
    if (stub.getMspID() !== 'Org2MSP') return
    hooks.afterRead = undefined
    await network.gateway('Org2').contract('counter').submit('put', key, '100')
  }
}

describe('calls', () => {
  it('commit a transaction and report its block', async () => {
    const { status, body } = await submit('add', ['a', 5])
    expect([status, body.result]).toEqual([200, { size: 1, text: '5', json: 5 }])
    expect((await api(`/channels/main/blocks/${body.blockNumber}`)).body.page).toMatchObject([
      { transactionId: body.transactionId },
    ])
  })

  it('answer 202 without waiting, and give the status later', async () => {
    const { status, body } = await api(`${COUNTER}/submit/add?wait=false`, { body: { args: ['later'] } })
    expect(status).toBe(202)
    expect((await api(`/channels/main/transactions/${body.transactionId}/status`)).body).toMatchObject({ status: 'VALID' })
    expect((await api(`/channels/main/transactions/${'0'.repeat(64)}/status?wait=false`)).status).toBe(404)
  })

  it('pass objects as JSON, and bytes as base64', async () => {
    const echo = async (body: object) => (await api(`${COUNTER}/evaluate/echo`, { body })).body.result
    expect(await echo({ args: [{ a: [1] }] })).toMatchObject({ text: '{"a":[1]}', json: { a: [1] } })
    expect(await echo({ args: ['/wA='], encoding: 'base64' })).toEqual({ size: 2, base64: '/wA=' })
  })

  it.each([
    ['very deep', DEEP],
    ['very many objects of', `[${new Array(100_000).fill('{}')}]`],
    ['inexact', '{"balance":12345678901234567891}'],
  ])('give %s JSON only as text', async (_what, text) => {
    const { status, body } = await submit('echo', [text])
    expect([status, body.result]).toEqual([200, { size: text.length, text }])
  })

  it('are not documented if the metadata is very deep, which leaves the rest of the document intact', async () => {
    const functions = async (schema: string) => {
      hooks.metadata = `{"contracts":{"c":{"transactions":[{"name":"f","parameters":[{"name":"a","schema":${schema}}]}]}}}`
      expect((await api('/openapi.json')).status).toBe(200)
      return (await api(`${COUNTER}/functions`)).body
    }
    onTestFinished(() => {
      hooks.metadata = undefined
    })
    expect(await functions('{"maximum":18446744073709551615}')).toHaveLength(1)
    expect(await functions(DEEP)).toEqual([])
  })

  it('are documented with their transient keys', async () => {
    const transient = [
      { name: 'terms', required: true, schema: { type: 'object', properties: { next: { $ref: '#' } } } },
      { name: 'salt', schema: { type: 'string' } },
      { name: '__proto__', required: 'yes', schema: null },
    ]
    hooks.metadata = JSON.stringify({
      contracts: { c: { transactions: [{ name: 'f', description: 'Offers.', 'x-transient': transient }] } },
    })
    onTestFinished(() => {
      hooks.metadata = undefined
    })
    const { description, requestBody } = (await api('/openapi.json')).body.paths[`${COUNTER}/submit/f`].post
    const { required, properties } = requestBody.content['application/json'].schema
    expect([description, required, properties.transient.required]).toEqual(['Offers.', ['transient'], ['terms']])
    expect(Object.entries(properties.transient.properties)).toEqual([
      ['terms', { type: 'object', properties: { next: {} } }],
      ['salt', expect.objectContaining({ contentMediaType: 'application/json', contentSchema: { type: 'string' } })],
      ['__proto__', expect.objectContaining({ contentSchema: {} })],
    ])
  })

  it('are documented with their results, and with the arguments that they require', async () => {
    const transactions = [true, false].map((required) => ({
      name: `${required}`,
      parameters: [{ name: 'args', required }],
      returns: { type: 'integer' },
    }))
    hooks.metadata = JSON.stringify({ contracts: { c: { 'x-encoding': 'json', transactions } } })
    onTestFinished(() => {
      hooks.metadata = undefined
    })
    const { paths } = (await api('/openapi.json')).body
    const posts = transactions.map(({ name }) => paths[`${COUNTER}/submit/${name}`].post)
    expect(posts.map(({ requestBody }) => requestBody.content['application/json'].schema.required)).toEqual([['args'], []])
    expect(posts[0].responses[200].content['application/json'].schema.properties.result.properties.json.type).toBe('integer')
  })

  it('name an unknown field, and the known ones', async () => {
    const { body } = await api(`${COUNTER}/submit/add`, { body: { transiant: {} } })
    expect(body.detail).toMatch(/"transiant".* transient/)
  })

  it("report the chaincode's refusal as a problem with a code and a duty", async () => {
    const { status, headers, body } = await submit('fail', [])
    expect([status, headers.get('content-type')]).toEqual([422, 'application/problem+json; charset=utf-8'])
    expect(body).toMatchObject({
      code: 'ENDORSE_REFUSED',
      duty: 'fix-input',
      detail: expect.stringContaining('against the rules'),
      details: [{ mspId: 'Org1MSP' }],
    })
  })

  it('tell a chaincode that fails from one that refuses', async () => {
    const chaincode = { invoke: () => 42 as never }
    await using broken = await createNetwork({ ...definition(), chaincodes: { counter: { chaincode } } })
    for (const kind of ['submit', 'evaluate']) {
      const { url } = broken.peer('peer0.org1').status().services[0]!.details
      const { status, body } = await call(`${url}${COUNTER}/${kind}/get`, { body: {} })
      expect([status, body.details[0].code]).toEqual([502, 'CHAINCODE_BAD_RESPONSE'])
      expect((await api(`${COUNTER}/${kind}/fail`, { body: {} })).status).toBe(422)
    }
  })

  it('report a conflict with its winner, and explain it later', async () => {
    interfere('contended')
    const { status, body } = await api(`${COUNTER}/submit/add`, { body: { args: ['contended'], avoidConflicts: false } })
    expect([status, body.code, body.duty]).toEqual([409, 'TRANSACTION_CONFLICT', 'retry'])
    const { failure } = (await api(`/channels/main/transactions/${body.transactionId}`)).body
    expect(failure.conflict).toMatchObject({
      key: 'contended',
      read: null,
      winner: { transactionId: body.conflict.transactionId },
    })
  })

  it.each<[string, string, unknown, number, string]>([
    ['an unknown channel', '/channels/other/chaincodes/counter/evaluate/get', {}, 404, 'GATEWAY_UNKNOWN_CHANNEL'],
    ['an unknown chaincode', '/channels/main/chaincodes/other/submit/get', {}, 404, 'ENDORSE_REFUSED'],
    ['an unknown route', '/nothing', undefined, 404, 'REST_NOT_FOUND'],
    ['a misspelled field', `${COUNTER}/submit/add`, { transiant: {} }, 400, 'REST_BAD_REQUEST'],
    ['a number that JSON rounds', `${COUNTER}/submit/add`, { args: ['a', 2 ** 60] }, 400, 'REST_BAD_REQUEST'],
    ['arguments that are not a list', `${COUNTER}/submit/add`, { args: null }, 400, 'REST_BAD_REQUEST'],
    [
      'a very deep argument',
      `${COUNTER}/submit/add`,
      { args: [JSON.parse(DEEP.slice(49_800, -49_800))] },
      400,
      'REST_BAD_REQUEST',
    ],
    ['bad base64', `${COUNTER}/submit/add`, { args: ['*'], encoding: 'base64' }, 400, 'REST_BAD_REQUEST'],
    ['a malformed path', '/channels/%zz', undefined, 400, 'REST_BAD_REQUEST'],
    ['an oversized page', '/channels/main/blocks?limit=101', undefined, 400, 'REST_BAD_REQUEST'],
    ['a block beyond the height', '/channels/main/blocks/999999', undefined, 404, 'REST_NOT_FOUND'],
  ])('reject %s', async (_what, path, body, status, code) => {
    expect(await api(path, { body })).toMatchObject({ status, body: { status, code } })
  })
})

describe('an idempotency key', () => {
  it('commits once, for concurrent requests and after a restart of the peer', async () => {
    const answers = await Promise.all([1, 2, 3].map(() => submit('add', ['once'], keyed('k1'))))
    await network.peer('peer0.org1').stop()
    await network.peer('peer0.org1').start()
    answers.push(await submit('add', ['once'], keyed('k1')))
    for (const { status, body } of answers) expect([status, body]).toEqual([200, answers[0]!.body])
    expect(answers.filter(({ headers }) => headers.has('idempotent-replayed'))).toHaveLength(3)
    expect(await stored('once')).toBe('1')
  })

  it('commits once if it is repeated before the commit', async () => {
    const early = () => api(`${COUNTER}/submit/add?wait=false`, { body: { args: ['early'] }, ...keyed('k2') })
    await Promise.all([early(), early()])
    expect((await submit('add', ['early'], keyed('k2'))).body.result.text).toBe('1')
    expect(await stored('early')).toBe('1')
  })

  it('can be retried after a conflict, and then commits once', async () => {
    interfere('retried')
    expect(
      (await api(`${COUNTER}/submit/add`, { ...keyed('k3'), body: { args: ['retried'], avoidConflicts: false } })).status,
    ).toBe(409)
    for (const _ of ['retry', 'repetition']) expect((await submit('add', ['retried'], keyed('k3'))).body.result.text).toBe('101')
  })

  it('is rejected for other arguments, and is separate for each identity', async () => {
    await submit('add', ['own'], keyed('k4'))
    expect(await submit('add', ['own', 2], keyed('k4'))).toMatchObject({
      status: 422,
      body: { code: 'REST_IDEMPOTENCY_KEY_REUSED' },
    })
    expect((await submit('add', ['own'], keyed('k4', 'admin'))).body.result.text).toBe('2')
  })
})

it('shows the policies of a chaincode, with what a channel policy requires', async () => {
  expect((await api(COUNTER)).body).toMatchObject({
    endorsement: '/Channel/Application/Endorsement',
    channelPolicy: "OutOf(2, OR('Org1MSP.peer'), OR('Org2MSP.peer'))",
    collections: [{ name: 'prices', policy: "OR('Org1MSP.member')", endorsement: "OR('Org1MSP.peer')" }],
  })
  expect((await api(`${COUNTER}2`)).status).toBe(404)
})

describe('raw state', () => {
  const admin = { as: 'admin' }

  it('is listed, queried and traced by an administrator', async () => {
    for (const value of [1, 2]) await submit('put', ['doc', { value }])
    const first = (await api(`${COUNTER}/state?limit=1`, admin)).body
    const second = (await api(`${COUNTER}/state?limit=1&bookmark=${first.bookmark}`, admin)).body
    expect(first.entries[0].key < second.entries[0].key).toBe(true)
    expect((await api(`${COUNTER}/state/query`, { ...admin, body: { selector: { value: 2 } } })).body.entries).toMatchObject([
      { key: 'doc' },
    ])
    expect((await api(`${COUNTER}/state/history?key=doc`, admin)).body.changes).toMatchObject([
      { value: { text: '{"value":2}' } },
      { value: { text: '{"value":1}' } },
    ])
    const oldest = (bookmark: string) =>
      api(`${COUNTER}/state/history?key=doc&oldestFirst=true&limit=1&bookmark=${bookmark}`, admin)
    expect((await oldest((await oldest('')).body.bookmark)).body.changes).toMatchObject([{ value: { text: '{"value":2}' } }])
    expect((await oldest('x')).status).toBe(400)
  })

  it.each(['client', 'Org2/admin'])('is refused to %s', async (as) => {
    for (const path of ['state', 'state/value?key=doc', 'state/history?key=doc'])
      expect((await api(`${COUNTER}/${path}`, { as })).status).toBe(403)
    expect((await api(`${COUNTER}/state/query`, { as, body: { selector: {} } })).status).toBe(403)
  })

  it('has private values for administrators of members, and hashes for all others', async () => {
    const { transactionId } = (
      await api(`${COUNTER}/submit/quote`, { body: { args: ['tea'], transient: { price: 'secret-4.20' } } })
    ).body
    const shown = async (as: string) => JSON.stringify((await api(`/channels/main/transactions/${transactionId}`, { as })).body)
    expect(await shown('admin')).toContain('secret-4.20')
    for (const as of ['client', 'Org2/admin']) expect(await shown(as)).not.toMatch(/secret-4.20|"key":"tea"/)
    expect((await api(`${COUNTER}/state/value?key=tea&collection=prices`, admin)).body.value.text).toBe('secret-4.20')
    expect((await api(`${COUNTER}/state?collection=_implicit_org_Org2MSP`, admin)).status).toBe(403)
    expect((await api('/channels/main/chaincodes/counter$$pprices/state', admin)).status).toBe(400)
  })
})

describe('an event stream', () => {
  /** Opens a stream, and returns a function that reads its next message. */
  async function open(path: string, lastId?: string) {
    const closing = new AbortController()
    const response = await send(url(path), {
      signal: closing.signal,
      headers: lastId === undefined ? {} : { 'last-event-id': lastId },
    })
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
    let buffered = ''
    const next = async (): Promise<{ id: string; data: unknown }> => {
      const [message, id, data] = /^(?::\n\n)*id: (.*)\n(?:data: (.*)\n)?\n/.exec(buffered) ?? []
      buffered = message === undefined ? buffered + (await reader.read()).value : buffered.slice(message.length)
      return message === undefined ? next() : { id: id!, data: data && JSON.parse(data) }
    }
    return { next, [Symbol.dispose]: () => closing.abort() }
  }

  it('resumes after its last event, even if it has had none', async () => {
    using live = await open(`${COUNTER}/events`)
    const start = await live.next()
    await Promise.all(['x', 'y'].map((key) => submit('add', [key])))
    const [first, second] = [await live.next(), await live.next()]
    expect(first.data).toMatchObject({ eventName: 'added', payload: { json: { value: 1 } } })
    for (const [from, expected] of [
      [start, first],
      [first, second],
    ] as const) {
      using resumed = await open(`${COUNTER}/events`, from.id)
      await resumed.next()
      expect(await resumed.next()).toEqual(expected)
    }
  })

  it('begins with the ID of its start', async () => {
    const closing = new AbortController()
    onTestFinished(() => closing.abort())
    const { body } = await send(url(`${COUNTER}/events`), { signal: closing.signal })
    expect((await body!.pipeThrough(new TextDecoderStream()).getReader().read()).value).toMatch(/^id: \d+::::[0-9a-f]{64}\n\n/)
  })

  it('is not ended by an event with very deep JSON', async () => {
    using live = await open(`${COUNTER}/events`)
    await live.next()
    await submit('announce', [DEEP])
    expect((await live.next()).data).toHaveProperty('payload', { size: DEEP.length, text: DEEP })
  })

  it('gives blocks from a start block, and resumes with the next', async () => {
    using blocks = await open('/channels/main/events?startBlock=1')
    await blocks.next()
    const { id, data } = await blocks.next()
    using resumed = await open('/channels/main/events?startBlock=1', id)
    await resumed.next()
    expect([data, (await resumed.next()).data]).toMatchObject([{ number: 1 }, { number: 2 }])
  })

  it('is limited per identity, and frees its slot when the consumer leaves', async () => {
    const leaving = new AbortController()
    const stream = () => send(url('/channels/main/events'), { as: 'Org2/client', signal: leaving.signal })
    const statuses = (await Promise.all(Array.from({ length: 101 }, stream))).map(({ status }) => status)
    expect(statuses.filter((status) => status !== 200)).toEqual([429])
    leaving.abort()
    const probe = async () => {
      const response = await send(url('/channels/main/events'), { as: 'Org2/client' })
      await response.body!.cancel()
      return response.status
    }
    await expect.poll(probe).toBe(200)
  })
})

it.each([
  ['an unknown operator', '{"$unknown":1}'],
  ['very deep JSON', DEEP],
])('blames the caller for a rich query with %s', async (_what, condition) => {
  const headers = { authorization: `Bearer ${tokenOf('admin')}`, 'content-type': 'application/json' }
  const response = await fetch(url(`${COUNTER}/state/query`), {
    method: 'POST',
    headers,
    body: `{"selector":{"a":${condition}}}`,
  })
  expect(await response.json()).toMatchObject({ status: 400, duty: 'fix-input' })
})

it('needs a known token for every route', async () => {
  for (const authorization of ['', 'Bearer the-token-of-nobody'])
    for (const path of ['/channels', '/openapi.json', '/channels/main/events']) {
      const { status, headers } = await api(path, { headers: { authorization } })
      expect([status, headers.get('www-authenticate')]).toEqual([401, 'Bearer'])
    }
})

it("applies the channel's current ACLs", async () => {
  const resources = ['qscc/GetBlockByNumber', 'peer/Propose', 'event/Block']
  await network
    .channel('main')
    .setAcls(Object.fromEntries(resources.map((resource) => [resource, '/Channel/Application/Org1/Writers'])))
  for (const [as, status] of [
    ['client', 200],
    ['Org2/client', 403],
  ] as const) {
    expect((await api('/channels/main/blocks/0', { as })).status).toBe(status)
    expect((await submit('add', ['acl'], { as })).status).toBe(status)
  }
  expect((await api('/channels/main/events', { as: 'Org2/client' })).status).toBe(403)
})
