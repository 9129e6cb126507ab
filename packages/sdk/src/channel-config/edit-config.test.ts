import { setConsensusMetadata } from '@heddle/api/internal/channel/consensus-metadata'
import { Config } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { describe, expect, it } from 'vitest'
import { plainChannel } from '../../../core/test/support/channel/plain-channel.fixture.ts'
import { plainIdentity, plainMsp, plainProvider, plainSigner } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import {
  addOrdererOrganization,
  addOrganization,
  editConfig,
  removeOrganization,
  revokeCertificates,
  setAcls,
  setAnchorPeers,
  setBatchTimeout,
  setCapabilities,
  setConsensusType,
  setEndpoints,
  setMaintenance,
  setPolicy,
} from './edit-config.ts'

const current = plainChannel()
const after = (edit: (config: Config) => Config): ChannelConfig => channelConfigFrom('trade', edit(current.config), plainProvider)

describe('edits of a configuration', () => {
  it('do not modify the original configuration', () => {
    const before = Config.encode(current.config)
    editConfig(current.config, (root) => {
      root.groups.clear()
      root.values.clear()
    })
    expect(Config.encode(current.config)).toEqual(before)
  })

  it('change the intended value', () => {
    expect(after((config) => setBatchTimeout(config, 1500)).ordering.batchTimeout).toBe(1500)
    expect(
      after((config) => setAnchorPeers(config, 'Org2', [{ host: 'a', port: 1 }])).organizations.application[1]?.anchorPeers,
    ).toEqual([{ host: 'a', port: 1 }])
    expect(after((config) => setEndpoints(config, 'Orderers', ['b:2'])).ordererAddresses).toEqual(['b:2'])
    expect(after((config) => setAcls(config, { 'peer/Propose': 'Admins' })).acls.get('peer/Propose')).toBe(
      '/Channel/Application/Admins',
    )
    expect(after((config) => setCapabilities(config, 'application', ['V2_0'])).capabilities.application).toEqual(
      new Set(['V2_0']),
    )
    expect(after((config) => setMaintenance(config, true)).ordering.maintenance).toBe(true)
    expect(after((config) => setConsensusMetadata(config, Uint8Array.of(1))).ordering).toMatchObject({
      consensusType: 'solo',
      consensusMetadata: Uint8Array.of(1),
    })
    expect(after((config) => setConsensusType(config, 'etcdraft', Uint8Array.of(2))).ordering).toMatchObject({
      consensusType: 'etcdraft',
      consensusMetadata: Uint8Array.of(2),
    })
    expect(
      after((config) =>
        addOrdererOrganization(config, { name: 'More', mspConfig: plainMsp('MoreMSP') }),
      ).organizations.orderer.map(({ name }) => name),
    ).toEqual(['More', 'Orderers'])
  })

  it('setting a policy keeps its mod_policy, and a new policy gets Admins', () => {
    const open = after((config) => setPolicy(config, '/Channel/Application/Org1/Readers', "OR('Org2MSP.peer')"))
    expect(open.policies.policy('/Channel/Application/Org1/Readers')!.evaluate([plainIdentity('Org2MSP', 'peer')])).toBe(true)
    const added = after((config) => setPolicy(config, '/Channel/Auditors', 'ANY Admins'))
    expect(added.config.channelGroup!.policies.get('Auditors')?.modPolicy).toBe('Admins')
  })

  it('revoking a certificate updates the MSP in every section where it appears', () => {
    const both = plainChannel({ ordering: { type: 'solo', organizations: [{ name: 'Org1', mspConfig: plainMsp('Org1MSP') }] } })
    const thief = plainSigner('Org1MSP', 'client', 'thief')
    expect(() => both.membership.identity(thief.identity)).not.toThrow()
    const next = channelConfigFrom('trade', revokeCertificates(both.config, 'Org1MSP', Buffer.from('thief')), plainProvider)
    expect(() => next.membership.identity(thief.identity)).toThrow()
    expect(() => next.membership.identity(plainSigner('Org1MSP', 'client').identity)).not.toThrow()
  })

  it('are rejected for elements that do not exist', () => {
    for (const edit of [
      () => removeOrganization(current.config, 'application', 'Org9'),
      () => setAnchorPeers(current.config, 'Org9', []),
      () => setPolicy(current.config, '/Elsewhere/Readers', 'ANY Readers'),
      () => setPolicy(current.config, 'Readers', 'ANY Readers'),
      () => revokeCertificates(current.config, 'Org9MSP', new Uint8Array(0)),
      () => addOrganization(current.config, { name: 'Org1', mspConfig: plainMsp('Org1MSP') }),
    ]) {
      expect(edit).toThrow(expect.objectContaining({ code: 'CHANNEL_BAD_DEFINITION' }))
    }
  })
})
