import { createNetwork, defineChaincode, manualClock } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { text } from '../support/network/asset.fixture.ts'

const chaincode = defineChaincode({
  call: async (stub, name, ...args) => (await stub.invokeChaincode(name!, args)).message,
  async spin(stub) {
    let hasYielded = false
    setImmediate(() => {
      hasYielded = true
    })
    for (let i = 0; i < 10_000; i++) await stub.getState('key')
    return String(hasYielded)
  },
  time: (stub) => String(stub.getTxTimestamp().seconds),
})

it('a chaincode that an administrator queries can call no system chaincode', async () => {
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { guest: { chaincode } } })
  const contract = network.gateway('Org1', { as: 'admin' }).contract('guest')
  for (const [name, ...args] of [
    ['_lifecycle', 'QueryInstalledChaincodes', ''],
    ['_lifecycle:1/main', 'QueryInstalledChaincodes', ''],
    ['cscc', 'GetChannels'],
    ['qscc', 'GetChainInfo', 'main'],
    ['_state', 'list', '{"channel":"main","chaincode":"guest","argument":""}'],
  ])
    expect(text(await contract.evaluate('call', name!, ...args))).toContain('cannot be invoked by another chaincode')
})

it('limits.proposalTimeWindow sets how far a client can move the time that chaincode sees', async () => {
  const limits = { proposalTimeWindow: 3_600_000 }
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { guest: { chaincode } }, limits })
  const timeAt = (now: number) =>
    network
      .gateway('Org1', { clock: manualClock(now) })
      .contract('guest')
      .evaluate('time')
  const earlier = Date.now() - 1_800_000
  expect(text(await timeAt(earlier))).toBe(String(Math.floor(earlier / 1000)))
  await expect(timeAt(earlier - 3_600_000)).rejects.toThrow('limits.proposalTimeWindow')
})

it('a chaincode that reads in a loop lets the event loop run, and stops at limits.readBytes', async () => {
  for (const readBytes of [10 << 20, 1 << 20]) {
    await using network = await createNetwork({
      organizations: ['Org1'],
      chaincodes: { guest: { chaincode } },
      limits: { readBytes },
    })
    const outcome = await network.gateway('Org1').contract('guest').evaluate('spin').then(text, String)
    expect(outcome).toContain(readBytes === 1 << 20 ? 'limits.readBytes' : 'true')
  }
})
