// @module-tag extended

import { it } from 'vitest'
import { freePorts } from '../../testkit/src/free-ports.ts'
import { slowProxy, Uplink } from '../../transport-tcp/test/support/uplink.fixture.ts'
import { until } from './attacks/attacker.fixture.ts'
import { StandaloneOrderer, StandalonePeer } from './standalone-peer.fixture.ts'

const FOLLOWERS = 3
/** Longer than the timeouts for claims, for heartbeats and for libp2p's pings. */
const TRANSFER_SECONDS = 20

it.concurrent.for([
  { kind: 'gossiped', bytes: 2_400_000 },
  { kind: 'announced', bytes: 3_800_000 },
])('a block that is $kind crosses slow links once, and its leader stays', async ({ bytes }, { expect }) => {
  await using stack = new AsyncDisposableStack()
  const orderer = new StandaloneOrderer()
  const uplink = new Uplink((FOLLOWERS * bytes) / TRANSFER_SECONDS, 50)
  const peers: StandalonePeer[] = []
  const bootstrap: string[] = []
  for (const port of await freePorts(1 + FOLLOWERS)) {
    const proxy = stack.use(await slowProxy(port, { caller: uplink, server: uplink }))
    const [listen, announce] = [port, proxy.port].map((each) => [`/ip4/127.0.0.1/tcp/${each}`]) as [string[], string[]]
    // The longer grace period tolerates a busy machine.
    const gossip = { transport: 'tcp' as const, listen, announce, bootstrap: [...bootstrap], antiEntropy: { grace: 3_000 } }
    peers.push(stack.adopt(await StandalonePeer.start(`A/${peers.length}`, { orderer, gossip }), (peer) => peer.stop()))
    bootstrap.push(...announce)
  }
  const statuses = () => peers.map((peer) => peer.status())
  await until('all are connected', () => statuses().every(({ mesh }) => mesh === FOLLOWERS))
  await until('all agree on a leader', () => statuses().every(({ leader }, _, [first]) => leader && leader === first!.leader))
  await until('all have the first block', () => peers.every(({ chain }) => chain.length === 1))
  const fromOrderer = (): number => statuses().reduce((sum, { blocks }) => sum + blocks.orderer, 0)
  const before = { sent: uplink.sentBytes, fromOrderer: fromOrderer() }
  orderer.order(bytes)
  await until('all have the block', () => peers.every(({ chain }) => chain.length === 2))
  expect(fromOrderer() - before.fromOrderer).toBe(1)
  expect((uplink.sentBytes - before.sent) / (FOLLOWERS * bytes)).toBeLessThan(1.5)
})
