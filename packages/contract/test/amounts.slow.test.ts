import sandbox from '@heddle/chaincode-sandbox'
import { contractReference } from '@heddle/contract'
import { type ClientOf, createNetwork, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import bank from './bank.fixture.ts'

const BANK = contractReference<typeof bank>('bank')
const BIG = 2n ** 80n + 1n
const ASCENDING = [-(10n ** 400n), -BIG, -1n, 0n, 9n, 2n ** 53n + 1n, 10n ** 16n, BIG - 1n, BIG, BIG + 1n, 10n ** 1000n - 1n]

describe.each([
  ['inline', 'inline', 'bank'],
  ['the sandbox', sandbox, 'bank'],
  ['fabric-shim', 'inline', 'bank-on-shim'],
])('exact amounts: %s', (_, chaincodeRuntime, fixture) => {
  let network: Network
  let client: ClientOf<typeof BANK>
  beforeAll(async () => {
    const chaincodes = { bank: { module: `./${fixture}.fixture.ts` } }
    network = await createNetwork({ base: import.meta.url, organizations: ['Bank'], chaincodeRuntime, chaincodes })
    client = network.gateway('Bank').contract(BANK)
    await client.submit.open(ASCENDING.toReversed().map((id) => ({ id, balance: id })))
  })
  afterAll(() => network?.stop())

  it('sorts keys and indexes by value', async () => {
    expect(await client.evaluate.ids()).toEqual(ASCENDING)
    expect(await client.evaluate.richest({})).toEqual(ASCENDING.toReversed())
    expect(await client.evaluate.richest({ gt: BIG - 1n, lte: BIG })).toEqual([BIG])
    expect(await client.evaluate.richest({ gte: -BIG, lt: 9n })).toEqual([0n, -1n, -BIG])
    const again = client.submit.open([{ id: -BIG, balance: 0n }])
    await expect(again).rejects.toMatchObject({ reason: { name: 'AlreadyExists', data: { key: [String(-BIG)] } } })
  })

  it('has bigints in transient data, results, errors, counters, events and changes', async () => {
    const withdraw = (amount: bigint) => client.submit.withdraw({ id: BIG, amount }, { transient: { reserve: -(2n ** 70n) } })
    await expect(withdraw(2n * BIG)).rejects.toMatchObject({ reason: { name: 'TooLow', data: BIG } })
    expect([await withdraw(3n), await client.evaluate.smallVolume()]).toEqual([BIG - 3n, 3])
    expect(await withdraw(BIG - 4n)).toBe(1n)
    await client.foldCounters()
    expect(await client.evaluate.volume()).toBe(BIG - 1n)
    await expect(client.evaluate.smallVolume()).rejects.toThrow('read it with getBigInt()')
    await client.submit.close(-BIG)

    for await (const { payload } of client.events({ startBlock: 0 })) {
      expect(payload).toBe(ASCENDING.at(-1))
      break
    }
    const all = []
    for await (const { changes } of network.gateway('Bank').contract(bank).changes({ startBlock: 0 })) {
      all.push(...changes)
      if (changes.some((each) => each.kind === 'record' && each.value === undefined)) break
    }
    expect(all.filter((each) => each.kind === 'record').slice(-2)).toMatchObject([
      { key: { id: BIG }, value: { id: BIG, balance: 1n } },
      { key: { id: -BIG }, value: undefined },
    ])
    const [small, large] = all.filter((each) => each.kind === 'counter')
    expect([JSON.parse(JSON.stringify(small)).amount, small!.bigAmount, large!.bigAmount]).toEqual([3, 3n, BIG - 4n])
    expect(() => large!.amount).toThrow('read its bigAmount')
  })

  it('takes digits from other clients, and gives them digits', async () => {
    const result = await client.raw.evaluate('richest', `{"gt": "${BIG}", "lte": ${BIG + 1n}}`)
    expect(JSON.parse(String(result))).toEqual([String(BIG + 1n)])
    await expect(client.raw.submit('close', '9'.repeat(100_000))).rejects.toThrow('at most 1000 digits')
    await expect(client.submit.close((2 ** 53 + 2) as never)).rejects.toThrow('pass a bigint')
  })

  it('takes every double, and no number that it would round', async () => {
    // Below a power of two the doubles lie closer, which some algorithms for the shortest digits get wrong.
    const doubles = Array.from({ length: 2098 }, (_, i) => 2 ** (i - 1074)).concat(0.1, 0.1 + 0.2, 1e21, 1e23, Number.MAX_VALUE)
    expect(await client.evaluate.echo(doubles)).toEqual(doubles)
    for (const literal of ['9007199254740993', '1.123456789012345678', '1e999'])
      await expect(client.raw.evaluate('echo', `[${literal}]`)).rejects.toThrow('would be rounded')
  })
})
