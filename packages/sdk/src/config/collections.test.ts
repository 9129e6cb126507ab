import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { CollectionDefinition } from '@heddle/core/internal/config/collection-definition'
import { afterAll, expect, it } from 'vitest'
import { collectionConfigs } from './collections.ts'
import { resolveConfig } from './resolve-config.ts'

const folder = mkdtempSync(join(tmpdir(), 'heddle-collections-'))
afterAll(() => rmSync(folder, { recursive: true }))

const valid = { name: 'prices', policy: "OR('Org1MSP.member')" }
const resolve = (collections: unknown) =>
  resolveConfig(
    {
      organizations: ['Org1', 'Org2'],
      chaincodes: { cc: { module: './cc.js', collections: collections as CollectionDefinition[] } },
    },
    { from: 'file', base: pathToFileURL(join(folder, 'network.yaml')).href },
  ).chaincodes[0]!.collections

function inFile(text: string): string {
  writeFileSync(join(folder, 'collections.json'), text)
  return './collections.json'
}

it('reads a collections file relative to the network file', () => {
  expect(resolve(inFile(JSON.stringify([valid])))).toEqual([valid])
  expect(() => resolve(inFile('[{'))).toThrow(expect.objectContaining({ code: 'CONFIG_SYNTAX' }))
  expect(() => resolve(inFile('{}'))).toThrow('the file must be a list')
  expect(() => resolve('absent.json')).toThrow(expect.objectContaining({ code: 'CONFIG_FILE_UNREADABLE' }))
})

it.each<[object, string]>([
  [{ name: '_mine' }, 'does not match'],
  [{ name: 'first' }, "repeats the name 'first'"],
  [{ memberOnlyReads: true }, 'is unknown'],
  [{ policy: 'OR(' }, 'is not a valid policy'],
  [{ policy: "AND('Org1MSP.member','Org2MSP.member')" }, 'must list the members with OR'],
  [{ policy: "OR('Org3MSP.member')" }, "names the MSP 'Org3MSP'"],
  [{ requiredPeerCount: 2 }, 'must not exceed maxPeerCount'],
  [{ blockToLive: -1 }, 'must be at least 0'],
  [{ endorsementPolicy: { signaturePolicy: 'x(' } }, 'signaturePolicy is not a valid policy'],
  [{ endorsementPolicy: { signaturePolicy: valid.policy, channelConfigPolicy: '/a' } }, 'needs either'],
])('rejects a collection with %j, inline and in a file', (change, message) => {
  const collections = [
    { ...valid, name: 'first' },
    { ...valid, ...change },
  ]
  expect(() => resolve(collections)).toThrow(message)
  expect(() => resolve(inFile(JSON.stringify(collections)))).toThrow(message)
})

it('keeps the order of the collections, whichever of them an upgrade names', () => {
  const named = (...names: string[]) => names.map((name) => ({ name, policy: "OR('Org1MSP.member')" }))
  const upgraded = collectionConfigs(named('new', 'b'), collectionConfigs(named('a', 'b')))
  expect(upgraded.map(({ name }) => name)).toEqual(['a', 'b', 'new'])
})
