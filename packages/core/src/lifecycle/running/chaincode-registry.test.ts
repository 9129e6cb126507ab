import type { ChaincodeInstance } from '@heddle/api'
import { expect, it, vi } from 'vitest'
import type { RunningDefinition } from '../../endorse/endorser-channel.ts'
import { configuredPackageId } from '../packages/configured-package.ts'
import { ChaincodeRegistry } from './chaincode-registry.ts'

const instance = (): ChaincodeInstance => ({ invoke: vi.fn(), close: async () => {} })

it("gives an installed package the timeout and the indexes of the chaincode whose code it replaces, and no other's", () => {
  const registry = new ChaincodeRegistry()
  const [configured, installed, limited] = [instance(), instance(), instance()]
  const indexes = [{ name: 'byOwner', fields: ['owner'] }] as never
  registry.add('cc', '1', configured)
  registry.keep('cc', { indexes, limited: () => limited })
  registry.packages.add('cc_2:00', 'cc_2', [])
  registry.addPackage('cc_2:00', installed, 'process')
  const upgraded = { name: 'cc', version: '2', packageId: 'cc_2:00' } as RunningDefinition
  expect(registry.find(upgraded)).toBe(limited)
  expect(registry.indexesOf(upgraded)).toBe(indexes)
  expect(registry.find({ ...upgraded, name: 'other' })).toBe(installed)
  expect(registry.find({ name: 'cc', version: '1', packageId: configuredPackageId('cc', '1') })).toBe(configured)
})
