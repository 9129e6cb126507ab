import { ConsensusType, EtcdRaftConfigMetadata } from '@heddle/api/model'
import { configDocument } from '@heddle/sdk/inspect'
import { describe, expect, it } from 'vitest'
import { applyDocument } from './config-document.ts'

const consenter = (host: string) => ({
  host,
  port: 7050,
  clientTlsCert: new TextEncoder().encode('-----BEGIN CERTIFICATE-----\n'),
  serverTlsCert: new TextEncoder().encode('-----BEGIN CERTIFICATE-----\n'),
})
const options = { tickInterval: '100ms', electionTick: 6, heartbeatTick: 1, maxInflightBlocks: 8, snapshotIntervalSize: 1 << 24 }
const metadata = EtcdRaftConfigMetadata.encode({ consenters: [consenter('a'), consenter('b')], options })
const value = ConsensusType.encode({ type: 'etcdraft', metadata, state: 0 })
const values = new Map([['ConsensusType', { version: 0, value, modPolicy: 'Admins' }]])
const config = { sequence: 0n, channelGroup: { version: 0, groups: new Map(), values, policies: new Map(), modPolicy: 'Admins' } }

// biome-ignore lint/suspicious/noExplicitAny: edited as people edit it
const edited = (edit: (metadata: any) => void) => {
  const document = structuredClone(configDocument(config))
  // biome-ignore lint/suspicious/noExplicitAny: as above
  edit((document.values!.ConsensusType!.value as any).metadata)
  const after = applyDocument(config, document).channelGroup!.values.get('ConsensusType')!.value
  return EtcdRaftConfigMetadata.decode(ConsensusType.decode(after).metadata)
}

describe('the consenters of a Raft channel', () => {
  it('can be read, removed and added again', () => {
    expect(edited((raft) => raft.consenters.shift())).toMatchObject({ consenters: [{ host: 'b', port: 7050 }], options })
    expect(edited((raft) => raft.consenters.reverse()).consenters).toEqual([consenter('b'), consenter('a')])
  })

  it('cannot have a mistyped field', () => {
    const mistyped = () =>
      edited((raft) => {
        raft.consentres = raft.consenters
        delete raft.consenters
      })
    expect(mistyped).toThrow(/'consentres' is not one of consenters, options/)
  })
})
