import { createHash } from 'node:crypto'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import {
  ApplicationPolicy,
  ApproveChaincodeDefinitionForMyOrgArgs,
  CommitChaincodeDefinitionArgs,
  InstallChaincodeArgs,
} from '@heddle/api/model'
import type { Logger } from '@heddle/api/utilities'
import { silentLogger } from '@heddle/api/utilities'
import { type ChaincodeDefinition, createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { STATE_CHAINCODE, type StateResponse } from '@heddle/sdk/host'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { chaincodePackage } from '../../../core/test/support/lifecycle/packages/package.fixture.ts'
import { text } from '../support/network/asset.fixture.ts'

const COLLECTION = '_implicit_org_Org1MSP'
const CODE = `exports.invoke = async (stub) => {
  const [what, query] = stub.getStringArgs()
  if (what === 'find') return void (await stub.getQueryResultWithPagination(query, 5, ''))
  for (let serial = 0; serial < 50; serial++) {
    await stub.putState('order' + serial, JSON.stringify({ serial, color: 'blue' }))
    await stub.putPrivateData('${COLLECTION}', 'offer' + serial, JSON.stringify({ price: serial }))
  }
}`
const INDEXES = 'META-INF/statedb/couchdb'
const INDEX_FILES = {
  [`${INDEXES}/indexes/a.json`]:
    '{"index": {"fields": [{"serial": "desc"}]}, "ddoc": "serialDoc", "name": "bySerial", "type": "json"}',
  [`${INDEXES}/indexes/README.md`]: 'This is no index.',
  [`${INDEXES}/collections/${COLLECTION}/indexes/byPrice.json`]: '{"index": {"fields": ["price"]}}',
}

let folder: string
let warnings: object[]
const logger: Logger = {
  ...silentLogger,
  child: () => logger,
  warn: (fields: object, message: string) => void warnings.push({ ...fields, message }),
}
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-indexes-'))
  warnings = []
})
afterEach(() => rm(folder, { recursive: true }))

async function project(files: Readonly<Record<string, string>>): Promise<string> {
  for (const [name, content] of Object.entries({ 'package.json': '{}', 'dist/index.js': CODE, ...files })) {
    await mkdir(dirname(join(folder, 'project', name)), { recursive: true })
    await writeFile(join(folder, 'project', name), content)
  }
  return join(folder, 'project/dist/index.js')
}

const start = (chaincodes: Readonly<Record<string, ChaincodeDefinition>>): Promise<Network> =>
  createNetwork({ organizations: ['Org1'], storage: { folder: join(folder, 'data') }, chaincodes, logger })

const request = (selector: object, collection?: string): string =>
  JSON.stringify({ channel: 'main', chaincode: 'orders', collection, argument: JSON.stringify({ selector }) })

/** Waits until a query for one value uses an index, or none, because indexes change in the background. */
function expectIndex(network: Network, index: string | undefined, selector: object, collection?: string): Promise<void> {
  const state = network.organization('Org1').gateway('admin').contract(STATE_CHAINCODE)
  return vi.waitFor(async () => {
    const { records, statistics }: StateResponse = JSON.parse(text(await state.evaluate('query', request(selector, collection))))
    expect([records.length, statistics]).toEqual([1, { index, examined: index === undefined ? 50 : 1 }])
  }, 60_000)
}

it("uses the indexes beside a module and in the configuration, and drops those that are gone at a peer's next start", async () => {
  const module = await project(INDEX_FILES)
  {
    await using network = await start({ orders: { module } })
    await network.gateway('Org1').contract('orders').submit('fill')
    await expectIndex(network, 'bySerial', { serial: 7 })
    await expectIndex(network, 'byPrice', { price: 7 }, COLLECTION)
  }
  await rm(join(folder, 'project/META-INF'), { recursive: true })
  await using network = await start({ orders: { module, indexes: [{ name: 'declared', fields: ['color', 'serial'] }] } })
  await expectIndex(network, 'declared', { color: 'blue', serial: 7 })
  await expectIndex(network, undefined, { serial: 7 })
  await expectIndex(network, undefined, { price: 7 }, COLLECTION)
})

