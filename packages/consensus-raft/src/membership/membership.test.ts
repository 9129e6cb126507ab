import { SerializedIdentity } from '@heddle/api/model'
import { systemRandom } from '@heddle/api/utilities'
import type { ChannelHost, OrderingConfig } from '@heddle/consensus-kit'
import { etcdraftMetadata, parseDuration } from '@heddle/consensus-kit'
import { CertificateAuthority, newKeyFor } from '@heddle/identity-x509'
import { systemClock } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import { certificateKey, consenterSet, metadataOf } from './consenters.ts'
import { MemberNames } from './member-names.ts'
import { assertQuorumRemains, membershipChange, targetOf } from './membership-change.ts'
import { channelOptions, checkMetadata } from './metadata-rules.ts'

const identity = (name: string): Uint8Array => SerializedIdentity.encode({ mspid: 'OrdererMSP', idBytes: Buffer.from(name) })

function config(names: readonly string[], options = {}): OrderingConfig {
  const consenters = names.map((name) => {
    const cert = Buffer.from(name)
    return { host: `host-${name}`, port: 7050, clientTlsCert: cert, serverTlsCert: cert }
  })
  return {
    sequence: 0,
    consensusType: 'etcdraft',
    consensusMetadata: etcdraftMetadata(consenters, options),
    consenters: [],
    quorum: 0,
    maintenance: false,
    batchSize: { maxMessageCount: 1, absoluteMaxBytes: 1, preferredMaxBytes: 1 },
    batchTimeout: 1,
  }
}

const set = consenterSet(config(['a', 'b', 'c']), { ids: [1, 2, 3], next: 4 })
const members = { voters: [1, 2, 3], outgoing: [], learners: [] }

describe('membership changes', () => {
  it('an added consenter gets the next id and starts as a learner', () => {
    const change = membershipChange(set, config(['a', 'd', 'b', 'c']))
    expect(change).toEqual({ ids: { ids: [1, 4, 2, 3], next: 5 }, added: 4, removed: 0, rotated: 0 })
    expect(targetOf(members, change)).toEqual({ voters: [1, 2, 3], learners: [4] })
  })

  it('the id of a removed consenter is not reused', () => {
    const change = membershipChange(set, config(['a', 'c']))
    expect(change).toEqual({ ids: { ids: [1, 3], next: 4 }, added: 0, removed: 2, rotated: 0 })
    expect(targetOf({ ...members, learners: [5] }, change)).toEqual({ voters: [1, 3], learners: [5] })
  })

  it('a consenter whose certificate changes keeps its id and its vote', () => {
    const change = membershipChange(set, config(['a', 'x', 'c']))
    expect(change).toEqual({ ids: { ids: [1, 2, 3], next: 4 }, added: 0, removed: 0, rotated: 2 })
    expect(targetOf(members, change)).toBeUndefined()
  })

  it('reordering consenters or changing addresses is not a membership change', () => {
    expect(membershipChange(set, config(['c', 'a', 'b']))).toMatchObject({
      ids: { ids: [3, 1, 2], next: 4 },
      added: 0,
      removed: 0,
    })
  })

  it('rejects two changes in one update', () => {
    for (const names of [['a', 'b', 'c', 'd', 'e'], ['a'], ['a', 'x', 'y'], ['a', 'b', 'x', 'y']])
      expect(() => membershipChange(set, config(names))).toThrow(expect.objectContaining({ code: 'ORDER_CONFIG_REFUSED' }))
  })

  it('a removal or rotation needs a live quorum of the remaining voters', () => {
    const removal = membershipChange(set, config(['a', 'c']))
    const rotation = membershipChange(set, config(['a', 'x', 'c']))
    for (const change of [removal, rotation]) {
      expect(() => assertQuorumRemains(members, change, (id) => id !== 2)).not.toThrow()
      expect(() => assertQuorumRemains(members, change, (id) => id === 1)).toThrow(/too few/)
    }
  })
})

