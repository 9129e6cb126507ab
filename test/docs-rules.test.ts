import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PluginKind } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { listRules } from '../packages/testkit/src/index.ts'
import { root } from './source-tree.ts'

const PAGES: Readonly<Record<PluginKind, string>> = {
  ordering: 'ordering',
  stateDb: 'state-database',
  blockStore: 'block-store',
  identity: 'identity',
  chaincodeRuntime: 'chaincode-runtime',
  dissemination: 'dissemination',
  transport: 'transport',
  certificateAuthority: 'certificate-authority',
  service: 'service',
}

// The pages do not list the rules, and refer to `listRules` instead.
it.each<[PluginKind, string]>([
  ['ordering', 'a protocol on orderingFromQuorum withstands the fuzzer'],
  ['stateDb', 'a snapshot does not see later commits'],
  ['blockStore', 'reports damaged files to the operator, and never returns wrong data'],
  ['identity', 'rejects a private key that does not match the identity'],
  ['chaincodeRuntime', 'isolated: process.exit terminates the chaincode, not the host'],
  ['dissemination', 'a new network continues from the data folder'],
  ['transport', 'admits the callers of an adopted connection like any other'],
  ['certificateAuthority', 'issued lists a renewed certificate, so that a revocation covers it'],
  ['service', 'keeps channels apart'],
])('listRules has the %s rules, also those that need a capability or a hook', (kind, rule) => {
  const lines = listRules(kind).split('\n')
  expect(lines).toEqual(expect.arrayContaining([`  ${rule}`, 'network']))
  expect(lines.filter((line) => line.includes('not tested'))).toEqual([])
})

it('listRules names the kinds if it is given another', () => {
  expect(() => listRules('state' as never)).toThrow(/no kind of plugin "state"; use one of ordering, stateDb/)
})

/** The files of the testkit that have the rules for each kind of plugin. */
const SOURCES: Readonly<Record<PluginKind, string>> = {
  ordering: '{order*/*,conformance/log-disk-rules.ts}',
  stateDb: 'state-db-conformance/*',
  blockStore: '{block-store-conformance/*,conformance/provider-rules.ts}',
  identity: 'identity-conformance/*',
  chaincodeRuntime: 'chaincode-runtime-conformance/*',
  dissemination: 'dissemination-conformance/*',
  transport: '{transport-conformance/*,conformance/transport-suite.ts}',
  certificateAuthority: 'conformance/authority-suite.ts',
  service: 'conformance/service-suite.ts',
}

it.each(Object.entries(SOURCES))('the page names every error code that a %s rule expects', (kind, pattern) => {
  const files = globSync(join(root, 'packages/testkit/src', pattern))
  const catalog = readFileSync(join(root, 'docs/errors.md'), 'utf8')
  expect(files).not.toEqual([])
  // The code of an error that the suite creates is an input for the plugin.
  const source = files.map((path) => readFileSync(path, 'utf8').replaceAll(/Error\(\s*'\w+'/g, '')).join()
  const codes = new Set(source.match(/(?<=')[A-Z]+_[A-Z_]+(?=')/g)?.filter((code) => catalog.includes(`\`${code}\``)))
  const page = readFileSync(join(root, `docs/plugins/${PAGES[kind as PluginKind]}.md`), 'utf8')
  expect([...codes].filter((code) => !page.includes(code))).toEqual([])
})
