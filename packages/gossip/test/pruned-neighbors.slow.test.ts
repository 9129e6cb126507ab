import { createNetwork } from '@heddle/sdk'
import { expect, it } from 'vitest'
import gossip from '../src/index.ts'
import { until } from './attacks/attacker.fixture.ts'

it('a follower whose neighbors lack the early blocks fetches them from the orderers, and then follows again', async () => {
  await using network = await createNetwork({
    organizations: ['Org1'],
    dissemination: { use: gossip, options: { transport: 'memory', leaders: ['peer0.org1'] } },
    log: { level: 'silent' },
  })
  const leader = network.peer('peer0.org1')
  const grow = async (timeout: number): Promise<void> => void (await network.channel('main').setBatchTimeout(timeout))
  for (const timeout of [101, 102, 103]) await grow(timeout)
  const snapshot = await leader.snapshots('main').create()
  await leader.snapshots('main').prune()
  await network.organization('Org1').addPeer('replaying')
  await network.organization('Org1').addPeer('joined', { snapshot })
  const replaying = network.peer('replaying')
  await replaying.reach('main', leader.height('main'))
  const source = () => replaying.status().channels[0]!.dissemination.source
  await until('it has left the orderer', () => source() === undefined, 60_000)
  await grow(104)
  await network.channel('main').synchronize()
  expect(new Set(network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
}, 120_000)