it('uses the indexes of a package that is installed after its approval, and rejects a package with a bad index', async () => {
  await using network = await start({})
  const lifecycle = network.organization('Org1').gateway('admin').contract('_lifecycle')
  const packaged = (files: object) =>
    chaincodePackage('orders', 'node', { 'src/package.json': '{}', 'src/index.js': CODE, ...files })
  const install = (bytes: Uint8Array) =>
    lifecycle.evaluate('InstallChaincode', InstallChaincodeArgs.encode({ chaincodeInstallPackage: bytes }))
  async function define(sequence: number, bytes: Uint8Array): Promise<void> {
    const reference = { channelConfigPolicyReference: '/Channel/Application/Endorsement' }
    const definition = { sequence, name: 'orders', version: '1', validationParameter: ApplicationPolicy.encode(reference) }
    const source = { localPackage: { packageId: `orders:${createHash('sha256').update(bytes).digest('hex')}` } }
    await lifecycle.submit(
      'ApproveChaincodeDefinitionForMyOrg',
      ApproveChaincodeDefinitionForMyOrgArgs.encode({ ...definition, source }),
    )
    await lifecycle.submit('CommitChaincodeDefinition', CommitChaincodeDefinitionArgs.encode(definition))
    await install(bytes)
  }
  await define(1, packaged({}))
  await network.gateway('Org1').contract('orders').submit('fill')
  await define(2, packaged(INDEX_FILES))
  await expectIndex(network, 'bySerial', { serial: 7 })
  await expectIndex(network, 'byPrice', { price: 7 }, COLLECTION)
  await expect(install(packaged({ [`${INDEXES}/indexes/bad.json`]: '{' }))).rejects.toThrow(/indexes\/bad\.json is not JSON/)
})

it('warns once of each kind of query without an index, and names no values', async () => {
  await using network = await start({ orders: { module: await project(INDEX_FILES) } })
  const selectors = [{ serial: 1 }, { color: 'red' }, { color: 'secret' }, { serial: 2, color: 'red' }, { weight: 3 }]
  for (const selector of selectors)
    await network.gateway('Org1').contract('orders').evaluate('find', JSON.stringify({ selector }))
  const warning = (field: string) => ({ namespace: 'orders', fields: [field], message: expect.stringContaining('has no index') })
  await vi.waitFor(() => expect(warnings).toEqual([warning('color'), warning('weight')]), 60_000)
})

it.each([
  ['{"index": ', 'is not JSON'],
  ['null', 'lists no fields'],
  ['{"index": {"fields": []}}', 'lists no fields'],
  ['{"index": {"fields": ["a..b"]}}', 'has an invalid field at position 1'],
  ['{"index": {"fields": ["b", {"a": "up"}]}}', 'has an invalid field at position 2'],
  ['{"index": {"fields": [{"a": {"toString": 1}}]}}', 'has an invalid field at position 1'],
  ['{"index": {"fields": ["a"]}, "type": "text"}', 'has a "type" other than "json"'],
])('does not start with the index file %s', async (content, problem) => {
  const module = await project({ [`${INDEXES}/indexes/bad.json`]: content })
  await expect(start({ orders: { module } })).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining(`${INDEXES}/indexes/bad.json ${problem}`),
  })
})

it('shows the state only to administrators of the peer, and not to the chaincodes that they invoke', async () => {
  const spy = defineChaincode({
    look: async (stub) => (await stub.invokeChaincode(STATE_CHAINCODE, ['query', request({})])).message,
  })
  await using network = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { orders: { chaincode: spy } } })
  const admin = network.organization('Org1').gateway('admin')
  const ask = (gateway: typeof admin, peerOf: string) =>
    gateway.contract(STATE_CHAINCODE).evaluate('query', { arguments: [request({})], endorsingOrganizations: [peerOf] })
  expect(JSON.parse(text(await ask(admin, 'Org1MSP'))).records).toEqual([])
  await expect(ask(admin, 'Org2MSP')).rejects.toThrow('admin of Org2MSP is not met')
  await expect(ask(network.gateway('Org1'), 'Org1MSP')).rejects.toThrow('admin of Org1MSP is not met')
  expect(text(await admin.contract('orders').evaluate('look'))).toContain('cannot be invoked by another chaincode')
})
