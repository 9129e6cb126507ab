import { MAX_BLOCK_COST, MAX_TRANSACTION_COST } from '@heddle/api/ledger'
import { OrderingMetrics } from '@heddle/core/internal/order/ordering-metrics'
import { defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { summarizedRange } from '../../../core/test/support/cost.ts'
import { peer1, transaction } from '../../../core/test/support/validate/test-ledger.fixture.ts'
import { BOTH } from '../support/network/asset.fixture.ts'
import { type Actor, endorserOf, expectHealthy, member, orderingOf, signedProposal, startNetwork } from './bad-input.fixture.ts'

const bulk = defineChaincode({
  async write(stub, count = '') {
    for (let i = 0; i < Number(count); i++) await stub.putState(`${i}`, 'v')
  },
  async scan(stub, count = '') {
    for (let i = 0; i < Number(count); i++) for await (const _ of stub.getStateByRange('', `z${i}`));
    await stub.putState('scanned', 'v')
  },
  async read(stub, count = '') {
    for (let i = 0; i < Number(count); i++) await stub.getState(`absent${i}`)
  },
})
const REFUSAL = { cost: expect.any(Number), maximum: MAX_TRANSACTION_COST, largestPart: 'keys' }

describe.each(['solo', 'raft', 'bft'])('the cost of transactions under %s', (ordering) => {
  let network: Network
  let mallory: Actor
  beforeAll(async () => {
    network = await startNetwork({ ordering, orderers: { solo: 1, raft: 3, bft: 4 }[ordering]! })
    mallory = await member(network)
  })
  afterAll(() => network.stop())

  const writing = (keys: number) =>
    transaction(
      { asset: { kv: { writes: Array(keys).fill({}) } } },
      { channel: 'main', chaincode: 'asset', creator: mallory, endorsers: [] },
    )

  it('an orderer refuses a transaction above the maximum, counts it, and stays ready', async () => {
    using refused = vi.spyOn(OrderingMetrics.prototype, 'refused')
    await expect(orderingOf(network).broadcast(await writing(200_000))).rejects.toMatchObject({
      code: 'ORDER_TOO_LARGE',
      data: REFUSAL,
    })
    expect(refused.mock.calls).toEqual([['ORDER_TOO_LARGE']])
    await expectHealthy(network)
  })

  it('no block exceeds the maximum, although its transactions would fit its size', async () => {
    const envelopes = await Promise.all(Array.from({ length: 9 }, () => writing(90_000)))
    const ordered = await Promise.all(envelopes.map((each) => orderingOf(network).broadcast(each)))
    for (const { blockNumber } of ordered) {
      const block = (await orderingOf(network).block(blockNumber))!
      expect(block.data.length * block.envelope(0).cost.keys).toBeLessThanOrEqual(MAX_BLOCK_COST)
    }
    await expectHealthy(network)
  })

  it('small transactions are refused and cut by the ranges that they can stand for', async () => {
    const scanning = async (level: number) =>
      orderingOf(network).broadcast(
        await transaction(
          { asset: { ranges: [summarizedRange(level, 50)] } },
          { channel: 'main', chaincode: 'asset', creator: mallory, endorsers: [] },
        ),
      )
    await expect(scanning(3)).rejects.toMatchObject({ code: 'ORDER_TOO_LARGE', data: { largestPart: 'ranges' } })
    for (const { blockNumber } of await Promise.all(Array.from({ length: 12 }, () => scanning(2))))
      expect((await orderingOf(network).block(blockNumber))!.data.length).toBeLessThan(4)
    await expectHealthy(network)
  })

  it('no block has more different endorsers than its cost allows', async () => {
    const forged = (name: string) => ({ ...peer1, identity: Buffer.from(name) })
    const envelopes = await Promise.all(
      Array.from({ length: 9 }, (_, i) => {
        const endorsers = Array.from({ length: 100 }, (_, j) => forged(`endorser ${i}-${j}`))
        return transaction({}, { channel: 'main', chaincode: 'asset', creator: mallory, endorsers })
      }),
    )
    const ordered = await Promise.all(envelopes.map((each) => orderingOf(network).broadcast(each)))
    for (const { blockNumber } of ordered) expect((await orderingOf(network).block(blockNumber))!.data.length).toBeLessThan(3)
    await expectHealthy(network)
  })
})

describe('an endorser', () => {
  let network: Network
  beforeAll(async () => {
    // The aids for debugging would trace each of these calls, and run the chaincode three times.
    network = await startNetwork({ chaincodes: { bulk: { chaincode: bulk, endorsement: BOTH } }, debug: false })
  })
  afterAll(() => network.stop())
  const contract = () =>
    network.gateway('Org1', { timeouts: { endorse: 300_000, submit: 300_000, commitStatus: 300_000 } }).contract('bulk')

  it('refuses writes that orderers would refuse', async () => {
    const proposal = signedProposal(await member(network), { chaincode: 'bulk', args: ['write', '150000'] })
    await expect(endorserOf(network).processProposal(proposal)).rejects.toMatchObject({
      code: 'ENDORSER_RESULT_TOO_COSTLY',
      data: REFUSAL,
    })
    await expect(contract().submit('write', '150000')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED', data: REFUSAL })
  })

  it("answers a costly query, which Fabric's clients send like any proposal, but the gateway prepares no transaction from it", async () => {
    const proposal = signedProposal(await member(network), { chaincode: 'bulk', args: ['read', '200000'] })
    expect((await endorserOf(network).processProposal(proposal)).endorsement).toBeDefined()
    await expect(contract().submit('read', '200000')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED', data: REFUSAL })
  })

  it('endorses range queries, but refuses a small result whose ranges cost too much', async () => {
    await contract().submit('write', '3000')
    await contract().submit('scan', '8')
    await expect(contract().submit('scan', '9')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
      data: { largestPart: 'ranges' },
    })
  })

  it('endorses a bulk import, which commits', async () => {
    await contract().submit('write', '100000')
    await expectHealthy(network)
  })
})
