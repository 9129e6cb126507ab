import { setConsensusMetadata } from '@heddle/api/internal/channel/consensus-metadata'
import type { Config } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { setBatchSize, setConsensusType, setMaintenance, setPolicy } from '../../../../sdk/src/channel-config/edit-config.ts'
import { plainChannel } from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../../test/support/channel/plain-identity.fixture.ts'
import { computeConfigUpdate } from '../update/compute-update.ts'
import { checkConsensusMigration } from './config-transition.ts'
import { channelConfigFrom } from './load-config.ts'

const normal = plainChannel().config
const maintenance = setMaintenance(normal, true)
const raft = (config: Config) => setConsensusType(config, 'etcdraft', Uint8Array.of(1))

/** Returns 'allowed', or the error code with which the transition is rejected. */
function step(from: Config, to: Config): string {
  const load = (config: Config) => channelConfigFrom('trade', config, plainProvider)
  try {
    checkConsensusMigration(load(from), load(to), computeConfigUpdate('trade', from, to))
    return 'allowed'
  } catch (error) {
    return (error as { code: string }).code
  }
}

describe('consensus migration', () => {
  it('goes through maintenance mode: enter, change, leave', () => {
    expect(step(normal, maintenance)).toBe('allowed')
    expect(step(maintenance, raft(maintenance))).toBe('allowed')
    expect(step(raft(maintenance), setMaintenance(raft(maintenance), false))).toBe('allowed')
  })

  it('can be reverted before leaving maintenance mode', () => {
    expect(step(raft(maintenance), maintenance)).toBe('allowed')
  })

  it.each<[string, Config, Config]>([
    ['the type changes outside maintenance mode', normal, raft(normal)],
    ['the type changes while entering', normal, raft(maintenance)],
    ['the type changes while leaving', maintenance, raft(normal)],
    ['the metadata changes while entering', normal, setConsensusMetadata(maintenance, Uint8Array.of(1))],
    ['the metadata changes while leaving', maintenance, setConsensusMetadata(normal, Uint8Array.of(1))],
    ['another value changes while entering', normal, setBatchSize(maintenance, { maxMessageCount: 7 })],
    ['a value of the channel changes while entering', normal, setPolicy(maintenance, '/Channel/Extra', 'ANY Readers')],
    ['another section changes while leaving', maintenance, setPolicy(normal, '/Channel/Application/Readers', 'ALL Readers')],
  ])('is rejected when %s', (_what, from, to) => {
    expect(step(from, to)).toBe('CONFIG_UPDATE_NOT_IN_MAINTENANCE')
  })

  it('does not restrict other updates, in or out of maintenance mode', () => {
    for (const config of [normal, maintenance]) expect(step(config, setBatchSize(config, { maxMessageCount: 7 }))).toBe('allowed')
    expect(step(normal, setConsensusMetadata(normal, Uint8Array.of(1)))).toBe('allowed')
  })
})
