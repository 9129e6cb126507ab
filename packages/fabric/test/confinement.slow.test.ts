// What Node.js chaincode can read under the default settings of a network file, as a `module` and as a `project`.
import { cpSync, globSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createNetwork, createNetworkFromFile, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

const MODULES = fileURLToPath(new URL('../../../node_modules', import.meta.url))

/** Each function answers with what it got, or with the code of its error. */
const CONTRACT = `import fs, { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { text } from 'node:stream/consumers'
import { greeting } from 'member'
import { rate } from 'stored'
import settings from '../settings.json' with { type: 'json' }
const require = createRequire(import.meta.url)
const functions = {
  imported: () => [greeting, rate, settings.currency, require('./old.cjs').answer].join(),
  read: (path) => readFileSync(path, 'utf8'),
  readLater: (path) => readFile(path, 'utf8'),
  stream: (path) => text(fs.createReadStream(path)),
  open: (path) => fs.openSync(path),
  list: (path) => fs.readdirSync(path).join(),
  listAll: (path) => fs.readdirSync(path, { recursive: true }).join(),
  // Asks the peer directly, with a path that nothing has normalized.
  ask(path) {
    const [request, length, reply] = [require('node:v8').serialize(['read', path]), Buffer.alloc(4), Buffer.alloc(65536)]
    length.writeUInt32LE(request.length)
    fs.writeSync(4, Buffer.concat([length, request]))
    return reply.toString('latin1', 0, fs.readSync(4, reply))
  },
  require: (path) => JSON.stringify(require(path)),
  import: async (path) => JSON.stringify(await import(path, { with: { type: 'json' } })),
  fromElsewhere: (path) => JSON.stringify(createRequire(path)('elsewhere/token.json')),
  environment: () => JSON.stringify([process.env, process.report.getReport().environmentVariables]),
  write: (path) => fs.writeFileSync(path, ''),
  spawn: () => require('node:child_process').execSync('true'),
  thread: () => new (require('node:worker_threads').Worker)('', { eval: true, execArgv: [] }),
  signal: () => typeof (process.kill ?? process._kill ?? process._debugProcess),
}
export default async (stub) => {
  const { fcn, params } = stub.getFunctionAndParameters()
  try {
    return String(await functions[fcn](...params))
  } catch (error) {
    return error.code
  }
}`

const FILES = {
  'project/package.json': '{ "name": "project", "type": "module", "main": "src/contract.js" }',
  'project/src/contract.js': CONTRACT,
  'project/src/old.cjs': 'exports.answer = 42',
  'project/src/rates.csv': 'EUR,1',
  'project/src/login': 'secret',
  'project/src/db-password.txt': 'secret',
  'project/src/.env': 'PASSWORD=secret',
  'project/src/staging.yaml': 'organizations: [Org1]\nstateDb: secret',
  'project/settings.json': '{ "currency": "EUR" }',
  'project/.env': 'PASSWORD=secret',
  'project/audit-token': 'secret',
  'project/staging.json': '{ "organizations": ["Org1"], "stateDb": "secret" }',
  'project/network.yaml': `organizations: [Org1]
storage: { folder: ./any name }
externalChaincode: { use: never-loaded, options: { password: { file: ./src/login } } }
chaincodes: { module: { module: ./src/contract.js }, project: { project: . } }`,
  // A member of a workspace, and a package in pnpm's layout, which reads a file of its own.
  'member/package.json': '{ "name": "member", "type": "module", "main": "index.ts" }',
  'member/index.ts': "export const greeting: string = 'hello'",
  'modules/.pnpm/stored@1/node_modules/stored/package.json': '{ "name": "stored" }',
  'modules/.pnpm/stored@1/node_modules/stored/index.js': "exports.rate = require('fs').readFileSync(__dirname + '/rate', 'utf8')",
  'modules/.pnpm/stored@1/node_modules/stored/rate': '19',
  'elsewhere/package.json': '{ "name": "elsewhere", "exports": { "./*": "./*" } }',
  'elsewhere/index.js': '',
  'elsewhere/token.json': '"secret"',
}

let root: string
let network: Network
let key: string
const at = (path: string): string => `${root}/${path}`

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'heddle-confinement-'))
  for (const [path, content] of Object.entries(FILES)) {
    mkdirSync(dirname(at(path)), { recursive: true })
    writeFileSync(at(path), content)
  }
  symlinkSync(at('modules'), at('project/node_modules'))
  symlinkSync(at('member'), at('modules/member'))
  symlinkSync(at('modules/.pnpm/stored@1/node_modules/stored'), at('modules/stored'))
  symlinkSync(join(MODULES, '@heddle'), at('modules/@heddle'))
  vi.stubEnv('PEER_SECRET', 'secret')
  network = await createNetworkFromFile(at('project/network.yaml'))
  key = globSync(at('project/any name/**/peer0.org1/msp/keystore/*'))[0]!
  cpSync(dirname(dirname(key)), at('project/src/alice'), { recursive: true })
  cpSync(key, at('project/src/renamed.txt'))
  symlinkSync(key, at('project/src/linked.js'))
  writeFileSync(at('project/wallet.json'), JSON.stringify({ key: '-----BEGIN PRIVATE KEY-----' }))
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await network?.stop()
  rmSync(root, { recursive: true })
})

