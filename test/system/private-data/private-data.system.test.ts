// Runs three organizations as processes, with direct deliver, and in the long form also with gossip. Org1 and Org2 share collections, and Org3 becomes
// a member at the end. Every value is a random marker, which is searched for in each node's files, log and decrypted messages.
// @module-tag extended

import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { connect } from '@heddle/client'
import type { PrivateDataWrite } from '@heddle/sdk/types'
import { beforeAll, describe } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { type Action, perform } from '../support/faults/actions.ts'
import { Load } from '../support/faults/load.ts'
import { sequence } from '../support/sequence.ts'
import { isFull, keepsFolders } from '../support/settings.ts'
import { ORDERER, PrivateNetwork } from './private-network.ts'

const newMarker = (): string => randomBytes(24).toString('base64url')

describe.for(isFull ? ['deliver', 'gossip'] : ['deliver'])('private data among three organizations', (dissemination) => {
  let net: PrivateNetwork
  let org1: string[]
  let org2: string[]
  let org3: string[]
  let members: string[]
  beforeAll(async () => {
    net = await PrivateNetwork.create(dissemination === 'gossip')
    org1 = net.of('Org1')
    org2 = net.of('Org2')
    org3 = net.of('Org3')
    members = [...org1, ...org2]
    return () => net.close(keepsFolders)
  })
  const step = sequence()
  /** The values that members must have, by `collection/key`. */
  const live = new Map<string, string>()
  const erased: string[] = []
  const endorse = (collection: string, key: string, value: string) =>
    net
      .contract('Org1')
      .newProposal('put', collection, key, { transient: { value }, endorsingOrganizations: ['Org1MSP'] })
      .endorse()
  const commit = async (transaction: Awaited<ReturnType<typeof endorse>>): Promise<number> => {
    const status = await eventually('the transaction commits', async () => (await transaction.submit()).getStatus())
    assert.equal(status.status, 'VALID')
    return status.blockNumber
  }
  const put = async (collection: string, key: string, value = newMarker()) => {
    const block = await commit(await eventually(`${key} is endorsed`, () => endorse(collection, key, value)))
    live.set(`${collection}/${key}`, value)
    return { value, block }
  }
  const ask = async (organization: string, fcn: string, name: string): Promise<Buffer> =>
    Buffer.from(
      await net.contract(organization).evaluate(fcn, ...name.split('/'), { endorsingOrganizations: [`${organization}MSP`] }),
    )
  const hasAll = async (organization: string): Promise<void> => {
    await net.settled()
    for (const [name, value] of live)
      assert.equal(String(await eventually(`${organization} has ${name}`, () => ask(organization, 'get', name))), value)
    for (const peer of net.of(organization))
      await eventually(`${peer} lacks nothing`, async () => (await net.metric(peer, 'heddle_private_data_missing')) === 0)
  }
  const received = async (via: string): Promise<number> =>
    net.metric(org2[0]!, 'heddle_private_data_received_total', `via="${via}"`)
  const vanishes = async (marker: string): Promise<void> => {
    for (const peer of members)
      await eventually(`the files of ${peer} lack the value`, async () => !(await net.search(peer, marker)).includes('files'))
    erased.push(marker)
  }
  const isStored = async (marker: string): Promise<void> => {
    await net.settled()
    for (const peer of members)
      await eventually(`the files of ${peer} have the value`, async () => (await net.search(peer, marker)).includes('files'))
  }

  step(`${dissemination}: the nodes start, and a chaincode with three collections is deployed`, () => net.open())

  step(`${dissemination}: a member gets values by push and by pull; the non-member has only the hash`, async () => {
    const { value } = await put('pushed', 'first')
    await put('pulled', 'first')
    await hasAll('Org2')
    assert.ok((await received('push')) > 0 && (await received('pull')) > 0)
    assert.deepEqual(await ask('Org3', 'hash', 'pushed/first'), createHash('sha256').update(value).digest())
    await assert.rejects(ask('Org3', 'get', 'pushed/first'), /does not have read access/)
  })

  step(`${dissemination}: the block stream has the private data for a member's client only`, async () => {
    const { value, block } = await put('pushed', 'streamed')
    const streamed = async (organization: string): Promise<readonly PrivateDataWrite[]> => {
      const channel = net.network.gateway(organization).channel('main')
      for await (const { privateData } of channel.blockAndPrivateDataEvents({ startBlock: block })) return privateData
      throw new Error('the stream ended')
    }
    const write = {
      txNumber: 0,
      chaincode: 'vault',
      collection: 'pushed',
      key: 'streamed',
      value: new TextEncoder().encode(value),
    }
    assert.deepEqual(await streamed('Org1'), [write])
    assert.deepEqual(await streamed('Org3'), [])
  })

  step(`${dissemination}: with the other member down, requiredPeerCount refuses the endorsement`, async () => {
    await net.kill(...org2)
    await assert.rejects(endorse('pushed', 'refused', newMarker()), /failed to distribute private collection/)
  })

  step(
    `${dissemination}: a member that returns while no holder runs commits on, reports the gap, and reconciles later`,
    async () => {
      const { block } = await put('pulled', 'while down')
      await net.kill(...org1)
      await net.start(...org2)
      await net.settled()
      await eventually(
        'the metric shows the gap',
        async () => (await net.metric(org2[0]!, 'heddle_private_data_missing', '"pulled"')) === 1,
      )
      const missing = [{ chaincode: 'vault', collection: 'pulled', transactions: 1, blocks: [block] }]
      const report = await net.heddle('private-data', 'missing', '--config', 'network.json', '--organization', 'Org2')
      assert.deepEqual(report, { peer: org2[0], channel: 'main', missing })
      await assert.rejects(ask('Org2', 'count', 'pulled'), /lacks one value of collection pulled/)
      await assert.rejects(net.contract('Org2').evaluate('get', 'pulled', 'while down'), /public hash version is not available/)
      await net.start(...org1)
      await hasAll('Org2')
      assert.equal(String(await ask('Org2', 'count', 'pulled')), '2')
    },
  )

  step(`${dissemination}: a gateway asks a peer in another process if its own lacks the values`, async () => {
    const count = async (options = {}) =>
      String(Buffer.from(await throughOrg3.channel('main').contract('vault').evaluate('count', 'pulled', options)))
    using throughOrg3 = await connect(net.network, { organization: 'Org1', peer: org3 })
    await assert.rejects(count({ endorsingOrganizations: ['Org3MSP'] }), /lacks 2 values of collection pulled/)
    assert.equal(await eventually('a member answers', count), '2')
  })

  step(
    `${dissemination}: an acknowledged push survives kill -9 of all holders, and commits while the endorser is down`,
    async () => {
      const value = newMarker()
      const transaction = await eventually('it is endorsed', () => endorse('pushed', 'endorsed', value))
      await net.kill(...members)
      await net.start(...org2)
      using throughOrg2 = await connect(net.network, { organization: 'Org1', peer: org2 })
      await commit(throughOrg2.newTransaction(transaction.getBytes()))
      live.set('pushed/endorsed', value)
      await hasAll('Org2')
      await net.start(...org1)
      await hasAll('Org1')
    },
  )

  step(`${dissemination}: members are killed under load, and end with every acknowledged value`, async () => {
    using load = new Load({ loops: 2, tolerates: 'none' })
    for (const collection of ['pushed', 'pulled']) load.add(collection, (key) => put(collection, key))
    const round = [org2[0]!, org1[0]!].flatMap((name): Action[] => [
      ['acknowledge', 20],
      ['kill', name],
      ['start', name],
    ])
    for (let rounds = isFull ? 5 : 1; rounds > 0; rounds--) await perform(round, net, load)
    await load.more(20)
    await load.stop()
    await Promise.all([hasAll('Org1'), hasAll('Org2')])
    return `${load}`
  })

  step(
    `${dissemination}: expired and purged values leave the members' files, although one member is killed after the purge`,
    async () => {
      const [purged, kept] = [await put('pushed', 'purged'), await put('pushed', 'kept')]
      const brief = await put('brief', 'expiring')
      for (const { value } of [purged, brief]) await isStored(value)
      for (const name of ['pushed/purged', 'brief/expiring']) live.delete(name)
      for (let tick = 0; tick < 3; tick++) await net.contract('Org1').submit('tick')
      await net.contract('Org1').submit('purge', 'pushed', 'purged', { endorsingOrganizations: ['Org1MSP'] })
      await net.kill(...org1)
      await net.start(...org1)
      for (const { value } of [purged, brief]) await vanishes(value)
      await isStored(kept.value)
      for (const name of ['pushed/purged', 'brief/expiring']) assert.equal((await ask('Org2', 'get', name)).length, 0)
    },
  )

  step(
    `${dissemination}: no value is in the non-member's or the orderer's files, log or messages; the same search finds them at a member`,
    async () => {
      // The first and last values of the load stand for the rest.
      const markers = [...live.values()]
      const searched = [...markers.slice(0, 10), ...markers.slice(-10), ...erased]
      for (const marker of searched)
        for (const node of [ORDERER, ...org3]) assert.deepEqual(await net.search(node, marker), [], node)
      for (const name of ['pushed/first', 'pulled/first', 'pulled/while down'])
        assert.deepEqual(await net.search(org2[0]!, live.get(name)!), ['files', 'messages'])
      // The search does read what the outsiders store, log and receive.
      for (const node of [ORDERER, ...org3]) {
        assert.ok((await net.search(node, node)).includes('log'))
        assert.ok((await net.search(node, 'while down')).join().match(/files.*messages/))
      }
      return `${searched.length} markers`
    },
  )

  step(`${dissemination}: a late member gets the old values, except the expired and the purged one`, async () => {
    await net.deploy(['Org1', 'Org2', 'Org3'], 2)
    await hasAll('Org3')
    assert.deepEqual(await net.search(org3[0]!, live.get('pushed/first')!), ['files', 'messages'])
    for (const marker of erased) assert.deepEqual(await net.search(org3[0]!, marker), [])
    return `${live.size} values`
  })

  step(`${dissemination}: the ledgers verify and have the same commit hash, whatever values each peer had`, async () => {
    await net.kill(...net.peers)
    const hashes = new Set<unknown>()
    for (const peer of [org1[0], org2[0], org3[0]])
      hashes.add(((await net.heddle('verify', `data/nodes/${peer}`)) as { commitHash: string }).commitHash)
    assert.equal(hashes.size, 1)
  })
})
