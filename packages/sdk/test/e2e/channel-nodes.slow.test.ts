import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, type Network, prepareNetwork } from '@heddle/sdk'
import { describe, expect, it, onTestFinished } from 'vitest'
import { freeAddresses, startServing } from '../../../fabric/test/processes.fixture.ts'
import { resolveConfig } from '../../src/config/resolve-config.ts'
import { asset, text } from '../support/network/asset.fixture.ts'

const definition = {
  organizations: [{ name: 'Bank', peers: 2 }],
  orderers: [{ organization: 'Europe' }, { organization: 'Asia' }],
  channels: {
    europe: { peers: ['peer0.bank'], orderers: ['Europe'] },
    asia: { peers: ['peer1.bank'], orderers: ['orderer0.asia'] },
  },
  chaincodes: { asset: { chaincode: asset } },
}
const SERVED = { 'peer0.bank': ['europe'], 'peer1.bank': ['asia'], 'orderer0.europe': ['europe'], 'orderer0.asia': ['asia'] }

async function check(client: Network, processes: readonly Network[]): Promise<void> {
  const peers = processes.flatMap((each) => each.peers)
  for (const channel of ['europe', 'asia']) {
    const contract = client.gateway('Bank').channel(channel).contract('asset')
    await contract.submit('put', 'where', channel)
    expect(text(await contract.evaluate('get', 'where'))).toBe(channel)
    const nodes = await peers.find(({ api }) => api.channels.includes(channel))!.host.nodes(channel)
    expect(nodes.map(({ name }) => name)).toEqual(
      Object.entries(SERVED).flatMap(([name, [served]]) => (served === channel ? name : [])),
    )
  }
  const nodes = [...peers, ...processes.flatMap((each) => each.orderers)]
  expect(Object.fromEntries(nodes.map(({ name, api }) => [name, api.channels]))).toEqual(SERVED)
}

describe('a channel that names its peers and orderers', () => {
  it.each(['solo', '@heddle/consensus-raft'])('is served by those alone in one process, with %s', async (ordering) => {
    await using network = await createNetwork({ ...definition, ordering, base: import.meta.url })
    for (const orderer of network.orderers) await orderer.stop().then(() => orderer.start())
    await check(network, [network])
    expect(network.channel('asia').config.organizations.orderer.map(({ name }) => name)).toEqual(['Asia'])
  })

  it('is served by those alone if each has its own process', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-channel-nodes-'))
    const processes: Network[] = []
    onTestFinished(async () => {
      await Promise.all(processes.map((network) => network.stop()))
      await rm(folder, { recursive: true })
    })
    const names = Object.keys(SERVED)
    const addresses = await freeAddresses(names)
    const config = resolveConfig({ ...definition, ...addresses, storage: { folder } }, { from: 'code', base: import.meta.url })
    await prepareNetwork(config)
    for (const only of [...names.toReversed().map((name) => [name]), []]) processes.push(await startServing(config, { only }))
    await processes.at(-1)!.deploy()
    await check(processes.at(-1)!, processes)
  })

  it('is refused if it names an unknown node, or too many orderers for the plugin', async () => {
    const withChannel = (main: object) => createNetwork({ ...definition, channels: { main } })
    await expect(withChannel({ peers: ['peer2.bank'] })).rejects.toThrow(/channels\.main\.peers\[0\].*'peer2.bank'/)
    await expect(withChannel({ orderers: ['Bank'] })).rejects.toThrow(/neither an orderer nor an orderer organization/)
    await expect(withChannel({ orderers: ['Europe', 'Asia'] })).rejects.toThrow(/exactly 1 ordering node, but channel main has 2/)
  })
})
