import { createNetwork, defineChaincode, type Network } from '@heddle/core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

const assets = defineChaincode({
  create: (stub, id, owner, value) => stub.putState(id, Buffer.from(JSON.stringify({ owner, value: Number(value) }))),
  async find(stub, query) {
    const found: string[] = []
    for await (const { key } of stub.getQueryResult(query)) found.push(key)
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
    network = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { assets: { chaincode: assets } } })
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