describe('metadata', () => {
  it.each([
    ['no consenters', config([])],
    ['a certificate twice', config(['a', 'a'])],
    ['an empty certificate', config(['a', ''])],
    ['no heartbeat', config(['a'], { heartbeatTick: 0 })],
    ['no election tick', config(['a'], { electionTick: 0 })],
    ['no blocks in flight', config(['a'], { maxInflightBlocks: 0 })],
    ['a heartbeat as long as the election timeout', config(['a'], { heartbeatTick: 5, electionTick: 5 })],
    ['a tick that is not a duration', config(['a'], { tickInterval: '10' })],
    ['a tick of zero', config(['a'], { tickInterval: '0s' })],
    ['an election timeout of days', config(['a'], { tickInterval: '10h' })],
    ['malformed bytes', { ...config(['a']), consensusMetadata: Uint8Array.of(0xff) }],
  ])('with %s is rejected', (_, next) => {
    expect(() => checkMetadata(undefined, next)).toThrow(expect.objectContaining({ code: 'ORDER_CONFIG_REFUSED' }))
  })

  it('yields the timeouts of a Fabric channel', () => {
    expect(
      channelOptions({
        consenters: [],
        options: { tickInterval: '500ms', electionTick: 10, heartbeatTick: 1, maxInflightBlocks: 5, snapshotIntervalSize: 0 },
      }),
    ).toEqual({
      electionTimeout: 5000,
      heartbeat: 500,
      maxInflightBlocks: 5,
      snapshotInterval: 16 * 1024 * 1024,
    })
  })

  it('of another consensus type may precede it, since the host validates that transition', () => {
    const other = { ...config(['x', 'y', 'z']), consensusType: 'kafka' }
    expect(() => checkMetadata(other, config(['a']))).not.toThrow()
  })

  it('parses the tick interval as a Go duration', () => {
    expect(['1.5s', '1m30s', '2h', '250us', '.5s', '1ms1ns'].map(parseDuration)).toEqual([
      1500, 90_000, 7_200_000, 0.25, 500, 1.000001,
    ])
    const heartbeat = (tickInterval: string) =>
      channelOptions(metadataOf(config(['a'], { tickInterval, heartbeatTick: 1 }))).heartbeat
    expect(heartbeat('+500ms')).toBe(500)
    for (const text of ['', '5', 's', '1s ', '-1s', '1s2', '1d']) expect(() => heartbeat(text)).toThrow(/tick interval/)
  })

  it('compares certificates by public key', () => {
    const ca = CertificateAuthority.createRoot({ commonName: 'ca' }, { clock: systemClock, random: systemRandom() })
    const { request } = newKeyFor('orderer0')
    const { certificate } = ca.issue({ enrollmentId: 'orderer0', role: 'orderer' }, { request })
    const renewed = ca.renew({ enrollmentId: 'orderer0', role: 'orderer' }, { request }).certificate
    const other = ca.renew({ enrollmentId: 'orderer0', role: 'orderer' }, { request: newKeyFor('orderer0').request }).certificate
    expect(certificate).not.toBe(renewed)
    expect(certificateKey(Buffer.from(certificate))).toBe(certificateKey(Buffer.from(renewed)))
    expect(certificateKey(Buffer.from(certificate))).not.toBe(certificateKey(Buffer.from(other)))
  })

  it('compares unparsable certificates without their line breaks', () => {
    const pem = '-----BEGIN CERTIFICATE-----\nAAAA\nBBBB\n-----END CERTIFICATE-----\n'
    expect(certificateKey(Buffer.from(pem))).toBe(certificateKey(Buffer.from(pem.replaceAll('\n', '\r\n'))))
    expect(certificateKey(Buffer.from(pem))).not.toBe(certificateKey(Buffer.from(pem.replace('BBBB', 'BBBC'))))
  })
})

describe('member names', () => {
  const names = (known: Record<string, string> = {}) =>
    new MemberNames(
      {
        members: ['node-a', 'node-b', 'node-c', 'host-b', 'node-d'],
        identityOf: (name: string) => (known[name] === undefined ? undefined : identity(known[name])),
      } as unknown as ChannelHost,
      set,
    )

  it('come from known certificates, authenticated identities and the configuration', () => {
    const map = names({ 'node-a': 'a' })
    expect([1, 2, 3].map((id) => map.nameOf(id))).toEqual(['node-a', 'host-b', undefined])
    map.recordIdentity('node-c', identity('c'))
    expect(map.nameOf(3)).toBe('node-c')
  })

  it('a member that authenticates from another node is reached there', () => {
    const map = names({ 'node-a': 'a' })
    expect(map.nameOf(1)).toBe('node-a')
    map.recordIdentity('node-d', identity('a'))
    expect(map.nameOf(1)).toBe('node-d')
  })
})
