import { afterEach, expect, it } from 'vitest'
import { until } from './attacks/attacker.fixture.ts'
import { StandaloneOrderer, StandalonePeer } from './standalone-peer.fixture.ts'

const toStop: StandalonePeer[] = []
afterEach(async () => {
  for (const each of toStop.splice(0).reverse()) await each.stop()
})

async function start(...about: Parameters<typeof StandalonePeer.start>): Promise<StandalonePeer> {
  const peer = await StandalonePeer.start(...about)
  toStop.push(peer)
  return peer
}

it('presents a renewed certificate, and is admitted after the old one is revoked', async () => {
  const peer = await start('A/peer')
  const other = await start('A/other', { gossip: { bootstrap: ['/memory/A-peer'] } })
  await until('they are connected', () => peer.neighbors.length === 1 && other.neighbors.length === 1)
  other.renew('A/renewed')
  peer.nonMembers.add('A/other')
  peer.configure()
  expect(peer.neighbors).toEqual([])
  await until('they are connected again', () => peer.neighbors.length === 1, 20_000)
})

it('resolves two leaders to one even if a certificate was renewed in the meantime', async () => {
  const orderer = new StandaloneOrderer()
  const gossip = { listen: ['/ip4/127.0.0.1/tcp/0'], election: { claimInterval: 50, leaderTimeout: 500 } }
  const peer = await start('A/m', { gossip, orderer })
  const other = await start('A/a', { gossip, orderer })
  const leaders = (): number => [peer, other].filter((each) => each.status().isLeader).length
  await until('both lead', () => leaders() === 2)
  other.renew('A/z')
  // A new neighbor gets the latest claim, and one with the old certificate would win the election.
  await until('it claims with the new certificate', () => other.claimedAs === 'A/z')
  const port = Number(/tcp\/(\d+)/.exec(peer.network!.addresses()[0]!)![1])
  other.anchors = [{ mspId: 'A', host: '127.0.0.1', port }]
  other.configure()
  await until('one leads', () => leaders() === 1, 20_000)
  expect(other.status().isLeader).toBe(false)
})
