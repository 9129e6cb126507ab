import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createNetwork, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { deployInstalled } from '../lifecycle.fixture.ts'
import { installNode } from './node-package.fixture.ts'

const WORKSPACE = fileURLToPath(new URL('../../../../', import.meta.url))

let folder: string
let open: Network
let strict: Network
let count = 0

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-node-'))
  await writeFile(join(folder, 'secret'), 'key')
  // Packages find fabric-shim above the data folder, which saves downloading it for each.
  await symlink(join(WORKSPACE, 'node_modules'), join(folder, 'node_modules'))
  vi.stubEnv('PEER_SECRET', 'visible')
  const start = (name: string, options: Record<string, unknown>) =>
    createNetwork({ organizations: ['Org1'], storage: { folder: join(folder, name) }, processChaincode: { options } })
  ;[strict, open] = await Promise.all([start('strict', {}), start('open', { unconfined: true })])
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await Promise.all([strict?.stop(), open?.stop()])
  await rm(folder, { recursive: true })
})

/** Installs and commits a package, and returns a function that evaluates it. */
async function deploy(manifest: object, files: Record<string, string>, network = strict) {
  const name = `cc${++count}`
  await deployInstalled(network, (await installNode(network, manifest, files)).packageId, name, ['Org1'])
  const contract = network.gateway('Org1').contract(name)
  return async (fn: string, ...args: string[]) => Buffer.from(await contract.evaluate(fn, ...args)).toString()
}

const HELLO = "module.exports = () => 'hello'"
const VENDORED = { 'node_modules/.keep': '' }
const SHIM = { dependencies: { 'fabric-shim': '2.5.8' } }
const STARTS = `const shim = require('fabric-shim')
const answer = async () => shim.success(Buffer.from([require('node:fs').readFileSync('./rate', 'utf8'), process.env.MODE].join()))
if (require.main === module) shim.start({ Init: answer, Invoke: answer })`

