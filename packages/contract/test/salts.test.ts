import { hash } from 'node:crypto'
import { batchedFormat, batchedSignatures } from '@heddle/batched-signatures'
import { defineContract } from '@heddle/contract'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import * as z from 'zod'

const Price = z.object({ item: z.string(), cents: z.bigint() })
const Terms = z.object({ item: z.string(), cents: z.int(), salt: z.string().optional() })
const collections = [{ name: 'deals', policy: "OR('SellerMSP.member', 'BuyerMSP.member')" }]
const organizations = ['Seller', 'Buyer', 'Carrier']

type Body = (ctx: any) => unknown
let body: Body
const run = {
  args: z.string().optional(),
  transient: { secret: z.any() },
  returns: z.any(),
  run: async (ctx: unknown) => (await body(ctx)) ?? null,
}
const functions = { write: run, read: { ...run, readOnly: true } } as const
const tables = {
  prices: { key: ['item'], value: Price, collection: 'deals' },
  terms: { key: ['item'], value: Terms, collection: 'deals' },
  named: { key: ['item'], value: Terms.extend({ nonce: z.string() }), collection: 'deals', saltField: 'nonce' },
  recipes: { key: ['item'], value: Terms, collection: 'deals', saltField: false },
  setting: { key: [], value: z.union([z.bigint(), z.array(z.bigint()), z.string(), z.null()]), collection: 'deals' },
  suspects: { key: ['passport'], value: z.object({ passport: z.string() }), collection: 'deals' },
} as const
const trade = defineContract({ name: 'trade', tables, functions })

/** Chaincode for Fabric's API, which salts a price itself, and passes on only the number. */
const vault = defineChaincode({
  keep: (stub, salt = '') => stub.putPrivateData('deals', 'price', JSON.stringify({ cents: 420, salt })),
  price: async (stub) => JSON.parse(String(await stub.getPrivateData('deals', 'price'))).cents,
  async pass(stub) {
    const { cents } = JSON.parse(String(await stub.getPrivateData('deals', 'price')))
    return (await stub.invokeChaincode('trade', ['write', `"${cents}"`], '')).payload
  },
})

let network: Network
const client = (organization: string): any => network.gateway(organization).contract(trade)
async function write(action: Body, secret?: unknown, args?: string): Promise<string> {
  body = async (ctx) => void (await action(ctx))
  const submitted = await client('Seller').submitAsync.write(args, { transient: { secret } })
  expect(await submitted.getStatus()).toMatchObject({ successful: true })
  await network.channel('main').synchronize()
  return submitted.getTransactionId()
}
function read(organization: string, action: Body): Promise<any> {
  body = action
  return client(organization).evaluate.read()
}
const stored = (table: string, item: string) => read('Buyer', (ctx) => ctx.tables[table].disclose({ item }))
/** Returns a gateway that repeats its first signature, so that one proposal can be evaluated against several states. */
function withOneSignature() {
  const { mspId, identity, signer } = network.organization('Seller').identity('client')
  let signature: Uint8Array | Promise<Uint8Array> | undefined
  return network.gateway({ mspId, identity, signer: { sign: (message) => (signature ??= signer!.sign(message)) } })
}
const reason = (name: string) => ({ reason: { name } })

beforeAll(async () => {
  network = await createNetwork({
    organizations,
    identity: batchedSignatures(),
    debug: false,
    chaincodes: { trade: { chaincode: trade, collections }, vault: { chaincode: vault, collections } },
  })
})
afterAll(() => network?.stop())

