import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@heddle/client'
import { defineContract } from '@heddle/contract'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Gateway, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import * as z from 'zod'

const Account = z.object({ id: z.string(), amount: z.int() })
const bank = defineContract({
  name: 'bank',
  tables: { accounts: { key: ['id'], value: Account, indexes: { byAmount: { fields: ['amount'] } } } },
  counters: ['changes'],
  events: { changed: Account },
  functions: {
    set: {
      args: z.array(Account),
      async run(ctx, accounts) {
        for (const account of accounts) {
          if (account.amount > 0) await ctx.tables.accounts.put(account)
          else if (await ctx.tables.accounts.get({ id: account.id })) await ctx.tables.accounts.delete({ id: account.id })
          ctx.emit.changed(account)
        }
        await ctx.counters.changes.add(accounts.length)
      },
    },
    report: {
      readOnly: true,
      returns: z.unknown(),
      run: async ({ tables: { accounts }, counters }) => ({
        one: (await accounts.get({ id: 'a1' })) ?? null,
        all: await accounts.list({}),
        byAmount: await accounts.index('byAmount').list(),
        changes: await counters.changes.get(),
        history: (await accounts.history({ id: 'a1' })).map(({ value }) => value?.amount ?? null),
      }),
    },
  },
})

const text = (bytes: Uint8Array) => String(Buffer.from(bytes))
const raw = defineChaincode({
  put: (stub, key = '', value = '') => stub.putState(key, value),
  async fill(stub, value = '') {
    for (let i = 0; i < 600; i++) await (value === '' ? stub.deleteState(`k${i}`) : stub.putState(`k${i}`, value))
  },
  async sum(stub) {
    let sum = 0
    for await (const { value } of stub.getStateByRange('k', 'l')) sum += Number(text(value))
    return `${sum}`
  },
  get: (stub, key = '') => stub.getState(key),
  policy: async (stub, key = '') => `${(await stub.getStateValidationParameter(key))?.length ?? 0}`,
  report: async (stub, channel = '') => (await stub.invokeChaincode('bank', ['report'], channel)).payload,
  forward: async (stub, accounts = '') => (await stub.invokeChaincode('bank', ['set', accounts], '')).payload,
  // These catch the refusal, and answer all the same.
  secret: (stub) => stub.getPrivateData('_implicit_org_Org1MSP', 'k').catch(() => 'none'),
  search: (stub) =>
    stub.getQueryResult('{"selector":{}}').then(
      () => 'some',
      () => 'none',
    ),
  abroad: (stub) =>
    stub.invokeChaincode('bank', ['report'], 'other').then(
      () => 'some',
      () => 'none',
    ),
})

/** It answers as a typed contract does on a peer that lacks blocks, and otherwise as it is told. */
const auditor = async (stub: Parameters<typeof raw.invoke>[0]) => {
  const changes = []
  for await (const change of stub.getHistoryForKey('k')) changes.push(change)
  const [name] = stub.getStringArgs()
  if (name === 'write') await stub.putState('k', 'v')
  else if (changes.length === 0) return { status: 500, message: '[IncompleteHistory] {}' }
  return name === 'refuse' ? { status: 500, message: '[NotFound] {}' } : { status: 200, payload: Buffer.from('whole') }
}

const refused = (code: string, text: string) => ({
  code: 'EVALUATE_REFUSED',
  message: expect.stringContaining(text),
  data: { details: expect.arrayContaining([expect.objectContaining({ code })]) },
})
async function collect<T>(stream: AsyncIterable<T>, onItem = () => {}): Promise<T[]> {
  const items: T[] = []
  for await (const item of stream) {
    items.push(item)
    onItem()
  }
  return items
}
const newest = async (gateway: Gateway) => (await gateway.channel('main').height()) - 1

