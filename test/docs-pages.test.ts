import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { TxValidationCode } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { PROBLEM_KINDS } from '../packages/sdk/src/features/status/health/problems.ts'
import { filesBelow, root, sourcesBelow } from './source-tree.ts'
import { applyDiff, stepsOf } from './system/tutorials/steps.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const BASE_PACKAGES = ['api', 'client', 'core', 'sdk', 'consensus-kit', 'storage', 'identity-x509', 'chaincode-node']
const shipped = [
  ...BASE_PACKAGES.map((name) => `packages/${name}/src`),
  'packages/transport-tcp/src',
  'packages/fabric/src/bridge',
]
  .flatMap(sourcesBelow)
  .filter((file) => !file.isTest)

/** Returns the sorted, distinct captures of a pattern in the sources of the base packages, the default transport and the bridge to Fabric. */
function inSources(pattern: RegExp): string[] {
  return [...new Set(shipped.flatMap(({ path }) => [...read(path).matchAll(pattern)].map(([, found]) => found!)))].sort()
}

it('the plugin tutorial ends with the Paxos of the example', () => {
  const steps = stepsOf(read('docs/plugins/tutorial.md'))
  let paxos = ''
  for (const step of steps) {
    if (step.kind === 'write' && step.path === 'src/paxos.ts') paxos = step.code
    if (step.kind === 'edit' && step.path === 'src/paxos.ts') paxos = applyDiff(paxos, step.code)
  }
  expect(paxos).toBe(read('examples/replicated-ordering/src/paxos.ts'))
})

it('docs/reference/metrics.md lists exactly the existing metrics', () => {
  const listed = [...read('docs/reference/metrics.md').matchAll(/^\| `(heddle_\w+)` \|/gm)].map(([, name]) => name!)
  expect(listed.sort()).toEqual(inSources(/'(heddle_\w+)'/g))
})

describe('charts/heddle/files/alerts.yml', () => {
  type Rule = { expr: string; annotations: { summary: string } }
  const { groups } = parse(read('charts/heddle/files/alerts.yml')) as { groups: { rules: Rule[] }[] }
  const rules = groups.flatMap((group) => group.rules)
  const captures = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, found]) => found!)

  it.each(rules)('uses existing metrics and their labels in $expr', ({ expr, annotations }) => {
    const metrics = captures(expr, /(heddle_\w+)/g)
    expect(inSources(/'(heddle_\w+)'/g)).toEqual(expect.arrayContaining(metrics))
    const labels = metrics.flatMap((name) =>
      captures(read('docs/reference/metrics.md'), RegExp(`^\\| \`${name}\` \\| ([^|]*) \\|`, 'gm')),
    )
    const known = ['job', 'instance', ...labels.flatMap((list) => list.split(', '))]
    const used = [...captures(annotations.summary, /\$labels\.(\w+)/g), ...captures(expr, /[{(](\w+)(?:=|\) [(g])/g)]
    expect(known).toEqual(expect.arrayContaining(used))
  })

  it('covers exactly the existing problems, as the guide does', () => {
    const alerted = rules.flatMap(({ expr }) => captures(expr, /problem=~?"([^"]+)"/g)).flatMap((list) => list.split('|'))
    expect(alerted.sort()).toEqual(PROBLEM_KINDS.toSorted())
    const section = read('docs/guides/monitor-a-network.md').split('## Respond to problems')[1]!.split('\n## ')[0]!
    expect(captures(section, /^\| `(\w+)` \|/gm).sort()).toEqual(PROBLEM_KINDS.toSorted())
  })
})

it('docs/guides/monitor-a-network.md lists the log subsystems', () => {
  const [, listed] = /\| ([^|]+) \| Nodes \|/.exec(read('docs/guides/monitor-a-network.md'))!
  expect([...listed!.matchAll(/`(\w+)`/g)].map(([, name]) => name!).sort()).toEqual(inSources(/subsystem: '(\w+)'/g))
})

it('docs/errors.md lists exactly the existing duties', () => {
  const [, union] = /type Duty = ([^\n]+)/.exec(read('packages/api/src/model/errors.ts'))!
  const listed = [...read('docs/errors.md').matchAll(/^\| `([a-z-]+)` \|/gm)].map(([, duty]) => duty)
  expect(listed).toEqual([...union!.matchAll(/'([\w-]+)'/g)].map(([, duty]) => duty))
})

const pages = filesBelow('.').filter((path) => path.endsWith('.md'))
const docs = pages.filter((path) => path.startsWith('docs/'))

