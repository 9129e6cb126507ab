// `scenarios.ts NAME FOLDER` runs one scenario of compose.system.test.ts. It plays the Docker host, so it must be started in network, mount
// and PID namespaces of its own.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: network files refer to variables
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { Child } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { dockerCompose } from '../support/install.ts'
import { HEDDLE } from '../support/processes.ts'
import { type ComposeServices, ComposeStack } from './compose-stack.ts'

const KV = readFileSync(new URL('../../../docker/kv.mjs', import.meta.url), 'utf8')

const SCENARIOS = {
  developmentFile,
  consortium,
  kafkaIsValid: () => kafkaAndCouchDb(false),
  kafkaCommits: () => kafkaAndCouchDb(true),
}
export type ScenarioName = keyof typeof SCENARIOS

const [scenario, folder] = process.argv.slice(2) as [ScenarioName, string]
const compose = dockerCompose()
execFileSync('sh', ['-ec', 'ip link set lo up; mount -t tmpfs tmpfs /run'])
await SCENARIOS[scenario]()
// Sockets may still be open. The other processes end with the PID namespace.
process.exit()

/** Creates a folder with these files, and returns the commands that an operator runs there. */
function workspace(name: string, files: Readonly<Record<string, string>>, env: NodeJS.ProcessEnv = {}) {
  const cwd = join(folder, name)
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), text, { mode: 0o644 })
  }
  const heddle = (...args: string[]) => Child.node('heddle', HEDDLE, args, { cwd, env }).output()
  return {
    cwd,
    heddle,
    /** Writes the project, and returns its services as Compose understands them. */
    async generate(): Promise<ComposeServices> {
      await heddle('deploy', 'compose')
      await new Child('docker-compose', compose, ['config', '--format', 'json', '-o', 'resolved.json'], { cwd, env }).output()
      const text = readFileSync(join(cwd, 'resolved.json'), 'utf8')
      return (JSON.parse(text.replaceAll('$$', () => '$')) as { services: ComposeServices }).services
    },
    stack: (services: ComposeServices, publicNames?: readonly string[]) =>
      new ComposeStack(services, `${cwd}-containers`, publicNames),
  }
}

/** Checks that a node's user finds private keys in its own folder and in no other. */
async function assertOwnKeysOnly(stack: ComposeStack, node: string): Promise<void> {
  assert.equal(await stack.exec(node, 'id', '-u'), '1000')
  const files = (await stack.exec(node, 'grep', '-rl', 'PRIVATE KEY', '/srv')).split('\n')
  assert.ok(files.length > 0 && files.every((file) => file.includes(`/nodes/${node}/`)), `${node} reads ${files}`)
}

async function developmentFile(): Promise<void> {
  const {
    heddle,
    generate,
    stack: create,
  } = workspace(
    'development $1',
    {
      'kv/index.mjs': "export { default } from './kv.mjs'\n",
      'kv/kv.mjs': KV,
      'network.yaml': `organizations: [{ name: Buyer, ca: '127.0.0.1:7054' }, Seller]
ordering: raft
dissemination: { use: gossip, options: { scope: '\${GOSSIP_SCOPE}' } }
chaincodes: { kv: { module: ./kv/index.mjs } }
stateDbByPeer:
  peer0.seller: { use: postgres, options: { url: 'postgres://localhost/ledger' } }
services:
  peer0.buyer: { address: '127.0.0.1:7051', mutualTls: true }
  peer0.seller: 127.0.0.1:9051
`,
    },
    { GOSSIP_SCOPE: 'channel' },
  )
  const services = await generate()
  await using stack = create(services)
  await stack.up()
  const at = ['-c', 'network.compose.yaml']
  assert.match(await heddle('submit', 'kv', 'put', 'color', 'blue', '--json', ...at), /"VALID"/)
  for (const node of ['orderer0.orderer', 'peer0.buyer', 'peer0.seller']) await assertOwnKeysOnly(stack, node)
  assert.equal(await stack.exec('deploy.buyer', 'sh', '-c', 'ls compose/data/organizations/*'), 'buyer')
  const password = services['postgres.peer0.seller']!.environment!.POSTGRES_PASSWORD!
  const knowing = Object.keys(services).filter((name) => JSON.stringify(services[name]).includes(password))
  assert.deepEqual(knowing, ['peer0.seller', 'postgres.peer0.seller'])
  await assert.rejects(stack.exec('peer0.buyer', 'getent', 'hosts', 'postgres.peer0.seller'))

  // A new container continues with the ledger, also after the project was written again.
  await stack.processes.stop('peer0.seller')
  assert.deepEqual(await generate(), services)
  await stack.start('peer0.seller')
  await eventually(
    'Seller has the value',
    async () => (await heddle('query', 'kv', 'get', 'color', '--organization', 'Seller', ...at)) === 'blue',
  )
}

