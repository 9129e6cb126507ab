import type { Dissemination } from '@heddle/api/dissemination'
import { createNetwork, defineChaincode, type Network, Tokens } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { GossipDissemination } from '../../../packages/gossip/src/gossip-dissemination.ts'
import { Libp2pNetwork } from '../../../packages/gossip/src/libp2p/libp2p-network.ts'
import { resolveOptions } from '../../../packages/gossip/src/options.ts'

const CHANNEL = 'main'

/** A gossip plugin that can be cut off like a killed process, without notifying other peers. */
class Killable {
  readonly dissemination: Dissemination
  private network: Libp2pNetwork | undefined

  constructor() {
    let inner: GossipDissemination | undefined
    this.dissemination = {
      start: async () => {},
      join: async (host) => {
        const options = resolveOptions(
          { election: { claimInterval: 200, leaderTimeout: 1_500 }, antiEntropy: { interval: 300 } },
          host.node,
        )
        inner ??= new GossipDissemination({
          node: host.node,
          environment: host.environment,
          options,
          network: async (seed) => {
            const { announce, connections, mesh } = options
            this.network = await Libp2pNetwork.start({ seed, listen: options.listen!, announce, connections, mesh })
            return this.network
          },
        })
        await inner.join(host)
      },
      leave: async (channel) => inner?.leave(channel),
      stop: async () => inner?.stop(),
      status: (channel) => inner?.status(channel) ?? {},
    }
  }

  /** Breaks all connections, so that the peer's resignation is never delivered. */
  kill(): Promise<void> {
    return this.network!.stop()
  }
}

const isLeader = (network: Network, peer: string): boolean =>
  network.peer(peer).running &&
  (network.peer(peer).status().channels[0]!.dissemination as { isLeader?: boolean }).isLeader === true

// A killed leader cannot resign, so its followers must detect the missing claims.
it('replaces a killed leader, and the organization continues', async () => {
  const killables = new Map<string, Killable>()
  await using network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 4 }],
    base: import.meta.url,
    chaincodes: {
      counter: {
        chaincode: defineChaincode({
          put: async (stub, key) => {
            await stub.putState(key!, Buffer.from('value'))
            return 'done'
          },
        }),
      },
    },
    log: { level: 'silent' },
    overrides: {
      node: (container, { name, role }) => {
        if (role !== 'peer') return
        const killable = new Killable()
        killables.set(name, killable)
        container.registerInstance(Tokens.Dissemination, killable.dissemination)
      },
    },
  })
  const names = network.peers.map(({ name }) => name)
  const leaders = () => names.filter((name) => isLeader(network, name))
  await expect.poll(leaders).toHaveLength(1)
  const dead = leaders()[0]!
  await killables.get(dead)!.kill()
  await network.peer(dead).stop()
  await expect.poll(leaders).not.toEqual([])
  const contract = network.gateway('Org1').contract('counter')
  for (let i = 0; i < 5; i++) await contract.submit('put', `key${i}`)
  const rest = names.filter((name) => name !== dead)
  const height = Math.max(...rest.map((name) => network.peer(name).height(CHANNEL)))
  await Promise.all(rest.map((name) => network.peer(name).reach(CHANNEL, height)))
})
