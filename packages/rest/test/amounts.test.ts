import { defineContract } from '@heddle/contract'
import { restApi } from '@heddle/rest'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import Fastify from 'fastify'
import { afterAll, expect, it } from 'vitest'
import * as z from 'zod'

const BIG = '1208925819614629174706177'
const Payment = z.object({ amount: z.bigint(), rate: z.number() })
const typed = defineContract({
  name: 'typed',
  functions: {
    echo: { readOnly: true, args: Payment, returns: Payment, run: (_, payment) => payment },
    add: {
      args: z.bigint(),
      transient: { more: z.bigint() },
      returns: z.bigint(),
      run: (ctx, some) => some + ctx.transient.more,
    },
  },
})
const untyped = defineChaincode({ echo: (_, text) => text })
const network = await createNetwork({
  organizations: ['Org1'],
  chaincodes: { typed: { chaincode: typed }, untyped: { chaincode: untyped } },
})
const identity = network.organization('Org1').identity('client')
const app = Fastify()
app.post('/own', async ({ body }) => typeof (body as unknown[])[0])
await app.register(restApi, { peer: network.peer('peer0.org1').host, identify: () => identity })
afterAll(async () => {
  await app.close()
  await network.stop()
})

const CHAINCODES = '/channels/main/chaincodes'
const send = (url: string, body: string) =>
  app.inject({ method: 'POST', url, headers: { 'content-type': 'application/json' }, body })
const post = async (path: string, body: string) => (await send(`${CHAINCODES}/${path}`, body)).json()

it.each([BIG, `"${BIG}"`, '1000000000000000000000', '-5'])(
  'passes %s to a typed contract as a bigint, and returns digits',
  async (sent) => {
    const digits = sent.replaceAll('"', '')
    const echoed = await post('typed/evaluate/echo', `{"args":[{"amount":${sent},"rate":1e3}]}`)
    expect(echoed.result.json).toEqual({ amount: digits, rate: 1000 })
    const added = await post('typed/submit/add', `{"args":[${sent}],"transient":{"more":${sent}}}`)
    expect(added.result.json).toBe(String(2n * BigInt(digits)))
  },
)

it.each(['9007199254740993', '1.123456789012345678', '1e999', '1e-999'])('refuses %s, which would be rounded', async (sent) => {
  const detail = expect.stringContaining('would be rounded')
  expect(await post('typed/evaluate/echo', `{"args":[{"amount":1,"rate":${sent}}]}`)).toMatchObject({ status: 422, detail })
  for (const body of [`{"args":[${sent}]}`, `\ufeff{"transient":{"a":{"b":[${sent}]}}}`])
    expect(await post('untyped/submit/echo', body)).toMatchObject({
      status: 400,
      detail: expect.stringContaining('send it as a string'),
    })
  expect((await post('untyped/evaluate/echo', `{"args":["${sent}"]}`)).result).toEqual({ size: sent.length, text: sent })
})

it('passes on what encoders print for a double', async () => {
  const { result } = await post('untyped/evaluate/echo', '{"args":[[0.1,1.0,1e3,1e-07,0.30000000000000004,1e+21]]}')
  expect(result.text).toBe('[0.1,1,1000,1e-7,0.30000000000000004,1e+21]')
})

it.each([
  `{"args":[${'['.repeat(50_000)}${BIG}${']'.repeat(50_000)}]}`,
  `{"args":[{"__proto__":${BIG}}]}`,
  `{"transient":${BIG}}`,
  `{"args":${BIG}}`,
  `{"args":[${BIG}`,
  BIG,
])('refuses a malformed body with a long number (%#)', async (body) => {
  expect(await post('typed/evaluate/echo', body)).toMatchObject({ status: 400, code: 'REST_BAD_REQUEST' })
})

it("leaves the application's own routes their parser", async () => {
  expect((await send('/own', `[${BIG}]`)).body).toBe('number')
})

it('documents a bigint as it is sent and returned', async () => {
  const { paths } = (await app.inject('/openapi.json')).json()
  const schemasOf = (path: string) => {
    const { requestBody, responses } = paths[`${CHAINCODES}/typed/${path}`].post
    const [request, response] = [requestBody, responses[200]].map(({ content }) => content['application/json'].schema.properties)
    return [request.args.prefixItems[0], response.result.properties.json]
  }
  const [sent, returned] = [['string', 'integer'], 'string'].map((type) => ({ type, format: 'bigint', pattern: '^-?[0-9]+$' }))
  expect(schemasOf('submit/add')).toMatchObject([sent, returned])
  expect(schemasOf('evaluate/echo')).toMatchObject(
    [sent, returned].map((amount) => ({ properties: { amount, rate: { type: 'number' } } })),
  )
})