describe.each(['in memory, in the process', 'on disk, over gRPC'])('the past of a ledger %s', (name) => {
  let folder: string | undefined
  let network: Network
  let services: FabricServices
  let gateway: Gateway
  /** What the function has answered after each block. */
  const reports = new Map<number, unknown>()

  beforeAll(async () => {
    folder = name.includes('disk') ? await mkdtemp(join(tmpdir(), 'heddle-past-')) : undefined
    const chaincodes = { bank: { chaincode: bank }, raw: { chaincode: raw } }
    network = await createNetwork({ organizations: ['Org1'], chaincodes, ...(folder && { storage: { folder } }) })
    services = await serveFabric(network)
    const target = folder ? { address: services.address('peer0.org1')!, tls: false as const } : network
    const identity = network.organization('Org1').identity('client')
    gateway = await connect(target, { identity, channel: 'main', timeouts: { evaluate: 300_000 } })
    const client = gateway.contract(bank)
    await client.fillIndexes()
    for (let step = 0; step < 16; step++) {
      const accounts = [step % 3, 3 + (step % 4)].map((n) => ({ id: `a${n}`, amount: (7 * step + n) % 5 }))
      await (step % 6 === 5 ? client.foldCounters() : client.submit.set(accounts))
      reports.set(await newest(gateway), await client.evaluate.report())
    }
  })
  afterAll(async () => {
    gateway.close()
    await services.stop()
    await network.stop()
    if (folder) await rm(folder, { recursive: true })
  })

  it('is what the present was after each block, also for a called contract and after an upgrade', async () => {
    await network.channel('main').deploy('bank', { chaincode: bank, version: '2' })
    expect(new Set([...reports.values()].map((each) => JSON.stringify(each))).size).toBeGreaterThan(12)
    for (const [asOfBlock, report] of reports) {
      expect(await gateway.contract(bank).evaluate.report(undefined, { asOfBlock })).toEqual(report)
      expect(JSON.parse(text(await gateway.contract('raw').evaluate('report', { asOfBlock })))).toEqual(report)
    }
  })

  it('has ranges of many pages that have been changed or deleted since', async () => {
    const contract = gateway.contract('raw')
    const before = await newest(gateway)
    for (const value of ['1', '2', '', '3', '']) await contract.submit('fill', value)
    const sums = [0, 1, 2, 3, 4, 5].map((i) => contract.evaluate('sum', { asOfBlock: before + i }).then(text))
    expect(await Promise.all(sums)).toEqual(['0', '600', '1200', '0', '1800', '0'])
  })

  it('refuses what has no past, even if the chaincode catches the error', async () => {
    const contract = gateway.contract('raw')
    await contract.submit('put', 'kept', '1')
    await contract.submit('put', 'changed', '1')
    const asOfBlock = await newest(gateway)
    await contract.submit('put', 'changed', '2')
    expect(text(await contract.evaluate('policy', 'kept', { asOfBlock }))).toBe('0')
    for (const [name, what] of Object.entries({
      secret: 'private data',
      search: 'rich queries',
      abroad: 'another channel',
      policy: 'the policy',
    }))
      await expect(contract.evaluate(name, 'changed', { asOfBlock })).rejects.toMatchObject(
        refused('ENDORSER_PAST_UNSUPPORTED', what),
      )
    await expect(gateway.contract('qscc').evaluate('GetChainInfo', 'main', { asOfBlock })).rejects.toMatchObject(
      refused('ENDORSER_PAST_UNSUPPORTED', 'a system chaincode'),
    )
    await expect(contract.evaluate('get', 'kept', { asOfBlock: asOfBlock + 2 })).rejects.toMatchObject(
      refused('ENDORSER_FUTURE_BLOCK', `the newest block of channel main on this peer is ${asOfBlock + 1}`),
    )
    await expect(contract.newProposal('put', 'k', 'v', { asOfBlock }).endorse()).rejects.toThrow('can only be evaluated')
    for (const bad of [-1, 1.5, '1', 1n, null])
      expect(() => contract.evaluate('get', { asOfBlock: bad as never })).toThrow('asOfBlock must be')
  })

  it('can be streamed up to a block, also one without an event', async () => {
    const client = gateway.contract(bank)
    const blocks = [...reports.keys()]
    // The last of these blocks folds the counters.
    const range = { startBlock: blocks[2]!, endBlock: blocks[5]! }
    const events = await collect(client.events(range))
    expect(events.map(({ blockNumber }) => blockNumber)).toEqual([2, 2, 3, 3, 4, 4].map((i) => blocks[i]))
    expect(await collect(client.events({ ...range, after: events[2]!.position }))).toEqual(events.slice(3))
    const channel = gateway.channel('main')
    const untyped = await collect(channel.chaincodeEvents('bank', range))
    expect(await collect(channel.chaincodeEvents('bank', { ...range, after: untyped[0]!.position }))).toEqual(untyped.slice(1))
    expect((await collect(channel.blockEvents(range))).map(({ number }) => number)).toEqual(blocks.slice(2, 6))
    const changes = await collect(client.changes(range))
    expect(changes.at(-1)!.blockNumber).toBe(range.endBlock)
    expect(await collect(client.changes({ ...range, after: changes.at(-1)!.position }))).toEqual([])
    expect(() => channel.blockEvents({ endBlock: 3 })).toThrow('endBlock needs a start')
  })

  it('has the events of a called contract in a stream with an end', async () => {
    await gateway.contract('raw').submit('forward', '[{"id":"called","amount":1}]')
    const block = await newest(gateway)
    const events = await collect(gateway.contract(bank).events({ startBlock: block, endBlock: block }))
    expect(events).toMatchObject([{ name: 'changed', payload: { id: 'called' } }])
  })

  it('fails a stream that is stopped before its last block', async () => {
    const stopped = new AbortController()
    const stream = gateway.channel('main').blockEvents({ startBlock: 0, endBlock: 1000, signal: stopped.signal })
    await expect(collect(stream, () => stopped.abort(new Error('enough')))).rejects.toThrow('enough')
  })
})

