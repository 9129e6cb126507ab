// Installs copies of the built packages in a node_modules folder, as npm would, and changes their versions.
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { root } from './source-tree.ts'

const PARTS = ['api', 'client', 'core', 'consensus-kit', 'storage', 'identity-x509', 'chaincode-node']
const outer = realpathSync(mkdtempSync(join(tmpdir(), 'heddle-versions-')))
const project = join(outer, 'project')
const installed = (path: string): string => join(project, 'node_modules/@heddle', path)
const { version } = JSON.parse(readFileSync(join(root, 'packages/sdk/package.json'), 'utf8'))

function copy(name: string, target: string): void {
  const source = join(root, 'packages', name)
  for (const part of ['package.json', 'dist', 'bin'].filter((each) => existsSync(join(source, each))))
    cpSync(join(source, part), join(target, part), { recursive: true, filter: (path) => !/\.(map|ts)$/.test(path) })
  if (existsSync(join(source, 'node_modules'))) {
    mkdirSync(join(target, 'node_modules'))
    for (const each of readdirSync(join(source, 'node_modules')))
      symlinkSync(join(source, 'node_modules', each), join(target, 'node_modules', each))
  }
}

beforeAll(() => {
  // The libraries of third parties are found one folder further up.
  symlinkSync(join(root, 'node_modules'), join(outer, 'node_modules'))
  for (const name of [...PARTS, 'sdk', 'cli']) copy(name, installed(name))
})
afterAll(() => rmSync(outer, { recursive: true }))

/** Changes a file until the end of the test. */
function edit(path: string, change: (text: string) => string): void {
  const before = readFileSync(path, 'utf8')
  writeFileSync(path, change(before))
  onTestFinished(() => writeFileSync(path, before))
}

const setVersion = (folder: string): void =>
  edit(join(folder, 'package.json'), (text) => JSON.stringify({ ...JSON.parse(text), version: '9.9.9' }))

/** Gives a package its own copy of the API, of another version, until the end of the test. */
function nestApi(parent: string): string {
  const folder = join(parent, 'node_modules/@heddle/api')
  copy('api', folder)
  onTestFinished(() => rmSync(join(folder, '..'), { recursive: true }))
  setVersion(folder)
  return folder
}

const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd: project, encoding: 'utf8' })

/** Returns what an expression throws, or undefined. */
function thrownBy(expression: string): unknown {
  const { status, stdout, stderr } = node(
    '-e',
    `(async () => ${expression})().catch((error) => console.log(JSON.stringify(error)))`,
  )
  expect(status, stderr).toBe(0)
  return stdout === '' ? undefined : JSON.parse(stdout)
}

it.each(["import('@heddle/sdk')", "import('@heddle/sdk/host')", "require('@heddle/sdk')"])(
  '%s names every package of another version in one error',
  (expression) => {
    for (const name of PARTS) setVersion(installed(name))
    expect(thrownBy(expression)).toMatchObject({
      code: 'INSTALL_MIXED_VERSIONS',
      message: expect.stringMatching(new RegExp(`^@heddle/sdk is ${version} .*@heddle/storage is 9.9.9 .*npm install`, 's')),
      data: { found: PARTS.map((name) => ({ name: `@heddle/${name}`, version: '9.9.9' })) },
    })
  },
)

it('refuses another version of the API below one of the packages', () => {
  const path = join(nestApi(installed('storage')), 'package.json')
  expect(thrownBy("import('@heddle/sdk')")).toMatchObject({ data: { found: [{ name: '@heddle/api', path }] } })
})

it('accepts one version, and a plugin with its own copy of the API', () => {
  const plugin = join(project, 'node_modules/plugin')
  nestApi(plugin)
  writeFileSync(join(plugin, 'index.mjs'), "import '@heddle/api'")
  expect(thrownBy("{ await import('plugin/index.mjs'); await import('@heddle/sdk') }")).toBeUndefined()
})

it("checks nothing in a bundle, where the nearest package.json is missing or is the application's", () => {
  setVersion(installed('storage'))
  const bundle = join(project, 'dist/bundle.mjs')
  cpSync(installed('sdk/dist/package-versions.js'), bundle)
  const check = `(await import('${pathToFileURL(bundle)}')).checkVersions()`
  expect(thrownBy(check)).toBeUndefined()
  writeFileSync(join(project, 'package.json'), '{ "name": "application", "version": "1.0.0" }')
  expect(thrownBy(check)).toBeUndefined()
})

it('the heddle command reports the versions even if the other version lacks an export', () => {
  setVersion(installed('core'))
  edit(installed('core/dist/index.js'), () => 'export {}')
  const { status, stdout } = node(installed('cli/bin/heddle.js'), 'verify', '.', '--json')
  expect({ status, ...JSON.parse(stdout) }).toMatchObject({ status: 1, error: { code: 'INSTALL_MIXED_VERSIONS' } })
})
