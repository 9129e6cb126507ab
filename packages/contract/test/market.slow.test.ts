// @module-tag extended

import sandbox from '@heddle/chaincode-sandbox'
import { contractReference, defineContract } from '@heddle/contract'
import { createNetwork } from '@heddle/sdk'
import { describe, expect, it, vi } from 'vitest'
import * as z from 'zod'
import market from './market.fixture.ts'

const MARKET = contractReference<typeof market>('market')
const refusal = (name: string, data: object = {}) => ({ reason: { name, data } })
const open = (id: string, cents: number, code?: string) => ({ id, status: 'open', cents, code })
const ids = ({ values }: { values: { id: string }[] }) => values.map(({ id }) => id)

describe.each([
  ['a worker', 'worker', 'default'],
  ['the sandbox', sandbox, 'default'],
  ['fabric-shim', 'inline', 'onShim'],
])('a typed contract in %s', (_, chaincodeRuntime, name) => {
  async function start() {
    const network = await createNetwork({
      base: import.meta.url,
      organizations: ['Farm', 'Mill'],
      chaincodeRuntime,
      chaincodes: { market: { module: './market.fixture.ts', export: name, endorsement: "OR('FarmMSP.peer', 'MillMSP.peer')" } },
    })
    const client = network.gateway('Farm').contract(MARKET)
    return { network, client, submit: client.submit, evaluate: client.evaluate, [Symbol.asyncDispose]: () => network.stop() }
  }

  it('fails with an error that is not thrown or not awaited, unless it is dismissed', async () => {
    await using app = await start()
    // A peer sends the results of a query in parts.
    await app.submit.putOld(Array.from({ length: 250 }, (_, i) => ({ id: `i${i}`, status: 'open', dollars: i })))
    for (const check of ['table', 'stub', 'iterator', 'unthrown', 'require'] as const)
      await expect(app.submit.forgetAwait({ check })).rejects.toMatchObject(
        refusal(check === 'require' ? 'NotFound' : 'Forbidden'),
      )
    for (const check of [
      'failedRead',
      'failedStub',
      'badQuery',
      ...(name === 'onShim' ? [] : (['badStubCall'] as const)),
    ] as const)
      await expect(app.submit.forgetAwait({ check })).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
    expect(await app.evaluate.votes('unchecked')).toBe(0)
    for (const check of ['table', 'require', 'failedStub'] as const) await app.submit.forgetAwait({ check, dismiss: true })
    expect(await app.evaluate.votes('unchecked')).toBe(3)
  })

  it('queries an index by value, range and page, and sees its own writes', async () => {
    await using app = await start()
    const { submit, evaluate } = app
    expect(await evaluate.page({ status: 'open' })).toEqual({ values: [] })
    await submit.write({ put: [open('a', -1.5), open('b', 20), open('c', 3), open('d', 20), { ...open('e', 5), status: 'ope' }] })
    expect(ids(await evaluate.page({ status: 'open' }))).toEqual(['b', 'd', 'c', 'a'])
    expect(ids(await evaluate.page({ status: 'open', cents: { gt: -1.5, lte: 20 } }))).toEqual(['b', 'd', 'c'])
    expect(ids(await evaluate.page({ status: 'open', cents: { gte: 21, lt: 0 } }))).toEqual([])
    const first = await evaluate.page({ status: 'open', size: 3 })
    expect(await evaluate.page({ status: 'open', size: 3, from: first.next })).toEqual({ values: [open('a', -1.5)] })
    for (const other of [{ status: 'ope' }, { status: 'open', cents: { lt: 100 } }, { status: 'open', from: `${first.next}\0` }])
      await expect(evaluate.page({ from: first.next, ...other })).rejects.toMatchObject(refusal('InvalidPageToken'))
    expect(await submit.replaceBest(open('f', 4))).toEqual(['d', 'f'])
    await submit.write({ put: [open('a', 100)], remove: ['d'] })
    expect(ids(await evaluate.page({ status: 'open' }))).toEqual(['a', 'f', 'c'])
    expect(await evaluate.entries()).toHaveLength(2 * 4)
  })

  it('keeps an index unique and free of phantoms, also between concurrent transactions', async () => {
    await using app = await start()
    const { submit, evaluate, client } = app
    await submit.write({ put: [open('a', 1, 'X'), open('b', 2), open('c', 3)] })
    await expect(submit.write({ put: [open('d', 4), open('b', 2, 'X')] })).rejects.toMatchObject(
      refusal('NotUnique', { table: 'items', index: 'byCode', key: ['b'] }),
    )
    expect(ids(await evaluate.page({ status: 'open' }))).toEqual(['c', 'b', 'a'])
    await submit.write({ put: [open('b', 2, 'X')], remove: ['a'] })
    expect(await evaluate.byCode('X')).toBe('b')
    const options = { avoidConflicts: false }
    const late = await Promise.all([
      client.newProposal.write({ put: [open('e', 5, 'Y')] }, options).endorse(),
      client.newProposal.replaceBest(open('f', 0), options).endorse(),
    ])
    await submit.write({ put: [open('g', 99, 'Y')] })
    const statuses = await Promise.all(late.map(async (each) => (await (await each.submit()).getStatus()).status))
    expect(statuses).toEqual(['MVCC_READ_CONFLICT', 'PHANTOM_READ_CONFLICT'])
  })

  it("gives index entries their record's key policy", async () => {
    await using app = await start()
    const { submit, evaluate } = app
    await submit.write({ put: [open('a', 1, 'X')], endorsers: ['FarmMSP'] })
    await submit.write({ put: [open('a', 2, 'Y')] })
    expect(await evaluate.entries()).toEqual([true, true])
    await submit.write({ put: [open('b', 2, 'Y')], remove: ['a'] })
    expect(await evaluate.entries()).toEqual([false, false])
  })

  it('upgrades older records, and refuses queries until a resumed filling is complete', async () => {
    await using app = await start()
    const { submit, evaluate, client } = app
    const old = Array.from({ length: 9 }, (_, i) => ({ id: `i${i}`, status: 'open', dollars: i, code: `C${Math.min(i, 7)}` }))
    await submit.putOld(old)
    await expect(evaluate.page({ status: 'open' })).rejects.toMatchObject(refusal('IndexNotReady', { index: 'byPrice' }))
    const interrupted = new AbortController()
    const filling = client.fillIndexes({ batchSize: 2, signal: interrupted.signal, onProgress: () => interrupted.abort() })
    await expect(filling).rejects.toMatchObject({ code: 'ENDORSE_TIMEOUT' })
    await submit.write({ put: [open('i0', 5000, 'C0'), open('i5', 1, 'C5'), open('new', 250)], remove: ['i1', 'i4'] })
    await expect(submit.write({ put: [open('twin', 1, 'C6')] })).rejects.toMatchObject(refusal('IndexNotReady'))
    await expect(client.fillIndexes()).rejects.toMatchObject(refusal('NotUnique', { key: ['i8'], otherKey: ['i7'] }))
    await expect(evaluate.byCode('C0')).rejects.toMatchObject(refusal('IndexNotReady'))
    await submit.write({ put: [open('i8', 800, 'C8')] })
    expect(await client.fillIndexes()).toBe(2)
    expect(ids(await evaluate.page({ status: 'open' }))).toEqual(['i0', 'i8', 'i7', 'i6', 'i3', 'new', 'i2', 'i5'])
    expect([await evaluate.byCode('C7'), await evaluate.entries()]).toEqual(['i7', Array(16).fill(false)])
    expect(await evaluate.history({ id: 'i5' })).toEqual([1, 500])
    await submit.putOld([{ ...old[2]!, $version: 3 }])
    await expect(evaluate.page({ status: 'open' })).rejects.toMatchObject(refusal('NewerRecord', { key: ['i2'], version: 3 }))
    await expect(submit.write({ put: [open('i2', 1)] })).rejects.toMatchObject(refusal('NewerRecord'))
  })

  it('names each older record that stops the filling, and lets the contract repair it', async () => {
    await using app = await start()
    const { submit, evaluate, client } = app
    const old = { status: 'open', dollars: 1 }
    await submit.putOld([
      { ...old, id: 'cut', code: '\ud83c' },
      { ...old, id: 'long', code: 'x'.repeat(40_000) },
      { ...old, id: 'newer', $version: 2 },
    ])
    for (const id of ['cut', 'long', 'newer']) {
      await expect(client.fillIndexes()).rejects.toMatchObject(refusal('InvalidRecord', { key: [id] }))
      await submit.write({ put: [open(id, 1, id)] })
    }
    await client.fillIndexes()
    expect(ids(await evaluate.page({ status: 'open' }))).toEqual(['cut', 'long', 'newer'])
  })

  it('fails a query that meets a record which changed behind the index, until the record is written again', async () => {
    await using app = await start()
    const { submit, evaluate } = app
    await submit.write({ put: [open('a', 100)] })
    expect([await evaluate.matches(open('a', 100)), await evaluate.matches(open('a', 200))]).toEqual([true, false])
    await submit.putOld([{ id: 'a', status: 'open', dollars: 2 }])
    await expect(evaluate.page({ status: 'open' })).rejects.toMatchObject(refusal('IndexNotReady'))
    await submit.write({ put: [open('a', 200)] })
    expect(await evaluate.page({ status: 'open' })).toEqual({ values: [open('a', 200)] })
  })

  it('keeps the unique values of a record that fails its schema', async () => {
    await using app = await start()
    await app.submit.write({ put: [open('a', 1, 'X')] })
    await app.submit.putOld([{ id: 'a', status: 'open', dollars: 1, code: 'X', $version: 2 }])
    await expect(app.submit.write({ put: [open('b', 1, 'X')] })).rejects.toMatchObject(refusal('NotUnique'))
  })

  it('fills more records than one call can handle', async () => {
    await using app = await start()
    for (const part of 'abcdef')
      await app.submit.putOld(
        Array.from({ length: 100 }, (_, i) => ({ id: part + i, status: 'open', dollars: i, code: part + i })),
      )
    expect(await app.client.fillIndexes()).toBe(600)
  })

  it('adds to a counter in parallel, and folds it without changing any sum', async () => {
    await using app = await start()
    const { network, client, evaluate } = app
    const vote = (organization: string, id?: string) =>
      network
        .gateway(organization)
        .contract(MARKET)
        .submit.vote({ id, amounts: [3, -1] }, { avoidConflicts: false })
    await Promise.all(['Farm', 'Mill', 'Farm', 'Mill'].flatMap((each) => [vote(each), vote(each, 'x')]))
    await network.channel('main').synchronize()
    const listed = JSON.parse(String(await client.raw.evaluate('heddle:listAdditions', '5'))) as string[][]
    const hostile = [...listed, ...listed, ['votes', '#x', listed[0]![2]!.slice(1)], ['other', '#', listed[0]![2]!]]
    const folding = await client.raw
      .newProposal('heddle:foldAdditions', JSON.stringify(hostile), { avoidConflicts: false })
      .endorse()
    await vote('Farm')
    expect([String(folding.getResult()), (await (await folding.submit()).getStatus()).status]).toEqual(['5', 'VALID'])
    expect(String(await client.raw.submit('heddle:foldAdditions', JSON.stringify(hostile)))).toBe('0')
    expect([await evaluate.votes(), await evaluate.votes('x')]).toEqual([10, 8])
    expect(await client.foldCounters({ batchSize: 2 })).toBe(4)
    expect([await evaluate.votes(), await evaluate.votes('x')]).toEqual([10, 8])
    for (const bad of ['{}', '[["votes","#"]]', '[["votes","#\\u0000x","t"]]'])
      await expect(client.raw.submit('heddle:foldAdditions', bad)).rejects.toThrow('[InvalidArguments]')
    await expect(client.submit.vote({ amounts: [0.5] })).rejects.toThrow('only safe integers')
  })
})

