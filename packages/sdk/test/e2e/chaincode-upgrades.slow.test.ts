import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  ApproveChaincodeDefinitionForMyOrgArgs,
  QueryChaincodeDefinitionArgs,
  QueryChaincodeDefinitionResult,
} from '@heddle/api/model'
import { type ChaincodeDefinition, createNetwork, type Network, pinoLogger } from '@heddle/sdk'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { text } from '../support/network/asset.fixture.ts'

const BOTH = "AND('Org1MSP.peer', 'Org2MSP.peer')"
const ORG1 = "OR('Org1MSP.member')"
const PROTECTED = {
  runtime: 'sandbox',
  endorsement: BOTH,
  timeout: 20_000,
  indexes: [{ name: 'byOwner', fields: ['owner'] }],
  collections: [
    { name: 'prices', policy: ORG1, memberOnlyRead: true, memberOnlyWrite: true, blockToLive: 9 },
    { name: 'terms', policy: ORG1 },
  ],
}

let folder: string
let network: Network
let warnings: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'heddle-upgrades-'))
})
afterEach(async () => {
  await network.stop()
  rmSync(folder, { recursive: true })
})

/** A version that says whether it can see the peer's process. */
function code(version: string) {
  const module = join(folder, `${version}.mjs`)
  writeFileSync(
    module,
    `export default () => '${version} ' + (globalThis.process?.pid === ${process.pid} ? 'exposed' : 'confined')`,
  )
  return { module, version }
}

async function start(guest: ChaincodeDefinition | undefined): Promise<void> {
  await network?.stop()
  warnings = ''
  const write = (line: string): void => {
    warnings += line
  }
  network = await createNetwork({
    base: import.meta.url,
    organizations: ['Org1', 'Org2'],
    storage: { folder: join(folder, 'data') },
    chaincodes: guest === undefined ? {} : { guest },
    logger: await pinoLogger({ level: 'warn', destination: { write } }),
  })
}

const deploy = async (definition: ChaincodeDefinition) => (await network.channel('main').deploy('guest', definition)).changes
const probe = async (organization = 'Org1') =>
  text(
    await network
      .gateway(organization)
      .contract('guest')
      .evaluate('probe', { endorsingOrganizations: [`${organization}MSP`] }),
  )
const lifecycle = () => network.gateway('Org1', { as: 'admin' }).contract('_lifecycle')
const committed = async () =>
  QueryChaincodeDefinitionResult.decode(
    await lifecycle().evaluate('QueryChaincodeDefinition', QueryChaincodeDefinitionArgs.encode({ name: 'guest' })),
  )
const protections = async () => {
  const { validationParameter, collections, initRequired } = await committed()
  return { validationParameter, collections, initRequired }
}
const NEW_VERSION = [{ setting: 'version', from: '1', to: '2', weakens: false }]

it('an upgrade in code keeps every setting that it does not name, also for an organization that joins later', async () => {
  await start({ ...code('1'), ...PROTECTED })
  const before = await protections()
  expect(await deploy(code('2'))).toEqual(NEW_VERSION)
  expect(await deploy({ collections: [{ name: 'prices', policy: ORG1 }] })).toEqual([])
  expect(await protections()).toEqual(before)
  // Fabric's tools send whole definitions, and cannot drop a collection either.
  const without = {
    ...(await committed()),
    name: 'guest',
    sequence: 4,
    collections: { config: before.collections!.config.slice(1) },
  }
  const approving = lifecycle().submit(
    'ApproveChaincodeDefinitionForMyOrg',
    ApproveChaincodeDefinitionForMyOrgArgs.encode(without),
  )
  await expect(approving).rejects.toThrow('existing collection [prices] missing')
  await network.channel('main').addOrganization('Org3')
  expect([await probe(), await probe('Org3')]).toEqual(['2 confined', '2 confined'])
})

it('an upgrade in the configuration keeps them, at that start and at the next', async () => {
  await start({ ...code('1'), ...PROTECTED })
  const before = await protections()
  for (let starts = 0; starts < 2; starts++) {
    await start({ ...code('2'), sequence: 2 })
    expect([await probe(), await protections()]).toEqual(['2 confined', before])
  }
  expect(warnings).not.toContain('weakens')
  await start({ ...code('3'), sequence: 3, runtime: 'inline' })
  expect(await probe()).toBe('3 exposed')
  expect(warnings).toContain('runtime: sandbox -> inline (weakens a protection)')
})

it('an upgrade after a restart keeps the settings of a chaincode that was deployed in code', async () => {
  await start(undefined)
  await deploy({ ...code('1'), ...PROTECTED })
  await start(undefined)
  expect(await deploy(code('2'))).toEqual(NEW_VERSION)
  expect(await probe()).toBe('2 confined')
})

it('reports each change, and whether it weakens a protection', async () => {
  await start({ ...code('1'), ...PROTECTED, endorsement: undefined as never, initRequired: true })
  expect(await deploy({ endorsement: BOTH })).toMatchObject([{ setting: 'endorsement', weakens: false }])
  expect(await protections()).toMatchObject({ initRequired: true })
  expect(warnings).not.toContain('weakens')
  const changes = await deploy({
    ...code('2'),
    runtime: 'worker',
    timeout: 5000,
    endorsement: "OR('Org1MSP.peer')",
    initRequired: false,
    collections: [
      { name: 'prices', policy: "OR('Org1MSP.member', 'Org2MSP.member')", memberOnlyRead: false, memberOnlyWrite: false },
    ],
  })
  expect(Object.fromEntries(changes.map(({ setting, weakens }) => [setting, weakens]))).toEqual({
    version: false,
    timeout: false,
    runtime: true,
    endorsement: true,
    initRequired: true,
    'collections.prices.policy': true,
    'collections.prices.memberOnlyRead': true,
    'collections.prices.memberOnlyWrite': true,
  })
  expect(warnings).toContain('a chaincode upgrade weakens a protection')
})

it('refuses what would be less confined than the caller expects', async () => {
  await start({ server: '127.0.0.1:1', version: '1' })
  await expect(deploy(code('2'))).rejects.toThrow('must name its runtime')
  await deploy({ ...code('2'), runtime: 'inline' })
  // The peers would go on running the code that they have loaded.
  await expect(deploy({ runtime: 'sandbox' })).rejects.toThrow('give it a new version')
  await deploy({ runtime: 'sandbox', version: '3' })
  expect(await probe()).toBe('2 confined')

  const source = { localPackage: { packageId: `guest_4:${'0'.repeat(64)}` } }
  const approval = ApproveChaincodeDefinitionForMyOrgArgs.encode({ ...(await committed()), name: 'guest', sequence: 4, source })
  const approving = lifecycle().submit('ApproveChaincodeDefinitionForMyOrg', approval, { endorsingOrganizations: ['Org1MSP'] })
  await expect(approving).rejects.toThrow('a package would run outside it')
})
