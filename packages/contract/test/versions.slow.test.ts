// A second version of a contract meets the data of the first, with and without the check of a deployment.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineContract, type TableDefinition } from '@heddle/contract'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import fc from 'fast-check'
import * as v from 'valibot'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import * as z from 'zod'

const network: Network = await createNetwork({ organizations: ['Farm', 'Mill'] })
afterAll(() => network.stop())
const channel = network.channel('main')
const warnings: string[] = []
const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)))
afterAll(() => emitWarning.mockRestore())

/** A contract with the table `rows`, whose one function calls any method of it or of its index. */
function release(name: string, rows: TableDefinition, more: object = {}) {
  type Methods = Record<string, (argument: unknown) => Promise<unknown>>
  return defineContract({
    name,
    ...({ tables: { rows }, ...more } as object),
    functions: {
      call: {
        publishes: true,
        args: z.tuple([z.string(), z.unknown()]),
        returns: z.unknown(),
        run(ctx, [method, argument]) {
          const table = (ctx.tables as { rows: Methods & { index(name: string): Methods } }).rows
          return method === 'query' ? table.index('by').list!(argument) : table[method]!(argument)
        },
      },
    },
  })
}

let chaincodes = 0
/** Deploys the first version under a new name. */
async function deployed(rows: TableDefinition, more?: object, settings: object = {}) {
  const name = `c${++chaincodes}`
  let [contract, version] = [release(name, rows, more), 1]
  await channel.deploy(name, { chaincode: contract, version: '1', ...settings })
  const client = (organization = 'Farm') => network.gateway(organization).contract(contract)
  return {
    client,
    call: (method: string, argument: unknown = {}) => client().submit.call([method, argument]),
    async upgrade(next: TableDefinition, nextMore = more, acceptDataLoss = false) {
      const chaincode = release(name, next, nextMore)
      await channel.deploy(name, { chaincode, version: `${version + 1}`, acceptDataLoss })
      contract = chaincode
      version++
    },
  }
}
const reasonOf = (call: Promise<unknown>) => call.then(() => 'no error').catch((error) => error.reason?.name ?? error)

const Cased = z.object({ id: z.string().trim().toLowerCase(), tag: z.string().toUpperCase() })

describe('a schema that changes a key or an indexed value', () => {
  it.each<[z.ZodType, unknown[], object, unknown[]]>([
    [z.int().max(100).catch(0), [0, 50], { lt: 1000 }, [0, 50]],
    [z.number().overwrite(Math.round), [1, 2], { gte: 1.4 }, [2]],
    [z.string().trim().toLowerCase(), ['New', 'New York'], { gte: 'New ', lt: 'New!' }, ['new york']],
  ])('does not move the bounds of a range (%#)', async (tag, values, range, expected) => {
    const { call } = await deployed({ key: ['id'], value: z.object({ id: z.int(), tag }), indexes: { by: { fields: ['tag'] } } })
    for (const [id, value] of values.entries()) await call('put', { id, tag: value })
    expect(await call('query', { tag: range })).toMatchObject(expected.map((value) => ({ tag: value })))
  })

  it.each([
    ['a read-only object', Cased.readonly()],
    ['a union', z.union([Cased.extend({ n: z.int() }), Cased])],
    ['Zod', z.object({ id: z.string().trim().toLowerCase(), tag: z.string().toUpperCase() }).refine(() => true)],
    ['Valibot', v.object({ id: v.pipe(v.string(), v.trim(), v.toLowerCase()), tag: v.pipe(v.string(), v.toUpperCase()) })],
  ])('applies to every lookup with %s', async (_, value) => {
    const { call } = await deployed({ key: ['id'], value, indexes: { by: { fields: ['tag'] } } })
    const [given, stored] = [
      { id: ' AB', tag: 'x' },
      { id: 'ab', tag: 'X' },
    ]
    await call('insert', given)
    expect(await reasonOf(call('insert', { id: 'Ab', tag: 'y' }))).toBe('AlreadyExists')
    expect([await call('get', given), await call('has', given), await call('matches', given)]).toEqual([stored, true, true])
    expect(await call('list', { id: 'aB' })).toEqual([stored])
    for (const tag of ['x', { gte: 'w', lt: 'y' }]) expect(await call('query', { tag })).toEqual([stored])
    await call('delete', { id: 'AB ' })
    expect(await call('list')).toEqual([])
  })

  it.each([
    ['the whole record', z.object({ id: z.string() }).transform(({ id }) => ({ id: id.toLowerCase() }))],
    ['an asynchronous step', z.object({ id: z.string().transform(async (id) => id.toLowerCase()) })],
  ])('refuses the write if the change is in %s', async (_, value) => {
    const { call } = await deployed({ key: ['id'], value })
    await call('put', { id: 'ab' })
    await expect(call('put', { id: 'AB' })).rejects.toThrow('id: is changed by the schema')
  })
})

