import { Config, ConfigGroup } from '@heddle/api/model'
import { configDocument } from '@heddle/sdk/inspect'
import { expect, it } from 'vitest'
import { applyDocument } from './config-document.ts'

const KEY = ['-----BEGIN', 'PRIVATE KEY-----'].join(' ')

function configWith(values: Record<string, string>): Config {
  const entries = Object.entries(values).map(
    ([name, text]) => [name, { version: 0, modPolicy: 'Admins', value: Buffer.from(text) }] as const,
  )
  return Config.create({ channelGroup: ConfigGroup.create({ values: new Map(entries) }) })
}

it('refuses an edit that adds a private key, but not one that leaves what a member has published', () => {
  const before = configWith({ Theirs: KEY, Ours: 'a' })
  expect(() => applyDocument(before, configDocument(configWith({ Theirs: KEY, Ours: 'b' })))).not.toThrow()
  expect(() => applyDocument(before, configDocument(configWith({ Theirs: KEY, Ours: KEY })))).toThrow(
    '/Channel/Ours: it contains a private key',
  )
})

it('refuses a misspelled field at any depth', () => {
  const apply = (name: string, value: object) => () => applyDocument(configWith({}), { values: { [name]: { value } } })
  expect(apply('ACLs', { acls: { 'event/Block': { policyRef: '/Channel/Admins' } } })).not.toThrow()
  expect(apply('ACLs', { acls: { 'event/Block': { policy_ref: '/Channel/Admins' } } })).toThrow(
    "'policy_ref' is not one of policyRef",
  )
  expect(apply('AnchorPeers', { anchorPeers: [{ hostname: 'a', port: 1 }] })).toThrow("'hostname' is not one of host, port")
  expect(apply('MSP', { rootCerts: [], revocation_list: [] })).toThrow("'revocation_list' is not one of")
})