describe('an installed Node.js package', () => {
  it('starts with its start script, in its own folder', async () => {
    const manifest = { ...SHIM, main: 'absent.js', scripts: { start: 'MODE=strict node lib/run.js' } }
    const call = await deploy(manifest, { ...VENDORED, 'lib/run.js': STARTS, rate: '19' })
    expect(await call('rate')).toBe('19,strict')
  })

  it('loads a native addon only if the operator allows install scripts', async () => {
    await using trusting = await createNetwork({
      organizations: ['Org1'],
      storage: { folder: join(folder, 'trusting') },
      processChaincode: { options: { unconfined: true, installScripts: true } },
    })
    const files = { 'index.js': "const { ClassicLevel } = require('classic-level')\nmodule.exports = () => ClassicLevel.name" }
    expect(await (await deploy({}, files, trusting))('name')).toBe('ClassicLevel')
    await expect(installNode(open, {}, files)).rejects.toThrow(/Cannot load native addon/)
  })

  it('cannot reach the files, environment or process of its peer', async () => {
    // Each round through the workspace's link returns to the same folder, but seems to descend by one.
    const detour = `${WORKSPACE}${'node_modules/@heddle/core/../../'.repeat(16)}${'../'.repeat(15)}${folder}/secret`
    const code = `const attempts = {
      link: () => require('node:fs').readFileSync(${JSON.stringify(detour)}),
      read: () => require('node:fs').readFileSync(${JSON.stringify(join(folder, 'secret'))}),
      list: () => require('node:fs').readdirSync('../../..'),
      write: () => require('node:fs').writeFileSync('index.js', ''),
      shell: () => require('node:child_process').execSync('true'),
      thread: () => new (require('node:worker_threads').Worker)('', { eval: true, execArgv: [] }),
      signal: () => process.kill(process.ppid, 0),
      database: () => require('node:sqlite'),
      environment: () => process.env.PEER_SECRET.length,
      own: () => require('node:fs').readFileSync('package.json'),
    }
    module.exports = () => Object.keys(attempts).filter((name) => { try { return attempts[name](), true } catch {} }).join()`
    expect(await (await deploy({}, { 'index.js': code }))('try')).toBe('own')
  })

  it("inherits none of the files that the peer's databases have open", async () => {
    const code = `const isFile = (fd) => { try { return require('node:fs').fstatSync(fd).isFile() } catch {} }
    module.exports = () => JSON.stringify([...Array(1024).keys()].filter(isFile))`
    expect(await (await deploy({}, { 'index.js': code }))('list')).toBe('[]')
  })

  it('keeps the faults of one invocation from the others', async () => {
    const code = `let release
    const functions = {
      wait: () => new Promise((resolve) => { release = resolve }),
      isWaiting: () => String(release !== undefined),
      release: () => { release('done'); release = undefined },
      rejects: () => { Promise.reject(new Error('stray')) },
      throws: () => new Promise(() => setTimeout(() => { throw new Error('private text') })),
      exits: () => process.exit(3),
    }
    module.exports = (stub) => functions[stub.getArgs()[0]]()`
    const call = await deploy({}, { 'index.js': code })
    const waiting = call('wait')
    await expect.poll(() => call('isWaiting')).toBe('true')
    await call('rejects')
    await expect(call('throws')).rejects.toThrow('private text')
    await call('release')
    expect(await waiting).toBe('done')

    const interrupted = call('wait').catch((error: unknown) => error)
    await expect.poll(() => call('isWaiting')).toBe('true')
    await expect(call('exits')).rejects.toThrow()
    expect(await interrupted).toMatchObject({ duty: 'retry' })
    expect(await call('isWaiting')).toBe('false')
  })

  it('is restarted when it is in an endless loop', async () => {
    const code = "module.exports = (stub) => { while (stub.getArgs()[0] === 'loop'); return String(process.pid) }"
    const { folder: project } = await installNode(strict, {}, { 'index.js': code })
    await strict.channel('main').deploy('loops', { project, timeout: 1000 })
    const contract = strict.gateway('Org1').contract('loops')
    const pid = () => vi.waitFor(async () => Buffer.from(await contract.evaluate('pid')).toString(), 120_000)
    const first = await pid()
    await expect(contract.evaluate('loop')).rejects.toThrow('did not answer')
    expect(await pid()).not.toBe(first)
  })

  it('gets its dependencies without running their install scripts', async () => {
    const marker = join(folder, 'script-ran')
    const scripts = { postinstall: `touch ${marker}`, prepare: `touch ${marker}` }
    const files = {
      'index.js': "module.exports = require('local')",
      'local/package.json': JSON.stringify({ name: 'local', version: '1.0.0', scripts }),
      'local/index.js': HELLO,
      '.npmrc': 'ignore-scripts=false',
    }
    expect(await (await deploy({ scripts, dependencies: { local: 'file:local' } }, files))('hi')).toBe('hello')
    expect(existsSync(marker)).toBe(false)
  })

  it("is built, or started through a shell, only with the operator's opt-in", async () => {
    const built = [{ main: 'out.js', scripts: { build: 'cp in.js out.js' } }, { 'in.js': HELLO }] as const
    const shell = [
      { ...SHIM, scripts: { start: 'cd lib; MODE=shell node run.js' } },
      { ...VENDORED, 'lib/run.js': STARTS, 'lib/rate': '7' },
    ] as const
    await expect(installNode(strict, ...built)).rejects.toThrow(/the build of out\.js.*unconfined/)
    await expect(installNode(strict, ...shell)).rejects.toThrow(/the start script.*unconfined/)
    expect(await (await deploy(...built, open))('hi')).toBe('hello')
    expect(await (await deploy(...shell, open))('rate')).toBe('7,shell')
  })

  const contracts = { ...SHIM, main: 'index.js', scripts: { start: 'fabric-chaincode-node start' } }
  const lockfile = JSON.stringify({ lockfileVersion: 3, packages: { '../../x': {} } })
  it.each<[string, object, Record<string, string>, RegExp]>([
    ['lacks its main file', { main: 'gone.js' }, {}, /entry point gone\.js does not exist/],
    ['bundles a shim that it does not list', { scripts: { start: 'node a.js' } }, { 'a.js': '' }, /lists fabric-shim/],
    ['imports what it does not declare', {}, { 'index.js': "require('undeclared')" }, /Cannot find module 'undeclared'/],
    ['throws in a contract module', contracts, { ...VENDORED, 'index.js': "throw new Error('not today')" }, /not today/],
    ['never starts a chaincode', { ...SHIM, scripts: { start: 'node a.js' } }, { ...VENDORED, 'a.js': '' }, /without starting/],
    [
      'uses an unsupported shim',
      contracts,
      { 'index.js': '', 'node_modules/fabric-shim/package.json': '{"version":"1.4.6"}', 'node_modules/fabric-shim/cli.js': '' },
      /fabric-shim 1\.4\.6, and only versions 2\.2 to 2\.5/,
    ],
    ['asks for an old shim', { dependencies: { 'fabric-shim': '~1.4.0' } }, {}, /depends on fabric-shim ~1\.4\.0/],
    ['links a folder of the peer', { dependencies: { keys: 'file:../../../..' } }, { 'index.js': HELLO }, /outside the package/],
    ['makes npm write elsewhere', SHIM, { 'index.js': HELLO, 'package-lock.json': lockfile }, /outside the package/],
    ['depends on Git', { dependencies: { a: 'git+https://localhost/a.git' } }, { 'index.js': HELLO }, /could not be installed/],
  ])('is refused at installation if it %s', async (_, manifest, files, reason) => {
    await expect(installNode(strict, manifest, files)).rejects.toThrow(reason)
  })

  const locked = (entry: object) => ({
    'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages: { 'node_modules/a': { version: '1.0.0', ...entry } } }),
  })
  it.each<[string, (archive: string) => [string, Record<string, string>]]>([
    ['its manifest', (archive) => [`file:${archive}`, {}]],
    ['a dependency', (archive) => ['file:a', { 'a/package.json': JSON.stringify({ dependencies: { b: archive } }) }]],
    ['a locked source', (archive) => ['*', locked({ resolved: archive })]],
    ['a locked version', (archive) => ['*', locked({ version: archive })]],
    ['a locked folder', (archive) => ['*', locked({ resolved: `file:${archive.replace('.tar', '')}` })]],
  ])('cannot copy files of the peer through %s', async (_, name) => {
    await mkdir(join(folder, 'backup'), { recursive: true })
    await writeFile(join(folder, 'backup/package.json'), '{"name":"a","version":"1.0.0"}')
    execFileSync('tar', ['-cf', 'backup.tar', 'backup'], { cwd: folder })
    const [a, files] = name(join(folder, 'backup.tar'))
    await expect(installNode(strict, { dependencies: { a } }, { 'index.js': HELLO, ...files })).rejects.toThrow(
      /outside the package/,
    )
  })

  it('is refused at installation if it never finishes loading', async () => {
    await using network = await createNetwork({
      organizations: ['Org1'],
      storage: { folder: join(folder, 'looping') },
      processChaincode: { options: { startTimeout: 1000 } },
    })
    await expect(installNode(network, {}, { 'index.js': 'for (;;);' })).rejects.toThrow(/did not register/)
  })
})
