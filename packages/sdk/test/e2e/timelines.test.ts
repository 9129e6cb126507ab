import { silentLogger } from '@heddle/api/utilities'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import type { Timeline } from '@heddle/sdk/types'
import { afterAll, beforeAll, expect, it } from 'vitest'

let hang: PromiseWithResolvers<void> | undefined
const notes = defineChaincode({
  async write(stub, key = '') {
    if (stub.getMspID() === 'Org2MSP') await hang?.promise
    await stub.invokeChaincode('clerk', ['stamp'])
    await stub.putState(key, 'text')
  },
  count: async (stub) => stub.putState('n', `${await stub.getState('n')}1`),
  hide: (stub) => stub.putPrivateData('shared', 'key', stub.getTransient().get('value')!),
  refuse: () => Promise.reject(new Error('no')),
})
const clerk = defineChaincode({ stamp: () => 'stamped' })
const lines: Record<string, unknown>[] = []
const loggerWith = (bound: object) => ({
  ...silentLogger,
  isEnabled: () => true,
  debug: (fields: object) => void lines.push({ ...bound, ...fields }),
  child: (more: object) => loggerWith({ ...bound, ...more }),
})

let network: Network
beforeAll(async () => {
  const chaincodes = {
    notes: {
      chaincode: notes,
      endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')",
      collections: [{ name: 'shared', policy: "OR('Org1MSP.member', 'Org2MSP.member')" }],
    },
    clerk: { chaincode: clerk },
  }
  network = await createNetwork({ organizations: ['Org1', 'Org2', 'Org3'], chaincodes, logger: loggerWith({}) })
})
afterAll(() => network.stop())

async function write(): Promise<string> {
  const submitted = await network.gateway('Org1').contract('notes').submitAsync('write', 'key')
  const { transactionId } = await submitted.getStatus()
  await network.channel('main').synchronize()
  return transactionId
}

/** Asks through `qscc`, as `heddle tx trace` does. */
async function stepsAt(peer: string, organization: string, id: string): Promise<string[]> {
  const options = { endorsingOrganizations: [network.peer(peer).mspId] }
  const answer = await network.gateway(organization).contract('qscc').evaluate('TraceTransaction', 'main', id, options)
  return (JSON.parse(answer.toString()) as Timeline).steps.map(({ node, name, subject = '' }) =>
    `${node} ${name} ${subject}`.trim(),
  )
}

it('shows the organization of the client every step of its transaction', async () => {
  expect(await stepsAt('peer0.org1', 'Org1', await write())).toEqual(
    expect.arrayContaining([
      'peer0.org1 gateway endorse',
      'peer0.org1 call endorser peer0.org2',
      'peer0.org2 endorse',
      'peer0.org2 chaincode notes',
      'peer0.org2 chaincode clerk',
      'peer0.org1 call orderer orderer0.orderer',
      'orderer0.orderer order',
      'peer0.org3 validate',
      'peer0.org3 store',
    ]),
  )
})

it('shows another organization only its own endorsement, whichever peer it asks', async () => {
  const id = await write()
  const endorsing = async (peer: string, organization: string) =>
    (await stepsAt(peer, organization, id)).filter((step) => !/ (order|commit|validate|store)$/.test(step))
  const own = ['peer0.org2 endorse', 'peer0.org2 chaincode notes', 'peer0.org2 chaincode clerk']
  expect(await endorsing('peer0.org2', 'Org2')).toEqual(own)
  expect(await endorsing('peer0.org1', 'Org2')).toEqual(own)
  expect(await endorsing('peer0.org1', 'Org3')).toEqual([])
  expect(await endorsing('peer0.org3', 'Org3')).toEqual([])
})

it("puts another node's step within the call that has caused it", async () => {
  const { steps } = await network.peer('peer0.org1').host.timeline('main', await write())
  const call = steps.find(({ subject }) => subject === 'peer0.org2')!
  const endorse = steps.find(({ node, name }) => node === 'peer0.org2' && name === 'endorse')!
  expect(steps.indexOf(endorse)).toBeLessThan(steps.findIndex(({ name }) => name === 'gateway submit'))
  expect(endorse.start).toBeGreaterThanOrEqual(call.start)
})

