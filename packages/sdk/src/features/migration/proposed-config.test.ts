import { groupAt } from '@heddle/api/internal/channel/edit-tree'
import { Config, type ConfigGroup } from '@heddle/api/model'
import { MAX_NEW_ELEMENTS, MAX_ORGANIZATION_BYTES } from '@heddle/core/internal/channel/update/limits'
import { expect, it } from 'vitest'
import { plainChannel } from '../../../../core/test/support/channel/plain-channel.fixture.ts'
import { editConfig, setConsensusType, setEndpoints } from '../../channel-config/edit-config.ts'
import { decodeProposedConfig } from './proposed-config.ts'

const current = plainChannel()
const orderer = current.organizations.orderer[0]!.name
const decode = (config: Config) => Config.encode(decodeProposedConfig(current, Config.encode(config)))
const withCopies = (count: number) =>
  editConfig(current.config, (root) => {
    const { groups } = groupAt(root, '/Channel/Application')
    for (let index = 0; index < count; index++) groups.set(`Invented${index}`, groups.get('Org1') as ConfigGroup)
  })

it('keeps what a handover changes', () => {
  const next = setEndpoints(setConsensusType(current.config, 'other', Uint8Array.of(1)), orderer, ['new:7050'])
  expect(decode(next)).toEqual(Config.encode(next))
})

it('ignores invented organizations and changed MSPs', () => {
  const next = editConfig(withCopies(3), (root) => {
    groupAt(root, '/Channel/Application/Org2').values.get('MSP')!.value = Buffer.from('another MSP')
  })
  expect(decode(next)).toEqual(current.configBytes)
})

it.each([
  ['elements', 'DECODE_TOO_MANY', withCopies(MAX_NEW_ELEMENTS)],
  ['metadata', 'ORDER_CONFIG_REFUSED', setConsensusType(current.config, 'other', new Uint8Array(2 * MAX_ORGANIZATION_BYTES))],
  ['endpoints', 'CHANNEL_TOO_LARGE', setEndpoints(current.config, orderer, [`${'h'.repeat(MAX_ORGANIZATION_BYTES)}:1`])],
])('refuses a configuration that is padded with %s', (_, code, config) => {
  expect(() => decode(config)).toThrow(expect.objectContaining({ code }))
})
