import { expect, it } from 'vitest'
import { ChannelRecovery, type ChannelRecoveryDeps } from './channel-recovery.ts'

it('takes @MSPID for all nodes of that organization, whatever their names are', () => {
  const mspIds: Record<string, string> = { 'peer0.a': 'AMSP', 'peer0.a@BMSP': 'BMSP', ghost: 'BMSP', 'peer0.c': 'CMSP' }
  const deps: Pick<ChannelRecoveryDeps, 'recovery' | 'nodes' | 'mspIdOf'> = {
    recovery: { isRestored: true, lost: ['@BMSP', 'peer0.c'], clear: async () => {} },
    nodes: () => Object.keys(mspIds),
    mspIdOf: (node) => mspIds[node],
  }
  expect(new ChannelRecovery(deps as ChannelRecoveryDeps).lost).toEqual(['peer0.a@BMSP', 'ghost', 'peer0.c'])
})
