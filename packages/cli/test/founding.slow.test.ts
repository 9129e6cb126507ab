// Three organizations with folders from Fabric's own tools found a channel by the command line.

import { type ChildProcess, spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { createServer as createTlsServer } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { run } from '../src/program.ts'

vi.setConfig({ testTimeout: 180_000, hookTimeout: 60_000 })

const program = fileURLToPath(new URL('../dist/main.js', import.meta.url))
/** Org1 has its CA keys. Org2 has an intermediate CA, a peer and an orderer. Org3 has no NodeOUs. */
const SOURCES = { Org1: 'cryptogen', Org2: 'fabric-ca', Org3: 'cryptogen-without-node-ous' }
const NAMES = Object.keys(SOURCES)

let root: string
let fixture: Record<string, string>
const children: ChildProcess[] = []

const at = (...path: string[]) => join(root, ...path)
const configOf = (organization: string) => ['-c', at(organization, 'network.yaml')]

async function attempt(...args: string[]) {
  let result: unknown
  const status = await run([...args, '--json'], { print() {}, log() {}, json: (value) => (result = value) })
  return { status, result }
}

async function heddle(...args: string[]): Promise<Record<string, unknown>> {
  const { status, result } = await attempt(...args)
  expect(status, JSON.stringify(result)).toBe(0)
  return result as Record<string, unknown>
}

async function failure(...args: string[]): Promise<string> {
  const { status, result } = await attempt(...args)
  expect(status).not.toBe(0)
  return JSON.stringify(result)
}

async function contents(folder: string): Promise<Record<string, string>> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true })
  const paths = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name))
  return Object.fromEntries(await Promise.all(paths.map(async (path) => [relative(folder, path), await readFile(path, 'utf8')])))
}

/** Returns the names of the nodes that started. */
async function start(organization: string, ...args: string[]): Promise<string[]> {
  const child = spawn(process.execPath, [program, 'node', 'start', '--json', ...configOf(organization), ...args], {
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  children.push(child)
  const [line] = (await once(createInterface({ input: child.stdout }), 'line')) as [string]
  expect(line).toContain('"ready"')
  return (JSON.parse(line) as { nodes: { name: string }[] }).nodes.map(({ name }) => name).sort()
}

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'heddle-founding-'))
  fixture = JSON.parse(await readFile(new URL('msp-folders.json', import.meta.url), 'utf8')).files
  for (const [path, text] of Object.entries(fixture)) {
    await mkdir(dirname(at('sources', path)), { recursive: true })
    await writeFile(at('sources', path), text)
  }
})

afterAll(async () => {
  await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'close')))
  await rm(root, { recursive: true })
})

it('adopts the folders with their roots and keys, and changes none of their files', async () => {
  const ports = await freePorts(9)
  for (const [name, source] of Object.entries(SOURCES)) {
    const ordering = name === 'Org2' ? ['--ordering', 'solo'] : []
    const { roots } = await heddle(
      'org',
      'init',
      name,
      ...configOf(name),
      '--msp',
      at('sources', source),
      '--host',
      'localhost',
      ...ordering,
    )
    const [given] = Object.values(await contents(at('sources', source, 'msp/cacerts')))
    expect(roots).toMatchObject([{ fingerprint: new X509Certificate(given!).fingerprint256 }])
    const file = at(name, 'network.yaml')
    await writeFile(
      file,
      (await readFile(file, 'utf8')).replace(/localhost:\d+/g, () => `localhost:${ports.pop()}`),
    )
    await heddle('node', 'prepare', ...configOf(name))
    await heddle('org', 'export', ...configOf(name), '-o', at(`${name}.json`))

    const original = await contents(at('sources', source))
    const adopted = await contents(at(name, 'data/organizations/peerOrganizations', name.toLowerCase()))
    const changed = Object.keys(original).filter((path) => adopted[path] !== original[path])
    expect(changed.map(dirname).sort()).toEqual(name === 'Org2' ? ['msp/keystore', 'msp/signcerts'] : [])
    // Without the CA's key, every key in the data folder is one that was given.
    const keysIn = (files: object) => Object.values(files).filter((text) => text.includes('PRIVATE KEY'))
    if (name !== 'Org1') expect(keysIn(original)).toEqual(expect.arrayContaining(keysIn(await contents(at(name, 'data')))))
  }
  expect(await contents(at('sources'))).toEqual(fixture)
})

it('refuses what would replace a file or an identity', async () => {
  const init = (folder: string, ...args: string[]) => failure('org', 'init', 'Org2', ...configOf(folder), ...args)
  const before = await contents(at('Org2'))
  expect(await init('Org2')).toContain('already exists')
  expect(await failure('org', 'export', ...configOf('Org1'), '-o', at('Org2', 'network.yaml'))).toContain(
    'is not a bundle of Org1',
  )
  expect(await failure('ca', 'enroll', 'bob', ...configOf('Org2'))).toContain('NETWORK_NOT_HERE')
  expect(await contents(at('Org2'))).toEqual(before)
  expect(await init('new', '--msp', at('sources/fabric-ca'), '--host', 'other.example')).toContain('not other.example')
  expect(await init('new', '--msp', at('sources/cryptogen'))).toContain('CONSORTIUM_CHANGED_ROOT')
  expect(await init('new', '--msp', at('sources'))).toContain('has no msp/cacerts')
  expect(await init('new', '--msp', at('sources/fabric-ca'), '--peers', '2')).toContain('peer1.org2 has no certificate')
})

