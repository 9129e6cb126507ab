import { createNetwork, type Network } from '@heddle/sdk'
import { afterEach, expect, it } from 'vitest'
import gossip from '../src/index.ts'
import { type Status, until } from './attacks/attacker.fixture.ts'

let network: Network | undefined
afterEach(() => network?.stop())

it('elects a leader in an organization that has no static one', async () => {
  network = await createNetwork({
    organizations: [
      { name: 'Org1', peers: 2 },
      { name: 'Org2', peers: 2 },
    ],
    base: import.meta.url,
    // The first name exists and the second does not.
    dissemination: { use: gossip, options: { transport: 'memory', leaders: ['peer1.org1', 'peer7.org2'] } },
    log: { level: 'silent' },
  })
  const { peers } = network
  const leaders = (): string[] =>
    peers.filter((peer) => (peer.status().channels[0]!.dissemination as unknown as Status).isLeader).map(({ name }) => name)
  await until('each organization has a leader', () => leaders().length === 2, 30_000)
  // `peers` are in the order of their organizations.
  expect(leaders()).toEqual(['peer1.org1', expect.stringMatching(/^peer[01]\.org2$/)])
})