const timelineOf = (id: string) => network.peer('peer0.org1').host.timeline('main', id)

it('gives the status of an invalid transaction, and shows a hold only if there was one', async () => {
  const contract = network.gateway('Org1').contract('notes')
  const loser = await contract.newProposal('count', { avoidConflicts: false }).endorse()
  await contract.submit('count')
  await (await loser.submit()).getStatus()
  await network.channel('main').synchronize()
  expect(await timelineOf(loser.getTransactionId())).toMatchObject({ status: 'MVCC_READ_CONFLICT', missing: [] })
  const rivals = await Promise.all([1, 2, 3, 4, 5, 6].map(async () => (await contract.submitAsync('count')).getStatus()))
  const timelines = await Promise.all(rivals.map(({ transactionId }) => timelineOf(transactionId)))
  expect(new Set(timelines.map(({ steps }) => steps.some(({ name }) => name === 'hold')))).toEqual(new Set([true, false]))
})

it('marks the chaincode that has refused, and names the peer that is offered private data', async () => {
  const contract = network.gateway('Org1').contract('notes')
  const { data } = await contract.submit('refuse').catch((error) => error)
  const refused = (await timelineOf(data.transactionId)).steps.filter(({ error }) => error === 'REFUSED')
  expect(new Set(refused.map(({ name }) => name))).toEqual(new Set(['call endorser', 'endorse', 'chaincode']))
  const { transactionId } = await (await contract.submitAsync('hide', { transient: { value: 'a secret' } })).getStatus()
  expect(await stepsAt('peer0.org1', 'Org1', transactionId)).toContain('peer0.org1 distribute private data peer0.org2')
})

it('says which steps it does not show', async () => {
  expect(await network.peer('peer0.org3').host.timeline('main', await write())).toMatchObject({ missing: ['endorse'] })
})

it('names a peer that has forgotten its steps in a restart', async () => {
  const id = await write()
  await network.peer('peer0.org3').stop()
  await network.peer('peer0.org3').start()
  await expect.poll(() => timelineOf(id)).toMatchObject({ missing: ['commit on peer0.org3'], silent: [] })
})

it('logs a transaction on every node at the level debug', async () => {
  const id = await write()
  const nodes = new Set(lines.filter(({ txId }) => txId === id).map(({ node }) => node))
  expect(nodes).toEqual(new Set(['peer0.org1', 'peer0.org2', 'peer0.org3', 'orderer0.orderer']))
})

it('names the step, the limit and the node of a timeout, and shows that step as running', async () => {
  hang = Promise.withResolvers()
  const contract = network.gateway('Org1', { timeouts: { endorse: 3_000 } }).contract('notes')
  const error = await contract.submit('write', 'key').catch((error) => error)
  const { steps, blockNumber } = await network.peer('peer0.org1').host.timeline('main', error.data.transactionId)
  hang.resolve()
  expect(error.message).toMatch(
    /was not endorsed in time \(timeouts.endorse is 3000 ms\)\n[\s\S]*peer0.org1 was waiting for .*peer0.org2/,
  )
  expect(blockNumber).toBeUndefined()
  expect(steps).toContainEqual(expect.objectContaining({ node: 'peer0.org2', name: 'chaincode', isRunning: true }))
})

it('tells an unknown transaction from one that is too old, and names the nodes that do not answer', async () => {
  const id = await write()
  for (const node of [...network.peers, ...network.orderers]) await node.stop()
  const peer = network.peer('peer0.org1')
  await peer.start()
  const silent = expect.arrayContaining(['peer0.org2', 'orderer0.orderer'])
  expect(await peer.host.timeline('main', id)).toMatchObject({ steps: [], blockNumber: expect.any(Number), silent })
  for (const unknown of ['0'.repeat(64), '', 'x'.repeat(100_000)])
    expect(await peer.host.timeline('main', unknown)).toMatchObject({ steps: [], blockNumber: undefined })
})
