import { silentLogger } from '@heddle/api/utilities'
import { createNetwork, defineChaincode, definePlugin, manualClock } from '@heddle/sdk'
import { memoryStateDb } from '@heddle/storage/internal/state-db/memory/plugin'
import { expect, it } from 'vitest'
import { componentsOf } from '../support/network-components.ts'

/** Returns a runtime that runs no code, but records which load of a chaincode responds and which were closed. */
function recordingRuntime() {
  let loads = 0
  const closed: number[] = []
  const plugin = definePlugin<'chaincodeRuntime'>({
    name: 'recording',
    provides: 'chaincodeRuntime',
    capabilities: { isolated: false },
    create: () => ({
      name: 'recording',
      start: async () => {},
      stop: async () => {},
      async load() {
        const load = ++loads
        return {
          invoke: () => ({ status: 200, message: '', payload: Buffer.from(String(load)) }),
          close: async () => void closed.push(load),
        }
      },
    }),
  })
  return { plugin, closed }
}

it('unloads replaced code after a grace period for in-flight calls, unless another channel uses it', async () => {
  const { plugin, closed } = recordingRuntime()
  const clock = manualClock(Date.UTC(2030, 0, 1))
  const chaincode = defineChaincode({})
  const code = (version: string) => ({ chaincode, version, timeout: 30_000 })
  await using network = await createNetwork({
    organizations: ['Org1'],
    channels: { main: {}, other: {} },
    chaincodes: { words: code('1') },
    chaincodeRuntime: { use: plugin },
    clock,
  })
  const answer = async (channel: string) =>
    Buffer.from(await network.gateway('Org1').channel(channel).contract('words').evaluate('any')).toString()
  expect([await answer('main'), await answer('other')]).toEqual(['1', '1'])

  await network.channel('main').deploy('words', code('2'))
  expect([await answer('main'), await answer('other')]).toEqual(['2', '1'])
  clock.advance(31_000)
  expect(closed).toEqual([])

  await network.channel('other').deploy('words', code('2'))
  expect(await answer('other')).toBe('2')
  clock.advance(29_000)
  expect(closed).toEqual([])
  clock.advance(2_000)
  expect(closed).toEqual([1])
  expect(await answer('main')).toBe('2')
})

it('gives a peer added during an upgrade the current code before it serves, and the new code too', async () => {
  const first = Promise.withResolvers<void>()
  const goOn = Promise.withResolvers<void>()
  let loads = 0
  const slow = definePlugin<'chaincodeRuntime'>({
    name: 'slow',
    provides: 'chaincodeRuntime',
    capabilities: { isolated: false },
    create: () => ({
      name: 'slow',
      start: async () => {},
      stop: async () => {},
      async load() {
        // The second load is the upgrade on the existing peer.
        if (++loads === 2) {
          first.resolve()
          await goOn.promise
        }
        return { invoke: () => ({ status: 200, message: '', payload: Buffer.from('') }), close: async () => {} }
      },
    }),
  })
  await using network = await createNetwork({ organizations: ['Org1'], chaincodeRuntime: { use: slow }, chaincodes: {} })
  const {
    nodes,
    organizations: { store },
  } = componentsOf(network)
  const code = (version: string) => ({ chaincode: defineChaincode({}), version })
  const channel = network.channel('main')
  await channel.deploy('words', code('1'))
  const upgrading = channel.deploy('words', code('2'))
  await first.promise
  const save = store.save.bind(store)
  let known: unknown[] = []
  // The peer is running by then.
  store.save = () => {
    const peer = nodes.peers.get('peer1.org1')!
    known = ['1', '2'].map((version) => peer.chaincodes.find('words', version)?.version)
    return save()
  }
  await network.organization('Org1').addPeer('peer1.org1')
  expect(known).toEqual(['1', '2'])
  goOn.resolve()
  await upgrading
})

it('gives a new peer the code of a failed deployment, whose definition may have been committed anyway', async () => {
  let isDiskGone = false
  const failing = definePlugin<'stateDb'>({
    name: 'failing',
    provides: 'stateDb',
    capabilities: memoryStateDb.capabilities,
    async create(context) {
      const provider = await memoryStateDb.create(context, {})
      const open = async (channel: string) => {
        const state = await provider.open(channel)
        const commit = state.commit.bind(state)
        state.commit = async (...args) => {
          // The block after the approval commits the definition.
          if (isDiskGone && args[1].blockNumber === height + 1) throw new Error('the disk is gone')
          return commit(...args)
        }
        return state
      }
      return { ...provider, open, close: () => provider.close() }
    },
  })
  const code = (version: string) => ({ chaincode: defineChaincode({ version: () => version }), version })
  await using network = await createNetwork({
    organizations: ['Org1'],
    stateDb: failing,
    chaincodes: { words: code('1') },
    logger: silentLogger,
  })
  const channel = network.channel('main')
  const { height } = channel
  const peer = network.peer('peer0.org1')
  isDiskGone = true
  await expect(channel.deploy('words', code('2'))).rejects.toMatchObject({ code: 'NETWORK_DEPLOY_OUTCOME_UNKNOWN' })
  await peer.stop()
  isDiskGone = false
  await peer.start()
  await network.organization('Org1').addPeer('peer1.org1')
  await channel.synchronize()
  await peer.stop()
  expect(Buffer.from(await network.gateway('Org1').contract('words').evaluate('version')).toString()).toBe('2')
})
