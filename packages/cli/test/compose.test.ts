// biome-ignore-all lint/suspicious/noTemplateCurlyInString: network files refer to variables
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { loadConfigFile } from '@heddle/sdk'
import { readConfigFile } from '@heddle/sdk/host'
import { expect, it, onTestFinished } from 'vitest'
import { compose } from '../src/actions/compose.ts'
import { planProject } from '../src/compose/compose-project.ts'
import { Project } from '../src/compose/project.ts'

function networkFile(text: string, others: readonly string[] = []): string {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-compose-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const path of ['net/network.yaml', ...others]) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  return join(folder, 'net/network.yaml')
}

function plan(text: string, others?: readonly string[]) {
  return planFile(networkFile(text, others))
}

async function planFile(file: string) {
  const project = new Project(file, (await readConfigFile(file)).definition, await loadConfigFile(file))
  const config = planProject(project, { image: 'heddle', user: '1:1', networkFile: 'n.yaml' })
  const mounts = (name: string) => project.services[name]!.volumes.slice(2).map(({ source }) => source)
  return { services: project.services, notes: [...project.notes].join('\n'), config, mounts }
}

it('keeps routable addresses and the data folder, and publishes ports where the file listens', async () => {
  const { services, config, notes, mounts } = await plan(`organizations: [A, B]
nodes:
  orderer0.orderer: { address: 'o.example:443', listen: '10.0.0.5:8050', operations: 9443 }
  peer0.a: a.example:8051
  peer0.b: b.example:8051
services: { peer0.a: 'a.example:7051', peer0.b: 'b.example:7051', orderer0.orderer: 'localhost:7050' }`)
  expect(mounts('peer0.a')).toEqual(['./data/nodes/peer0.a'])
  expect(config.nodes[0]).toMatchObject({ address: { host: 'o.example', port: 443 }, listen: { host: '0.0.0.0', port: 8050 } })
  expect(services['orderer0.orderer']!.ports).toEqual(['10.0.0.5:8050:8050', '127.0.0.1:7050:7050', '127.0.0.1:9443:9443'])
  expect(services['peer0.a']).toMatchObject({ ports: ['7051:7051'], networks: { default: { aliases: ['a.example'] } } })
  expect(services['peer0.b']!.ports).toEqual([])
  expect(notes).toBe('peer0.a and peer0.b both listen on port 7051, so it is published only for peer0.a')
})

it('gives files and secrets to the nodes that use them, and never a folder above the data', async () => {
  const { services, notes, mounts } = await plan(
    `organizations: [A, B]
ordering: { use: kafka, options: { brokers: ['k.example:9092'], clientId: '\${ID}', sasl: { password: { env: KAFKA } } } }
stateDbByPeer:
  peer0.a: { use: postgres, options: { url: 'postgres://me:p@ss@db.example/x', password: { file: pg }, tls: { ca: .. } } }
chaincodes:
  one: { module: ./one.mjs, organizations: [A] }
  two: { module: ../two/dist/index.js, organizations: [B] }`,
    ['net/pg', 'net/one.mjs', 'two/dist/index.js', 'two/package.json'],
  )
  expect(Object.keys(services)).toEqual(['orderer0.orderer', 'peer0.a', 'peer0.b', 'deploy.a', 'deploy.b'])
  expect(mounts('peer0.a')).toEqual(['./compose/data/nodes/peer0.a', './pg', './one.mjs'])
  expect(mounts('peer0.b')).toEqual(['./compose/data/nodes/peer0.b', './../two'])
  expect(services['orderer0.orderer']!.environment).toEqual({ HOME: '/tmp', ID: null, KAFKA: null })
  expect(services['peer0.a']!.environment).toEqual({ HOME: '/tmp', ID: null })
  expect(notes).toContain('.. is not mounted, because it contains the data folder')
})

it('recognizes a folder above the data through symbolic links', async () => {
  const text = `organizations: [A]
chaincodes: { one: { module: ../code/one.mjs } }
stateDb: { use: postgres, options: { url: 'postgres://db.example/x', tls: { ca: . } } }`
  const root = dirname(dirname(networkFile(text, ['code/one.mjs', 'code/data/key'])))
  symlinkSync(join(root, 'net'), join(root, 'link'))
  symlinkSync(join(root, 'code/data'), join(root, 'net/data'))
  const { mounts } = await planFile(join(root, 'link/network.yaml'))
  expect(mounts('peer0.a')).toEqual(['./compose/data/nodes/peer0.a', './../code/one.mjs'])
})

it.each([
  ['organizations: [A]\nstorage: memory\nseed: x', "remove 'seed'"],
  ["consortium: true\norganizations: [A]\nnodes: { peer0.a: '127.0.0.1:1' }", 'loopback address'],
  [
    "consortium: true\norganizations: [{ name: A, peers: 2 }]\nnodes: { peer0.a: 'x.example:1', peer1.a: 'y.example:1' }",
    'cannot publish twice',
  ],
  ['organizations: [{ name: A, peers: [deploy] }]\nchaincodes: { kv: { module: kv } }', 'rename that node'],
])('refuses %j', async (text, message) => {
  await expect(plan(text)).rejects.toThrow(message)
})

it("does not overwrite the user's own compose.yaml", async () => {
  const config = networkFile('organizations: [A]', ['net/compose.yaml'])
  const output = { print() {}, json() {}, log() {} }
  await expect(compose({ config, image: 'heddle' }, output)).rejects.toMatchObject({ code: 'COMMAND_FILE_EXISTS' })
  expect(readFileSync(join(dirname(config), 'compose.yaml'), 'utf8')).toBe('organizations: [A]')
})

it('gives an orderer the mark that its channel is new, but not again once its folder was emptied', async () => {
  const config = networkFile('organizations: [A]')
  const generate = () => compose({ config, image: 'heddle' }, { print: () => {}, json: () => {}, log: () => {} })
  const folder = join(dirname(config), (await planFile(config)).mounts('orderer0.orderer')[0]!)
  await generate()
  expect(existsSync(join(folder, 'founded/main'))).toBe(true)
  rmSync(folder, { recursive: true })
  await generate()
  expect([existsSync(join(folder, 'msp')), existsSync(join(folder, 'founded/main'))]).toEqual([true, false])
})