it('does not trust an index that a version without it has left behind, and removes its entries', async () => {
  const Row = z.object({ id: z.string(), n: z.number() })
  const plain = defineContract({
    name: 'rows',
    tables: { rows: { key: ['id'], value: Row, indexes: {} } },
    functions: { put: { args: Row, run: (ctx, row) => ctx.tables.rows.put(row) } },
  })
  const indexed = defineContract({
    name: 'rows',
    tables: { rows: { key: ['id'], value: Row, indexes: { byN: { fields: ['n'] } } } },
    functions: {
      put: { args: Row, run: (ctx, row) => ctx.tables.rows.put(row) },
      all: { readOnly: true, returns: z.array(Row), run: (ctx) => ctx.tables.rows.index('byN').list() },
    },
  })
  let deployed: Pick<typeof plain, 'invoke'> = indexed
  const keys: string[] = []
  const chaincode = async (stub: Parameters<typeof plain.invoke>[0]) => {
    if (stub.getStringArgs()[0] !== 'keys') return deployed.invoke(stub)
    for await (const { key } of stub.getStateByRange('heddle/index/', 'heddle/index0')) keys.push(key)
    return ''
  }
  await using network = await createNetwork({ organizations: ['Farm'], chaincodes: { rows: { chaincode } }, debug: false })
  const client = network.gateway('Farm').contract(indexed)
  await client.submit.put({ id: 'a', n: 1 })
  deployed = plain
  await client.submit.put({ id: 'a', n: 3 })
  await client.submit.put({ id: 'b', n: 2 })
  deployed = indexed
  await expect(client.evaluate.all()).rejects.toMatchObject(refusal('IndexNotReady'))
  await client.fillIndexes()
  expect((await client.evaluate.all()).map(({ id }) => id)).toEqual(['b', 'a'])
  await client.raw.evaluate('keys')
  expect(keys).toHaveLength(2)
})

