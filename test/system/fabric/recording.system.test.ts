// @module-tag extended

import { readFileSync } from 'node:fs'
import { KVRWSet } from '@heddle/api/model'
import { pkiIdOf, validateConfigBlock } from '@heddle/sdk/host'
import { afterAll, describe, expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { sequence } from '../support/sequence.ts'
import { GossipStream } from './gossip-stream.ts'
import { at, CHANNEL, type NodeLayout } from './layout.ts'
import type { MixedNetwork } from './mixed-network.ts'
import { expectedOfHeddle, outcomes } from './questions/differences.ts'
import { discover, PEERS } from './questions/discovery.ts'
import { acquainted, TOPICS } from './questions/topics.ts'
import { sparePeer } from './recorded-keys.ts'
import { ANSWERS, type Contents, RECORDED_PORT, restoreNetwork } from './recorded-network.ts'
import { COLLECTION } from './records.ts'

describe('Heddle, in the place of the recorded network of Fabric', () => {
  const step = sequence()
  let network: MixedNetwork
  let contents: Contents
  let peer: NodeLayout
  const spare = (organization: string) => network.clientAs(peer, organization, sparePeer(network, organization))
  const compare = (topic: keyof typeof TOPICS) =>
    step(`gives Fabric's answers: ${topic}`, async () => {
      const answers = await TOPICS[topic](network, contents)
      expect(outcomes(answers)).toEqual(expectedOfHeddle(JSON.parse(readFileSync(ANSWERS, 'utf8'))[topic]))
      return `${Object.keys(answers).length} questions`
    })
  const dropped = async () => {
    const metrics = await (await fetch(`http://${at(peer.port + 1)}/metrics`)).text()
    return Object.fromEntries(
      [...metrics.matchAll(/^heddle_fabric_gossip_dropped_total.*reason="(\w+)".* (\d+)$/gm)].map(([, reason, count]) => [
        reason,
        Number(count),
      ]),
    )
  }
  afterAll(() => network?.close())

  step('imports and starts every node', async () => {
    ;({ network, contents } = await restoreNetwork(RECORDED_PORT))
    peer = network.peers[0]!
    await Promise.all([network.startChaincode(), network.replace(...network.nodes)])
    await acquainted(network)
    await expect(network.import(peer)).rejects.toThrow('ADOPT_SOURCE_RUNNING')
    await network.import(peer, '--backup --dry-run')
  })

  compare('discovery')
  compare('system chaincodes')
  compare('events')

  step('has the private values, also of a transaction that Fabric had only endorsed', async () => {
    await (await network.client(peer).gateway.newTransaction(Buffer.from(contents.pending, 'base64')).submit()).getStatus()
    for (const client of network.peers.map((each) => network.client(each)))
      await expect
        .poll(async () => `${await client.query('records', 'reveal', 'kept', 'purged', 'pending')}`)
        .toBe('secret of kept,,secret of pending')
  })

  step('ends a gossip stream with a forged handshake, and says nothing on it', async () => {
    const [attacker, victim] = [spare('Org2'), spare('Org1')]
    const attempts: [GossipStream, (stream: GossipStream) => Promise<void>][] = [
      [new GossipStream(attacker), (stream) => stream.shakeHands(victim)],
      [
        new GossipStream(attacker),
        (stream) => stream.shakeHands(attacker, { identity: victim.identity, pkiId: pkiIdOf(victim.identity) }),
      ],
      [new GossipStream(attacker), (stream) => stream.shakeHands(attacker, { pkiId: pkiIdOf(victim.identity) })],
      [new GossipStream(attacker), (stream) => stream.send({ pull: {} })],
      [new GossipStream(network.client(peer, 'Admin')), (stream) => stream.shakeHands()],
    ]
    await Promise.all(attempts.flatMap(([stream, attempt]) => [attempt(stream), stream.ended]))
    expect(attempts.flatMap(([stream]) => stream.received)).toEqual([])
    expect(await dropped()).toEqual({ bad_binding: 1, bad_signature: 2, malformed: 1, not_a_peer: 1 })
  })

  step("drops what a member says in another peer's name", async () => {
    const [user, sibling] = [network.client(peer), network.peers[1]!]
    const { endorser } = (await network.client(sibling).propose(CHANNEL, 'records', 'get', 'first')).endorsement!
    using stream = new GossipStream(spare('Org2'))
    await stream.shakeHands()
    await stream.send({
      alive: {
        membership: { pkiId: pkiIdOf(endorser), endpoint: 'attacker:1' },
        timestamp: { incNum: 2n ** 63n },
        identity: endorser,
      },
    })
    await stream.send(Buffer.of(0xff))
    await expect.poll(dropped).toMatchObject({ bad_signature: 3, malformed: 2 })
    expect(await discover(user, PEERS)).toContain(sibling.address)
  })

  step('exchanges private values over gossip with members only, and no purged ones', async () => {
    const { kept, purged } = contents.transactions
    const ofRecords = { namespace: 'records', collection: COLLECTION, blockNumber: kept!.block }
    const approval = { namespace: '_lifecycle', collection: '_implicit_org_Org1MSP', blockNumber: 1 }
    const digests = [{ ...ofRecords, txId: kept!.id }, { ...ofRecords, txId: purged!.id, txNumber: 1 }, approval]
    for (const organization of ['Org1', 'Org2']) {
      using stream = new GossipStream(spare(organization))
      await stream.shakeHands()
      const { pulled } = await stream.ask({ channel: CHANNEL, pull: { digests } })
      const [first, second, third] = pulled!.elements.map(({ sets }) => `${Buffer.concat(sets)}`)
      expect([first!.includes('secret of kept'), second!.includes('secret'), third !== '']).toEqual([
        true,
        false,
        organization === 'Org1',
      ])
      const set = { namespace: 'records', txId: 'f'.repeat(64), rwset: KVRWSet.encode({ writes: [{ key: 'pushed' }] }) }
      const push = async (collection: string) =>
        (await stream.ask({ channel: CHANNEL, push: { set: { ...set, collection } } })).ack!.error
      expect([await push(COLLECTION), await push('_implicit_org_Org2MSP')]).toEqual(['', 'the write set was refused'])
    }
  })

  step('is followed by a peer that reads private values, and cannot write', async () => {
    const command = `follow ${peer.address} --channel ${CHANNEL} --msp ${network.user('Org1', 'User1')}/msp --port ${network.sparePort} --no-explorer`
    await expect(network.heddle('follower', `${command} --hash 00`)).rejects.toThrow('ADOPT_BAD_SOURCE')
    await expect(network.heddle('follower', `${command} --msp-id Org2MSP`)).rejects.toThrow('ADOPT_NO_ACCESS')
    const follower = await network.serve('follower', 'follower', command)
    await follower.waitForLine((line) => /height \d\d+; same commit hash as/.test(line), 120_000)
    await eventually('it has the value', async () =>
      (await network.heddle('follower', `state get records kept --collection ${COLLECTION} --json`)).includes('secret of kept'),
    )
    await expect(network.heddle('follower', 'submit records put a b')).rejects.toThrow(/COMMAND_REFUSED.*only follows/s)
    await follower.kill()
  })

  compare('failover')

  step("runs a new channel from nothing but MSP folders and configtxgen's block", async () => {
    await network.kill(...network.nodes)
    const nodes = network.nodes.filter(({ organization }) => organization !== 'Org2')
    await Promise.all(nodes.map((node) => network.joinHeddle(node, `new-${node.name}`)))
    await expect(network.heddle('new-orderer0.orderer', 'channel migrate --to bft --dry-run')).rejects.toThrow(
      'is shared with Fabric',
    )
    await network.configure('new-peer1.org1', ['channels', CHANNEL, 'fabric'], false)
    for (const folder of ['new-peer0.org1', 'new-peer1.org1'])
      await eventually('an update commits', () => network.heddle(folder, 'channel update --addresses Org1 --yes'))
    await expect.poll(() => network.client(peer).height()).toBe(3)
    const { organizations } = validateConfigBlock(await network.client(peer).block(2))
    expect(organizations.application.flatMap((each) => each.nodes.map(({ name }) => name))).toEqual(['peer0.org1', 'peer1.org1'])
  })
})
