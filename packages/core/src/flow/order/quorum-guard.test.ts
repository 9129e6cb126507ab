import { IdentityError } from '@heddle/api/identity'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { checkQuorumRemains, type QuorumGuardDeps } from './quorum-guard.ts'

type State = 'new' | 'old' | 'down'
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
function accepts(states: readonly State[], revoked: readonly string[]): Promise<boolean> {
  const statusOf = async (state: State | undefined) =>
    state === 'down' ? Promise.reject(new Error('unreachable')) : { hasOtherVoteVersion: state === 'old' }
  const deps: QuorumGuardDeps = {
    environment: { transport: { self: '0' }, clock: manualClock(0) },
    members: () => NODES,
    identityOf: () => undefined,
    capabilitiesOf: () => ({ nodes: {} }),
    migration: { runs: () => true, takeoverOf: (node: string) => ({ status: () => statusOf(states[Number(node)]) }) },
  } as never
  return checkQuorumRemains(deps, configRevoking([]), configRevoking(revoked)).then(
    () => true,
    (error) => (error.data?.reason === 'CONFIG_UPDATE_LOSES_QUORUM' ? false : Promise.reject(error)),
  )
}

it('never lets a revocation stop a BFT channel during or after an upgrade, and refuses none that is harmless', async () => {
  const all: State[] = ['new', 'old', 'down']
  const consortiums = all.flatMap((a) => all.flatMap((b) => all.map((c): State[] => ['new', a, b, c])))
  const revocations = Array.from({ length: 16 }, (_, bits) => NODES.filter((_, i) => bits & (1 << i)))
  for (const states of consortiums)
    for (const revoked of revocations) {
      const hasQuorum = (without: readonly string[], ...voting: State[]): boolean =>
        NODES.filter((node, i) => !without.includes(node) && voting.includes(states[i]!)).length >= QUORUM
      const worksNow = (without: readonly string[]): boolean => hasQuorum(without, 'new') || hasQuorum(without, 'old')
      const worksLater = (without: readonly string[]): boolean => hasQuorum(without, 'new', 'old')
      const stops = [worksNow, worksLater].some((works) => works([]) && !works(revoked))
      if (stops || worksNow(revoked)) expect(await accepts(states, revoked), `${states} without ${revoked}`).toBe(!stops)
    }
})
