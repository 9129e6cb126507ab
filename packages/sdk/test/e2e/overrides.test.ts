import type { StateDBProvider } from '@heddle/api/state-db'
import { type Container, createNetwork, EndorserError, manualClock, systemClock, Tokens } from '@heddle/sdk'
import type { Resolver } from '@heddle/sdk/types'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { describe, expect, it } from 'vitest'
import { asset, BOTH } from '../support/network/asset.fixture.ts'

describe('overrides', () => {
  it('tries other peers when the wrapper of an endorser throws', async () => {
    let isRefusing = false
    let calls = 0
    await using network = await createNetwork({
      organizations: ['Org1', 'Org2', 'Org3'],
      chaincodes: { asset: { chaincode: asset } },
      overrides: {
        node(container, { name, role }) {
          if (role !== 'peer' || name === 'peer0.org1') return
          container.wrap(Tokens.Endorser, (endorser) => ({
            processProposal(...args) {
              if (isRefusing && calls++ === 0) throw new EndorserError('ENDORSER_BAD_PROPOSAL', 'refused')
              return endorser.processProposal(...args)
            },
          }))
        },
      },
    })
    isRefusing = true
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
    expect(calls).toBe(2)
  })

  it("passes each hook the container of its scope; a node's component is its own, and the network's is shared", async () => {
    const clock = manualClock(Date.UTC(2031, 0, 1))
    const seen: string[] = []
    const opened: string[] = []
    await using network = await createNetwork({
      organizations: ['Org1', 'Org2'],
      base: import.meta.url,
      chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
      overrides: {
        network: (container) => void container.register(Tokens.Clock, { useValue: clock }),
        node: (container, { name, role }) => {
          seen.push(`${role} ${name}`)
          if (name !== 'peer0.org2') return
          const provider: StateDBProvider = {
            open: async (channel) => {
              opened.push(channel)
              return new MemoryStateDB()
            },
            close: async () => {},
          }
          // A factory may be asynchronous; its scope awaits it once.
          container.register(Tokens.StateDBProvider, { useFactory: async () => provider })
        },
        channel: (_container, { channel, node }) => void seen.push(`${channel} at ${node.name}`),
      },
    })
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
    expect(opened).toEqual(['main'])
    expect([...seen].sort()).toEqual([
      'main at orderer0.orderer',
      'main at peer0.org1',
      'main at peer0.org2',
      'orderer orderer0.orderer',
      'peer peer0.org1',
      'peer peer0.org2',
    ])
    const block = await network.channel('main').block(network.channel('main').height - 1)
    expect(block?.envelope(0).channelHeader.timestamp?.seconds).toBe(Date.UTC(2031, 0, 1) / 1000)
  })

  it.each([
    ['network', 'StateDB', 'StateDB belongs to the channel scope, not the network scope: register it in overrides.channel'],
    ['network', 'Disk', 'Disk belongs to the node scope, not the network scope: register it in overrides.node'],
    ['node', 'BlockStore', 'BlockStore belongs to the channel scope, not the node scope: register it in overrides.channel'],
    ['channel', 'Clock', 'Clock belongs to the network scope, not the channel scope: register it in overrides.network'],
    ['channel', 'Disk', 'Disk belongs to the node scope, not the channel scope: register it in overrides.node'],
  ] as const)('rejects a registration in the wrong scope: %s, %s', async (hook, name, message) => {
    const overrides = {
      [hook]: (container: Container) => void container.register<unknown>(Tokens[name], { useValue: {} as never }),
    }
    await expect(createNetwork({ organizations: ['Org1'], overrides })).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message,
    })
  })

  it.each([
    ['network', 'Logger', console, "overrides.network: Logger has no method 'child'"],
    ['network', 'Random', { bytes: () => 0, fork: () => 0 }, "overrides.network: Random has no method 'float'"],
    ['node', 'Clock', { now: () => 0 }, "overrides.node: Clock has no method 'monotonic'"],
    ['network', 'Clock', undefined, 'overrides.network: Clock is undefined'],
    ['node', 'StateDBProvider', {}, "overrides.node: StateDBProvider has no method 'open'"],
    ['channel', 'StateDB', { get: () => undefined }, "overrides.channel: StateDB has no method 'getMany'"],
  ] as const)('names a component that lacks a member: %s, %s', async (hook, name, value, message) => {
    const overrides = {
      [hook]: (container: Container) => void container.register<unknown>(Tokens[name], { useValue: value as never }),
    }
    await expect(createNetwork({ organizations: ['Org1'], overrides })).rejects.toMatchObject({
      code: 'PLUGIN_CREATE_FAILED',
      message: expect.stringContaining(message),
      data: { token: name },
    })
  })

  it('gives a node its own clock from an asynchronous factory that is called once', async () => {
    let made = 0
    await using network = await createNetwork({
      organizations: ['Org1'],
      chaincodes: { asset: { chaincode: asset } },
      overrides: {
        node: (container, { role }) => {
          if (role !== 'peer') return
          const useFactory = async () => {
            made++
            return systemClock
          }
          container.register(Tokens.Clock, { useFactory })
        },
      },
    })
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
    expect(made).toBe(1)
  })

  it('lets the replacement of an inherited component resolve the name of its node or channel', async () => {
    const seen: string[] = []
    const replace = (container: Container, name: typeof Tokens.NodeName) => {
      const provider = container.resolve(Tokens.IdentityProvider)
      const useFactory = (own: Resolver) => {
        seen.push(own.resolve(name))
        return provider
      }
      container.register(Tokens.IdentityProvider, { useFactory })
    }
    await using _network = await createNetwork({
      organizations: ['Org1'],
      overrides: {
        node: (container) => replace(container, Tokens.NodeName),
        channel: (container) => replace(container, Tokens.ChannelName),
      },
    })
    expect(seen.sort()).toEqual(['main', 'main', 'orderer0.orderer', 'peer0.org1'])
  })
})
