import type { Config, ConfigGroup } from '@heddle/api/model'
import { Capabilities } from '@heddle/api/model'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { expect, it } from 'vitest'
import { plainChannel } from '../../../core/test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider, plainSigner } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import { checkLockOut, checkOrdererRemovable } from './check-lock-out.ts'
import { addOrdererOrganization, removeOrganization } from './edit-config.ts'

const current = plainChannel()
const orderer = plainSigner('OrdererMSP', 'orderer').identity
const after = (config: Config) => channelConfigFrom(current.channel, config, plainProvider)
const lockedOut = expect.objectContaining({ code: 'CONFIG_UPDATE_LOCKS_OUT' })

it('allows moving ordering to an organization whose nodes are unknown', () => {
  const both = after(
    addOrdererOrganization(current.config, { name: 'New', mspConfig: plainMsp('NewMSP'), endpoints: ['new:7050'] }),
  )
  const handedOver = after(removeOrganization(both.config, 'orderer', 'Orderers'))
  for (const [now, next] of [
    [current, both],
    [both, handedOver],
  ] as const)
    expect(() => checkLockOut(now, next, [orderer])).not.toThrow()
  expect(() => checkOrdererRemovable(orderer, [orderer], both)).not.toThrow()
})

it('rejects removing the only orderer', () => {
  expect(() => checkOrdererRemovable(orderer, [orderer], current)).toThrow(lockedOut)
  expect(() =>
    checkOrdererRemovable(orderer, [orderer, plainSigner('OrdererMSP', 'orderer', 'second').identity], current),
  ).not.toThrow()
  const alone = after(removeOrganization(current.config, 'orderer', 'Orderers'))
  expect(() => checkLockOut(current, alone, [orderer])).toThrow(lockedOut)
})

it('rejects leaving an organization without members', () => {
  const closed = { ...current, membership: { ...current.membership, closedMsps: new Map([['Org1MSP', 'a reason']]) } }
  expect(() => checkLockOut(current, closed, [])).toThrow(/Org1MSP would have no members: a reason/)
  expect(() => checkLockOut(closed, closed, [])).not.toThrow()
})

it('rejects lowering the capabilities so far that chaincodes are lost', () => {
  const withCapability = (name: string, group: ConfigGroup): ConfigGroup => {
    const value = Capabilities.encode({ capabilities: new Map([[name, {}]]) })
    return { ...group, values: new Map(group.values).set('Capabilities', { ...group.values.get('Capabilities')!, value }) }
  }
  const root = current.config.channelGroup!
  const application = withCapability('V1_4_2', root.groups.get('Application')!)
  const old = after({
    ...current.config,
    channelGroup: { ...root, groups: new Map(root.groups).set('Application', application) },
  })
  expect(() => checkLockOut(current, old, [])).toThrow(lockedOut)
  expect(() => checkLockOut(old, old, [])).not.toThrow()
  expect(() => checkLockOut(old, current, [])).not.toThrow()
  expect(() => checkLockOut(current, after({ ...current.config, channelGroup: withCapability('V1_4_2', root) }), [])).toThrow(
    lockedOut,
  )
})
