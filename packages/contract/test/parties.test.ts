import { defineContract } from '@heddle/contract'
import { createNetwork, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import * as z from 'zod'

const Trade = z.object({ id: z.string(), parties: z.array(z.string()), cents: z.int() })
const ById = z.object({ id: z.string() })

/** By organization, the transient data that its peers have run. */
const received: [mspId: string, text: string][] = []
const trades = defineContract({
  name: 'trades',
  tables: {
    trades: {
      key: ['id'],
      value: Trade,
      visibleTo(trade) {
        expectTypeOf(trade).toEqualTypeOf<z.infer<typeof Trade>>()
        return trade.parties
      },
    },
    notes: { key: ['id'], value: ById },
  },
  functions: {
    put: {
      args: z.object({ isNoted: z.boolean() }).optional(),
      transient: { trades: z.array(Trade) },
      async run(ctx, args) {
        received.push([ctx.stub.getMspID(), JSON.stringify(ctx.transient)])
        for (const trade of ctx.transient.trades) await ctx.tables.trades.put(trade)
        if (args?.isNoted) await ctx.tables.notes.put({ id: ctx.transactionId })
      },
    },
    raise: {
      args: ById,
      async run({ tables }, key) {
        const trade = await tables.trades.require(key)
        await tables.trades.put({ ...trade, cents: trade.cents + 1 })
      },
    },
    note: { args: ById, run: (ctx, key) => ctx.tables.trades.require(key).then(() => ctx.tables.notes.put(key)) },
    move: {
      transient: { trade: Trade },
      async run({ tables, transient }) {
        await tables.trades.delete(transient.trade)
        await tables.trades.put(transient.trade)
      },
    },
    remove: { args: ById, run: (ctx, key) => ctx.tables.trades.delete(key) },
    purge: { args: ById, run: (ctx, key) => ctx.tables.trades.purge(key) },
    get: { readOnly: true, args: ById, returns: Trade.optional(), run: (ctx, key) => ctx.tables.trades.get(key) },
    ids: {
      readOnly: true,
      returns: z.array(z.string()),
      run: async (ctx) => (await ctx.tables.trades.list()).map(({ id }) => id),
    },
    disclose: { readOnly: true, args: ById, returns: z.string(), run: (ctx, key) => ctx.tables.trades.disclose(key) },
    verify: {
      readOnly: true,
      transient: { disclosure: z.string() },
      returns: Trade,
      run: (ctx) => ctx.tables.trades.verify(ctx.transient.disclosure),
    },
    // A client's own peer can write anything into its organization's collection.
    plant: {
      args: ById,
      publishes: true,
      transient: { json: z.string() },
      async run({ stub, caller, transient }, { id }) {
        await stub.putPrivateData(
          `_implicit_org_${caller.mspId}`,
          stub.createCompositeKey('trades', [id]),
          Buffer.from(transient.json),
        )
      },
    },
  },
})

let network: Network
const as = (organization: string) => network.gateway(organization).contract(trades)
const tradeOf = (id: string, ...parties: string[]) => ({ id, parties: parties.map((each) => `${each}MSP`), cents: 314_159 })
const synchronize = () => network.channel('main').synchronize()
const put = (organization: string, ...all: z.infer<typeof Trade>[]) =>
  as(organization)
    .submit.put(undefined, { transient: { trades: all } })
    .then(synchronize)
const receiversOf = (id: string) =>
  [...new Set(received.filter(([, text]) => text.includes(`"${id}"`)).map(([mspId]) => mspId))].sort()
const invalidParties = (problem: string) => ({
  reason: { name: 'InvalidParties', data: { problem: expect.stringContaining(problem) } },
})

beforeAll(async () => {
  network = await createNetwork({
    organizations: ['A', 'B', { name: 'C', peers: 2 }, 'D'],
    debug: false,
    chaincodes: { trades: { chaincode: trades } },
  })
})
afterAll(() => network?.stop())

it('shows each record to its parties, and to nobody else', async () => {
  await put('A', tradeOf('ab', 'A', 'B'))
  await put('C', tradeOf('ac', 'A', 'C'))
  await put('D', tradeOf('bcd', 'B', 'C', 'D'))
  await put('D', tradeOf('d', 'D', 'D'))
  const ids = await Promise.all(['A', 'B', 'C', 'D'].map((each) => as(each).evaluate.ids()))
  expect(ids).toEqual([
    ['ab', 'ac'],
    ['ab', 'bcd'],
    ['ac', 'bcd'],
    ['bcd', 'd'],
  ])
  expect(['ab', 'ac', 'bcd', 'd'].map(receiversOf)).toEqual([
    ['AMSP', 'BMSP'],
    ['AMSP', 'CMSP'],
    ['BMSP', 'CMSP', 'DMSP'],
    ['DMSP'],
  ])
  for (const mspId of ['AMSP', 'BMSP', 'CMSP'])
    expect(await as('C').evaluate.get({ id: 'ab' }, { endorsingOrganizations: [mspId] })).toBeUndefined()
  expect(await as('A').evaluate.get({ id: 'ab' }, { endorsingOrganizations: ['BMSP'] })).toEqual(tradeOf('ab', 'A', 'B'))
  await expect(as('A').evaluate.ids(undefined, { endorsingOrganizations: ['BMSP'] })).rejects.toThrow(
    'a peer of BMSP would have to see',
  )
})

it('lets each party change a record, from its own copy', async () => {
  await put('A', tradeOf('raised', 'A', 'B'))
  for (const organization of ['A', 'B']) {
    const transaction = await as(organization).newProposal.raise({ id: 'raised' }).endorse()
    expect(transaction.getEndorsers().toSorted()).toEqual(['AMSP', 'BMSP'])
    const status = await (await transaction.submit()).getStatus()
    await synchronize()
    for (const peer of ['peer0.a', 'peer0.b']) {
      const replayed = await network.channel('main').replay(status.transactionId, { peer })
      expect(replayed).toMatchObject({ status: 'VALID', differences: [] })
      expect(JSON.stringify(replayed)).not.toMatch(/31416|salt/)
    }
  }
  for (const organization of ['A', 'B'])
    expect(await as(organization).evaluate.get({ id: 'raised' })).toMatchObject({ cents: 314_161 })
})

it('keeps an outsider from overwriting or erasing a record, even with its hash in its own collection', async () => {
  const trade = tradeOf('target', 'A', 'B')
  await put('A', trade)
  await expect(put('C', trade)).rejects.toMatchObject(invalidParties('CMSP is not a party'))
  await expect(put('C', tradeOf('target', 'B', 'C'))).rejects.toMatchObject({ reason: { name: 'AlreadyExists' } })
  await as('C').submit.purge({ id: 'target' })
  await as('C').submit.remove({ id: 'target' })

  await as('C').submit.plant({ id: 'target' }, { transient: { json: await as('A').evaluate.disclose({ id: 'target' }) } })
  await synchronize()
  const atB = { endorsingOrganizations: ['BMSP'] }
  for (const call of [as('C').evaluate.get, as('C').submit.purge, as('C').submit.remove, as('C').submit.raise])
    await expect(call({ id: 'target' }, atB)).rejects.toMatchObject(invalidParties('CMSP is not a party'))
  for (const organization of ['A', 'B']) expect(await as(organization).evaluate.get({ id: 'target' })).toEqual(trade)
})

it.each(['purge', 'remove'] as const)('lets a party %s all copies', async (name) => {
  await put('A', tradeOf(name, 'A', 'B'))
  await as('B').submit[name]({ id: name })
  await synchronize()
  for (const organization of ['A', 'B']) expect(await as(organization).evaluate.get({ id: name })).toBeUndefined()
})

it.each([
  ['no party', [], 'one or more organizations'],
  ['an empty name', ['AMSP', ''], 'one or more organizations'],
  ['a party that is not on the channel', ['AMSP', 'SecretMSP'], 'not an organization of the channel'],
])('refuses a record with %s, and does not quote it', async (_, parties, problem) => {
  const error = await put('A', { id: 'bad', parties, cents: 314_159 }).catch((each) => each)
  expect(error).toMatchObject(invalidParties(problem))
  expect(error.message).not.toMatch(/314159|Secret/)
  expect(receiversOf('bad')).toEqual(['AMSP'])
})

it('refuses a change of the parties, also after a deletion', async () => {
  await put('A', tradeOf('moved', 'A', 'B'))
  for (const trade of [tradeOf('moved', 'A', 'C'), tradeOf('moved', 'A'), tradeOf('moved', 'A', 'B', 'C')]) {
    await expect(put('A', trade)).rejects.toMatchObject(invalidParties('cannot change'))
    await expect(as('A').submit.move(undefined, { transient: { trade } })).rejects.toThrow('would cancel the purge')
  }
  await put('A', tradeOf('moved', 'B', 'A'))
})

it('refuses a transaction that needs an endorser who is no party, before that gets a record', async () => {
  const refusal = { code: 'ENDORSE_POLICY_UNSATISFIABLE', message: expect.stringContaining('of which it is not a party') }
  await expect(put('A', tradeOf('with-b', 'A', 'B'), tradeOf('with-c', 'A', 'C'))).rejects.toMatchObject(refusal)
  // The chaincode's policy is a majority of four.
  const transient = { trades: [tradeOf('noted', 'A', 'B')] }
  await expect(as('A').submit.put({ isNoted: true }, { transient })).rejects.toMatchObject(refusal)
  expect(['with-b', 'with-c', 'noted'].map(receiversOf)).toEqual([['AMSP'], ['AMSP'], ['AMSP']])
  await put('A', ...transient.trades)
  await expect(as('A').submit.note({ id: 'noted' })).rejects.toMatchObject(refusal)
  await as('A').submit.put({ isNoted: true }, { transient: { trades: [tradeOf('of-three', 'A', 'B', 'D')] } })
  await synchronize()
  await as('D').submit.note({ id: 'of-three' })
  expect(receiversOf('of-three')).toEqual(['AMSP', 'BMSP', 'DMSP'])
})

it("goes on while a party's second peer is down, and finds a party's peer while the caller's own are", async () => {
  await put('A', tradeOf('far', 'A', 'C'))
  await network.peer('peer1.c').stop()
  onTestFinished(() => network.peer('peer1.c').start())
  await put('A', tradeOf('spare', 'A', 'C'))
  await network.peer('peer0.a').stop()
  onTestFinished(() => network.peer('peer0.a').start())
  expect(await as('A').evaluate.get({ id: 'far' })).toEqual(tradeOf('far', 'A', 'C'))
})

it('verifies a disclosure only if all its parties have the record', async () => {
  await put('A', tradeOf('shown', 'A', 'B'))
  const verify = (disclosure: string) => as('D').evaluate.verify(undefined, { transient: { disclosure } })
  expect(await verify(await as('B').evaluate.disclose({ id: 'shown' }))).toEqual(tradeOf('shown', 'A', 'B'))
  const json = JSON.stringify({ $parties: ['CMSP'], $salt: 'x', cents: 1, id: 'invented', parties: ['AMSP', 'CMSP'] })
  await as('C').submit.plant({ id: 'invented' }, { transient: { json } })
  await synchronize()
  await expect(verify(json)).rejects.toMatchObject({ reason: { name: 'InvalidDisclosure' } })
})

it('says that a list of its records can only be evaluated', async () => {
  await expect((as('A').submit as any).ids()).rejects.toThrow('evaluate the function instead')
})

it("keeps a record's stored parties when an upgrade of the table would name others", async () => {
  await put('A', tradeOf('renamed', 'A', 'B'))
  const upgrades = [(old: object) => ({ ...old, parties: ['AMSP', 'CMSP'] })]
  const chaincode = defineContract({
    name: 'trades',
    tables: {
      trades: { key: ['id'], value: Trade, visibleTo: (trade) => trade.parties, upgrades },
      notes: { key: ['id'], value: ById },
    },
    functions: {
      raise: { args: ById, run: async ({ tables }, key) => tables.trades.put(await tables.trades.require(key)) },
      purge: { args: ById, run: (ctx, key) => ctx.tables.trades.purge(key) },
      get: { readOnly: true, args: ById, returns: Trade.optional(), run: (ctx, key) => ctx.tables.trades.get(key) },
      check: {
        readOnly: true,
        args: ById,
        run: async ({ tables }, key) => void (await tables.trades.verify(await tables.trades.disclose(key))),
      },
    },
  })
  await expect(network.channel('main').deploy('trades', { chaincode, version: '2' })).rejects.toThrow('cannot get other parties')
  await network.channel('main').deploy('trades', { chaincode, version: '2', acceptDataLoss: true })
  await expect(network.gateway('A').contract(chaincode).evaluate.check({ id: 'renamed' })).rejects.toThrow(
    'has changed visibleTo',
  )
  await expect(as('A').submit.raise({ id: 'renamed' })).rejects.toMatchObject(invalidParties('cannot change'))
  await as('A').submit.purge({ id: 'renamed' })
  await synchronize()
  expect(await as('B').evaluate.get({ id: 'renamed' })).toBeUndefined()
})
