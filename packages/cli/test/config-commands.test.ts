import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { DEFAULTS } from '@heddle/sdk/host'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { checkConfig, configDefaults, configSchema } from '../src/actions/config.ts'

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-cli-'))
})
afterAll(() => rm(folder, { recursive: true }))

const file = async (text: string): Promise<string> => {
  const path = join(folder, 'network.yaml')
  await writeFile(path, text)
  return path
}
const MINIMAL = `organizations: [Org1]\nordering: ${JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-solo')))}\n`

it('`config defaults` lists every default with its reason', () => {
  const lines = configDefaults(false).trimEnd().split('\n')
  expect(lines).toHaveLength(Object.keys(DEFAULTS).length)
  expect(lines.find((line) => line.startsWith('channels.batch.timeout'))).toMatch(/2000\s+Fabric's default/)
  expect(JSON.parse(configDefaults(true))).toEqual(DEFAULTS)
})

it('`config schema` has the options of the plugins that the file names', async () => {
  const schema = JSON.parse(await configSchema(await file(`${MINIMAL}identity: { use: x509 }\n`))) as {
    additionalProperties: boolean
    properties: Record<string, { then?: { properties: { options: { properties: object } } } }>
  }
  expect(schema.additionalProperties).toBe(false)
  expect(Object.keys(schema.properties.identity?.then?.properties.options.properties ?? {})).toContain('crypto')
})

it('produces a valid JSON Schema that accepts valid files and rejects invalid ones', async () => {
  const { Ajv2020 } = await import('ajv/dist/2020.js')
  const validate = new Ajv2020({ strict: false }).compile(JSON.parse(await configSchema(undefined)))
  expect(validate({ organizations: ['Org1', { name: 'Org2', peers: 2 }], channels: { main: { batch: { timeout: 100 } } } })).toBe(
    true,
  )
  expect(validate({ organizations: ['Org1'], chanels: {} })).toBe(false)
  expect(validate({ organizations: ['Org1'], ordering: { use: 'x', optoins: {} } })).toBe(false)
})

const silent = (): void => {}

it('`config check` reports missing chaincode and where it was looked for', async () => {
  const output: string[] = []
  const path = await file(`${MINIMAL}chaincodes: { orders: { module: ./orders } }\n`)
  await checkConfig(path, false, (line) => output.push(line))
  expect(output).toEqual([expect.stringContaining("chaincode orders: './orders' is not found from")])
})

it('`config check` prints the configuration with its defaults, and refuses a bad one', async () => {
  expect(await checkConfig(await file(MINIMAL), false, silent)).toMatch(
    /ordering {10}@heddle\/consensus-solo[\s\S]*mspId: Org1MSP/,
  )
  await expect(
    checkConfig(await file(`${MINIMAL}identity: { use: x509, options: { crypt: noble } }\n`), false, silent),
  ).rejects.toMatchObject({
    code: 'PLUGIN_BAD_OPTIONS',
    message: expect.stringContaining("identity: options of plugin x509: options.crypt is unknown; did you mean 'crypto'?"),
  })
})

it('`config check` rejects a number of orderers that the consensus does not support', async () => {
  await expect(checkConfig(await file(`${MINIMAL}orderers: 3\n`), false, silent)).rejects.toMatchObject({
    code: 'PLUGIN_NOT_SUITED',
  })
})

it('`config check` redacts inline secrets but shows references to secrets', async () => {
  const kafka = JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-kafka')))
  const sasl = (password: string) => `sasl: { mechanism: PLAIN, username: alice, password: ${password} }`
  const text = (password: string) =>
    `organizations: [Org1]\nordering: { use: ${kafka}, options: { brokers: ['localhost:1'], ${sasl(password)} } }\n`
  for (const json of [false, true]) {
    const printed = await checkConfig(await file(text('wonderland')), json, silent)
    expect(printed).toContain('alice')
    expect(printed).not.toContain('wonderland')
    expect(await checkConfig(await file(text('{ env: KAFKA_PASSWORD }')), json, silent)).toContain('KAFKA_PASSWORD')
  }
})

const SEED = 'seed: x\nstorage: memory'
const kafka = (options: string) => `ordering: { use: kafka, options: { ${options} } }`
const rest = (options: string) => `peerServices: { api: { use: rest, options: { ${options} } } }`

it.each([
  ['stateDb: { use: postgres, options: { url: "postgres://db/x", password: { env: UNSET } } }', 'tls: false'],
  ['stateDbByPeer: { peer0.org1: { use: couchdb, options: { url: "http://db:5984" } } }', 'tls: false'],
  ['stateDb: { use: couchdb, options: { url: "postgres://localhost" } }', 'url must have the form'],
  [kafka('brokers: ["broker:9092"], sasl: { mechanism: PLAIN, username: a, password: { env: UNSET } }'), 'tls: false'],
  [kafka('brokers: ["localhost:9092"], replicationFactor: 2'), 'minInsyncReplicas'],
  ['ordering: { use: raft, options: { heartbeat: 900, electionTimeout: 500 } }', 'must be below electionTimeout'],
  ['orderers: 4\nordering: { use: bft, options: { heartbeat: 900, roundTimeout: 1000 } }', 'at most a third'],
  [`${SEED}\ndissemination: { use: gossip, options: { listen: [/ip4/192.0.2.1/tcp/1] } }`, "'seed'"],
  [rest('host: 192.0.2.1, tokens: [{ identity: client, env: UNSET }]'), 'plain text'],
  [rest('port: 0'), 'set tokens'],
  ['peerServices: { ui: { use: explorer, options: { host: 192.0.2.1 } } }', 'needs tokens'],
  ['storage: memory\nservices: { peer0.org1: "192.0.2.1:7051" }', 'tls: false'],
  ['storage: { folder: data }\nservices: { peer0.org1: { address: "localhost:7051", tls: false } }', 'always uses TLS'],
  ['storage: memory\nservices: { peer0.org1: { address: "localhost:7051", mutualTls: true } }', 'needs a folder'],
  [
    'storage: memory\nservices: { orderer0.orderer: { address: "localhost:7050", admin: "192.0.2.1:7053" } }',
    'could remove channels',
  ],
  ['chaincodes: { shop: { server: { address: "shop:9999" } } }', 'tls: false'],
  ['chaincodes: { shop: { server: { listen: { peer0.org1: "192.0.2.1:7052" } } } }', 'anyone register'],
  ['chaincodes: { shop: { module: ./shop.js, runtime: { use: worker, options: { nope: 1 } } } }', 'nope is unknown'],
])('`config check` refuses what `up` would: %s', async (text, problem) => {
  await expect(checkConfig(await file(`organizations: [Org1]\n${text}\n`), false, silent)).rejects.toThrow(problem)
})

it('`config check` only warns about a secret that this machine lacks', async () => {
  const output: string[] = []
  const stateDb = 'stateDb: { use: postgres, options: { url: "postgres://db/x", tls: false, password: { file: absent } } }'
  await checkConfig(await file(`organizations: [Org1, Org2]\n${stateDb}\n`), false, (line) => output.push(line))
  expect(output).toEqual([expect.stringMatching(/password: .*absent cannot be read/)])
})
