import { contractReference, defineContract, type Stub } from '@heddle/contract'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import * as z from 'zod'
import { collect } from '../src/invocation/stub.ts'
import { bonds, cash, trades, unaided } from './settlement.fixture.ts'
import { balances, checkUnaidedSettlement, openAccounts } from './settlement.ts'

const pay = (units: number, to = 'bob') => ({ from: 'ann', to, units })
const text = ({ payload }: { payload?: Uint8Array }) => Buffer.from(payload ?? []).toString()

async function start(others: Record<string, any> = {}, wrap = (contract: { invoke(stub: Stub): unknown }): any => contract) {
  const all = { cash: wrap(cash), bonds: wrap(bonds), trades: wrap(trades), ...others }
  const chaincodes = Object.fromEntries(Object.entries(all).map(([name, chaincode]) => [name, { chaincode }]))
  const network: Network = await createNetwork({ organizations: ['Org1'], chaincodes })
  const gateway = network.gateway('Org1')
  await openAccounts(gateway)
  return { network, gateway, client: gateway.contract(trades), [Symbol.asyncDispose]: () => network.stop() }
}

/** A contract with one function `run`, whose result is any JSON. */
const running = (run: (ctx: any) => unknown, rest: object = {}, options: object = {}) =>
  defineContract({ name: 'probe', ...rest, functions: { run: { returns: z.any(), run, ...options } } as never })

/** Makes each call that its argument lists, at once, and ignores the responses. */
const batch = defineChaincode({
  async run(stub, calls) {
    await Promise.all(JSON.parse(calls!).map(([to, ...args]: string[]) => stub.invokeChaincode(to!, args)))
  },
})
const calls = (...list: [string, string, unknown?][]) =>
  JSON.stringify(list.map(([to, name, args]) => [to, name, ...(args === undefined ? [] : [JSON.stringify(args)])]))