it('every error code in the docs exists', () => {
  const sources = sourcesBelow('packages').filter((file) => !file.isTest && file.path.includes('/src/'))
  // Error codes, members of numeric enums, and exported constants.
  const declared = /^ +([A-Z][A-Z0-9_]+): [{\d]|^export const ([A-Z0-9_]+)\b/gm
  const known = new Set([
    ...sources.flatMap(({ text }) => [...text.matchAll(declared)].map(([, member, constant]) => member ?? constant)),
    ...Object.keys(TxValidationCode),
    // Environment variables, and an error code of Node.js.
    'HTTP_PROXY',
    'NO_PROXY',
    ...['HTTPS_PROXY', 'JAVA_HOME', 'CORE_CHAINCODE_ID_NAME', 'CORE_CHAINCODE_LOGGING_LEVEL', 'HEDDLE_HOST'],
    'CHAINCODE_AS_A_SERVICE_BUILDER_CONFIG',
    'CORE_PEER_LOCALMSPID',
    'ERR_ACCESS_DENIED',
    // The placeholder for the address of this repository.
    'GIT_URL',
  ])
  const named = ['README.md', ...docs.filter((path) => path !== 'docs/errors.md')].flatMap((page) =>
    [...read(page).matchAll(/`([A-Z]+_[A-Z_]+)`/g)].map(([, code]) => code!),
  )
  expect(named.length).toBeGreaterThan(10)
  expect(named.filter((code) => !known.has(code) && !code.startsWith('OTEL_'))).toEqual([])
})

/** Returns the relative links of a page, with their paths relative to the root. */
function linksOf(page: string): { link: string; path: string; anchor: string | undefined }[] {
  return [...read(page).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)].map(([, link]) => {
    const [file, anchor] = link!.split('#')
    return { link: link!, path: file ? posix.join(posix.dirname(page), file) : page, anchor }
  })
}

/** Returns the anchors that GitHub generates for the headings of a page. */
function anchorsOf(page: string): string[] {
  const prose = read(page).replace(/^```.*?^```$/gms, '')
  return [...prose.matchAll(/^#+ (.+)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\w\s-]/g, '')
      .replace(/ /g, '-'),
  )
}

describe.each(pages)('%s', (page) => {
  it('links to files and headings that exist', () => {
    const broken = linksOf(page).filter(
      ({ path, anchor }) => !existsSync(join(root, path)) || (anchor !== undefined && !anchorsOf(path).includes(anchor)),
    )
    expect(broken.map(({ link }) => link)).toEqual([])
  })

  it('names only scripts that package.json has', () => {
    const own = posix.join(posix.dirname(page), 'package.json')
    const manifests = page.startsWith('examples/') && existsSync(join(root, own)) ? ['package.json', own] : ['package.json']
    const scripts = manifests.flatMap((path) => Object.keys(JSON.parse(read(path)).scripts ?? {}))
    // A tutorial's scripts are those of the reader's project, and test/system/tutorials runs them.
    if (/^docs\/(tutorials|getting-started)/.test(page)) scripts.push('client', 'try', 'backend')
    const named = [...read(page).matchAll(/npm run ([a-z][a-z:-]*)/g)].map(([, name]) => name!)
    expect(named.filter((name) => !scripts.includes(name))).toEqual([])
  })
})

it('every entry that a page names exists', () => {
  const missing = pages
    // The changelog also names the entries of earlier releases.
    .filter((page) => page !== 'CHANGELOG.md')
    .flatMap((page) =>
      [...read(page).matchAll(/[`']@heddle\/([a-z0-9-]+)(\/[a-z/-]+)[`']/g)]
        .filter(([, name, entry]) => !(`.${entry}` in JSON.parse(read(`packages/${name}/package.json`)).exports))
        .map(([specifier]) => `${page}: ${specifier}`),
    )
  expect(missing).toEqual([])
})

it('docs/README.md links to every page', () => {
  const linked = linksOf('docs/README.md').map(({ path }) => path)
  expect(docs.filter((page) => page !== 'docs/README.md' && !linked.includes(page))).toEqual([])
})

it('every page that the code mentions exists', () => {
  const missing = ['packages', 'examples', 'scripts']
    .flatMap((folder) => sourcesBelow(folder))
    .flatMap(({ text }) => text.match(/(?<![\w-]\/)\bdocs\/[\w/-]+\.md/g) ?? [])
    .filter((path) => !docs.includes(path))
  expect(missing).toEqual([])
})
