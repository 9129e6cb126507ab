import { afterAll, describe, expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { sequence } from '../support/sequence.ts'
import { at, CHANNEL, type NodeLayout, type Shape } from './layout.ts'
import { BOTH, StockLoad } from './load.ts'
import { MixedNetwork } from './mixed-network.ts'

const SHAPES: Record<string, Shape> = {
  Raft: { consensus: 'etcdraft', orderers: 4 },
  'SmartBFT with mutual TLS': { consensus: 'BFT', orderers: 4, mutualTls: true },
  'cluster ports without NodeOUs': { consensus: 'etcdraft', orderers: 3, withoutNodeOus: true, clusterPorts: true },
}

describe.each(Object.entries(SHAPES))('a Fabric network under load: %s', (_, shape) => {
  const step = sequence()
  let network: MixedNetwork
  let load: StockLoad
  /** The first to move is the only peer of Org2 and its anchor, so every endorsement by both organizations is mixed. */
  let [anchor, sibling, first] = [] as unknown as [NodeLayout, NodeLayout, NodeLayout]

  afterAll(async () => {
    load?.[Symbol.dispose]()
    await network?.close()
  })

  step('runs on Fabric alone', async () => {
    network = await MixedNetwork.create(shape)
    await network.found()
    ;[anchor, sibling, first] = network.peers as [NodeLayout, NodeLayout, NodeLayout]
    load = new StockLoad(network.peers.map((peer) => network.client(peer)))
    return load.check()
  })

  step('is followed from a peer and from an orderer', async () => {
    for (const { name, address, keys } of [sibling, network.orderers[0]!]) {
      const identity = `--msp ${network.user('Org1', 'User1')}/msp --tls-root ${keys}/tls/ca.crt`
      const folder = `follower-of-${name}`
      const follower = await network.serve(
        'follower',
        folder,
        `follow ${address} --channel ${CHANNEL} ${identity} --port ${network.sparePort}`,
      )
      await follower.waitForLine((line) => /height \d\d+; same commit hash as/.test(line), 120_000)
      const key = load.committed[0]!
      expect(await network.heddle(folder, `state get records ${key} --json`)).toContain(key)
      expect(await eventually('status has no problem', () => network.heddle(folder, 'status'))).toContain(
        'only follows the channel',
      )
      await follower.stop('SIGINT')
    }
  })

  step('gets a new peer, which fetches the private values and endorses', async () => {
    const added = { ...first, name: 'peer1.org2', address: at(network.sparePort) }
    await network.joinHeddle(added, 'added')
    await network.heddle('added', 'chaincode install ../records.tgz')
    const [client, key] = [network.client(added), load.committed[0]!]
    expect(
      `${await eventually('it has a value', async () => (await client.height()) > 10 && client.query('records', 'reveal', key))}`,
    ).toBe(key)
    await eventually('a write commits', () =>
      client.records.submit('put', { arguments: ['a', 'b'], endorsingOrganizations: BOTH }),
    )
    await network.kill(added)
  })

  step('replaces one peer', async () => {
    await expect(network.import(first)).rejects.toThrow('ADOPT_SOURCE_RUNNING')
    await network.replace(first)
    return load.check()
  })

  step("predicts the endorsement by Fabric's peers", async () => {
    const status = await eventually('status has no problem', () => network.heddle(first.organization, 'status'))
    expect(status).toMatch(/^can commit: yes, but clocks and private data were not checked/m)
  })

  step("gets the same endorsements of range queries from Heddle's peer as from Fabric's", async () => {
    const { records } = network.client(anchor)
    await records.submitTransaction('fill', 'range', '260')
    for (const [prefix, limit, count] of [
      ['range25', 999, 11],
      ['range', 999, 260],
      ['range', 3, 3],
      ['range', 100, 100],
      ['range', 150, 150],
      ['none', 9, 0],
    ]) {
      const call = { arguments: [`${prefix}`, `${limit}`], endorsingOrganizations: BOTH }
      expect(`${Buffer.from(await eventually(`${call.arguments} commits`, () => records.submit('count', call)))}`).toBe(
        `${count}`,
      )
    }
  })

  step('takes that peer back, and replaces it again', async () => {
    await network.kill(first)
    network.startFabric(first)
    await load.check()
    await network.replace(first)
    return load.check()
  })

  step("does not order while one of Fabric's orderers answers, and goes back to Fabric", async () => {
    const [, ...others] = network.orderers
    await network.replace(...others)
    for (const each of others) await expect.poll(() => network.readiness(each)).toMatch(/Fabric's orderer at .+ still answers/)
    await network.kill(...others)
    for (const orderer of others) network.startFabric(orderer)
    return load.check()
  })

  step("replaces its orderers while Fabric's peers keep running", async () => {
    await network.replace(...network.orderers)
    return load.check()
  })

  step("supplies a peer of Fabric with the values that it has missed, when all others are Heddle's", async () => {
    await network.replace(anchor)
    await network.kill(sibling)
    const before = load.committed.length
    await eventually('it misses some values', async () => load.committed.length > before + 5)
    network.startFabric(sibling)
    return load.check()
  })

  step('replaces its last peer', async () => {
    await network.replace(sibling)
    return load.check()
  })

  if (shape === SHAPES.Raft)
    step("migrates to Heddle's BFT", async () => {
      for (const folder of ['Orderer', 'Org1', 'Org2']) await network.heddle(folder, `channel update --addresses ${folder} --yes`)
      const plan = () => network.heddle('Orderer', 'channel migrate --to bft --output ../migration.yaml')
      await expect(plan()).rejects.toThrow('is shared with Fabric')
      for (const folder of ['Orderer', 'Org1', 'Org2']) await network.configure(folder, ['channels', CHANNEL, 'fabric'], false)
      for (const node of network.nodes) await network.kill(node).then(() => network.startHeddle(node))
      await load.check()
      await plan()
      for (const folder of ['Org1', 'Org2'])
        await network.heddle(folder, 'channel migrate --file ../migration.yaml --output ../migration.yaml --yes')
      expect(await network.heddle('Orderer', 'channel migrate --file ../migration.yaml --yes')).toContain(
        'is ordered by @heddle/consensus-bft',
      )
      return load.check()
    })

  step('survives the loss of an orderer, and has ledgers that verify', async () => {
    await network.kill(network.orderers[0]!)
    const figures = await load.check()
    await load.stop()
    await network.kill(...network.peers, ...network.orderers)
    for (const { name, organization } of network.peers) await network.heddle(organization, `verify data/nodes/${name}`)
    return figures
  })
})
