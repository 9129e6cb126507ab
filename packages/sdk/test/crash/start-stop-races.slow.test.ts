import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { InlineRuntime } from '@heddle/chaincode-node/internal/runtimes/inline/inline-runtime'
import { DeliverDissemination } from '@heddle/core/internal/deliver/peer/deliver-dissemination'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'
import { componentsOf } from '../support/network-components.ts'

let asked: PromiseWithResolvers<void>
let answers: PromiseWithResolvers<void>
const slow = defineChaincode({
  async any(stub) {
    asked.resolve()
    await answers.promise
    await stub.putState('a', Buffer.from('1'))
  },
})

let folder: string
let network: Network
beforeEach(async () => {
  asked = Promise.withResolvers()
  answers = Promise.withResolvers()
  folder = await mkdtemp(join(tmpdir(), 'heddle-switching-'))
  network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 2 }, 'Org2'],
    base: import.meta.url,
    storage: { folder },
    chaincodes: {
      asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" },
      slow: { chaincode: slow, endorsement: "OR('Org2MSP.peer')" },
    },
  })
})
afterEach(async () => {
  await network.stop()
  await rm(folder, { recursive: true })
})

it('opens only one ledger when a peer joins a channel that its startup is opening', async () => {
  const peer = componentsOf(network).nodes.peers.get('peer0.org2')!
  await peer.stop()
  const starting = peer.start()
  while (peer.node === undefined) await new Promise((resolve) => setImmediate(resolve))
  await Promise.all([peer.join('main'), starting])
  await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
  await network.channel('main').synchronize()
  expect(text(await network.gateway('Org2').contract('asset').evaluate('get', 'a'))).toBe('1')
})

describe.each(['peer0.org2', 'orderer0.orderer'])('concurrent starts and stops of %s', (name) => {
  const node = () => (name.startsWith('peer') ? network.peer(name) : network.orderer(name))
  const works = async () => {
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
    await network.channel('main').synchronize()
    expect(text(await network.gateway('Org2').contract('asset').evaluate('get', 'a'))).toBe('1')
  }

  it('runs again if started while stopping', async () => {
    const stopping = node().stop()
    await node().start()
    await stopping
    expect(node().running).toBe(true)
    await works()
  })

  it('can be restarted if stopped at any point of its startup', async () => {
    await node().stop()
    for (let ticks = 0; ticks < 40; ticks += 3) {
      const starting = node()
        .start()
        .catch((error: unknown) => error)
      for (let i = 0; i < ticks; i++) await new Promise((resolve) => setImmediate(resolve))
      await node().stop()
      const outcome = await starting
      if (outcome !== undefined) expect(outcome).toMatchObject({ code: 'NODE_STOPPED' })
      expect(node().running).toBe(false)
    }
    await node().start()
    await works()
  })

  it('ends in the state that was requested last', async () => {
    const words = [node().stop(), node().start(), node().stop()]
    await Promise.all(words)
    expect(node().running).toBe(false)
    await Promise.all([node().start(), node().start()])
    await works()
  })
})

it('an orderer killed at any point of its startup stays down and can be restarted', async () => {
  const orderer = network.orderer('orderer0.orderer')
  await orderer.stop()
  for (let ticks = 0; ticks < 40; ticks += 3) {
    const starting = orderer.start().catch((error: unknown) => error)
    for (let i = 0; i < ticks; i++) await new Promise((resolve) => setImmediate(resolve))
    await orderer.kill()
    const outcome = await starting
    if (outcome !== undefined) expect(outcome).toMatchObject({ code: 'NODE_STOPPED' })
    expect(orderer.running).toBe(false)
  }
  await orderer.start()
  await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
})

it('a peer can be restarted after its dissemination plugin fails to stop', async () => {
  const peer = network.peer('peer0.org2')
  const stop = vi.spyOn(DeliverDissemination.prototype, 'stop').mockRejectedValueOnce(new Error('no answer'))
  await expect(peer.stop()).rejects.toThrow('no answer')
  stop.mockRestore()
  await peer.start()
  await network
    .gateway('Org2')
    .contract('asset')
    .submit('put', 'a', '1', { endorsingOrganizations: ['Org2MSP'] })
})

it("another peer takes over when a gateway's peer stops during endorsement", async () => {
  const proposal = network.gateway('Org1').contract('slow').newProposal('any')
  const endorsing = proposal.endorse()
  await asked.promise
  await network.peer('peer0.org1').stop()
  answers.resolve()
  expect((await endorsing).getEndorsers()).toEqual(['Org2MSP'])
})

it('a peer runs a chaincode that was deployed while it was starting', async () => {
  const peer = network.peer('peer0.org2')
  for (let ticks = 0; ticks < 4; ticks++) {
    await peer.stop()
    const starting = peer.start()
    for (let i = 0; i < ticks * 8; i++) await new Promise((resolve) => setImmediate(resolve))
    const name = `asset${ticks}`
    await network.channel('main').deploy(name, { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" })
    await starting
    await network
      .gateway('Org1')
      .contract(name)
      .submit('put', 'a', '1', { endorsingOrganizations: ['Org2MSP'] })
  }
})

it('a peer runs a chaincode that was deployed while it was stopping, once restarted', async () => {
  const stopping = vi.spyOn(InlineRuntime.prototype, 'load').mockImplementationOnce(async () => {
    await network.peer('peer0.org1').stop()
    throw new Error('the runtime was stopped')
  })
  const endorsement = "OR('Org1MSP.peer','Org2MSP.peer')"
  await network.channel('main').deploy('late', { chaincode: asset, endorsement })
  expect(stopping).toHaveBeenCalled()
  stopping.mockRestore()
  await network.peer('peer0.org1').start()
  await network.peer('peer1.org1').stop()
  const there = { endorsingOrganizations: ['Org1MSP'] }
  await network.gateway('Org1').contract('late').submit('put', 'a', '1', there)
})

it('a node of a stopped network fails to start and reports why', async () => {
  const [peer] = network.peers
  const [orderer] = network.orderers
  await network.stop()
  await expect(peer!.start()).rejects.toMatchObject({ code: 'NETWORK_STOPPED' })
  await expect(orderer!.start()).rejects.toMatchObject({ code: 'NETWORK_STOPPED' })
  await expect(network.channel('main').setBatchTimeout(5)).rejects.toMatchObject({ code: 'NETWORK_STOPPED' })
})

it('a channel whose nodes were down can be updated once they are back', async () => {
  const channel = network.channel('main')
  const later = { code: 'NODE_STOPPED', duty: 'retry' }
  const [orderer] = network.orderers
  await orderer!.stop()
  await expect(channel.setBatchTimeout(5)).rejects.toMatchObject(later)
  for (const peer of network.peers) await peer.stop()
  await expect(channel.setBatchTimeout(5)).rejects.toMatchObject(later)
  for (const node of [orderer!, ...network.peers]) await node.start()
  await channel.setBatchTimeout(5)
  expect(channel.config.ordering.batchTimeout).toBe(5)
})