describe('a typed call', () => {
  it('sees earlier calls, is undone when it is refused, and passes its reason on', async () => {
    await using app = await start()
    const { client } = app
    const error = await client.submit.payAll([pay(60), pay(60)]).catch((thrown) => thrown)
    expect(client.isError(error, 'Short') && error.reason.data.missing).toBe(20)
    expect(await client.submit.payAll([pay(10), pay(20)])).toEqual([90, 70])
    expect(await client.submit.attempt(pay(30, 'nobody'))).toBe('failed')
    expect(await balances(app.gateway)).toEqual([70, 30, 0, 5])
  })

  it("delivers the callee's events to its listeners and among its changes, and stores nothing for them", async () => {
    await using app = await start()
    const submitted = await app.client.submitAsync.settle({ id: 't', buyer: 'ann', seller: 'bob', price: 7, isAnnounced: true })
    const { blockNumber, transactionId } = await submitted.getStatus()
    const callee = app.gateway.contract(cash)
    const event = { name: 'moved', payload: pay(7), transactionId }
    expect((await callee.events({ startBlock: 0 }).next()).value).toMatchObject(event)
    const { changes } = (await callee.changes({ startBlock: blockNumber, events: true }).next()).value
    expect(changes).toMatchObject([{ key: { id: 'ann' } }, { key: { id: 'bob' } }, { kind: 'event', ...event }])
    const rest = await callee.changes({ after: changes[1].position, events: true }).next()
    expect(rest.value.changes).toEqual([changes[2]])
    expect((await callee.changes({ startBlock: blockNumber }).next()).value.changes).toEqual(changes.slice(0, 2))
    expect((await app.network.channel('main').replay(transactionId)).differences).toEqual([])
    const keys = running(async ({ stub }) => collect(stub.getStateByRange('', '')), { name: 'cash' })
    await app.network.channel('main').deploy('cash', { chaincode: keys, version: '2', acceptDataLoss: true })
    expect(String(await callee.raw.evaluate('run'))).toBe('[]')
  })

  it('reaches a function with callableBy only from a contract that it names, and only directly', async () => {
    const relay = running((ctx) => ctx.contracts.cash.freeze('bob'), { uses: { cash } })
    const viaRelay = running((ctx) => ctx.contracts.relay.run(), { name: 'trades', uses: { relay: contractReference('relay') } })
    await using app = await start({ relay, batch })
    const refusal = { reason: { name: 'NotCallable', data: { callableBy: ['trades'] } } }
    // @ts-expect-error A client cannot call it.
    await expect(app.gateway.contract(cash).submit.freeze('bob')).rejects.toMatchObject(refusal)
    await app.gateway.contract('batch').submit('run', calls(['cash', 'freeze', 'bob']))
    await app.client.submit.freeze('ann')
    await app.network.channel('main').deploy('trades', { chaincode: viaRelay, version: '2', acceptDataLoss: true })
    await expect(app.client.raw.submit('run')).rejects.toThrow('[NotCallable] {"call":"cash.freeze"')
    expect(await balances(app.gateway)).toEqual([0, 0, 5])
  })

  const other = (functions: object) => defineContract({ name: 'other', functions: functions as never })
  const written = defineContract({
    name: 'other',
    functions: { get: { args: z.object({ id: z.string(), currency: z.string() }), returns: z.int(), run: () => 1 } },
  })
  const back = other({ get: { args: z.any(), run: async (ctx: any) => void (await ctx.stub.invokeChaincode('probe', ['run'])) } })
  it.each([
    ['an unknown callee', undefined, /other\.get cannot be called: .*other/],
    ['an untyped callee that refuses', defineChaincode({}), 'other is not a typed contract'],
    [
      'an untyped callee that takes anything',
      (stub: Stub) => stub.putState('k', Buffer.from('v')),
      'other is not a typed contract',
    ],
    ['a version without the function', other({}), "has no function 'other.get'"],
    ['a version with another argument', other({ get: { args: z.int(), run() {} } }), "the argument of 'other.get' is invalid"],
    [
      'a version that ignores a field',
      other({ get: { args: z.object({ id: z.string() }), run() {} } }),
      'currency: is not in the schema',
    ],
    [
      'a version with another result',
      other({ get: { args: z.any(), returns: z.string(), run: () => '1' } }),
      'another version of other',
    ],
    ['a cycle', back, 'cycle of calls: probe > other > probe'],
  ])('names the cause, and writes nothing: %s', async (_, callee, message) => {
    const probe = running(
      async ({ contracts }) => {
        await contracts.cash.move(pay(1))
        return contracts.other.get({ id: 'a', currency: 'EUR' })
      },
      { uses: { cash, other: written } },
    )
    await using app = await start({ probe, ...(callee && { other: callee }) })
    await expect((app.gateway.contract(probe).submit as any).run()).rejects.toThrow(message)
    expect(await balances(app.gateway)).toEqual([100, 0, 0, 5])
  })

  it('accepts a result that its schema has transformed, and hides a secret argument in an error', async () => {
    const callee = other({
      length: { returns: z.string().transform(({ length }) => length), run: () => 'abc' },
      pick: { args: z.literal('a').refine(() => true), run() {} },
    })
    const probe = running((ctx) => ctx.contracts.callee.length(), { uses: { callee } })
    const telling = running(
      (ctx) => ctx.contracts.cash.move({ ...pay(1), from: ctx.transient.id }),
      { uses: { cash } },
      { transient: { id: z.string() } },
    )
    await using app = await start({ probe, telling, other: callee })
    expect(String(await app.gateway.contract('probe').submit('run'))).toBe('3')
    const refused = app.gateway.contract('telling').submit('run', { transient: { id: '"hidden"' } })
    await expect(refused).rejects.toThrow('[NotFound] {"key":["*"]')
  })

  it('cannot write for a read-only function, nor on another channel', async () => {
    const probe = running((ctx) => ctx.contracts.cash.move(pay(1)).catch(ctx.dismiss), { uses: { cash } }, { readOnly: true })
    const far = running(async ({ stub }) =>
      text(
        await stub.invokeChaincode(
          'cash',
          stub.getTransient().has('write') ? ['open', '{"id":"a","units":1}'] : ['all'],
          'other',
        ),
      ),
    )
    await using network: Network = await createNetwork({
      organizations: ['Org1'],
      channels: { main: {}, other: {} },
      chaincodes: { probe: { chaincode: probe }, far: { chaincode: far }, cash: { chaincode: cash } },
    })
    const main = network.gateway('Org1').channel('main')
    for (const id of ['ann', 'bob']) await main.contract(cash).submit.open({ id, units: 5 })
    await expect(main.contract('probe').evaluate('run')).rejects.toThrow('a read-only function of probe has called it')
    expect(String(await main.contract('far').submit('run'))).toBe('"[]"')
    await expect(main.contract('far').submit('run', { transient: { write: '1' } })).rejects.toThrow(
      'it is on another channel, other',
    )
  })

  it('merges the writes of earlier calls into a range of several batches', async () => {
    const ids = Array.from({ length: 300 }, (_, i) => `n${String(i).padStart(3, '0')}`)
    const open = (parity: number) =>
      ids.filter((_, i) => i % 2 === parity).map((id): [string, string, unknown] => ['cash', 'open', { id, units: 0 }])
    const probe = running(
      async ({ contracts: { cash } }) => {
        for (const [, , account] of open(1)) await cash.open(account)
        return (await cash.all()).map(({ id }: { id: string }) => id)
      },
      { uses: { cash } },
    )
    await using app = await start({ probe, batch })
    await app.gateway.contract('batch').submit('run', calls(...open(0)))
    expect(JSON.parse(String(await app.gateway.contract('probe').submit('run')))).toEqual(['ann', 'bob', ...ids])
  })
})

