import { createNetwork, definePlugin, type Network } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

let network: Network
beforeEach(async () => {
  network = await createNetwork({
    organizations: ['Org1', { name: 'Org2', peers: 2 }],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" } },
  })
})
afterEach(() => network.stop())

describe('node failures', () => {
  it('fails over to another peer of the organization', async () => {
    await network.peer('peer0.org2').stop()
    const contract = network.gateway('Org1').contract('asset')
    for (const key of ['a', 'b', 'c']) await contract.submit('put', key, '1')
    await network.peer('peer0.org2').start()
    await network.channel('main').synchronize()
    expect(new Set(network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
  })

  it('reports that a peer knows no live channel member, itself included', async () => {
    await network.channel('main').update((config) => configEdits.removeOrganization(config, 'application', 'Org2'))
    await network.peer('peer0.org1').stop()
    const asked = network.gateway('Org2').contract('unknown').newProposal('get', 'a').endorse()
    await expect(asked).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE', message: expect.stringContaining('no live peer') })
  })

  it('returns a retryable error that names the peers when a required organization is down', async () => {
    await network.peer('peer0.org2').stop()
    await network.peer('peer1.org2').stop()
    const contract = network.gateway('Org1').contract('asset')
    await expect(contract.submit('put', 'a', '1')).rejects.toMatchObject({
      code: 'ENDORSE_UNAVAILABLE',
      duty: 'retry',
      data: { peers: ['peer0.org1'], details: [{ node: 'peer0.org2' }, { node: 'peer1.org2' }] },
    })
    await expect(contract.submit('put', 'a', '1', { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] })).rejects.toMatchObject({
      code: 'ENDORSE_UNAVAILABLE',
    })
  })

  it("does not send a query's transient data to another organization when the client's peers are down", async () => {
    await network.peer('peer0.org1').stop()
    const contract = network.gateway('Org1').contract('asset')
    const transient = { secret: 'for Org1 alone' }
    await expect(contract.evaluate('get', 'a', { transient })).rejects.toMatchObject({ code: 'EVALUATE_UNAVAILABLE' })
    await expect(contract.evaluate('get', 'a', { transient, endorsingOrganizations: ['Org2MSP'] })).resolves.toHaveLength(0)
  })

  it("does not send a transaction's transient data there either, even if the policy would be satisfied", async () => {
    await network.channel('main').deploy('either', { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" })
    await network.peer('peer0.org1').stop()
    const contract = network.gateway('Org1').contract('either')
    const transient = { secret: 'for Org1 alone' }
    await expect(contract.submit('put', 'a', '1', { transient })).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE' })
    await contract.submit('put', 'a', '2', { transient, endorsingOrganizations: ['Org2MSP'] })
    await contract.submit('put', 'a', '3')
  })

  it('hides a restart of the only orderer from the client', async () => {
    const transaction = await network.gateway('Org1').contract('asset').newProposal('put', 'a', '1').endorse()
    await network.orderer('orderer0.orderer').stop()
    const submitted = transaction.submit()
    await network.orderer('orderer0.orderer').start()
    expect(await (await submitted).getStatus()).toMatchObject({ successful: true })
  })

  it('orders nothing while the orderer is down, and accepts the same transaction afterward', async () => {
    const contract = network.gateway('Org1', { timeouts: { submit: 1_000 } }).contract('asset')
    const transaction = await contract.newProposal('put', 'a', '1').endorse()
    await network.orderer('orderer0.orderer').stop()
    await expect(transaction.submit()).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE', duty: 'retry' })
    await network.orderer('orderer0.orderer').start()
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  })

  it('commits a transaction once if it is submitted twice', async () => {
    const contract = network.gateway('Org1').contract('asset')
    const transaction = await contract.newProposal('add', 'a', '1').endorse()
    const first = await (await transaction.submit()).getStatus()
    const second = await (await transaction.submit()).getStatus()
    expect(first.successful).toBe(true)
    expect(second).toEqual(first)
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  })

  it("uses another organization's peer when the gateway's own peers are down", async () => {
    const contract = network.gateway('Org1').contract('asset')
    await contract.submit('put', 'a', '1')
    await network.peer('peer0.org1').stop()
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  })

  it('keeps an event stream open when its peer stops', async () => {
    const gateway = network.gateway('Org2')
    const start = network.channel('main').height
    const seen: number[] = []
    const reading = (async () => {
      for await (const block of gateway.channel('main').blockEvents({ startBlock: start })) {
        seen.push(block.number)
        if (seen.length === 2) return
      }
    })()
    await gateway.contract('asset').submit('put', 'a', '1')
    await network.peer('peer0.org2').stop()
    await gateway.contract('asset').submit('put', 'b', '1')
    await reading
    expect(seen).toEqual([start, start + 1])
  })
})

it("reports a halted channel, not unavailable peers, when a transaction fills every peer's disk", async () => {
  let isFull = false
  class FillingStateDB extends MemoryStateDB {
    override async commit(...args: Parameters<MemoryStateDB['commit']>) {
      if (isFull) throw new Error('no space left')
      return super.commit(...args)
    }
  }
  const stateDb = definePlugin<'stateDb'>({
    name: 'filling-state',
    provides: 'stateDb',
    capabilities: { durable: false, snapshot: true, richQuery: false },
    create: () => ({ open: async () => new FillingStateDB(), close: async () => {} }),
  })
  await using full = await createNetwork({
    organizations: ['Org1'],
    stateDb,
    base: import.meta.url,
    log: { level: 'silent' },
    chaincodes: { asset: { chaincode: asset } },
  })
  const contract = full.gateway('Org1').contract('asset')
  isFull = true
  await expect(contract.submit('put', 'a', '1')).rejects.toMatchObject({ code: 'COMMIT_STATUS_UNAVAILABLE', duty: 'ask-status' })
  const halted = {
    message: expect.stringContaining('halted on peer0.org1'),
    data: { details: [{ node: 'peer0.org1', code: 'PEER_CHANNEL_HALTED' }] },
  }
  await expect(contract.submit('put', 'a', '2')).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE', ...halted })
  await expect(contract.evaluate('get', 'a')).rejects.toMatchObject({ code: 'EVALUATE_UNAVAILABLE', ...halted })
})
