import { createNetwork, type Network } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { expect, it } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'
import { lateState } from '../support/network/late-state.fixture.ts'

it('a new peer reports to clients and load balancers that it is catching up, and does not emit old events as new', async () => {
  const disk = Promise.withResolvers<void>()
  const stateDb = lateState('peer1.org1', () => disk.promise)
  await using network: Network = await createNetwork({
    organizations: ['Org1'],
    stateDb,
    base: import.meta.url,
    operations: { port: 0 },
    chaincodes: { asset: { chaincode: asset } },
  })
  const ready = () => fetch(`http://127.0.0.1:${hostOf(network).operationsPort}/readyz`)
  const contract = network.gateway('Org1').contract('asset')
  for (let i = 0; i < 120; i++) await contract.submit('put', 'a', String(i))
  await network.organization('Org1').addPeer('peer1.org1')
  const ordered = network.orderer('orderer0.orderer').height('main')
  expect(await (await ready()).json()).toMatchObject({
    failed_checks: [{ component: 'peer1.org1/main', reason: `channel main is catching up: it has 1 of ${ordered} blocks` }],
  })

  await network.peer('peer0.org1').stop()
  const refusal = {
    duty: 'retry',
    message: expect.stringContaining('try again when it has caught up'),
    data: { details: [{ node: 'peer1.org1', code: 'NODE_CATCHING_UP' }] },
  }
  await expect(contract.evaluate('get', 'a')).rejects.toMatchObject({ code: 'EVALUATE_UNAVAILABLE', ...refusal })
  await expect(contract.newProposal('get', 'a').endorse()).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE', ...refusal })

  const events = network.gateway('Org1').channel('main').chaincodeEvents('asset')
  const first = events[Symbol.asyncIterator]().next()
  await new Promise(setImmediate)
  disk.resolve()
  await network.peer('peer0.org1').start()
  await network.channel('main').synchronize()
  expect((await ready()).status).toBe(200)
  expect(text(await contract.evaluate('get', 'a'))).toBe('119')
  await contract.submit('put', 'b', '1')
  expect(text((await first).value!.payload)).toBe('b')
  await expect(network.gateway('Org1').contract('none').evaluate('get')).rejects.toMatchObject({
    code: 'EVALUATE_REFUSED',
    duty: 'fix-input',
  })
})