const Lot = z.object({
  id: z.string(),
  farm: z.string(),
  kilos: z.int(),
  note: z.string().optional(),
  lines: z.array(z.object({ n: z.int() })),
})
const LOTS = { key: ['farm', 'id'], value: Lot, indexes: { by: { fields: ['note'] } } }
const LOT = { id: 'a', farm: 'b', kilos: 5, note: 'warm', lines: [{ n: 1 }] }
const withFields = (fields: z.ZodRawShape) => ({ ...LOTS, value: Lot.extend(fields) })
const same = (old: object) => old

describe('a deployment', () => {
  it.each<[string, TableDefinition]>([
    ['its key changes from (farm, id) to (id, farm); keep the table', { ...LOTS, key: ['id', 'farm'], upgrades: [same] }],
    ['its key field id changes from string to integer', { ...withFields({ id: z.int() }), upgrades: [same] }],
    ['changes its key field id in another way', withFields({ id: z.string().toLowerCase() })],
    ['it moves from the public state to collection deals', { key: LOTS.key, value: Lot, collection: 'deals' }],
    [
      'field kilos is removed; to keep its values, append to its upgrades: ({ kilos, ...rest }) => ({ ...rest, NEW_NAME: kilos })',
      { ...LOTS, value: Lot.omit({ kilos: true }) },
    ],
    ['field lines[].n is removed', withFields({ lines: z.array(z.object({ m: z.int().optional() })) })],
    ['field organic is required', withFields({ organic: z.boolean() })],
    ['field note is required', withFields({ note: z.string() })],
    ['field kilos is narrower (it has a higher minimum)', withFields({ kilos: z.int().positive() })],
    ['the indexed field note has another default', withFields({ note: z.string().default('none') })],
  ])('is refused if %s', async (change, next) => {
    const { call, upgrade } = await deployed(LOTS)
    await call('put', LOT)
    await expect(upgrade(next)).rejects.toMatchObject({
      code: 'NETWORK_CHAINCODE_NOT_DEPLOYED',
      message: expect.stringContaining(change),
    })
    // The version is free for the corrected code.
    await upgrade(withFields({ kilos: z.number(), organic: z.boolean().default(false) }))
    expect(await call('get', LOT)).toEqual({ ...LOT, organic: false })
  })

  it.each<[string, object]>([
    ['table rows: it is removed', { tables: {} }],
    ['counter sold: it is removed', { counters: [] }],
    ['event made: it is removed', { events: {} }],
    [
      'event made: field kilos is removed; to keep its values, declare it as { value, upgrades }',
      { events: { made: Lot.omit({ kilos: true }) } },
    ],
    ['event old: it has 0 upgrades instead of 1', { events: { made: Lot, old: Lot } }],
  ])('is refused if %s', async (change, next) => {
    const more = { counters: ['sold'], events: { made: Lot, old: { value: Lot, upgrades: [same] } } }
    await expect((await deployed(LOTS, more)).upgrade(LOTS, { ...more, ...next })).rejects.toThrow(change)
  })

  const keyed = (id: z.ZodType) => ({ key: ['id'], value: z.object({ id }) })
  const indexed = (value: z.ZodType) => ({ key: ['id'], value, indexes: { by: { fields: ['f'] } } })
  const hidden = (f: z.ZodType) => ({ key: ['id'], value: z.object({ id: z.string(), f, any: z.json() }), collection: 'deals' })
  const withF = (f: z.ZodType, tag = 'b') => z.object({ id: z.string(), tag: z.literal(tag), f })
  const [Named, Other, Code] = [z.string().meta({ id: 'Named' }), withF(z.string(), 'a'), v.pipe(v.string(), v.length(3))]
  it.each<[string, TableDefinition, TableDefinition]>([
    ['key field id in another way', keyed(z.string().length(3)), keyed(z.string().length(3).toUpperCase())],
    [
      'key field id in another way',
      { key: ['id'], value: v.object({ id: Code }) },
      { key: ['id'], value: v.object({ id: v.pipe(Code, v.toLowerCase()) }) },
    ],
    ['field f has another default', indexed(withF(Named.optional())), indexed(withF(Named.default('x')))],
    [
      'field f has another default',
      indexed(z.union([Other, withF(z.string().optional())])),
      indexed(z.union([Other, withF(z.string().default('x'))])),
    ],
    [
      'field f has another default',
      indexed(withF(z.string().optional())),
      { key: ['id'], value: withF(z.string().default('x')) },
    ],
    ['field f.g has another default', hidden(z.object({})), hidden(z.object({ g: z.int().default(1) }))],
    ['private field f in another way', hidden(z.string()), hidden(z.string().toLowerCase())],
  ])('is refused for a change that the shape of the schema hides: %s (%#)', async (change, first, second) => {
    await expect((await deployed(first)).upgrade(second)).rejects.toThrow(change)
  })

  it('keeps the currency of an old invoice when the default changes', async () => {
    const inCurrency = (currency: string) => withFields({ currency: z.string().default(currency) })
    const { call, upgrade } = await deployed(LOTS)
    await call('put', LOT)
    await upgrade(inCurrency('EUR'))
    await expect(upgrade(inCurrency('USD'))).rejects.toThrow('append to its upgrades: (old) => ({ currency: "EUR", ...old })')
    await expect(upgrade({ ...inCurrency('USD'), upgrades: [same] })).rejects.toThrow('let it fill in "EUR"')
    warnings.length = 0
    await upgrade({ ...inCurrency('USD'), upgrades: [(old) => ({ currency: 'EUR', ...old })] })
    await call('put', { ...LOT, id: 'new' })
    expect(await call('list')).toMatchObject([{ currency: 'EUR' }, { currency: 'USD' }])
    expect(warnings).toEqual([])
  })

  it('is refused if it replaces a typed contract with other chaincode, but not the other way around', async () => {
    const untyped = defineChaincode({})
    await channel.deploy('mixed', { chaincode: untyped, version: '1' })
    await channel.deploy('mixed', { chaincode: release('mixed', LOTS), version: '2' })
    await expect(channel.deploy('mixed', { chaincode: untyped, version: '3' })).rejects.toThrow(
      /not a typed contract.*acceptDataLoss/s,
    )
  })

  it('compares with a version that the configuration no longer has', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-versions-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const start = async (rows: TableDefinition, sequence: number, acceptDataLoss = false) => {
      const lots = { chaincode: release('lots', rows), version: `${sequence}`, sequence, acceptDataLoss }
      await (await createNetwork({ organizations: ['Farm'], storage: { folder }, chaincodes: { lots } })).stop()
    }
    await start(LOTS, 1)
    await expect(start(withFields({ kilos: z.string() }), 2)).rejects.toThrow('field kilos is narrower')
    await start(withFields({ kilos: z.string() }), 2, true)
    expect(warnings.at(-1)).toContain('field kilos is narrower')
  })
})

