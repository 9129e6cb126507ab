import { silentLogger, systemClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { Libp2pNetwork } from '../libp2p/libp2p-network.ts'
import { resolveOptions } from '../options.ts'
import type { DialPlan } from './dial-plan.ts'
import { Dialer } from './dialer.ts'

it('gives up an address only if the peer there is this one, whatever the text of an error says', async () => {
  const { connections, mesh } = resolveOptions({}, 'one')
  const listen = ['/ip4/127.0.0.1/tcp/0', '/memory/dialer']
  const network = await Libp2pNetwork.start({ seed: new Uint8Array(32).fill(91), listen, announce: [], connections, mesh })
  const outcomeOf = (address: string): Promise<string> =>
    new Promise((resolve) => {
      const due = [address]
      const plan = { due: () => due.splice(0), markSelf: () => resolve('own'), failed: () => resolve('retried') }
      new Dialer({
        node: 'one',
        plan: plan as unknown as DialPlan,
        network,
        directory: undefined as never,
        clock: systemClock,
        logger: silentLogger,
        sessions: new Map(),
        sessionOf: () => undefined,
        needsNeighbors: () => true,
        isLookingForLeader: () => false,
        onExplored: () => {},
      }).dial()
    })
  try {
    const own = network.addresses().find((address) => address.startsWith('/ip4/'))!
    expect(await outcomeOf(own)).toBe('own')
    expect(await outcomeOf(own.replace(/\/p2p\/.*/, ''))).toBe('own')
    expect(await outcomeOf('/memory/peer0.self-storage')).toBe('retried')
  } finally {
    await network.stop()
  }
})
