import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

const OWN = '_implicit_org_Org1MSP'
const indexes = [
  { name: 'some', fields: ['value'], partialFilter: { owner: 'Ann' } },
  { name: 'some', fields: ['value'], partialFilter: { owner: 'Tom' }, collection: OWN },
]
const assets = defineChaincode({
  create: (stub, id, owner, value) => stub.putState(id, Buffer.from(JSON.stringify({ owner, value: Number(value) }))),
  async find(stub, query) {
    const found: string[] = []
    for await (const { key } of stub.getQueryResult(query)) found.push(key)
    return JSON.stringify(found)
  },
  hide: (stub, id, owner, value) => stub.putPrivateData(OWN, id, Buffer.from(JSON.stringify({ owner, value: Number(value) }))),
  async findHidden(stub, query) {
    const found: string[] = []
    for await (const { key } of stub.getPrivateDataQueryResult(OWN, query)) found.push(key)
    return JSON.stringify(found)
  },
  async page(stub, query, size, bookmark) {
    const { iterator, metadata } = await stub.getQueryResultWithPagination(query, Number(size), bookmark)
    const keys: string[] = []
    for (let next = await iterator.next(); !next.done; next = await iterator.next()) keys.push(next.value.key)
    return JSON.stringify({ keys, bookmark: metadata.bookmark, count: metadata.fetchedRecordsCount })
  },
  async inherit(stub, from, to) {
    for await (const { key, value } of stub.getQueryResult(JSON.stringify({ selector: { owner: from } }))) {
      const asset = JSON.parse(Buffer.from(value).toString()) as object
      await stub.putState(key, Buffer.from(JSON.stringify({ ...asset, owner: to })))
    }
  },
})

describe('rich queries in chaincode', () => {
  let network: Network
  const contract = () => network.gateway('Org1').contract('assets')
  const ask = async (...call: [string, ...string[]]) => JSON.parse(Buffer.from(await contract().evaluate(...call)).toString())
  const ofAnn = '{"selector":{"owner":"Ann"},"sort":[{"value":"desc"}],"use_index":"by-value"}'

  beforeAll(async () => {
    network = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { assets: { chaincode: assets, indexes } } })
    const all = ['a1 Ann 5', 'a2 Tom 3', 'a3 Ann 1', 'a4 Ann 9'].map((each) => each.split(' '))
    for (const asset of all) await contract().submit('create', ...asset)
  }, 60_000)
  afterAll(() => network?.stop())

  it('select values by their content', async () => {
    expect(await ask('find', '{"selector":{"owner":"Ann","value":{"$gt":1}}}')).toEqual(['a1', 'a4'])
    expect(await ask('find', ofAnn)).toEqual(['a4', 'a1', 'a3'])
  })

  it('support pagination', async () => {
    const first = await ask('page', ofAnn, '2', '')
    expect(first).toMatchObject({ keys: ['a4', 'a1'], count: 2 })
    const last = await ask('page', ofAnn, '2', first.bookmark)
    expect(last).toMatchObject({ keys: ['a3'], count: 1 })
    expect(await ask('page', ofAnn, '2', last.bookmark)).toEqual({ keys: [], bookmark: last.bookmark, count: 0 })
  })

  it('have the filter and order of the index that they name, in pages, collections and replays', async () => {
    const query = '{"selector":{"value":{"$gt":0}},"use_index":"some"}'
    const first = await ask('page', query, '2', '')
    expect([first.keys, (await ask('page', query, '2', first.bookmark)).keys]).toEqual([['a3', 'a1'], ['a4']])
    for (const each of ['p1 Tom 2', 'p2 Ann 3', 'p3 Tom 1']) await contract().submit('hide', ...each.split(' '))
    expect(await ask('findHidden', query)).toEqual(['p3', 'p1'])
    const transaction = await contract().newProposal('find', query).endorse()
    await (await transaction.submit()).getStatus()
    for (const options of [{}, { chaincodes: { assets: { chaincode: assets } } }])
      expect(await network.channel('main').replay(transaction.getTransactionId(), options)).toMatchObject({
        response: { payload: '["a3","a1","a4"]' },
        differences: [],
      })
  })

  it('report why they are invalid', async () => {
    await expect(ask('find', '{"selector":{"value":{"$above":1}}}')).rejects.toThrow(/unsupported operator \$above/)
  })

  it('record their reads, which are checked when the transaction commits', async () => {
    const inheriting = await contract().newProposal('inherit', 'Ann', 'Eve').endorse()
    await contract().submit('create', 'a3', 'Ann', '2')
    const status = await (await inheriting.submit()).getStatus()
    expect([status.status, status.conflict?.key]).toEqual(['MVCC_READ_CONFLICT', 'a3'])
    await contract().submit('inherit', 'Ann', 'Eve')
    expect(await ask('find', '{"selector":{"owner":"Eve"}}')).toEqual(['a1', 'a3', 'a4'])
  })
})
