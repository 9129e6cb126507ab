import { configEdits, createNetwork } from '@heddle/core'
import { expect, it } from 'vitest'
import { configDiff, readableText } from '../src/channel/config-diff.ts'

it('heads each change with its path, and shows certificates by subject and fingerprint', async () => {
  await using network = await createNetwork({ organizations: ['Org1', 'Org2'] })
  const { config } = network.channel('main').config
  expect(configDiff(config, config)).toEqual([])
  const slower = configDiff(config, configEdits.setBatchTimeout(config, 750))
  expect(slower[0]).toBe('@ /Channel/Orderer/BatchTimeout value')
  expect(slower.filter((line) => line.startsWith('+'))).toEqual([expect.stringMatching(/timeout: 750ms$/)])
  const removed = configDiff(config, configEdits.removeOrganization(config, 'application', 'Org2')).join('\n')
  expect(removed).toMatch(/^- +- certificate of .*O=Org2.*, SHA-256 [0-9a-f]{64}$/m)
  expect(removed).not.toContain('BEGIN')
})

it('escapes the control characters with which a proposal could hide lines from its reviewer', () => {
  const text = readableText({ mod_policy: 'Admins', groups: { 'Org\x1b[2K\x9b2K': { mod_policy: 'Admins' } } })
  expect(text).toContain('Org')
  expect(text.replaceAll('\n', '')).not.toMatch(/\p{Cc}/u)
})
