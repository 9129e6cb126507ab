import { ConfigUpdate } from '@heddle/api/model'
import { createNetwork, openIdentity } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { computeConfigUpdate, forced, readChannelConfig } from '@heddle/sdk/host'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { parse } from 'yaml'
import { configDiff, exactYaml, readableText } from './config-diff.ts'
import { warningsOf } from './warnings.ts'

const { provider } = await openIdentity({})

it('heads each change with its path, and shows certificates by subject and fingerprint', async () => {
  await using network = await createNetwork({ organizations: ['Org1', 'Org2'] })
  const { config } = network.channel('main').config
  expect(configDiff(config, config)).toEqual([])
  const slower = configDiff(config, configEdits.setBatchTimeout(config, 750))
  expect(slower[0]).toBe('@ /Channel/Orderer/BatchTimeout value')
  expect(slower.filter((line) => line.startsWith('+'))).toEqual([expect.stringMatching(/timeout: 750ms$/)])
  const removed = configDiff(config, configEdits.removeOrganization(config, 'application', 'Org2')).join('\n')
  expect(removed).toMatch(/^- +- certificate of .*O=Org2.*, SHA-256 [0-9A-F:]{95}$/m)
  expect(removed).not.toContain('BEGIN')
})

it('shows whose certificates a policy names', async () => {
  await using network = await createNetwork({ organizations: ['Org1'], ordering: 'bft', orderers: 4, base: import.meta.url })
  const { config, ordering } = network.channel('main').config
  const diff = configDiff(config, configEdits.removeConsenter(config, ordering.consenters[3]!.id)).join('\n')
  expect(diff.slice(diff.indexOf('BlockValidation'))).toMatch(/^- +certificate: certificate of .*CN=orderer3/m)
  expect(diff).toMatch(/^- +rule: OutOf\(3, ("one identity of OrdererMSP"(, )?){4}\)$/m)
})

it('warns if an update raises the number of endorsements, or is forced', async () => {
  await using network = await createNetwork({ organizations: ['Org1', 'Org2'] })
  const both = network.channel('main').config
  const one = readChannelConfig('main', configEdits.removeOrganization(both.config, 'application', 'Org2'), provider)
  const update = computeConfigUpdate('main', one.config, both.config)
  const more = expect.stringContaining('endorsements of 2 peers instead of 1')
  expect(warningsOf(ConfigUpdate.encode(update), [one, both])).toEqual([more, more])
  expect(warningsOf(ConfigUpdate.encode(update), [both, one])).toEqual([])
  expect(warningsOf(ConfigUpdate.encode(forced(update)))).toEqual([expect.stringContaining('forced')])
})

it('shows the removal of an organization that has filled its group', async () => {
  await using network = await createNetwork({ organizations: ['Org1', 'Org2'] })
  const peers = Array.from({ length: 5000 }, (_, i) => ({ host: `host${i}`, port: 1 }))
  const filled = configEdits.setAnchorPeers(network.channel('main').config.config, 'Org2', peers)
  const [heading, ...lines] = configDiff(filled, configEdits.removeOrganization(filled, 'application', 'Org2'))
  expect(heading).toBe('@ /Channel/Application groups')
  expect(lines.filter((line) => !line.startsWith('-'))).toEqual([])
  expect(lines.filter((line) => /host: host\d/.test(line))).toHaveLength(5000)
})

it('writes files that keep every string that a member can put into its group', () => {
  const pieces = [...' \n\t\ra#:-"\'\\|>%\0\x85\xa0\u2028\ufeff', '---', '...', 'x'.repeat(45)]
  const texts = fc.array(fc.constantFrom(...pieces)).map((each) => each.join(''))
  const isKept = (host: string): void => {
    const value = { anchorPeers: [{ host }], addresses: [host] }
    expect(parse(exactYaml(value))).toEqual(value)
  }
  fc.assert(fc.property(texts, isKept), { numRuns: 2000, examples: [[' \n']] })
})

it('escapes the control characters with which a proposal could hide lines from its reviewer', () => {
  const text = readableText({ mod_policy: 'Admins', groups: { 'Org\x1b[2K\x9b2K': { mod_policy: 'Admins' } } })
  expect(text).toContain('Org')
  expect(text.replaceAll('\n', '')).not.toMatch(/\p{Cc}/u)
})
