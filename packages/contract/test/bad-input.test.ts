import { inspect } from 'node:util'
import { type Context, contractReference, defineContract } from '@heddle/contract'
import { createNetwork, KeyEndorsementPolicy } from '@heddle/sdk'
import { toJsonSchema } from '@valibot/to-json-schema'
import * as v from 'valibot'
import { afterAll, expect, it } from 'vitest'
import * as z from 'zod'
import { endorsementPolicy } from '../src/tables/endorsement-policy.ts'
import custody, { collections } from './custody.fixture.ts'

const Row = z.object({ id: z.string(), n: z.number() })
const model = {
  tables: {
    rows: { key: ['id'], value: Row },
    slow: { key: ['id'], value: Row.refine(async ({ n }) => n > 0) },
    doubled: { key: ['id'], value: Row.transform((row) => ({ ...row, n: row.n * 2 })) },
    secrets: { key: ['id'], value: v.object({ id: v.string(), n: v.number() }), collection: 'deals' },
  },
  events: { added: Row },
  errors: { Bad: Row },
} as const
let body: (ctx: Context<typeof model>) => unknown
const scripted = defineContract({
  name: 'scripted',
  ...model,
  functions: {
    write: { args: z.unknown(), returns: z.unknown(), run: (ctx) => body(ctx) },
    read: { readOnly: true, returns: z.unknown(), run: (ctx) => body(ctx as never) },
  },
})
const network = await createNetwork({
  organizations: ['Farm', 'Mill'],
  chaincodes: {
    custody: { chaincode: custody, collections },
    scripted: { chaincode: scripted, collections },
    raw: { chaincode: () => 'text' },
  },
})
afterAll(() => network.stop())
const gateway = network.gateway('Farm')
const client = gateway.contract(custody)
const run = (script: typeof body, args?: unknown) => {
  body = script
  return gateway.contract(scripted).submit.write(args)
}
const failure = (call: Promise<unknown>) =>
  call.then(
    () => expect.unreachable(),
    (error) => error,
  )

it.each([
  ['UnknownFunction', ['constructor']],
  ['InvalidArguments', ['custody:register']],
  ['InvalidArguments', ['register', '{']],
  ['InvalidArguments', ['register', '{"farm":"a","kilos":[]}', '1']],
  ['InvalidArguments', ['register', JSON.stringify({ farm: 'a', kilos: Array(5000).fill('x') })]],
  ['InvalidArguments', ['prices', '{}']],
  ['InvalidTransient', ['offer', '{"farm":"a","number":1,"deal":"d"}']],
] as const)('refuses a raw call with a short %s (%#)', async (name, [fn, ...args]) => {
  const error = await failure(client.raw.submit(fn, ...args))
  expect(client.isError(error, name)).toBe(true)
  expect(error.message.length).toBeLessThan(1000)
})

it.each([
  ['{"cents":"SECRET"}', ['price', 'cents']],
  ['{"cents":1,"SECRET":1}', ['price', '*']],
  ['{"cents":1,"rebates":{"SECRET":""}}', ['price', 'rebates', '*']],
  ['SECRET', ['price']],
])('reveals nothing of the transient value %s', async (price, path) => {
  const error = await failure(client.raw.submit('offer', '{"farm":"a","number":1,"deal":"d"}', { transient: { price } }))
  expect(client.isError(error, 'InvalidTransient') && error.reason.data.issues[0]!.path).toEqual(path)
  expect(inspect(error, { depth: null })).not.toContain('SECRET')
})

it('names the public key of a record that no longer matches, but nothing private', async () => {
  await run(async ({ stub }) => {
    await stub.putState('\0rows\0old\0', Buffer.from('{"id":"old"}'))
    await stub.putPrivateData('deals', '\0secrets\0old\0', Buffer.from('{"id":"old","n":"SECRET"}'))
  })
  for (const table of ['rows', 'secrets'] as const) {
    const error = await failure(run((ctx) => ctx.tables[table].get({ id: 'old' })))
    expect(error.reason).toMatchObject({ name: 'InvalidRecord', data: { table, key: ['old'], issues: [{ path: ['n'] }] } })
    expect(inspect(error, { depth: null })).not.toContain('SECRET')
  }
  const { reason } = await failure(run((ctx) => ctx.tables.secrets.list(), 'old'))
  expect(reason.data).toEqual({ table: 'secrets', key: ['*'], issues: expect.anything() })
})

it.each<[string, typeof body, unknown[]]>([
  ['a write that is not awaited', (ctx) => void ctx.tables.rows.put({ id: 'a', n: Number.NaN }), ['n']],
  ['an asynchronous schema', (ctx) => void ctx.tables.slow.put({ id: 'a', n: 0 }), []],
  ['a schema that would change stored records', (ctx) => ctx.tables.doubled.put({ id: 'a', n: 1 }), []],
  ['an event', (ctx) => ctx.emit.added({ id: 'a' } as never), ['n']],
  ['an error', (ctx) => Promise.reject(ctx.errors.Bad({ id: 'a' } as never)), ['n']],
  ['a result that is not JSON', (ctx) => [ctx.time], [0]],
])('refuses invalid output: %s', async (_, script, path) => {
  expect((await failure(run(script))).reason).toMatchObject({ name: 'InvalidOutput', data: { issues: [{ path }] } })
})