describe('a contract that was deployed although it does not fit', () => {
  it('fails to read a record with a field that it lacks, also after an upgrade that keeps the field', async () => {
    for (const upgrades of [[], [same]]) {
      const { call, upgrade } = await deployed({ key: LOTS.key, value: Lot })
      await call('put', LOT)
      await upgrade({ key: LOTS.key, value: Lot.extend({ lines: z.array(z.object({})) }), upgrades }, {}, true)
      for (const method of ['get', 'history', 'list'])
        await expect(call(method, { farm: 'b', id: 'a' })).rejects.toThrow(
          /table rows is invalid \(lines.0.n: is not in the schema\).*add an upgrade/,
        )
    }
  })

  it('never takes one record for another, and its maintenance fails', async () => {
    const { call, upgrade, client } = await deployed({ key: ['farm', 'id'], value: Lot })
    await call('put', LOT)
    await upgrade({ key: ['id', 'farm'], value: Lot }, {}, true)
    await expect(call('get', { id: 'b', farm: 'a' })).rejects.toThrow('belongs under another key); deploy the old key again')
    expect(await reasonOf(client().fillIndexes())).toBe('KeyChanged')
  })

  it('keeps the recorded key although a record fits both keys, or shows neither', async () => {
    for (const value of [Lot, Lot.extend({ organic: z.boolean() })]) {
      const { call, upgrade, client } = await deployed({ key: ['farm', 'id'], value: Lot })
      await client().fillIndexes()
      for (const farm of ['a', 'b']) await call('put', { ...LOT, farm })
      await upgrade({ key: ['id', 'farm'], value }, {}, true)
      expect(await reasonOf(client().fillIndexes())).toBe('KeyChanged')
      expect(await reasonOf(call('list', { id: 'a' }))).toBe('KeyChanged')
    }
  })

  it('misses no record once maintenance has recorded the key, without reading more than before', async () => {
    const { call, upgrade, client } = await deployed({ key: ['farm', 'id'], value: Lot })
    await client().fillIndexes()
    await call('put', LOT)
    const endorsed = await client().newProposal.call(['put', LOT]).endorse()
    expect(Buffer.from(endorsed.getBytes()).includes('heddle/')).toBe(false)
    await upgrade({ key: ['id'], value: Lot }, {}, true)
    for (const method of ['get', 'require', 'has', 'insert', 'put', 'delete', 'history'])
      expect(await reasonOf(call(method, LOT)), method).toBe('KeyChanged')
    expect(await reasonOf(call('list', { id: 'a' }))).toBe('KeyChanged')
  })
})