it('gives no warning about a query of an index after a write, since that sees the write', async () => {
  using warn = vi.spyOn(process, 'emitWarning')
  await using network = await createNetwork({ organizations: ['Farm'], chaincodes: { market: { chaincode: market } } })
  expect(await network.gateway('Farm').contract(market).submit.replaceBest(open('a', 1))).toEqual(['a'])
  expect(warn).not.toHaveBeenCalled()
})

describe('a contract without indexes', () => {
  const Row = z.object({ id: z.string() })
  const Own = Row.extend({ note: z.string(), salt: z.string() })
  const notes = defineContract({
    name: 'notes',
    tables: {
      rows: { key: ['id'], value: Row },
      own: { key: ['id'], value: Own, collection: '_implicit_org_FarmMSP' },
      one: { key: [], value: z.int() },
    },
    functions: {
      put: { args: Row, run: (ctx, row) => ctx.tables.rows.put(row) },
      set: { args: z.preprocess((text) => (text as string).length, z.int()), run: (ctx, n) => ctx.tables.one.put(n) },
      keep: { transient: { row: Own }, run: (ctx) => ctx.tables.own.put(ctx.transient.row) },
      get: { readOnly: true, args: Own, returns: Own, run: (ctx, key) => ctx.tables.own.require(key) },
      list: { readOnly: true, returns: z.array(Row), run: (ctx) => ctx.tables.own.list() },
      matches: { readOnly: true, args: Own, returns: z.boolean(), run: (ctx, row) => ctx.tables.own.matches(row) },
      checkName: { run: (ctx) => void (async () => ctx.caller.name)().catch(() => {}) },
    },
  })
  const start = (chaincode: Pick<typeof notes, 'invoke'> = notes) =>
    createNetwork({ organizations: ['Farm', 'Mill'], chaincodes: { notes: { chaincode, endorsement: "OR('FarmMSP.peer')" } } })

  it('reads nothing for a put, like release 0.4, with which it must agree during a rolling upgrade', async () => {
    const reads: unknown[] = []
    await using network = await start({
      invoke(stub) {
        stub.getState = async (key) => Buffer.alloc(reads.push(key) && 0)
        return notes.invoke(stub)
      },
    })
    await network.gateway('Farm').contract(notes).submit.put({ id: 'a' })
    expect(reads).toEqual([])
  })

  it('stores a value that is not an object, and describes a schema that throws for a missing value', async () => {
    await using network = await start()
    const client = network.gateway('Farm').contract(notes)
    await client.submit.set('abc')
    expect(String(await client.raw.evaluate('org.hyperledger.fabric:GetMetadata'))).toContain('"name":"set"')
  })

  it("shows an implicit collection's records only to clients of its organization", async () => {
    await using network = await start()
    const [farm, mill] = [network.gateway('Farm').contract(notes), network.gateway('Mill').contract(notes)]
    const [row, atFarm] = [{ id: 'a', note: 'n', salt: 's' }, { endorsingOrganizations: ['FarmMSP'] }]
    await farm.submit.keep(undefined, { transient: { row } })
    expect([await farm.evaluate.get(row), await mill.evaluate.matches(row)]).toEqual([row, true])
    await expect(mill.evaluate.get(row, atFarm)).rejects.toThrow('only clients of its own organization')
    await expect(mill.evaluate.list(undefined, atFarm)).rejects.toThrow('only clients of its own organization')
  })

  it('fails a call whose check of the caller fails unnoticed', async () => {
    await using network = await start({
      invoke(stub) {
        const { mspid, idBytes } = stub.getCreator()
        stub.getCreator = () => ({ mspid, idBytes: Buffer.concat([idBytes, Buffer.from('x')]) })
        return notes.invoke(stub)
      },
    })
    await expect(network.gateway('Farm').contract(notes).submit.checkName()).rejects.toThrow('exactly one X.509 certificate')
  })
})
