// The build joins modules into bundles (scripts/bundle). These tests run it in processes of their own, as a user does.
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { type BuildOptions, build, type Plugin } from 'esbuild'
import { describe, expect, it, onTestFinished } from 'vitest'
import { Child } from '../packages/testkit/src/child.ts'
import { BUNDLED } from '../scripts/bundle/groups.ts'
import { root } from './source-tree.ts'

const UNBUNDLED = ['--import', new URL('../packages/testkit/sim/unbundle.ts', import.meta.url).href]
const text = (path: string): string => readFileSync(resolve(root, path), 'utf8')
const built = (pattern: string): string[] => BUNDLED.flatMap((name) => globSync(join(root, 'packages', name, 'dist', pattern)))
const sourcesOf = (map: string): string[] => JSON.parse(text(map)).sources.map((source: string) => join(map, '..', source))

/** Does for the sources what the package's `browser` field does for the build. */
const browserSha256: Plugin = {
  name: 'browser-sha256',
  setup: ({ onResolve }) =>
    onResolve({ filter: /\/sha256\.ts$/ }, () => ({ path: join(root, 'packages/api/src/model/sha256.browser.ts') })),
}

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
  const sources = built('heddle-bundle-*.js.map').flatMap(sourcesOf)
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
  const undeclared = built('heddle-bundle-*.js').flatMap((bundle) => {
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

describe("an application's own bundler", () => {
  const bundle = async (contents: string, options: BuildOptions): Promise<string> => {
    const stdin = { contents, resolveDir: root }
    return (await build({ stdin, bundle: true, write: false, logLevel: 'silent', ...options })).outputFiles![0]!.text
  }

  it("can take every entry of the API to a browser whose own modules do not import Node's", async () => {
    const entries = globSync('*.ts', { cwd: join(root, 'packages/api/src/entries') }).map((file) => `entries/${file}`)
    const portable = async (path: (entry: string) => string): Promise<string[]> => {
      const browser: BuildOptions = { platform: 'browser', format: 'esm', plugins: [browserSha256] }
      const tried = ['index.ts', ...entries].map((entry) =>
        bundle(`export * from './packages/api/${path(entry)}'`, browser).then(
          () => [entry],
          () => [],
        ),
      )
      return (await Promise.all(tried)).flat()
    }
    const separate = await portable((entry) => `src/${entry}`)
    expect(separate).toEqual(expect.arrayContaining(['index.ts', 'entries/model.ts']))
    expect(await portable((entry) => `dist/${entry.replace(/ts$/, 'js')}`)).toEqual(separate)
  })

  it('can turn a whole network into CommonJS, where modules have no URL', async () => {
    const program = `const { createNetwork, defineChaincode } = require('@heddle/sdk')
      const chaincode = defineChaincode({ put: (stub) => stub.putState('a', '1') })
      module.exports = async () => {
        await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { kv: { chaincode } } })
        const { height } = network.channel('main')
        await network.gateway('Org1').contract('kv').submit('put')
        return network.channel('main').height - height
      }`
    const file = join(root, '.cache', `application-${process.pid}.cjs`)
    onTestFinished(() => rmSync(file))
    writeFileSync(file, await bundle(program, { platform: 'node', external: ['classic-level'] }))
    expect(await evaluate(`return (await import(${JSON.stringify(pathToFileURL(file))})).default()`)).toBe(1)
  })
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

  it('names the bundle while its map cannot be read, and the source again afterward', async () => {
    const body = `await import('@heddle/api/model')
      const trace = async () => { ${THROWN} }
      const fs = process.getBuiltinModule('fs'), { readFileSync } = fs
      fs.readFileSync = () => { throw Object.assign(new Error('too many open files'), { code: 'EMFILE' }) }
      const during = await trace()
      fs.readFileSync = readFileSync
      return [during, await trace()]`
    const traces = await evaluate<string[]>(body)
    expect(traces.map((trace) => /heddle-bundle-[\w-]+\.js:\d/.test(trace))).toEqual([true, false])
  })

  it('can be read if a later formatter passes other call sites', async () => {
    const wrap = `await import('@heddle/api'); const inner = Error.prepareStackTrace
      Error.prepareStackTrace = (error, sites) => inner(error, sites.map(() => ({ toString: () => 'somewhere' })))`
    expect(await evaluate(`${wrap}; ${THROWN}`)).toContain('at somewhere')
  })
})