it.each([
  [
    "import token from '../elsewhere/token.json' with { type: 'json' }",
    /may not read \S+token.json: it is outside.*'runtime: worker'/,
  ],
  ["process.getBuiltinModule('node:child_process').execSync('true')", /restricted.*'runtime: worker'/s],
])('names the setting that would let a module load: %s', async (code, message) => {
  writeFileSync(at('project/refused.js'), code)
  const chaincodes = { refused: { module: at('project/refused.js') } }
  await expect(createNetwork({ organizations: ['Org1'], chaincodeRuntime: 'process', chaincodes })).rejects.toThrow(message)
})

it('gives a module the variables that the operator lists', async () => {
  const chaincodeRuntime = { use: 'process', options: { env: { MODE: 'strict' } } }
  const chaincodes = { listed: { module: at('project/src/contract.js') } }
  await using own = await createNetwork({ organizations: ['Org1'], chaincodeRuntime, chaincodes })
  expect(Buffer.from(await own.gateway('Org1').contract('listed').evaluate('environment')).toString()).toContain(
    '"MODE":"strict"',
  )
})

describe.each(['module', 'project'])('a %s in the project that holds its network', (name) => {
  const call = async (fn: string, ...args: string[]): Promise<string> =>
    Buffer.from(
      await network
        .gateway('Org1')
        .contract(name)
        .evaluate(fn, ...args),
    ).toString()

  it('imports its own files and linked packages', async () => {
    expect(await call('imported')).toBe('hello,19,EUR,42')
  })

  it('reads the files beside its code', async () => {
    for (const fn of ['read', 'readLater', 'stream']) expect(await call(fn, at('project/src/rates.csv'))).toBe('EUR,1')
    expect(await call('read', at('project/src/absent.csv'))).toBe('ENOENT')
    expect(await call('list', at('project/src'))).toContain('rates.csv')
    expect(await call('listAll', at('project/src'))).toContain('alice/signcerts')
  })

  it('cannot read keys, wherever they are and however it names them', async () => {
    const paths = [
      key,
      ...globSync(at('project/src/alice/keystore/*')),
      ...['project/src/renamed.txt', 'project/src/linked.js', 'project/wallet.json'].map(at),
      at(`project/node_modules/member/../${key.slice(root.length)}`),
      `/proc/${process.pid}/root${key}`,
      at('project/absent/../src/linked.js'),
      `${'/proc/self/root'.repeat(30)}${at('project/src/linked.js')}`,
    ]
    for (const path of paths)
      for (const fn of ['read', 'readLater', 'stream', 'open', 'ask'])
        expect(await call(fn, path), path).not.toMatch(/PRIVATE|^\d+$/)
    for (const path of [key, at('project/wallet.json')]) expect(await call('require', path)).toBe('ERR_ACCESS_DENIED')
    expect(await call('list', at('project/any name'))).toBe('ERR_ACCESS_DENIED')
  })

  it("cannot read the network's configuration, or other files beside it", async () => {
    const files = [
      'network.yaml',
      '.env',
      'audit-token',
      'staging.json',
      'src/.env',
      'src/staging.yaml',
      'src/login',
      'src/db-password.txt',
    ]
    for (const file of files) expect(await call('read', at(`project/${file}`)), file).toBe('ERR_ACCESS_DENIED')
    for (const file of ['project/staging.json', 'project/any name/public/ordering.json', 'elsewhere/token.json'])
      for (const fn of ['require', 'import']) expect(await call(fn, at(file)), file).toBe('ERR_ACCESS_DENIED')
  })

  it('cannot open another package by importing from within it', async () => {
    await call('require', at('elsewhere/index.js'))
    expect(await call('fromElsewhere', at('elsewhere/index.js'))).toBe('ERR_ACCESS_DENIED')
  })

  it("cannot read the peer's environment", async () => {
    expect(await call('environment')).toMatch(/"TZ":"UTC"/)
    expect(await call('environment')).not.toMatch(/PEER_SECRET/)
    expect(await call('read', `/proc/${process.pid}/environ`)).toBe('ERR_ACCESS_DENIED')
  })

  it('cannot write, start a program or a thread, or send a signal', async () => {
    for (const fn of ['write', 'spawn', 'thread']) expect(await call(fn, at('project/src/new')), fn).toBe('ERR_ACCESS_DENIED')
    expect(await call('signal')).toBe('undefined')
  })
})
