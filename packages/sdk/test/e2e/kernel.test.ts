// The kernel needs no optional feature, and no orderer runs without recovery and migration. The test empties the features' provider lists.
import { Tokens } from '@heddle/core'
import { ChainGuardToken } from '@heddle/core/internal/extension-points/chain-guard'
import { CommitGuardToken, NO_COMMIT_GUARD } from '@heddle/core/internal/extension-points/commit-guard'
import { createNetwork, defineChaincode, type Overrides } from '@heddle/sdk'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { ConsensusSwitch } from '../../src/features/migration/consensus-switch.ts'
import { MIGRATION } from '../../src/features/migration/providers.ts'
import { ChannelRecovery } from '../../src/features/recovery/channel-recovery.ts'
import { RECOVERY } from '../../src/features/recovery/providers.ts'
import { ORDERER_CHANNEL } from '../../src/nodes/orderer-channel-providers.ts'

vi.mock('../../src/features/key-holds/providers.ts', () => ({ KEY_HOLDS: [] }))
vi.mock('../../src/features/tracing/providers.ts', () => ({ TRACING: [] }))
vi.mock('../../src/features/fabric-channels/providers.ts', () => ({ FABRIC_CHANNELS: [] }))
vi.mock('../../src/features/snapshots/providers.ts', async (original) => ({ ...(await original<object>()), SNAPSHOTS: [] }))
vi.mock('../../src/features/status/providers.ts', () => ({ PEER_STATUS: [], ORDERER_STATUS: [] }))
vi.mock('../../src/features/upkeep/providers.ts', async (original) => ({
  // The supervisor of a peer reads the process's turns itself.
  ...(await original<object>()),
  PEER_NODE_UPKEEP: [],
  PEER_UPKEEP: [],
  ORDERER_UPKEEP: [],
}))

const notes = defineChaincode({
  write: (stub, key, text) => stub.putState(key, Buffer.from(text)),
  read: (stub, key) => stub.getState(key),
})

/** Calls `inspect` with the components of each channel on the nodes of one role. */
function inspecting(role: string, inspect: (resolve: (token: symbol) => unknown) => void): Overrides {
  return {
    channel(container, { node }) {
      if (node.role !== role) return
      container.addService({
        useFactory: (scope) => ({ start: async () => inspect((token) => scope.resolve(token as never)), stop: async () => {} }),
      })
    },
  }
}

it('a peer and an orderer without any optional feature commit a transaction', async () => {
  const guards: unknown[] = []
  const overrides = inspecting('peer', (resolve) => guards.push(resolve(CommitGuardToken)))
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { notes: { chaincode: notes } }, overrides })
  expect(guards).toEqual([NO_COMMIT_GUARD])
  const contract = network.gateway('Org1').contract('notes')
  await contract.submit('write', 'n1', 'hello')
  expect(Buffer.from(await contract.evaluate('read', 'n1')).toString()).toBe('hello')
})

describe('recovery and migration', () => {
  const list = ORDERER_CHANNEL as (typeof ORDERER_CHANNEL)[number][]
  const whole = [...list]
  afterEach(() => void list.splice(0, list.length, ...whole))

  it.each([
    ['recovery', RECOVERY, 'BeforeGenesis'],
    ['migration', MIGRATION, 'MigrationSupport'],
  ])('an orderer does not start without %s, and names what it lacks', async (_, feature, token) => {
    list.splice(0, list.length, ...whole.filter((provider) => !feature.includes(provider)))
    await expect(createNetwork({ organizations: ['Org1'] })).rejects.toMatchObject({
      code: 'CONTAINER_MISSING_DEPENDENCY',
      data: { token },
    })
  })

  it('no override can name their components', () => {
    const own = [...RECOVERY, ...MIGRATION].map(({ token }) => token)
    // The documented way to replace the ordering service as a whole.
    expect(Object.values(Tokens).filter((token) => own.includes(token))).toEqual([Tokens.OrderingService])
  })

  it.each([
    { ordering: 'solo' },
    { ordering: 'solo', limits: { heldProposals: 0 } },
    { ordering: 'raft', orderers: 1 },
    { ordering: 'raft', orderers: 3 },
    { ordering: 'bft', orderers: 4 },
  ])('every orderer has them with %j', async (options) => {
    const found: unknown[][] = []
    const overrides = inspecting('orderer', (resolve) => found.push([resolve(ChainGuardToken), resolve(Tokens.OrderingService)]))
    await using network = await createNetwork({ organizations: ['Org1'], ...options, overrides, base: import.meta.url } as never)
    expect(found).toEqual(network.orderers.map(() => [expect.any(ChannelRecovery), expect.any(ConsensusSwitch)]))
  })
})
