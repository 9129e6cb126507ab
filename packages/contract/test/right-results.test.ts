// What a contract does must take effect, and what it reads must be whole, or else the call fails.
import { contractReference, defineContract, type Stub } from '@heddle/contract'
import { createNetwork, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import * as z from 'zod'
import { collect } from '../src/invocation/stub.ts'
import { unaided } from './settlement.fixture.ts'

const Row = z.object({ id: z.string(), n: z.int().default(0) })
const FAR = new Date('2100-01-01T00:00:00.000Z')
const OWN = '_implicit_org_Org1MSP'
let body: (ctx: any) => unknown
const run = { returns: z.any(), run: (ctx: unknown) => body(ctx) }
const probe = defineContract({
  name: 'probe',
  uses: { callee: contractReference('callee') },
  tables: {
    rows: { key: ['id'], value: Row },
    ranks: { key: ['id'], value: Row, indexes: { byN: { fields: ['n'] } } },
    secrets: { key: ['id'], value: Row, collection: OWN },
  },
  events: { seen: z.int() },
  functions: { write: run, read: { ...run, readOnly: true } },
})
const callee = defineContract({
  name: 'callee',
  tables: { rows: { key: ['id'], value: Row } },
  errors: { No: z.object({}) },
  functions: {
    past: { readOnly: true, run: async (ctx) => void (await ctx.tables.rows.history({ id: 'a' })) },
    until: {
      args: z.object({ time: z.int(), isRefused: z.boolean().optional() }),
      run(ctx, { time, isRefused }) {
        ctx.setDeadline(new Date(time))
        if (isRefused) throw ctx.errors.No({})
      },
    },
  },
})
const proxy = async (stub: Stub) => void (await stub.invokeChaincode('callee', stub.getStringArgs(), ''))
const key = (ctx: any, table = 'rows') => ctx.stub.createCompositeKey(table, ['a'])
const query = (ctx: any) => collect(ctx.stub.getQueryResult('{"selector":{"n":1}}'))

describe.each([
  ["Heddle's peer", (contract: typeof probe | typeof callee): any => contract],
  ["a peer like Fabric's", unaided],
])('on %s', (_, wrap) => {
  let network: Network
  const propose = (action: typeof body, name = 'write') => {
    body = action
    return network.gateway('Org1').contract('probe').newProposal(name)
  }
  const endorse = (action: typeof body) => propose(action).endorse()
  beforeAll(async () => {
    const indexes = [{ name: 'byN', fields: ['n'] }]
    const chaincodes = {
      probe: { chaincode: wrap(probe), indexes },
      callee: { chaincode: wrap(callee) },
      proxy: { chaincode: proxy },
    }
    network = await createNetwork({ organizations: ['Org1'], chaincodes })
    const seed = await endorse(({ tables }) =>
      Promise.all([tables.rows.put({ id: 'a' }), tables.secrets.put({ id: 'a', n: 7 })]).then(() => {}),
    )
    await (await seed.submit()).getStatus()
  })
  afterAll(() => network?.stop())

  const put = (ctx: any) => ctx.tables.rows.put({ id: 'a', n: 1 })
  const purge = (ctx: any) => ctx.tables.secrets.purge({ id: 'a' })
  const putRaw = (ctx: any) => ctx.stub.putState(key(ctx), '{"id":"a","n":2}')
  it.each<[string, (typeof body)[], string]>([
    ['a write after a rich query', [query, put], 'cannot use a rich query'],
    ['a rich query after a write', [putRaw, query], 'cannot use a rich query'],
    [
      'an event after a history',
      [(ctx) => ctx.tables.rows.history({ id: 'a' }), (ctx) => ctx.emit.seen(1)],
      'the history of table rows',
    ],
    ["a write after the stub's history", [(ctx) => ctx.stub.getHistoryForKey('k'), put], 'the history of a key'],
    ["a write after a callee's history", [(ctx) => ctx.contracts.callee.past(), put], 'the history of table rows'],
    ['the policy of an absent record', [(ctx) => ctx.tables.rows.setEndorsers({ id: 'b' }, ['Org1MSP'])], '[NotFound]'],
    [
      'the policy of an absent private record',
      [(ctx) => ctx.tables.secrets.setEndorsers({ id: 'b' }, ['Org1MSP'])],
      '[NotFound]',
    ],
    [
      'the policy of a deleted record',
      [(ctx) => ctx.tables.rows.delete({ id: 'a' }), (ctx) => ctx.tables.rows.setEndorsers({ id: 'a' }, [])],
      '[NotFound]',
    ],
    ['the policy of an absent key', [(ctx) => ctx.stub.setStateValidationParameter('k', Buffer.alloc(0))], 'has no effect'],
    [
      'the policy of a deleted key',
      [(ctx) => ctx.stub.deleteState(key(ctx)), (ctx) => ctx.stub.setStateValidationParameter(key(ctx), Buffer.alloc(0))],
      'has no effect',
    ],
    ['a write after a purge', [purge, purge, (ctx) => ctx.tables.secrets.put({ id: 'a' })], 'would cancel the purge'],
    [
      "the stub's deletion after its purge",
      [(ctx) => ctx.stub.purgePrivateData(OWN, 'k'), (ctx) => ctx.stub.deletePrivateData(OWN, 'k')],
      'would cancel the purge',
    ],
    ["a table's read of the stub's write", [putRaw, (ctx) => ctx.tables.rows.get({ id: 'a' })], 'use only one of them'],
    ["a table's list over the stub's write", [putRaw, (ctx) => ctx.tables.rows.list()], 'use only one of them'],
    ["the stub's read of a table's write", [put, (ctx) => ctx.stub.getState(key(ctx))], 'use only one of them'],
    [
      "the stub's range over a table's write",
      [put, (ctx) => ctx.stub.getStateByPartialCompositeKey('rows', [])],
      'use only one of them',
    ],
    [
      'a write behind an index',
      [(ctx) => ctx.stub.putState(key(ctx, 'ranks'), '{"id":"a","n":2}')],
      'would not update the indexes',
    ],
    ['two kinds of events', [(ctx) => ctx.stub.setEvent('e', Buffer.from('1')), (ctx) => ctx.emit.seen(1)], 'would replace'],
    [
      'a deadline that has passed',
      [(ctx) => ctx.setDeadline(new Date(ctx.time.getTime() - 1))],
      'the deadline of this call has passed',
    ],
    ['a deadline that is no date', [(ctx) => ctx.setDeadline(FAR.getTime())], 'needs a valid Date'],
  ])('refuses %s, even if the contract dismisses the error', async (_, steps, message) => {
    const refused = endorse(async (ctx) => {
      for (const step of steps) await (async () => step(ctx))().catch(ctx.dismiss)
    })
    await expect(refused).rejects.toThrow(message)
  })

  it('refuses a write through the stub in a read-only function', async () => {
    await expect(propose(putRaw, 'read').evaluate()).rejects.toThrow('a read-only function cannot write')
  })

  it('sets the policy of a record that exists, or that the call writes afterward', async () => {
    const transaction = await endorse(async ({ tables: { rows, secrets } }) => {
      for (const table of [rows, secrets]) for (const id of ['a', 'c']) await table.setEndorsers({ id }, ['Org1MSP'])
      for (const table of [rows, secrets]) await table.put({ id: 'c', n: table === rows ? 1 : 2 })
    })
    expect((await (await transaction.submit()).getStatus()).successful).toBe(true)
  })

  it('endorses the earliest deadline of the calls that were not refused', async () => {
    const transaction = await endorse(async (ctx) => {
      ctx.setDeadline(FAR)
      await ctx.contracts.callee.until({ time: FAR.getTime() - 1 })
      await ctx.contracts.callee.until({ time: FAR.getTime() - 2, isRefused: true }).catch(ctx.dismiss)
    })
    expect(Buffer.from(transaction.getBytes()).includes('order by 2099-12-31T23:59:59.999Z')).toBe(true)
    const untyped = network
      .gateway('Org1')
      .contract('proxy')
      .newProposal('until', { arguments: [`{"time":${FAR.getTime()}}`] })
    expect(Buffer.from((await untyped.endorse()).getBytes()).includes(`order by ${FAR.toISOString()}`)).toBe(wrap !== unaided)
  })

  it('refuses the history of a peer that has joined by a snapshot, unless a part is enough', async () => {
    const first = network.peer('peer0.org1')
    await network.organization('Org1').addPeer('peer1.org1', { snapshot: await first.snapshots('main').create() })
    await first.stop()
    const history = (options?: object) => propose((ctx) => ctx.tables.rows.history({ id: 'a' }, options), 'read').evaluate()
    await expect(history()).rejects.toThrow('[IncompleteHistory]')
    expect(String(await history({ acceptPartial: true }))).toBe('[]')
  })
})

it("fails a list that Fabric's peer may have cut", async () => {
  body = (ctx) => ctx.tables.rows.list().then(({ length }: unknown[]) => length)
  const withRows = (count: number) => (stub: Stub) =>
    unaided(probe)(
      Object.assign(Object.create(stub), {
        async *getStateByPartialCompositeKey() {
          for (let i = 0; i < count; i++) yield { key: `\0rows\0${i}\0`, value: Buffer.from(`{"id":"${i}"}`) }
        },
      }),
    )
  const chaincodes = { cut: { chaincode: withRows(10_000) }, whole: { chaincode: withRows(10_001) } }
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes })
  await expect(network.gateway('Org1').contract('cut').evaluate('read')).rejects.toThrow(
    'may have cut a query after 10000 results',
  )
  expect(String(await network.gateway('Org1').contract('whole').evaluate('read'))).toBe('10001')
})