describe('private data in calls', () => {
  const Secret = z.object({ id: z.string(), iban: z.string() })
  const secret = { id: 'a', iban: 'DE89 3704 0044' }
  const vault = defineContract({
    name: 'vault',
    tables: { secrets: { key: ['id'], value: Secret, collection: '_implicit_org_Org1MSP' } },
    functions: {
      put: { transient: { secret: Secret }, run: (ctx) => ctx.tables.secrets.put(ctx.transient.secret) },
      get: { readOnly: true, returns: Secret, run: (ctx) => ctx.tables.secrets.require({ id: 'a' }) },
      purge: { run: (ctx) => ctx.tables.secrets.purge({ id: 'a' }) },
      delete: { run: (ctx) => ctx.tables.secrets.delete({ id: 'a' }) },
    },
  })
  const board = defineContract({
    name: 'board',
    events: { said: z.any() },
    functions: { announce: { args: z.any(), run: (ctx, value) => ctx.emit.said(value) } },
  })
  async function submit(run: (ctx: any) => unknown) {
    await using app = await start({ vault, board, probe: running(run, { uses: { vault, board, cash } }) })
    await app.gateway.contract(vault).submit.put(undefined, { transient: { secret } })
    await app.gateway.contract('probe').submit('run')
  }

  it('stays purged', async () => {
    const submitted = submit(({ contracts: { vault } }) => vault.purge().then(() => vault.delete()))
    await expect(submitted).rejects.toThrow('would cancel the purge of an earlier call')
  })

  it('is refused in the block as a whole record, whichever contract has read it', async () => {
    const publish = submit(async ({ contracts }) => {
      await contracts.cash.move(pay(1))
      return { holder: await contracts.vault.get() }
    })
    await expect(publish).rejects.toThrow('the result contains a record of the private table secrets')
    const announce = submit(async ({ contracts }) => contracts.board.announce(await contracts.vault.get()))
    await expect(announce).rejects.toThrow('an event contains a record of the private table secrets')
    await expect(submit(async ({ contracts }) => (await contracts.vault.get()).iban)).rejects.toThrow('evaluate the function')
  })

  it('is reported in the block, whichever contract has read it', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    await submit(async ({ contracts }) => {
      const { iban } = await contracts.vault.get()
      await contracts.cash.open({ id: iban, units: 0 })
      return iban
    })
    const leaks = warn.mock.calls.map(([message]) =>
      /of chaincode (\w+) has the field 'iban' .* in (.*),/.exec(String(message))?.slice(1),
    )
    expect(leaks).toContainEqual(['cash', 'a public key'])
    expect(leaks).toContainEqual(['probe', 'its result'])
  })

  it('is hidden in the error of a callee that was called through the stub', async () => {
    const move = async ({ stub }: any, from: string) =>
      void (await stub.invokeChaincode('cash', ['move', JSON.stringify({ ...pay(1), from })], ''))
    await expect(submit((ctx) => move(ctx, 'nobody'))).rejects.toThrow('{"key":["nobody"]')
    await expect(submit(async (ctx) => move(ctx, (await ctx.contracts.vault.get()).iban))).rejects.toThrow('{"key":["*"]')
  })
})

