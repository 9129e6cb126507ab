// @module-tag extended
// Restores and recoveries of real orderers in the middle of a span.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ChannelHost, definePlugin } from '@heddle/consensus-kit'
import { type BftOptions, quorumWire } from '@heddle/consensus-kit/quorum'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { backUpNode, recoverChannel, restoreNode } from '@heddle/sdk/admin'
import { describe, expect, it, onTestFinished } from 'vitest'
import jolteon from '../src/jolteon.ts'
import simplex from '../src/simplex.ts'

const QUICK: BftOptions = { roundTimeout: 600, heartbeat: 20, outcomeTimeout: 300_000 }
/** A client outlasts a few repetitions of lost votes, but not a round that waits for an absent leader. */
const PATIENT: BftOptions = { ...QUICK, roundTimeout: 60_000, censorshipTimeout: 120_000 }
const timeouts = { submit: 55_000 }
const chaincode = defineChaincode({ put: (stub, key = '') => stub.putState(key, Buffer.from(key)) })

describe.each(Object.entries({ simplex, jolteon }))('%s', (_, plugin) => {
  /** Returns a function that starts the same network again, and one that makes every orderer send its earlier votes again. */
  function setUp(options: BftOptions) {
    const folder = mkdtempSync(join(tmpdir(), 'heddle-chained-'))
    const hosts = new Map<string, ChannelHost>()
    const votes: [from: string, to: string, bytes: Uint8Array][] = []
    const watched = (host: ChannelHost): ChannelHost => {
      hosts.set(host.node, host)
      const send: ChannelHost['send'] = (to, bytes, urgent) => {
        if (quorumWire.decode(host.genesisHash, bytes)?.type === 'vote') votes.push([host.node, to, bytes])
        host.send(to, bytes, urgent)
      }
      return new Proxy({} as ChannelHost, {
        get(_, name) {
          const member: unknown = name === 'send' ? send : Reflect.get(host, name)
          return typeof member === 'function' ? member.bind(host) : member
        },
      })
    }
    const use = definePlugin<'ordering', BftOptions>({
      ...plugin,
      async create(...args) {
        const consenter = await plugin.create(...args)
        return { ...consenter, join: (host) => consenter.join(watched(host)) }
      },
    })
    let network: Network
    onTestFinished(() => network.stop().then(() => rmSync(folder, { recursive: true })))
    const definition = { organizations: ['Org1'], orderers: 4, storage: { folder }, chaincodes: { store: { chaincode } } }
    return {
      start: async () => (network = await createNetwork({ ...definition, ordering: { use, options } })),
      takeVotes: () => votes.splice(0),
      send: (old: typeof votes) => old.forEach(([from, to, bytes]) => void hosts.get(from)!.send(to, bytes, true)),
      /** Stops the network, and replaces the data of some orderers with backups, which have no votes. */
      async restore(count: number): Promise<void> {
        const { config, orderers } = network
        await network.stop()
        for (const { name } of orderers.slice(0, count)) {
          const [backup, own] = [join(folder, `${name}.tar`), join(folder, 'nodes', name)]
          await backUpNode(config, name, backup)
          for (const entry of readdirSync(own))
            if (entry !== 'msp' && entry !== 'tls') rmSync(join(own, entry), { recursive: true })
          await restoreNode(config, backup)
        }
      },
    }
  }

  async function growTo(network: Network, height: number): Promise<void> {
    const channel = network.channel('main')
    while (channel.height < height)
      await network.gateway('Org1', { timeouts }).contract('store').submit('put', `${channel.height}`)
    await expect.poll(() => network.orderers.map((each) => each.height('main'))).toEqual(Array(4).fill(channel.height))
  }

  const voters = ({ orderers }: Network): number =>
    orderers.filter((each) => (each.status().channels[0]?.consensus?.role ?? 'none') !== 'none').length

  it('goes on without a restored consenter, which votes again in the next span', async () => {
    // Jolteon sends votes only to the next leader, so the round before an absent one must time out.
    const { start, restore } = setUp(plugin === simplex ? PATIENT : QUICK)
    await growTo(await start(), 6)
    await restore(1)
    const network = await start()
    await expect.poll(() => voters(network)).toBe(3)
    await growTo(network, quorumWire.spanBlocks)
    expect(voters(network)).toBe(3)
    await growTo(network, quorumWire.spanBlocks + 3)
    expect(voters(network)).toBe(4)
  })

  it.each([2, 4])('ignores all old votes after %i consenters were restored and the channel was recovered', async (count) => {
    const { start, restore, takeVotes, send } = setUp(QUICK)
    const before = await start()
    await growTo(before, 8)
    await restore(count)
    const old = takeVotes()
    await recoverChannel(before.config, 'main', { lost: [] })
    for (const height of [10, 13, quorumWire.spanBlocks + 3]) {
      const network = await start()
      await expect.poll(() => voters(network)).toBe(4)
      await growTo(network, height - 1)
      send(old)
      await growTo(network, height)
      await network.stop()
    }
  })
})
