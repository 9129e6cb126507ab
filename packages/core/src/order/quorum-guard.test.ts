import { IdentityError } from '@heddle/api/identity'
import { OrderError } from '@heddle/api/ordering-service'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { checkQuorumRemains, type QuorumGuardDeps } from './quorum-guard.ts'

const NODES = ['0', '1', '2', '3']
const QUORUM = 3

function configRevoking(revoked: readonly string[]): ChannelConfig {
  const consenters = NODES.map((host) => ({ host, identity: Buffer.from(host) }))
  const identity = (serialized: Buffer): object => {
    if (revoked.includes(serialized.toString())) throw new IdentityError('IDENTITY_REVOKED', 'it is revoked')
    return {}
  }
  return { channel: 'c', membership: { identity }, ordering: { consensusType: 'BFT', quorum: QUORUM, consenters } } as never
}

/** Returns whether node 0 accepts an update that revokes these consenters. */
function accepts(down: readonly string[], revoked: readonly string[]): Promise<boolean> {
  const stream = ({ to }: { to: string }) => {
    throw down.includes(to) ? new Error('unreachable') : new OrderError('ORDER_BLOCK_NOT_FOUND', 'no such block')
  }
  const deps: QuorumGuardDeps = {
    environment: { transport: { self: '0', stream }, clock: manualClock(0) },
    members: () => NODES,
    identityOf: () => undefined,
    capabilitiesOf: () => ({ nodes: {} }),
    migration: { runs: () => true },
  } as never
  return checkQuorumRemains(deps, configRevoking([]), configRevoking(revoked)).then(
    () => true,
    (error) => (error.data?.reason === 'CONFIG_UPDATE_LOSES_QUORUM' ? false : Promise.reject(error)),
  )
}

it('never lets a revocation stop a BFT channel, and refuses none that is harmless', async () => {
  const subsets = Array.from({ length: 16 }, (_, bits) => NODES.filter((_, i) => bits & (1 << i)))
  const works = (without: readonly string[]): boolean => NODES.filter((node) => !without.includes(node)).length >= QUORUM
  for (const down of subsets.filter((each) => !each.includes('0') && works(each)))
    for (const revoked of subsets)
      expect(await accepts(down, revoked), `${down} down, ${revoked} revoked`).toBe(works([...down, ...revoked]))
})