async function consortium(): Promise<void> {
  const buyer = workspace('buyer', { 'kv.mjs': KV })
  const seller = workspace('seller', { 'kv.mjs': KV })
  const both = [buyer, seller]
  await Promise.all([
    buyer.heddle('org', 'init', 'Buyer', '--host', 'buyer.example.com', '--orderers', '1'),
    seller.heddle('org', 'init', 'Seller', '--host', 'seller.example.com', '--port', '9050'),
  ])
  for (const { cwd } of both)
    writeFileSync(join(cwd, 'network.yaml'), 'chaincodes: { kv: { module: ./kv.mjs } }\n', { flag: 'a' })
  const file = join(buyer.cwd, 'network.yaml')
  writeFileSync(file, readFileSync(file, 'utf8').replace('    admin:', '    mutualTls: true\n    admin:'))
  await Promise.all(both.map(({ heddle }) => heddle('org', 'export', '-o', 'bundle.json')))
  const names = ['buyer.example.com', 'seller.example.com']
  writeFileSync('/run/hosts', `127.0.0.1 localhost ${names.join(' ')}\n`)
  execFileSync('mount', ['--bind', '/run/hosts', '/etc/hosts'])
  await buyer.heddle('channel', 'found', 'main', 'bundle.json', '../seller/bundle.json')
  // One organization joins before its containers start, and the other while they run.
  await buyer.heddle('channel', 'join', 'main.block')
  await using buyers = buyer.stack(await buyer.generate(), ['seller.example.com'])
  await using sellers = seller.stack(await seller.generate(), ['buyer.example.com'])
  await Promise.all([buyers.up(), sellers.up()])
  assert.match(await seller.heddle('channel', 'join', '../buyer/main.block'), /serves it now/)
  // A peer loads the chaincodes of its file when it starts, for the channels that it has then.
  await sellers.processes.stop('peer0.seller')
  await sellers.start('peer0.seller')
  await Promise.all(both.map(({ heddle }) => heddle('chaincode', 'deploy')))
  await eventually('a transaction commits', async () =>
    (await seller.heddle('submit', 'kv', 'put', 'a', '1', '--json')).includes('"VALID"'),
  )
  // Buyer's orderer knows the TLS root of Seller's administrator only from the channel config.
  assert.match(readFileSync(file, 'utf8'), /mutualTls/)
  await seller.heddle('channel', 'update', '--set', "Application/Seller/Readers=OR('SellerMSP.member')", '--yes')
  for (const node of ['orderer0.buyer', 'peer0.buyer']) await assertOwnKeysOnly(buyers, node)
}

async function kafkaAndCouchDb(starts: boolean): Promise<void> {
  const {
    heddle,
    generate,
    stack: create,
  } = workspace('kafka', {
    'kv.mjs': KV,
    'network.yaml': `organizations: [Org1]
ordering: kafka
orderers: 2
stateDb: { use: couchdb, options: { url: 'http://couchdb:5984' } }
chaincodes: { kv: { module: ./kv.mjs } }
`,
  })
  const services = await generate()
  const sharing = (network: string) => Object.keys(services).filter((name) => network in services[name]!.networks)
  assert.deepEqual(sharing('kafka'), ['kafka1', 'kafka2', 'kafka3', 'orderer0.orderer', 'orderer1.orderer'])
  assert.deepEqual(sharing('couchdb.peer0.org1'), ['couchdb.peer0.org1', 'peer0.org1'])
  if (!starts) return
  await using stack = create(services)
  await stack.up()
  assert.match(await heddle('submit', 'kv', 'put', 'a', '1', '--json', '-c', 'network.compose.yaml'), /"VALID"/)
}