it('matches a record by what a read returns, and does not guess from the hash of an older version', async () => {
  const Price = z.object({ id: z.string(), price: z.int(), salt: z.string() })
  const collections = [{ name: 'deals', policy: "OR('FarmMSP.member')", requiredPeerCount: 0 }]
  const settings = { collections, endorsement: "OR('FarmMSP.peer','MillMSP.peer')" }
  for (const place of [{}, { collection: 'deals' }]) {
    const { call, upgrade, client } = await deployed({ key: ['id'], value: Price, ...place }, {}, settings)
    await call('put', { id: 'a', price: 5, salt: 's' })
    await upgrade(
      { key: ['id'], value: Price, ...place, upgrades: [(old) => ({ ...old, price: old.price * 100 })] },
      undefined,
      true,
    )
    const matches = (price: number, at = 'Farm') =>
      client(at)
        .newProposal.call(['matches', { id: 'a', price, salt: 's' }], { endorsingOrganizations: [`${at}MSP`] })
        .evaluate()
        .then(String)
    expect([await matches(500), await matches(5), await matches(5, 'Mill')]).toEqual(['true', 'false', 'false'])
    if (place.collection !== undefined) await expect(matches(500, 'Mill')).rejects.toThrow('has an older version')
  }
})

describe('any pair of tables', () => {
  /** Each type of a field, with values at its edges. */
  const TYPES: readonly (readonly [z.ZodType, readonly unknown[]])[] = [
    [z.string(), ['', 'x', 'Long text']],
    [z.string().min(1), ['x', 'Long text']],
    [z.string().max(2), ['', 'xy']],
    [z.enum(['x', 'y']), ['x', 'y']],
    [z.literal('x'), ['x']],
    [z.int(), [-1, 0, 7]],
    [z.int().positive(), [1, 7]],
    [z.number(), [-1, 0.5]],
    [z.number().gt(0), [0.5, 7]],
    [z.boolean(), [true, false]],
    [z.string().nullable(), [null, 'x']],
    [z.union([z.int(), z.string()]), [1, 'x']],
    [z.array(z.int()), [[], [1, 2]]],
    [z.array(z.number()).max(1), [[], [0.5]]],
    [z.object({ p: z.int(), q: z.int().optional() }), [{ p: 1 }, { p: 1, q: 2 }]],
    [z.object({ p: z.int() }), [{ p: 1 }]],
    [z.record(z.string(), z.int()), [{}, { r: 1 }]],
    [z.unknown(), [1, 'x', { r: 1 }]],
  ]
  const field = fc.record({
    type: fc.nat(TYPES.length - 1),
    presence: fc.constantFrom('required', 'optional', 'default', 'absent'),
  })
  const shape = fc.record({
    key: fc.constantFrom(['a', 'b'], ['b', 'a'], ['a']),
    isLowercased: fc.boolean(),
    isIndexed: fc.boolean(),
    fields: fc.tuple(field, field),
  })
  type Shape = typeof shape extends fc.Arbitrary<infer T> ? T : never

  function tableOf({ key, isLowercased, isIndexed, fields }: Shape): TableDefinition & { value: z.ZodObject } {
    const declared = fields.flatMap(({ type, presence }, i) => {
      const [schema, values] = TYPES[type]!
      if (presence === 'absent') return []
      return [
        [`f${i}`, presence === 'required' ? schema : presence === 'optional' ? schema.optional() : schema.default(values[0])],
      ]
    })
    const keys = { a: isLowercased ? z.string().toLowerCase() : z.string(), b: z.string(), tag: z.string() }
    return {
      key,
      value: z.object({ ...keys, ...Object.fromEntries(declared) }),
      indexes: isIndexed ? { by: { fields: ['tag'] } } : {},
    }
  }

  /** The second table differs from the first in one or two ways, since most larger changes are refused. */
  const pairs = fc.tuple(shape, shape, fc.subarray(['key', 'isLowercased', 'isIndexed', 'type', 'presence'], { maxLength: 2 }))

  it('is refused, or each read of the second agrees with a model of what the first has stored', {
    timeout: 0,
    tags: 'extended',
  }, async () => {
    const outcomes = { refused: 0, accepted: 0 }
    const property = fc.asyncProperty(pairs, async ([first, other, changed]) => {
      const pick = <T extends object>(from: T) =>
        Object.fromEntries(Object.entries(from).filter(([name]) => changed.includes(name)))
      const second: Shape = {
        ...first,
        ...pick(other),
        fields: [{ ...first.fields[0], ...pick(other.fields[0]) }, first.fields[1]],
      }
      const [before, after] = [tableOf(first), tableOf(second)]
      const { call, upgrade, client } = await deployed(before)
      const model = ['A', 'b', 'c', 'd'].map((a, n) => {
        const values = first.fields.flatMap(({ type, presence }, i) =>
          presence === 'absent' || (n === 3 && presence !== 'required')
            ? []
            : [[`f${i}`, TYPES[type]![1][n % TYPES[type]![1].length]]],
        )
        return before.value.parse({ a, b: 'k', tag: `t${n}`, ...Object.fromEntries(values) })
      })
      for (const record of model) await call('put', record)
      const refusal = await upgrade(after).catch((error) => error)
      if (refusal !== undefined) {
        expect(refusal.data.losses).not.toHaveLength(0)
        expect(changed).not.toEqual([])
        return void outcomes.refused++
      }
      outcomes.accepted++
      await client().fillIndexes()
      const listed = (await call('list')) as object[]
      expect(listed).toMatchObject(model)
      for (const [i, record] of model.entries()) {
        expect(await call('get', record)).toEqual(listed[i])
        if (second.isIndexed) expect(await call('query', { tag: record.tag })).toEqual([listed[i]])
      }
    })
    await fc.assert(property, process.env.HEDDLE_TEST_FULL === undefined ? { numRuns: 80, seed: 1 } : { numRuns: 2000 })
    expect(Math.min(outcomes.refused, outcomes.accepted)).toBeGreaterThan(0)
  })
})

it('does not take a deployed contract whose metadata fails for other chaincode, whose upgrades are not checked', async () => {
  const contract = release('opaque', { key: ['id'], value: z.object({ id: z.string() }) })
  const invoke: typeof contract.invoke = (stub) =>
    stub.getStringArgs()[0]!.endsWith('GetMetadata') ? Promise.reject(new Error('out of fuel')) : contract.invoke(stub)
  await channel.deploy('opaque', { chaincode: { invoke }, version: '1' })
  await expect(channel.deploy('opaque', { chaincode: contract, version: '2' })).rejects.toThrow('compare the schemas yourself')
})
