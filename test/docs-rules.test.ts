import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PluginKind } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { conformance } from '../packages/testkit/src/index.ts'
import { root } from './source-tree.ts'

// The reference's lists of rules are generated from the suites. `vitest run -u test/docs-rules` updates them.

const PAGES: Readonly<Record<PluginKind | 'network', string>> = {
  ordering: 'ports/ordering',
  stateDb: 'ports/state-database',
  blockStore: 'ports/block-store',
  identity: 'ports/identity',
  chaincodeRuntime: 'ports/chaincode-runtime',
  dissemination: 'ports/dissemination',
  transport: 'ports/transport',
  certificateAuthority: 'ports/certificate-authority',
  service: 'ports/service',
  network: 'conformance',
}

const ALL_CAPABILITIES = {
  durable: true,
  snapshot: true,
  richQuery: true,
  checksums: true,
  verifies: true,
  externalKeys: true,
  isolated: true,
  faultModel: 'crash',
  nodes: { min: 1 },
}

/** Returns the rules for a kind of plugin as Markdown list items, by suite. */
function rulesOf(provides: string): Map<string, string[]> {
  const suites = new Map<string, string[]>()
  let rules: string[] = []
  const add = (title: string): void =>
    void rules.push(
      `- ${title.replace(/not tested: no (\w+)( hook)? was given/, 'needs the `$1`$2').replace(' (not tested: the store is in a server)', '')}`,
    )
  conformance({ name: 'any', provides, capabilities: ALL_CAPABILITIES, create: () => expect.unreachable() } as never, {
    describe(name, body) {
      rules = []
      suites.set(name.replace(': any', ''), rules)
      body()
    },
    it: Object.assign(add, { skip: add }),
  })
  return suites
}

it.each(Object.entries(PAGES))('the reference lists every %s rule', async (kind, page) => {
  const suites = [...rulesOf(kind === 'network' ? 'stateDb' : kind)].filter(
    ([name]) => (name === 'network') === (kind === 'network'),
  )
  const list = suites.map(([name, rules]) => `${suites.length > 1 ? `Suite "${name}":\n\n` : ''}${rules.join('\n')}\n\n`).join('')
  const path = join(root, `docs/reference/${page}.md`)
  const text = readFileSync(path, 'utf8')
  const section = new RegExp(`(<!-- rules: ${kind} -->\n).*(<!-- end of rules -->)`, 's')
  expect(text).toMatch(section)
  await expect(text.replace(section, (_, start, end) => `${start}\n${list}${end}`)).toMatchFileSnapshot(path)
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

it.each(Object.entries(SOURCES))('the reference names every error code that a %s rule expects', (kind, pattern) => {
  const files = globSync(join(root, 'packages/testkit/src', pattern))
  const catalog = readFileSync(join(root, 'docs/errors.md'), 'utf8')
  expect(files).not.toEqual([])
  // The code of an error that the suite creates is an input for the plugin.
  const source = files.map((path) => readFileSync(path, 'utf8').replaceAll(/Error\(\s*'\w+'/g, '')).join()
  const codes = new Set(source.match(/(?<=')[A-Z]+_[A-Z_]+(?=')/g)?.filter((code) => catalog.includes(`\`${code}\``)))
  const page = readFileSync(join(root, `docs/reference/${PAGES[kind as PluginKind]}.md`), 'utf8')
  expect([...codes].filter((code) => !page.includes(code))).toEqual([])
})