describe('a private record', () => {
  const coffee = { item: 'coffee', cents: 420n }

  it('gets another salt with each write, which reads leave out', async () => {
    const salts = new Set<string>()
    for (let i = 0; i < 3; i++) {
      await write((ctx) => ctx.tables.prices.put(coffee))
      salts.add(JSON.parse(await stored('prices', 'coffee')).$salt)
    }
    expect([...salts]).toEqual(Array(3).fill(expect.stringMatching(/^[\da-f]{32}$/)))
    expect(await read('Buyer', (ctx) => ctx.tables.prices.get({ item: 'coffee' }))).toEqual(coffee)
    expect(await read('Buyer', (ctx) => ctx.tables.prices.list({ item: 'coffee' }))).toEqual([coffee])
  })

  it('gets another salt than the others of its transaction', async () => {
    await write((ctx) => Promise.all(['a', 'b'].map((item) => ctx.tables.prices.put({ item, cents: 1n }))))
    expect(JSON.parse(await stored('prices', 'a')).$salt).not.toBe(JSON.parse(await stored('prices', 'b')).$salt)
  })

  it('gets another salt than the others of a batch of signatures', async () => {
    await network.channel('main').addCapability(batchedFormat.capability)
    const batching: any = network.gateway('Seller', { signatureFormat: batchedFormat }).contract(trade)
    body = async (ctx) => {
      await ctx.tables.prices.put(coffee)
      return ctx.tables.prices.hash({ item: 'coffee' })
    }
    const hashes = await Promise.all(Array.from({ length: 4 }, () => batching.submit.write()))
    expect(new Set(hashes).size).toBe(4)
  })

  it.each<[string, Body]>([
    ['a table', (ctx) => ctx.tables.prices.get({ item: 'source' })],
    ['the stub', (ctx) => ctx.stub.getPrivateData('deals', ctx.stub.createCompositeKey('prices', ['source']))],
  ])('cannot be salted from the signature alone after a read through %s', async (_, readSource) => {
    const action: Body = async (ctx) => {
      await readSource(ctx)
      await ctx.tables.prices.put(coffee)
      return ctx.tables.prices.hash({ item: 'coffee' })
    }
    const proposal = withOneSignature().contract(trade).newProposal.write()
    const evaluate = async () => {
      body = action
      return Buffer.from(await proposal.evaluate()).toString()
    }
    await write((ctx) => ctx.tables.prices.put({ item: 'source', cents: 1n }))
    const first = await evaluate()
    expect(await evaluate()).toBe(first)
    await write((ctx) => ctx.tables.prices.put({ item: 'source', cents: 1n }))
    expect(await evaluate()).not.toBe(first)
  })

  it.each([
    ['callee', 'trade', 'write'],
    ['caller', 'vault', 'pass'],
  ])('cannot be salted from the signature alone after an untyped %s has read a private value', async (_, chaincode, name) => {
    body = async (ctx) => {
      if (chaincode === 'trade') expect((await ctx.stub.invokeChaincode('vault', ['price'], '')).status).toBe(200)
      await ctx.tables.prices.put(coffee)
      return ctx.tables.prices.hash({ item: 'coffee' })
    }
    const proposal = withOneSignature().contract(chaincode).newProposal(name)
    const hashWith = async (salt: string) => {
      await network.gateway('Seller').contract('vault').submit('keep', salt)
      return Buffer.from(await proposal.evaluate()).toString()
    }
    const first = await hashWith('a')
    expect(first).toMatch(/^"[\da-f]{64}"$/)
    expect([await hashWith('a'), await hashWith('b')]).toEqual([first, expect.not.stringContaining(first)])
    await network.gateway('Seller').contract(chaincode).submit(name)
  })

  it('is replayed with the salt that it got', async () => {
    const action: Body = (ctx) => ctx.tables.prices.put({ item: 'replayed', cents: 7n })
    const id = await write(action)
    await write(action)
    expect(await network.channel('main').replay(id)).toMatchObject({ differences: [], gaps: [] })
  })

  it("does not blame another result of its replay on the library's own read of a history", async () => {
    const id = await write(async (ctx) => {
      await ctx.tables.prices.get({ item: 'absent' })
      await ctx.tables.prices.put({ item: 'changed', cents: 7n })
    })
    body = async (ctx) => void (await ctx.tables.prices.get({ item: 'absent' }))
    const { differences, gaps } = await network.channel('main').replay(id)
    expect([differences.length > 0, gaps]).toEqual([true, [expect.stringContaining('transient data')]])
  })

  it.each([
    ['terms', { item: 'x', cents: 1, salt: 's' }, '{"cents":1,"item":"x","salt":"s"}'],
    ['named', { item: 'x', cents: 1, nonce: 'n' }, '{"cents":1,"item":"x","nonce":"n"}'],
  ])('of table %s has its own salt, and is stored as it is', async (table, record, json) => {
    await write((ctx) => ctx.tables[table].put(record))
    expect(await read('Carrier', (ctx) => ctx.tables[table].hash({ item: 'x' }))).toBe(hash('sha256', json))
    expect(await read('Carrier', (ctx) => ctx.tables[table].matches(record))).toBe(true)
    expect(await read('Carrier', (ctx) => ctx.tables[table].matches({ ...record, cents: 2 }))).toBe(false)
  })

  it.each([
    ['terms', { item: 'y', cents: 1 }],
    ['terms', { item: 'y', cents: 1, salt: '' }],
    ['recipes', { item: 'y', cents: 1, salt: 'a pinch' }],
  ])('of table %s is salted if it is %j, and matches then fails', async (table, record) => {
    await write((ctx) => ctx.tables[table].put(record))
    expect(JSON.parse(await stored(table, 'y'))).toEqual({ ...record, $salt: expect.any(String) })
    for (const organization of ['Buyer', 'Carrier'])
      await expect(read(organization, (ctx) => ctx.tables[table].matches(record))).rejects.toMatchObject(
        reason('InvalidDisclosure'),
      )
  })

  it('that is absent matches nothing, and matches fails without a salt all the same', async () => {
    const matches = (record: object) =>
      read('Carrier', (ctx) => ctx.tables.terms.matches({ item: 'absent', cents: 1, ...record }))
    expect(await matches({ salt: 's' })).toBe(false)
    await expect(matches({})).rejects.toMatchObject(reason('InvalidDisclosure'))
  })

  it("can be added to another organization's implicit collection, but not replaced or removed there", async () => {
    const buyers = (ctx: any) => ctx.tables.prices.in('_implicit_org_BuyerMSP')
    await write((ctx) => buyers(ctx).put(coffee))
    for (const method of ['put', 'delete', 'purge'])
      await expect(write((ctx) => buyers(ctx)[method]({ ...coffee, cents: 1n }))).rejects.toThrow('may replace or remove')
    expect(await read('Buyer', (ctx) => buyers(ctx).get(coffee))).toEqual(coffee)
  })

  it.each([[7n], [[1n, 2n]], ['text'], [null]])('is salted even if it is %s, which is not an object', async (value) => {
    await write((ctx) => ctx.tables.setting.put(value), 'secret')
    const disclosure = await read('Buyer', (ctx) => ctx.tables.setting.disclose({}))
    expect(JSON.parse(disclosure).$salt).toHaveLength(32)
    expect(await read('Buyer', (ctx) => ctx.tables.setting.list())).toEqual([value])
    expect(await read('Carrier', (ctx) => ctx.tables.setting.verify(disclosure))).toEqual(value)
  })

  it.each([[771_234n], [[771n, 234n]], ['a secret text']])('does not reach a block if it is %s', async (value) => {
    await write((ctx) => ctx.tables.setting.put(value))
    const json = JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? Number(each) : each))
    const texts = [
      json,
      `{"nested":[${json}]}`,
      `{${JSON.stringify(json)}:1}`,
      ...(Array.isArray(value) ? [`got ${json} ok`] : []),
    ]
    const publish = (text: string) =>
      write(async (ctx) => {
        await ctx.tables.setting.get({})
        await ctx.stub.putState('k', Buffer.from(text))
      })
    for (const text of texts) await expect(publish(text)).rejects.toThrow('contains a record of the private table setting')
    await publish('[771, "a secret", 234]')
  })

  it('cannot keep its secret in its key', async () => {
    const action: Body = (ctx) => ctx.tables.suspects.put({ passport: ctx.transient.secret })
    await expect(write(action, 'X1234567')).rejects.toThrow('has nothing but its key')
    await write(action, 'X1234567', 'X1234567')
  })
})