it('bounds the work of a read of the past, also if it has no results', async () => {
  await using network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { raw: { chaincode: raw } },
    limits: { readBytes: 200_000 },
  })
  const gateway = network.gateway('Org1')
  const asOfBlock = await newest(gateway)
  for (const value of ['1', '']) await gateway.contract('raw').submit('fill', value)
  await expect(gateway.contract('raw').evaluate('sum', { asOfBlock })).rejects.toThrow('reads more than the limit')
})

it('is refused to a client that may not read blocks', async () => {
  await using network = await createNetwork({
    organizations: ['Org1'],
    channels: { main: { acls: { 'event/Block': '/Channel/Application/Admins' } } },
    chaincodes: { echo: { chaincode: () => 'answer' } },
  })
  const evaluate = (user: 'admin' | 'client', options = {}) =>
    network.gateway(network.organization('Org1').identity(user)).contract('echo').evaluate('get', options)
  expect(String(await evaluate('client'))).toBe('answer')
  expect(String(await evaluate('admin', { asOfBlock: 1 }))).toBe('answer')
  await expect(evaluate('client', { asOfBlock: 1 })).rejects.toThrow('event/Block')
})

it('goes to a peer that has the blocks, and names the cause if none has', async () => {
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    chaincodes: { raw: { chaincode: raw }, auditor: { chaincode: auditor, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" } },
  })
  const gateway = network.gateway('Org1')
  const [contract, audit] = [gateway.contract('raw'), gateway.contract('auditor')]
  await audit.submit('write')
  for (const key of ['kept', 'changed', 'filler']) await contract.submit('put', key, 'old')
  const snapshots = network.peer('peer0.org1').snapshots('main')
  const { block } = await snapshots.create()
  for (const value of ['new', 'newer']) await contract.submit('put', 'changed', value)
  await network.channel('main').synchronize()
  await snapshots.prune()
  const get = (key: string, asOfBlock: number) => contract.evaluate('get', key, { asOfBlock }).then(text)

  expect([await get('changed', block - 2), await get('changed', block)]).toEqual(['', 'old'])
  expect(text(await audit.evaluate('read'))).toBe('whole')
  expect((await audit.newProposal('read').endorse()).getEndorsers()).toEqual(['Org2MSP'])
  for (const call of [() => audit.evaluate('refuse'), () => audit.submit('refuse')])
    await expect(call()).rejects.toMatchObject({ data: { details: [{ message: 'chaincode response 500, [NotFound] {}' }] } })

  await network.peer('peer0.org2').stop()
  expect([await get('kept', block), await get('changed', block + 1), await get('absent', block)]).toEqual(['old', 'new', ''])
  await expect(get('kept', block - 1)).rejects.toMatchObject(
    refused('LEDGER_BLOCK_PRUNED', `block ${block - 1} is not on this peer`),
  )
  await expect(get('changed', block)).rejects.toMatchObject(refused('LEDGER_BLOCK_PRUNED', 'what a key of raw held'))
  for (const call of [() => audit.evaluate('read'), () => audit.submit('read')])
    await expect(call()).rejects.toMatchObject({ message: expect.stringContaining('[IncompleteHistory]'), data: { status: 500 } })
})
