import { connect } from '@heddle/client'
import { contractReference, defineContract } from '@heddle/contract'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, inMemoryCheckpointer, type Network } from '@heddle/sdk'
import { expect, expectTypeOf, it, vi } from 'vitest'
import * as z from 'zod'

const [Kilos, Grams] = [z.object({ n: z.int(), kilos: z.int() }), z.object({ n: z.int(), grams: z.int() })]
const upgrades = [({ n, kilos }: z.infer<typeof Kilos>) => ({ n, grams: kilos * 1000 })]
const prices = { key: ['id'], value: z.object({ id: z.string() }), collection: 'deals' } as const

const first = defineContract({
  name: 'lots',
  tables: { lots: { key: ['n'], value: Kilos }, prices },
  counters: ['made'],
  events: { made: Kilos },
  functions: {
    make: {
      args: z.array(Kilos),
      async run(ctx, lots) {
        for (const lot of lots) {
          await ctx.tables.lots.put(lot)
          ctx.emit.made(lot)
        }
      },
    },
    scribble: {
      async run({ stub }) {
        await stub.putState(stub.createCompositeKey('lots', ['x']), Buffer.from('{"n":1}'))
        await stub.putState('note', Buffer.from('hello'))
        stub.setEvent('made', Buffer.from('not JSON'))
      },
    },
  },
})
const second = defineContract({
  name: 'lots',
  tables: { lots: { key: ['n'], value: Grams, upgrades, indexes: { byWeight: { fields: ['grams'] } } }, prices },
  counters: ['made'],
  events: { made: { value: Grams, upgrades } },
  functions: {
    replace: {
      args: z.object({ old: z.int(), lot: Grams }),
      async run(ctx, { old, lot }) {
        await ctx.tables.lots.delete({ n: old })
        await ctx.tables.lots.insert(lot)
        await ctx.tables.prices.put({ id: 'secret' })
        await ctx.counters.made.add(2, 'farm')
        ctx.emit.made(lot)
      },
    },
  },
})

function start(): Promise<Network> {
  const collections = [{ name: 'deals', policy: "OR('FarmMSP.member')", requiredPeerCount: 0 }]
  return createNetwork({ organizations: ['Farm'], chaincodes: { lots: { chaincode: first, collections } } })
}
const lots = (...numbers: number[]) => numbers.map((n) => ({ n, kilos: n }))

async function take<T>(stream: AsyncIterable<T>, count: number): Promise<T[]> {
  const items: T[] = []
  for await (const item of stream) if (items.push(item) === count) break
  return items
}

/** Returns the changes up to the end of the ledger. */
async function untilEnd<C>(
  network: Network,
  stream: AsyncIterable<{ blockNumber: number; changes: readonly C[] }>,
): Promise<C[]> {
  const all: C[] = []
  for await (const { blockNumber, changes } of stream) {
    all.push(...changes)
    if (blockNumber === network.channel('main').height - 1) break
  }
  return all
}

async function upgraded(network: Network) {
  await network.gateway('Farm').contract(first).submit.make(lots(1, 2))
  await network.channel('main').deploy('lots', { chaincode: second, version: '2' })
  const client = network.gateway('Farm').contract(second)
  await client.fillIndexes()
  await client.submit.replace({ old: 1, lot: { n: 3, grams: 7 } })
  await client.foldCounters()
  return client
}

it('gives old events in their current form, and reports newer ones to an older client or a reference', async () => {
  await using network = await start()
  const events = await take((await upgraded(network)).events({ startBlock: 0 }), 3)
  expect(events.map(({ payload }) => payload.grams)).toEqual([1000, 2000, 7])
  const gateway = network.gateway('Farm')
  const raw = await take(gateway.channel('main').chaincodeEvents('lots', { startBlock: 0 }), 2)
  expect(raw.map(({ payload }) => Buffer.from(payload).toString())).toEqual([
    '[{"name":"made","payload":{"kilos":1,"n":1}},{"name":"made","payload":{"kilos":2,"n":2}}]',
    '{"$version":2,"grams":7,"n":3}',
  ])
  for (const client of [gateway.contract(first), gateway.contract(contractReference<typeof first>('lots'))])
    await expect(take(client.events({ startBlock: 0 }), 3)).rejects.toMatchObject({
      code: 'EVENTS_UNREADABLE',
      data: { position: events[2]!.position },
    })
  const [old] = await take(gateway.contract(contractReference<typeof second>('lots')).events({ startBlock: 0 }), 1)
  expectTypeOf(old!.payload).toBeUnknown()
})

