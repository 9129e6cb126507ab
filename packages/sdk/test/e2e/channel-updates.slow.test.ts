import { createNetwork, type Network } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

const two = (): Promise<Network> =>
  createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })

describe('updates to a running channel', () => {
  it('applies a new batch size from the config block on', async () => {
    await using network = await two()
    const channel = network.channel('main')
    const { blockNumber } = await channel.setBatchSize({ maxMessageCount: 7 })
    expect(channel.config.ordering.batchSize.maxMessageCount).toBe(7)
    expect(channel.config.sequence).toBe(1)
    expect((await channel.block(blockNumber))?.data).toHaveLength(1)
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
  })

  it('rejects an update signed by too few administrators and changes nothing', async () => {
    await using network = await two()
    const channel = network.channel('main')
    const height = channel.height
    await expect(channel.setBatchTimeout(500, { signedBy: ['Org1'] })).rejects.toMatchObject({ duty: 'fix-input' })
    expect(channel.height).toBe(height)
  })

  it('lets an added organization endorse, commit and submit', async () => {
    await using network = await two()
    const gateway = network.gateway('Org1')
    await gateway.contract('asset').submit('put', 'a', '1')
    await network.channel('main').addOrganization('Org3')
    await network
      .channel('main')
      .deploy('asset', { chaincode: asset, version: '2.0', endorsement: "AND('Org1MSP.peer','Org2MSP.peer','Org3MSP.peer')" })
    const third = network.gateway('Org3').contract('asset')
    expect(text(await third.evaluate('get', 'a'))).toBe('1')
    await third.submit('put', 'b', '2')
    await network.channel('main').synchronize()
    expect(new Set(network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
    expect(network.peers).toHaveLength(3)
  })

  it('gives the current chaincode to an organization added after a failed deployment', async () => {
    await using network = await two()
    const channel = network.channel('main')
    await network.orderer('orderer0.orderer').stop()
    await expect(channel.deploy('asset', { chaincode: asset, version: '2.0' })).rejects.toMatchObject({
      code: 'NETWORK_DEPLOY_UNAVAILABLE',
    })
    await network.orderer('orderer0.orderer').start()
    await channel.addOrganization('Org3')
    await network.gateway('Org3').contract('asset').submit('put', 'a', '1')
    expect(text(await network.gateway('Org3').contract('asset').evaluate('get', 'a'))).toBe('1')
    await channel.deploy('asset', { chaincode: asset, version: '2.0', endorsement: "OR('Org3MSP.peer')" })
    await network.gateway('Org3').contract('asset').submit('put', 'a', '2')
  })

  it('leaves no trace of a deployment whose code fails to load, so restarts and redeployment work', async () => {
    await using network = await two()
    const channel = network.channel('main')
    await expect(channel.deploy('late', { module: './mistyped.js' })).rejects.toMatchObject({ code: 'PLUGIN_NOT_FOUND' })
    await network.peer('peer0.org1').stop()
    await network.peer('peer0.org1').start()
    await network.organization('Org2').addPeer('peer1.org2')
    await channel.deploy('late', { chaincode: asset })
    await network.gateway('Org1').contract('late').submit('put', 'a', '1')
  })

  it('serializes concurrent deployments of one chaincode, even if one fails', async () => {
    await using network = await two()
    const channel = network.channel('main')
    const outcomes = await Promise.allSettled([
      channel.deploy('asset', { chaincode: asset, version: '2' }),
      network.channel('main').deploy('asset', { module: './mistyped.js', version: '3' }),
      channel.deploy('asset', { chaincode: asset, version: '4' }),
      channel.deploy('other', { chaincode: asset }),
    ])
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled', 'fulfilled'])
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
  })

  it('rejects a revoked client from the config block on', async () => {
    await using network = await two()
    const mallory = await network.organization('Org1').enroll('mallory')
    const contract = network.gateway(mallory).contract('asset')
    await contract.submit('put', 'a', '1')
    await network.channel('main').revoke('Org1', 'mallory')
    await expect(contract.submit('put', 'a', '2')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
      data: { details: [{ code: 'ENDORSER_IDENTITY_REFUSED' }] },
    })
    await network.gateway('Org1').contract('asset').submit('put', 'a', '3')
  })

  it('upgrades a chaincode under load and retries the affected transactions', async () => {
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    let running = true
    let committed = 0
    const flow = Promise.all(
      Array.from({ length: 4 }, async (_, worker) => {
        for (let i = 0; running; i++, committed++) await contract.submit('put', `${worker}-${i}`, 'x', { retryConflicts: 5 })
      }),
    )
    await network.channel('main').deploy('asset', {
      chaincode: {
        async invoke() {
          return 'second'
        },
      },
      version: '2',
      endorsement: BOTH,
    })
    const before = committed
    running = false
    await flow
    expect(before).toBeGreaterThan(0)
    expect(text(await contract.evaluate('anything'))).toBe('second')
  })
})