it('gives each node the host that its TLS certificate has', async () => {
  const init = ['org', 'init', 'Org2', ...configOf('hosts'), '--msp', at('sources/fabric-ca')]
  expect(await failure(...init, '--host', 'peer9=peer9.example')).toContain('expected one of orderer0, peer0')
  expect(await failure(...init, '--host', 'peer0=0.0.0.0')).toContain('cannot connect')
  const { nodes } = await heddle(...init, '--host', 'peer0=peer0.org2.example.com', '--host', 'orderer0.org2.example.com')
  expect(nodes).toMatchObject([
    { name: 'peer0.org2', address: 'peer0.org2.example.com:7053', service: 'peer0.org2.example.com:7054' },
    { name: 'orderer0.org2', address: 'orderer0.org2.example.com:7050', service: 'orderer0.org2.example.com:7051' },
  ])
  expect(await readFile(at('hosts', 'network.yaml'), 'utf8')).toContain('listen: 0.0.0.0:7053')
})

it.each(['closes', 'answers'])('joins a channel behind a proxy that %s connections for which it has no route', async (kind) => {
  const [cert, key] = ['crt', 'key'].map(
    (suffix) => Object.entries(fixture).find(([path]) => path.endsWith(`server.${suffix}`))![1],
  )
  await using proxy = kind === 'closes' ? createServer((socket) => socket.destroy()) : createTlsServer({ cert, key })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  // The admin listener has an orderer's third port.
  const port = (proxy.address() as AddressInfo).port - 2
  const [bundle, block] = [at(kind, 'bundle.json'), at(kind, 'main.block')]
  await heddle('org', 'init', 'Notary', ...configOf(kind), '--port', String(port), '--orderers', '1', '--peers', '0')
  await heddle('org', 'export', ...configOf(kind), '-o', bundle)
  await heddle('channel', 'found', 'main', bundle, at('Org1.json'), '-o', block)
  const { nodes } = await heddle('channel', 'join', block, ...configOf(kind))
  expect(nodes).toEqual([{ node: 'orderer0.notary', isStopped: true, refused: expect.not.stringContaining('ECONNREFUSED') }])
})

it('founds a channel that stopped and running nodes join', async () => {
  const found = [
    'channel',
    'found',
    'main',
    ...NAMES.map((name) => at(`${name}.json`)),
    '--ordering',
    'solo',
    '-o',
    at('main.block'),
  ]
  const { hash } = await heddle(...found)
  expect(await failure(...found)).toContain('already exists')
  expect(await heddle('channel', 'inspect', '--block', at('main.block'))).toMatchObject({ hash, consensusType: 'solo' })
  expect(await failure('channel', 'inspect', '--block', at('Org1.json'))).toContain('is not a block')
  const twice = ['channel', 'join', at('main.block'), at('main.block'), ...configOf('Org1'), '--hash', String(hash)]
  expect(await failure(...twice)).toContain('--config-hash')
  expect(await failure(...twice, '--config-hash', 'beef')).toContain('not beef')
  expect(await failure(...twice.slice(0, -2), '--replace')).toContain('the hashes of both blocks')
  const joinAs = async (name: string) =>
    (await heddle('channel', 'join', at('main.block'), ...configOf(name), '--hash', String(hash))).nodes
  expect(await joinAs('Org1')).toMatchObject([{ node: 'peer0.org1', isStopped: true }])
  await joinAs('Org3')
  for (const name of ['Org1', 'Org2']) {
    await writeFile(at(name, 'notes.mjs'), "export default { invoke: (stub) => stub.putState('note', Buffer.from('set')) }")
    await appendFile(at(name, 'network.yaml'), 'chaincodes: { notes: { module: ./notes.mjs } }\n')
  }
  const started = await Promise.all([
    start('Org1'),
    start('Org2', '--node', 'peer0.org2', '--node', 'orderer0.org2'),
    start('Org3'),
  ])
  expect(started).toEqual([['peer0.org1'], ['orderer0.org2', 'peer0.org2'], ['peer0.org3']])
  expect(await joinAs('Org2')).toEqual([{ node: 'orderer0.org2' }, { node: 'peer0.org2' }])
})

it("enrolls and revokes with cryptogen's CA, and all peers commit the revocation", async () => {
  const list = (name: string) => ['channel', 'list', ...configOf(name)]
  await heddle('ca', 'enroll', 'bob', ...configOf('Org1'))
  await heddle('ca', 'revoke', 'user1', ...configOf('Org1'))
  await heddle('channel', 'update', '--crl', 'Org1', '--yes', ...configOf('Org1'))
  for (const name of NAMES)
    await vi.waitFor(async () => expect(await heddle(...list(name))).toMatchObject({ channels: [{ height: 2 }] }), {
      timeout: 120_000,
      interval: 250,
    })
  const inspect = (name: string, user: string) => ['channel', 'inspect', ...configOf(name), '--as', user]
  await heddle(...inspect('Org1', 'bob'))
  await failure(...inspect('Org1', 'user1'))
  // This user was reenrolled, so its keystore has two keys.
  await heddle(...inspect('Org2', 'user1'))
})

it('deploys chaincode without the key of the CA, to a peer that joined while it ran', async () => {
  for (const name of ['Org1', 'Org2']) await heddle('chaincode', 'deploy', ...configOf(name))
  // Org1's peer may not have the definition yet.
  await vi.waitFor(() => heddle('submit', 'notes', 'put', ...configOf('Org2')), { timeout: 60_000, interval: 500 })
})