it('gives the changes of tables, counters and private keys, and none of indexes or maintenance', async () => {
  await using network = await start()
  const changes = await untilEnd(network, (await upgraded(network)).changes({ startBlock: 0 }))
  expect(changes.map(({ blockNumber, transactionId, position, time, caller, ...change }) => change)).toEqual([
    { kind: 'record', table: 'lots', key: { n: 1 }, value: { n: 1, grams: 1000 } },
    { kind: 'record', table: 'lots', key: { n: 2 }, value: { n: 2, grams: 2000 } },
    { kind: 'counter', counter: 'made', id: 'farm', amount: 2 },
    { kind: 'record', table: 'lots', key: { n: 1 }, value: undefined },
    { kind: 'record', table: 'lots', key: { n: 3 }, value: { n: 3, grams: 7 } },
    { kind: 'private', collection: 'deals', keyHash: expect.stringMatching(/^[0-9a-f]{64}$/), isDelete: false },
  ])
  const change = changes[0]!
  expect(change).toMatchObject({ caller: { mspId: 'FarmMSP', id: expect.stringContaining('CN=') }, time: expect.any(Date) })
  if (change.table === 'lots') expectTypeOf(change.value).toEqualTypeOf<z.infer<typeof Grams> | undefined>()
})

it('resumes exactly after each position, also within a block and a transaction, and leaves out invalid transactions', async () => {
  await using network = await start()
  await network.channel('main').setBatchTimeout(200)
  const client = network.gateway('Farm').contract(first)
  const endorsed = await Promise.all([lots(1, 2), lots(3), lots(4, 5, 6)].map((each) => client.newProposal.make(each).endorse()))
  // The repeated transaction is invalid.
  for (const commit of await Promise.all([...endorsed, endorsed[0]!].map((each) => each.submit()))) await commit.getStatus()
  await client.submit.make(lots(7))
  const events = await take(client.events({ startBlock: 0 }), 7)
  const changes = await untilEnd(network, client.changes({ startBlock: 0 }))
  expect([events, changes].map((all) => new Set(all.map(({ position }) => position)).size)).toEqual([7, 7])
  for (let i = 0; i < 6; i++) {
    expect(await take(client.events({ after: events[i]!.position }), 6 - i)).toEqual(events.slice(i + 1))
    const rest = await untilEnd(network, client.changes({ after: changes[i]!.position }))
    expect(rest.map(({ position }) => position)).toEqual(changes.slice(i + 1).map(({ position }) => position))
  }
})

it('reports what does not fit with its position, and lets the application skip it', async () => {
  await using network = await start()
  const client = network.gateway('Farm').contract(first)
  await client.submit.scribble()
  await client.submit.make(lots(1))
  const { data } = await take(client.events({ startBlock: 0 }), 1).catch((error) => error)
  expect(await take(client.events({ after: data.position }), 1)).toMatchObject([{ payload: { n: 1 } }])
  const error = await untilEnd(network, client.changes({ startBlock: 0 })).catch((thrown) => thrown)
  expect(error).toMatchObject({ code: 'EVENTS_UNREADABLE', message: expect.stringContaining('key ["lots","x"]') })
  const onUnreadable = vi.fn()
  const expected = [{ kind: 'raw', key: 'note' }, { key: { n: 1 } }]
  expect(await untilEnd(network, client.changes({ startBlock: 0, onUnreadable }))).toMatchObject(expected)
  expect(onUnreadable).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ data: error.data }))
  expect(await untilEnd(network, client.changes({ after: error.data.position }))).toMatchObject(expected)
})

it('gives the changes before a record that does not fit, so that skipping it loses nothing', async () => {
  await using network = await start()
  await network.channel('main').setBatchTimeout(200)
  const client = network.gateway('Farm').contract(first)
  const endorsed = await Promise.all([client.newProposal.make(lots(1)).endorse(), client.newProposal.scribble().endorse()])
  for (const commit of await Promise.all(endorsed.map((each) => each.submit()))) await commit.getStatus()
  const seen: unknown[] = []
  const follow = async () => {
    for await (const { changes } of client.changes({ startBlock: 0 })) seen.push(...changes)
  }
  await expect(follow()).rejects.toMatchObject({ code: 'EVENTS_UNREADABLE' })
  expect(seen).toMatchObject([{ key: { n: 1 } }])
})

const Row = z.object({ n: z.int().positive(), note: z.string() })
it.each<[string, z.ZodType, string | number, unknown[]]>([
  ['a read-only schema', Row.readonly(), 5, [{ n: 5 }]],
  ['a lazy one', z.lazy(() => Row), 5, [{ n: 5 }]],
  ['a union', z.discriminatedUnion('n', [Row.extend({ n: z.literal(1) }), Row.extend({ n: z.literal(5) })]), 5, [{ n: 5 }]],
  ['a text of digits', Row.extend({ n: z.string() }).readonly(), '4111111111111111', [{ n: '4111111111111111' }]],
  ['a key of two types', Row.extend({ n: z.union([z.string(), z.int()]) }), 5, [{ n: '0000000000000005' }, { n: 5 }]],
  ['a number that the schema refuses by now', Row, 0, [{ n: 0 }]],
  ['such a text', Row.extend({ n: z.string().startsWith('P') }), 'old', [{ n: 'old' }]],
  ['a key of another type', Row, 'abc', ['\0rows\0abc\0']],
])('gives the key of a deletion with %s', async (_, value, n, keys) => {
  const tables = { rows: { key: ['n'], value: value as typeof Row } } as const
  const chaincode = defineContract({
    name: 'rows',
    tables,
    functions: { remove: { run: (ctx) => ctx.tables.rows.delete({ n: n as number }) } },
  })
  await using network = await createNetwork({ organizations: ['Farm'], chaincodes: { rows: { chaincode } } })
  const client = network.gateway('Farm').contract(chaincode)
  await client.submit.remove()
  expect(await untilEnd(network, client.changes({ startBlock: 0 }))).toMatchObject(keys.map((key) => ({ key, value: undefined })))
})