it('applies concurrent operations in the order of the calls', async () => {
  const row = { id: 'twice', n: 1 }
  const twice = run(({ tables }) => Promise.all([tables.rows.insert(row), tables.rows.insert(row)]))
  await expect(twice).rejects.toMatchObject({ reason: { name: 'AlreadyExists' } })
  const read = await run(({ tables }) => {
    void tables.slow.put(row)
    return tables.slow.get(row)
  })
  expect(read).toEqual(row)
})

it('refuses a write in a query, an undefined prefix, and a page outside its prefix', async () => {
  body = (ctx) => ctx.tables.rows.put({ id: 'a', n: 1 })
  await expect(gateway.contract(scripted).evaluate.read()).rejects.toThrow('a read-only function cannot write')
  await expect(run((ctx) => ctx.tables.rows.list({ id: undefined as never }))).rejects.toThrow('[InvalidKey]')
  await expect(client.evaluate.page({ farm: 'b', from: { farm: 'a', number: 1 } })).rejects.toThrow('[InvalidPageToken]')
})

it('does not take the text of another error for a declared one', async () => {
  expect(client.isError(await failure(run(() => Promise.reject(new Error('[Bad] {}')))))).toBe(false)
})

it('does not let a shortened message become a declared error', async () => {
  expect((await failure(run(() => Promise.reject(new Error('[Bad] {} rest'))))).message).toContain('Error: [Bad]')
})

it('hides a public key that may derive from private data', async () => {
  const keyAfter = async (first: typeof body) =>
    (await failure(run(async (ctx) => [await first(ctx), await ctx.tables.rows.require({ id: 'x' })], 'x'))).reason.data.key
  expect(await keyAfter(() => {})).toEqual(['x'])
  expect(await keyAfter((ctx) => ctx.tables.secrets.get({ id: 'none' }))).toEqual(['*'])
  expect(await keyAfter((ctx) => ctx.stub)).toEqual(['*'])
})

it('limits the number of values in an argument, but not the length of a text', async () => {
  await expect(run(() => {}, Array(50_001).fill(0))).rejects.toThrow('more than 50000 values')
  await run(() => {}, '",'.repeat(120_000))
})

it('refuses in the client what JSON would change, and a result that is not JSON', async () => {
  const refusal = { code: 'GATEWAY_BAD_ARGUMENT', message: expect.stringContaining('args.kilos.0') }
  await expect(client.submit.register({ farm: 'a', kilos: [Number.NaN] })).rejects.toMatchObject(refusal)
  const other = gateway.contract(contractReference<typeof custody, 'raw'>('raw'))
  await expect(other.evaluate.prices()).rejects.toMatchObject({ code: 'GATEWAY_BAD_RESULT' })
})

it.each([
  [{ tables: { a: { key: ['id'], value: Row, colection: 'deals' } } }, 'unknown key colection'],
  [{ tables: { a: { key: ['id'], value: Row, collection: undefined } } }, 'must be the name of a collection'],
  [{ functions: { a: { args: { id: z.string() }, run() {} } } }, 'must be a Standard Schema'],
  [{ tables: { a: { key: ['id'], value: Row, collection: 'deals', indexes: { n: { fields: ['n'] } } } } }, 'cannot have indexes'],
  [{ tables: { a: { key: ['id'], value: Row, indexes: { n: { fields: ['n'], uniqe: true } } } } }, 'unknown key uniqe'],
  [{ tables: { a: { key: ['id'], value: Row, indexes: { n: { fields: [] } } } } }, 'indexes.n.fields must be'],
  [{ tables: { a: { key: ['id'], value: Row, indexes: { n: { fields: ['n'], order: { id: 'desc' } } } } } }, 'order.id must be'],
  [{ tables: { a: { key: ['id'], value: Row, upgrades: [{}] } } }, 'must be a list of functions'],
  [{ counters: ['a.b'] }, 'needs a name of letters'],
  [{ errors: { NotFound: Row } }, 'is built in'],
  [{ events: { 'heddle.events': Row } }, 'needs a name of letters'],
])('refuses a bad definition (%#)', (part, message) => {
  expect(() => defineContract({ name: 'a', functions: {}, ...part } as never)).toThrow(message)
})

it("describes Valibot's schemas with its converter", async () => {
  const contract = defineContract({ name: 'a', toJsonSchema, functions: { f: { args: v.object({ id: v.string() }), run() {} } } })
  const metadata = await contract.invoke({ getStringArgs: () => ['org.hyperledger.fabric:GetMetadata'] } as never)
  expect(JSON.parse(String(metadata.payload)).contracts.a.transactions[0].parameters[0].schema.required).toEqual(['id'])
})

it.each([1, 2, 200])('encodes a policy of %i organizations as the stub does', (count) => {
  const mspIds = Array.from({ length: count }, (_, i) => `Org${i}MSP`)
  const expected = new KeyEndorsementPolicy()
  expected.addOrgs('PEER', ...mspIds)
  expect(endorsementPolicy(mspIds)).toEqual(Buffer.from(expected.getPolicy()))
})

it('refuses a declared error that gRPC would cut', async () => {
  const error = await failure(run((ctx) => Promise.reject(ctx.errors.Bad({ id: 'é'.repeat(4200), n: 1 }))))
  expect(error.reason).toMatchObject({ name: 'InvalidOutput', data: { of: 'error Bad' } })
})
