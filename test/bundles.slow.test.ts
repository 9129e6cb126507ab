// The build joins modules into bundles (scripts/bundle). These tests run it in processes of their own, as a user does.
import { globSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { describe, expect, it } from 'vitest'
import { Child } from '../packages/testkit/src/child.ts'
import { BUNDLED } from '../scripts/bundle/groups.ts'
import { root } from './source-tree.ts'

const UNBUNDLED = ['--import', new URL('../packages/testkit/sim/unbundle.ts', import.meta.url).href]
const text = (path: string): string => readFileSync(resolve(root, path), 'utf8')
const built = (pattern: string): string[] => BUNDLED.flatMap((name) => globSync(join(root, 'packages', name, 'dist', pattern)))
const sourcesOf = (map: string): string[] => JSON.parse(text(map)).sources.map((source: string) => join(map, '..', source))

/** Runs the body of an async function in a new process, and returns its result. */
async function evaluate<T>(body: string, ...execArgv: string[]): Promise<T> {
  const child = new Child('node', process.execPath, [...execArgv, '--input-type=module'], { cwd: root })
  child.writeLine(`console.log(JSON.stringify(await (async () => { ${body} })()))`)
  const [output] = await Promise.all([child.output(), child.stop('close-stdin', 400_000)])
  return JSON.parse(output)
}

it('has the code of each source file once, so that no class exists twice', () => {
  const sources = built('**/*.js.map').flatMap(sourcesOf)
  expect(sources.length).toBeGreaterThan(1_000)
  expect(sources.filter((source, at) => sources.indexOf(source) !== at)).toEqual([])
})

it('keeps the path and the exports of each bundled module, and the names of its classes and functions', async () => {
  const sources = built('bundle-*.js.map').flatMap(sourcesOf)
  expect(sources.length).toBeGreaterThan(700)
  const urls = sources.map((source) =>
    pathToFileURL(source).href.replace(/(.*\/packages\/[\w-]+)\/src\/(.*)\.ts$/, '$1/dist/$2.js'),
  )
  const body = `const found = {}
    for (const url of ${JSON.stringify(urls)})
      found[url] = Object.entries(await import(url)).map(([name, value]) => [name, typeof value === 'function' && value.name])
    return found`
  const [bundled, separate] = await Promise.all([evaluate(body), evaluate(body, ...UNBUNDLED)])
  expect(bundled).toEqual(separate)
})

it('imports only the packages that each package depends on', () => {
  const undeclared = built('bundle-*.js').flatMap((bundle) => {
    const { dependencies } = JSON.parse(text(join(bundle, '../../package.json')))
    const imported = text(bundle).match(/(?<=^import (?:.* from )?")(?:@[\w-]+\/[\w-]+|\.\.)(?=[/"])/gm) ?? []
    return imported.filter((name) => !(name in dependencies)).map((name) => `${bundle} imports ${name}`)
  })
  expect(undeclared).toEqual([])
})

it('loads at most 100 of its files for a first commit, where the separate modules are over 800', async () => {
  const body = `let count = 0
    ;(await import('node:module')).registerHooks({ load: (url, ...rest) => ((count += /packages.[\\w-]+.dist/.test(url)), rest[1](url, rest[0])) })
    const { createNetwork, defineChaincode } = await import('@heddle/sdk')
    const chaincode = defineChaincode({ put: (stub) => stub.putState('a', '1') })
    await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { kv: { chaincode } } })
    await network.gateway('Org1').contract('kv').submit('put')
    return count`
  expect(await evaluate(body)).toBeLessThanOrEqual(100)
  expect(await evaluate(body, ...UNBUNDLED)).toBeGreaterThan(800)
})

describe('a stack trace', () => {
  const THROWN = `const { Block } = await import('@heddle/api/model')
    try { Block.decode(Uint8Array.of(255)) } catch (error) { return error.stack }`
  /** Returns the file and line of each frame in a package. */
  const linesOf = (stack: string): string[] =>
    [...stack.matchAll(/^ {4}at .*?\(?((?:file:|\/|\w:\\).*packages.*):(\d+):\d+\)?$/gm)].map(
      ([, file, line]) => `${file!.startsWith('file:') ? fileURLToPath(file!) : file}:${line}`,
    )

  it.each([[[]], [['--enable-source-maps']]])('names the source files and their lines, with the options %j', async (options) => {
    const lines = linesOf(await evaluate(THROWN, ...options))
    expect(lines.length).toBeGreaterThan(2)
    const calls = lines.map((each) => {
      const [, file, line] = /^(.*[\\/]src[\\/].*\.ts):(\d+)$/.exec(each) ?? expect.unreachable(each)
      return text(file!).split('\n')[Number(line) - 1]
    })
    expect(calls.join('\n')).toContain('new DecodeError(')
    for (const call of calls) expect(call).toContain('(')
  })

  it('keeps the format that the program has chosen', async () => {
    expect(await evaluate(`Error.prepareStackTrace = (error) => 'own ' + error.name; ${THROWN}`)).toMatch(/^own \w*Error$/)
    expect(await evaluate(`Error.prepareStackTrace = (_, sites) => [sites.length > 2]; ${THROWN}`)).toEqual([true])
  })

  it('names the bundle if its map cannot be read', async () => {
    const breakReading = `process.getBuiltinModule('fs').readFileSync = () => { throw new Error('EMFILE') }`
    expect(await evaluate(`await import('@heddle/api/model'); ${breakReading}; ${THROWN}`)).toMatch(
      /\/dist\/bundle-[\w-]+\.js:\d/,
    )
  })
})