describe('a disclosure', () => {
  const tea = { item: 'tea', cents: 987_654n }
  const verify = (disclosure: unknown) => read('Carrier', (ctx) => ctx.tables.prices.verify(disclosure))
  beforeAll(() => write((ctx) => ctx.tables.prices.put(tea)).then(() => {}))

  it('shows an outsider the record, however the text was saved', async () => {
    const disclosure = await stored('prices', 'tea')
    const saved = `\uFEFF${JSON.stringify(JSON.parse(disclosure), undefined, 2).replaceAll('\n', '\r\n')}\r\n`
    expect([await verify(disclosure), await verify(saved)]).toEqual([tea, tea])
    await expect(read('Carrier', (ctx) => ctx.tables.prices.disclose({ item: 'tea' }))).rejects.toThrow('read access')
  })

  it.each<[string, (disclosure: string) => unknown]>([
    ['another price', (text) => text.replace('987654', '987655')],
    ['another key', (text) => text.replace('tea', 'mate')],
    ['no salt', (text) => text.replace(/"\$salt":"\w+",/, '')],
    ['a price of another type', (text) => text.replace('"987654"', '[987654]')],
    ['no JSON', (text) => text.slice(0, -1)],
    ['no text', () => undefined],
  ])('with %s is refused, without its values', async (_, forge) => {
    const error = await verify(forge(await stored('prices', 'tea'))).catch((each) => each)
    expect(error).toMatchObject(reason('InvalidDisclosure'))
    expect(error.message).not.toContain('98765')
  })

  it('does not reach a block by mistake', async () => {
    const leak: Body = async (ctx) => {
      await ctx.tables.prices.put({ item: 'other', cents: 1n })
      return ctx.tables.prices.disclose({ item: 'tea' })
    }
    body = leak
    await expect(client('Seller').submit.write()).rejects.toThrow('the result contains a record of the private table prices')
  })
})

