import { createNetwork, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { call, definition } from './network.fixture.ts'
import { startRelay } from './relay.fixture.ts'

let network: Network
beforeAll(async () => {
  network = await createNetwork(definition())
})
afterAll(() => network.stop())

function post(path: string, body: object, key?: string) {
  const { url } = network.peer('peer0.org1').status().services[0]!.details
  return call(`${url}/channels/main/chaincodes/counter/${path}`, { body, headers: key ? { 'idempotency-key': key } : {} })
}

it('shares its idempotency keys with the client, and compares transient data', async () => {
  const { body } = await post('submit/quote', { args: ['tea'], transient: { price: '4' } }, 'quote')
  const contract = network.gateway('Org1').contract('counter')
  const repeated = await contract.submitAsync('quote', 'tea', { transient: { price: '4' }, idempotencyKey: 'quote' })
  expect(await repeated.getStatus()).toMatchObject({ transactionId: body.transactionId, isRepetition: true })
  expect(await post('submit/quote', { args: ['tea'], transient: { price: '5' } }, 'quote')).toMatchObject({
    status: 422,
    body: { code: 'REST_IDEMPOTENCY_KEY_REUSED', transactionId: body.transactionId },
  })
})

it('evaluates as of a block', async () => {
  const { blockNumber } = (await post('submit/add', { args: ['past'] })).body
  await post('submit/add', { args: ['past'] })
  const get = (asOfBlock: unknown) => post('evaluate/get', { args: ['past'], asOfBlock })
  expect((await get(blockNumber)).body.result.text).toBe('1')
  expect([(await get(blockNumber + 2)).status, (await get(null)).status]).toEqual([422, 400])
  expect((await post(`evaluate/get?asOfBlock=${blockNumber}`, { args: ['past'] })).body.detail).toContain(
    'unknown name "asOfBlock"',
  )
  const submitted = await post('submit/add', { args: ['past'], asOfBlock: blockNumber })
  expect(submitted).toMatchObject({ status: 400, body: { detail: expect.stringContaining('asOfBlock is only for a query') } })
})

it('needs no access to qscc for a key, unlike a client, and answers without the result of a pruned block', async () => {
  await network.channel('main').setAcls({ 'qscc/GetTransactionByID': '/Channel/Application/Org1/Admins' })
  const contract = network.gateway('Org1').contract('counter')
  await expect(contract.submit('add', 'n', { idempotencyKey: 'n' })).rejects.toMatchObject({ code: 'COMMIT_STATUS_REFUSED' })
  const { result, ...first } = (await post('submit/add', { args: ['n'] }, 'n')).body
  expect(result.text).toBe('1')
  await contract.submit('add', 'other')
  const snapshots = network.peer('peer0.org1').snapshots('main')
  await snapshots.create()
  await snapshots.prune()
  const { status, body, headers } = await post('submit/add', { args: ['n'] }, 'n')
  expect([status, body, headers.get('idempotent-replayed')]).toEqual([200, first, 'true'])
})

it('does not relay a read of the past', async () => {
  await using setup = await startRelay('in this process')
  const { contract } = await setup.person('ada')
  await expect(contract.evaluate('get', 'k', { asOfBlock: 0 })).rejects.toThrow('does not serve reads of the past')
})