describe('invokeChaincode', () => {
  const counter = defineChaincode({
    async add(stub) {
      await stub.putState('n', String(Number(await stub.getState('n')) + 1))
    },
    async fail(stub) {
      await stub.putState('n', '9')
      throw new Error('no')
    },
    get: async (stub) => String(await stub.getState('n')),
    query: async (stub) => void (await stub.getHistoryForKey('n')),
    list: async (stub) => void (await collect(stub.getStateByRange('', ''))),
    decorations: (stub) => stub.putState('n', String(stub.getDecorations().size)),
  })

  it("makes a typed callee of an untyped caller part of one unit, and keeps Fabric's results between untyped chaincodes", async () => {
    await using app = await start({ batch, counter })
    const run = (...list: Parameters<typeof calls>) => app.gateway.contract('batch').submit('run', calls(...list))
    await run(['cash', 'move', pay(60)], ['cash', 'move', pay(60)], ['cash', 'move', pay(30, 'nobody')], ['cash', 'move', pay(5)])
    expect(await balances(app.gateway)).toEqual([35, 65, 0, 5])
    await run(['counter', 'add'], ['counter', 'add'])
    expect(String(await app.gateway.contract('counter').evaluate('get'))).toBe('1')
    await run(['counter', 'fail'])
    expect(String(await app.gateway.contract('counter').evaluate('get'))).toBe('9')
    await run(['counter', 'decorations'])
    expect(String(await app.gateway.contract('counter').evaluate('get'))).toBe('0')
  })

  it('gives a typed contract no stale result of an untyped callee, whoever has made the earlier call', async () => {
    const calling = (name: string) => running(async ({ stub }) => void (await stub.invokeChaincode('counter', [name], '')))
    await using app = await start({ batch, counter, adder: calling('add'), lister: calling('list') })
    for (const first of [
      ['counter', 'add'],
      ['adder', 'run'],
    ] as [string, string][])
      for (const second of ['adder', 'lister']) {
        const submitted = app.gateway.contract('batch').submit('run', calls(first, [second, 'run']))
        await expect(submitted).rejects.toThrow('counter reads a key that an earlier call of this transaction has written')
      }
  })

  it('waits for a typed callee that its caller does not await', async () => {
    await using app = await start({
      hasty: (stub: Stub) => void stub.invokeChaincode('cash', ['move', JSON.stringify(pay(5))], ''),
    })
    await app.gateway.contract('hasty').submit('run')
    expect(await balances(app.gateway)).toEqual([95, 5, 0, 5])
  })

  it('never gives a typed caller a wrong result of an untyped callee', async () => {
    const probe = running(async ({ stub }) => {
      for (const name of String(stub.getTransient().get('calls')).split(' ')) {
        if (name === 'own' && (await stub.getHistoryForKey('n'))) continue
        const response = await stub.invokeChaincode('counter', [name.replace('?', '')], '')
        if (name.endsWith('?')) expect(response.status).toBe(500)
      }
    })
    await using app = await start({ probe, counter })
    const run = (calls: string) => app.gateway.contract('probe').submit('run', { transient: { calls } })
    await expect(run('add add')).rejects.toThrow('counter reads a key that an earlier call of this transaction has written')
    await expect(run('add fail')).rejects.toThrow('counter has failed: no')
    for (const calls of ['query add', 'own add']) await expect(run(calls)).rejects.toThrow('a rich query or a history')
    await run('get fail? get add')
    expect(String(await app.gateway.contract('counter').evaluate('get'))).toBe('1')
  })
})

it("refuses what a peer like Fabric's cannot make right, and settles the rest", async () => {
  await using app = await start({}, unaided)
  await checkUnaidedSettlement(app.gateway)
})

it('refuses a definition whose callees or callers are not names of contracts', () => {
  for (const uses of [{ cash: undefined }, { cash: 'cash' }, { cash: contractReference('a/b') }])
    expect(() => running(() => {}, { uses })).toThrow('uses.cash must be a contract')
  for (const callableBy of [[], 'trades', undefined, ['']])
    expect(() => running(() => {}, {}, { callableBy })).toThrow('callableBy must list the names')
})