describe('after an upgrade of its table', () => {
  const terms = { item: 'open', cents: 5, salt: 'shared' }
  const upgraded = (changed: object) =>
    defineContract({ name: 'trade', tables: { ...tables, ...changed }, functions } as never) as typeof trade
  const added = {
    ...tables.terms,
    value: Terms.extend({ currency: z.string() }),
    upgrades: [(old: object) => ({ ...old, currency: 'EUR' })],
  }
  const rename = ({ cents, ...rest }: any) => ({ ...rest, amount: cents })
  const deploy = (version: string, changed: object) =>
    network.channel('main').deploy('trade', { chaincode: upgraded(changed), version })

  it('an outsider still checks older records', async () => {
    await write((ctx) => Promise.all([ctx.tables.terms.put(terms), ctx.tables.prices.put({ item: 'open', cents: 5n })]))
    const disclosure = await stored('prices', 'open')
    const prices = { ...tables.prices, value: z.object({ item: z.string(), amount: z.bigint() }), upgrades: [rename] }
    await deploy('2', { terms: added, prices })
    expect(await read('Carrier', (ctx) => ctx.tables.terms.matches({ ...terms, currency: 'EUR' }))).toBe(true)
    expect(await read('Carrier', (ctx) => ctx.tables.prices.verify(disclosure))).toEqual({ item: 'open', amount: 5n })

    for (const [value, upgrade] of [
      [added.value.omit({ cents: true }).extend({ amount: z.int() }), rename],
      [added.value, (old: any) => ({ ...old, cents: old.cents * 100 })],
    ] as const)
      await expect(deploy('3', { prices, terms: { ...added, value, upgrades: [...added.upgrades, upgrade] } })).rejects.toThrow(
        /table terms: .*matches\(\)/,
      )
  })
})
