// A newcomer's likeliest mistakes. Each message must say what happened, to which thing, and what to do next.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@heddle/client'
import { defineContract } from '@heddle/contract'
import { createNetwork, defineChaincode, loadConfigFile } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'
import * as z from 'zod'
import { commitError } from '../packages/client/src/gateway/commit.ts'

const Asset = z.object({ id: z.string() })
const contract = defineContract({
  name: 'assets',
  tables: { assets: { key: ['id'], value: Asset } },
  functions: {
    create: { args: Asset, run: (ctx, asset) => ctx.tables.assets.insert(asset) },
    get: { readOnly: true, args: Asset, returns: Asset, run: (ctx, key) => ctx.tables.assets.require(key) },
    bid: { transient: { price: z.number() }, run() {} },
    count: { returns: z.number(), run: () => 'one' as never },
  },
})
const chaincode = defineChaincode({
  put: (stub, key = '') => stub.putState(key, Buffer.from(key)),
  get: (stub, key = '') => stub.getState(key),
  peek: (stub, collection = '') => stub.getPrivateData(collection, 'k'),
})
const collections = [{ name: 'prices', policy: "OR('Org2MSP.member')", memberOnlyRead: true }]
const start = (options: object) => createNetwork({ organizations: ['Org1', 'Org2'], log: { level: 'silent' }, ...options })

const folder = await mkdtemp(join(tmpdir(), 'heddle-messages-'))
const [running, stopped] = ['running', 'stopped'].map((name) => ({ folder: join(folder, name) }))
const module = join(folder, 'no-default.mjs')
await writeFile(module, 'export const other = 1')
const network = await start({
  storage: running,
  chaincodes: { assets: { chaincode: contract }, raw: { chaincode, collections } },
})
afterAll(() => network.stop().then(() => rm(folder, { recursive: true })))
const gateway = network.gateway('Org1')
const assets = gateway.contract(contract)
const raw = gateway.contract('raw')
await assets.submit.create({ id: 'a1' })
const earlier = await start({ storage: stopped })
await earlier.stop()

/** For the calls that the compiler would refuse. */
const unchecked = assets.submit as unknown as Record<string, (args?: unknown) => unknown>

async function conflict() {
  const transaction = await raw.newProposal('get', 'k').endorse()
  await raw.submit('put', 'k')
  throw commitError(await (await transaction.submit()).getStatus())
}

const MISTAKES: Record<string, () => unknown> = {
  'an unknown organization': () => network.gateway('org1' as never),
  'an unknown user': () => network.gateway('Org1', { as: 'margaret' }),
  'a user in place of options': () => network.gateway('Org1', 'ann' as never),
  'an unknown channel': () => network.channel('mian' as never),
  'an unknown chaincode': () => gateway.contract('asets').submit('create'),
  'an unknown function': () => unchecked.creat!(),
  'an unknown collection': () => raw.evaluate('peek', 'price'),
  'private data of others': () => raw.evaluate('peek', 'prices'),
  'an invalid argument': () => unchecked.create!({ id: 1 }),
  'a number for an untyped contract': () => raw.submit('put', 1 as never),
  'no transient value': () => unchecked.bid!(),
  'one schema for all transient values': () =>
    defineContract({ name: 'a', functions: { bid: { transient: Asset, run() {} } } } as never),
  'an empty key': () => assets.submit.create({ id: '' }),
  'a missing record': () => assets.evaluate.get({ id: 'a2' }),
  'a record that exists': () => assets.submit.create({ id: 'a1' }),
  'a wrong result': () => assets.submit.count(),
  'a conflict': conflict,
  'too few endorsers': () => raw.submit('put', { arguments: ['p'], endorsingOrganizations: ['Org1MSP'] }),
  'a malformed policy': () => start({ chaincodes: { raw: { chaincode, endorsement: 'AND(Org1, Org2)' } } }),
  'a contract in place of its settings': () => start({ chaincodes: { assets: contract } }),
  'a module without a contract': () => start({ chaincodes: { assets: { module } } }),
  'a module without a plugin': () => start({ ordering: module }),
  'a misspelled key': () => start({ orderer: 3 }),
  'a space in a name': () => start({ organizations: ['My Org'] }),
  'a capital in a channel': () => start({ channels: { Main: {} } }),
  'three solo orderers': () => start({ orderers: 3 }),
  'a folder in use': () => start({ storage: running }),
  'other members on an old folder': () => start({ storage: stopped, organizations: ['Org1'] }),
  'a missing file': () => loadConfigFile(join(folder, 'network.yaml')),
  'no heddle dev': () => connect(join(folder, 'dev')),
  'a stopped network': () => earlier.gateway('Org1').contract('raw').submit('put'),
}

it('explains each mistake', async () => {
  const entries: string[] = []
  for (const [mistake, make] of Object.entries(MISTAKES)) {
    const outcome = await Promise.resolve()
      .then(make)
      .then(
        () => 'no error',
        (error) => `${error.code ?? error.name}: ${error.message}`,
      )
    entries.push(`# ${mistake}\n${outcome}\n`)
  }
  const text = entries
    .join('\n')
    .replaceAll(folder, 'FOLDER')
    .replace(/\b[0-9a-f]{64}\b/g, 'ID')
    .replace(/block \d+/g, 'block N')
  await expect(text).toMatchFileSnapshot('error-messages.txt')
})