it('gives each change of a block its own caller', async () => {
  await using network = await start()
  await network.channel('main').setBatchTimeout(200)
  const names = ['client', 'client', 'admin', 'client']
  const clients = names.map((as) => network.gateway('Farm', { as }).contract(first))
  const endorsed = await Promise.all(clients.map((client, n) => client.newProposal.make(lots(n)).endorse()))
  for (const commit of await Promise.all(endorsed.map((each) => each.submit()))) await commit.getStatus()
  const changes = await untilEnd(network, clients[0]!.changes({ startBlock: 0 }))
  const callers = changes.map((change) => [change.table === 'lots' && change.key.n, change.caller.name.toLowerCase()])
  expect(callers.sort()).toEqual(names.map((name, n) => [n, expect.stringContaining(name)]))
})

it('gives an empty name for a caller whose certificate is ambiguous', async () => {
  await using network = await start()
  const { mspId, privateKey, certificate } = network.organization('Farm').identity('client')
  await using services = await serveFabric(network, { limits: { grace: 50 } })
  using gateway = await connect(
    { address: services.address('peer0.farm')!, tls: false },
    { identity: { mspId, privateKey, certificate: `${certificate}# more\n` }, channel: 'main' },
  )
  const client = gateway.contract(first)
  await client.submit.make(lots(1))
  expect(await untilEnd(network, client.changes({ startBlock: 0 }))).toMatchObject([{ caller: { id: 'FarmMSP::::', name: '' } }])
})

it('refuses a position within a transaction from another kind of stream', async () => {
  await using network = await start()
  const gateway = network.gateway('Farm')
  const client = gateway.contract(first)
  for (const each of [lots(1, 2), lots(3)]) await client.submit.make(each)
  const [event] = await take(client.events({ startBlock: 0 }), 1)
  const [change] = await untilEnd(network, client.changes({ startBlock: 0 }))
  const [whole] = await take(gateway.channel('main').chaincodeEvents('lots', { startBlock: 0 }), 1)
  for (const { position } of [event!, whole!]) expect(() => client.changes({ after: position })).toThrow('another kind of stream')
  expect(() => client.events({ after: change!.position })).toThrow('another kind of stream')
  expect(await take(client.events({ after: whole!.position }), 1)).toMatchObject([{ payload: { n: 3 } }])
  // As in release 0.4.
  const checkpoint = { read: () => ({ blockNumber: 1 }), checkpointChaincodeEvent: async () => {} }
  expect(() => client.events({ checkpoint } as never)).toThrow('must save the position')
  for (const wrong of [null, { ...checkpoint, read: () => undefined }])
    expect(() => client.events({ checkpoint: wrong } as never)).toThrow('checkpoint must be created')
  expect(() => inMemoryCheckpointer().checkpointChaincodeEvent({ blockNumber: 1 } as never)).toThrow('is not a position')
})

it('gives a position from its start on and while it is quiet, which another ledger refuses', async () => {
  await using network = await start()
  await using other = await start()
  const client = network.gateway('Farm').contract(first)
  const positions: string[] = []
  const stream = client.events({ onPosition: (position) => void positions.push(position) })
  await expect.poll(() => positions).toHaveLength(1)
  await client.submit.make([])
  await expect.poll(() => positions).toHaveLength(2)
  await stream.return!()
  const snapshots = network.peer('peer0.farm').snapshots('main')
  await client.submit.make(lots(1))
  for (const after of positions) {
    expect(await take(client.events({ after }), 1)).toMatchObject([{ payload: { n: 1 } }])
    const foreign = other.gateway('Farm').contract(first)
    for (const each of [foreign.events({ after }), foreign.changes({ after })])
      await expect(each.next()).rejects.toMatchObject({ code: 'EVENTS_WRONG_LEDGER' })
  }
  await client.submit.make(lots(2))
  await snapshots.prune((await snapshots.create()).block)
  await expect(client.changes({ after: positions[0] }).next()).rejects.toThrow(/pruned|starts at block/)
  expect(() => client.events({ after: 'yesterday' })).toThrow('is not a position')
})

it('does not move a checkpoint past an event that the application has not saved, and ends if a position cannot be saved', async () => {
  await using network = await start()
  const client = network.gateway('Farm').contract(first)
  for (const each of [lots(1), [], lots(2)]) await client.submit.make(each)
  const checkpoint = inMemoryCheckpointer()
  await take(client.events({ checkpoint, startBlock: 0 }), 2)
  expect(await take(client.events({ checkpoint }), 1)).toMatchObject([{ payload: { n: 1 } }])
  const onPosition = () => Promise.reject(new Error('the disk is full'))
  await expect(client.events({ onPosition }).next()).rejects.toThrow('the disk is full')
})
