// Executes the commands of docs/guides/deploy-a-consortium.md, each in the folder of one organization, while clients submit transactions.
// Between the sections of the guide it checks their effects and tries bad input.
// @module-tag extended

import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { createNetworkFromFile } from '@heddle/sdk'
import { parseMigrationFile } from '@heddle/sdk/cli'
import type { MigrationStep } from '@heddle/sdk/types'
import { beforeAll, it } from 'vitest'
import { connectTo } from '../../../packages/cli/dist/network/client.js'
import { eventually } from '../support/eventually.ts'
import { type StepBody, sequence } from '../support/sequence.ts'
import { isFull, keepsFolders } from '../support/settings.ts'
import { refuses, refusesBadFiles, refusesBadRestores, refusesMinority } from './bad-input.ts'
import { CommandLoad } from './command-load.ts'
import { Consortium, ORGANIZATIONS } from './consortium.ts'
import { assertKeysStayHome } from './private-keys.ts'

let consortium: Consortium
/** It calls the guide's contract. The status of each order is its key. */
const load = new CommandLoad(
  (channel, key, signal) =>
    channel.contract('orders').newProposal('put', { arguments: [JSON.stringify({ id: key, status: key })], signal }),
  1,
)
const configOf = (organization: string): string => consortium.path(organization, 'network.yaml')

beforeAll(async () => {
  consortium = await Consortium.create()
  return async () => {
    await consortium.close(keepsFolders)
    await load.stop()
  }
})

const step = sequence()

/** Registers a step after which the clients must still commit. */
function stepUnderLoad(title: string, body: StepBody): void {
  step(title, async () => {
    const figures = await body()
    await load.progress()
    return figures ?? undefined
  })
}

/** Registers one of the changes to the running consortium, which together take minutes. */
function longStep(title: string, body: StepBody): void {
  if (isFull) stepUnderLoad(title, body)
  else it(title, ({ skip }) => skip('it takes minutes, so it needs --full'))
}

/** Returns the type, the state and the BFT consenters in the channel config at an organization's own node. */
async function orderingAt(organization: string) {
  type Values = {
    ConsensusType: { value: { type: string; state: number } }
    Orderers?: { value: { consenterMapping: { mspId: string }[] } }
  }
  const [inspected] = await consortium.json<{ config: { groups: { Orderer: { values: Values } } } }>(
    organization,
    'channel inspect',
  )
  const { ConsensusType, Orderers } = inspected!.config.groups.Orderer.values
  const { type, state } = ConsensusType.value
  return { type, isPaused: state !== 0, consenters: Orderers?.value.consenterMapping.map(({ mspId }) => mspId).sort() ?? [] }
}

/** Runs a signed migration at Notary, and ends it before a step as a crash would. */
async function interruptMigration(file: string, at: MigrationStep): Promise<void> {
  const [{ updates } = assert.fail()] = parseMigrationFile(await readFile(consortium.path('exchange', file), 'utf8'), file)
  await using network = await createNetworkFromFile(configOf('notary'), { only: [] })
  const onProgress = (next: string): void => assert.notEqual(next, at, 'interrupted')
  await assert.rejects(network.channel('main').migrate({ signatures: updates, onProgress }), /interrupted/)
  assert.equal((await orderingAt('notary')).isPaused, true)
}

stepUnderLoad('four organizations found a Raft channel from their bundles', async () => {
  for (const section of ['Create the organizations', 'Found the channel', 'Start the nodes']) await consortium.run(section)
  assert.equal((await orderingAt('notary')).type, 'etcdraft')
})

stepUnderLoad('each organization approves the chaincode, and the second commits it', async () => {
  const output = await consortium.run('Deploy the chaincode')
  assert.match(output, /approved orders.*BankMSP, SellerMSP.*\ndeployed orders.*\n.*already deployed/)
  for (const organization of ['buyer', 'seller']) await load.start(configOf(organization))
})

stepUnderLoad('a private key, a duplicate MSP ID, a changed root and a foreign genesis block are refused', () =>
  refusesBadFiles(consortium),
)
stepUnderLoad('a change without a majority is refused', () => refusesMinority(consortium))

stepUnderLoad('another organization aborts an interrupted migration', async () => {
  const migrate = (options: string) => `heddle channel migrate ${options} ../exchange/aborted.yaml --yes`
  await consortium.shell('bank', migrate('--to bft --output'))
  await refuses(consortium, 'notary', migrate('--file'), /COMMAND_SIGNATURES_MISSING/)
  for (const signer of ['seller', 'buyer']) await consortium.shell(signer, migrate('--file ../exchange/aborted.yaml --output'))
  await interruptMigration('aborted.yaml', 'hand-over')
  await consortium.shell('buyer', migrate('--abort --file'))
  assert.deepEqual(await orderingAt('buyer'), { type: 'etcdraft', isPaused: false, consenters: [] })
})

stepUnderLoad('the channel migrates to BFT with the signatures of a majority', async () => {
  const signed = await consortium.run('Sign a migration to BFT')
  assert.match(signed, /still needs.*\+ +type: BFT.*still needs.*no further signature is needed/s)
  // The guide's command must then resume the migration.
  if (isFull) await interruptMigration('migration.yaml', 'leave-maintenance')
  const output = await consortium.run('Run the migration')
  const consenters = ['BankMSP', 'BuyerMSP', 'NotaryMSP', 'SellerMSP']
  assert.deepEqual(await orderingAt('notary'), { type: 'BFT', isPaused: false, consenters })
  return /writes paused.*/.exec(output)?.[0]
})

longStep('a fifth organization is admitted, and its orderer becomes a consenter', async () => {
  assert.match(await consortium.run('Admit an organization'), /"placed"/)
  await consortium.run('Add a consenter')
  assert.ok((await orderingAt('notary')).consenters.includes('CarrierMSP'))
})

longStep('a peer is added and moved, and no other node restarts', async () => {
  assert.match(await consortium.run('Add a peer'), /"placed"/)
  assert.match(await consortium.run('Move a peer'), /as seen by peer0.seller.*^peer1.buyer .* ok$/ms)
})

longStep('the orderers reject a revoked key', async () => {
  await consortium.run('Revoke a key')
  using bob = await connectTo({ config: configOf('seller'), as: 'bob' })
  const contract = bob.gateway.channel('main').contract('orders')
  const order = JSON.stringify({ id: 'stolen', status: 'placed' })
  const endorsed = await contract.newProposal('put', { arguments: [order] }).endorse()
  await consortium.run('Publish the revocation')
  await assert.rejects(endorsed.submit(), (error: object) => /revoked/i.test(JSON.stringify({ ...error, text: String(error) })))
  await refuses(consortium, 'seller', `heddle submit orders put '${order}' --as bob`, /COMMAND_REFUSED/)
})

longStep('a damaged backup and a restore over live data are refused', async () => {
  await consortium.run('Back up the nodes')
  await refusesBadRestores(consortium)
})

longStep('a peer and an orderer are restored from their backups', async () => {
  assert.match(await consortium.run('Restore the nodes'), /"placed"/)
})

longStep('an organization is removed with its consenter', async () => {
  await consortium.run('Remove an organization')
  assert.equal((await orderingAt('bank')).consenters.length, 4)
  assert.deepEqual([...consortium.remaining.keys()], [])
})

step('every peer has every acknowledged transaction, and all nodes have the same chain', async () => {
  await load.stop()
  return assertNothingLost()
})

step("no private key is outside its owner's folder", async () => {
  await consortium.stopAll()
  const members = ORGANIZATIONS.filter((name) => isFull || name !== 'carrier')
  return `${await assertKeysStayHome(consortium.root, members, ['exchange', 'logs'])} keys`
})

async function assertNothingLost(): Promise<string> {
  const ownerOf = (node: string): string => node.split('.')[1]!
  const peers = ['peer0.buyer', 'peer0.seller', 'peer0.bank', ...(isFull ? ['peer1.buyer'] : [])]
  const orderers = ['orderer0.buyer', 'orderer0.seller', 'orderer0.bank', 'orderer0.notary']
  await eventually('all nodes have the same last block', async () => {
    const lists = [...peers.map((name) => [name, 'peer']), ...orderers.map((name) => [name, 'orderer'])].map(([name, role]) =>
      consortium.json<{ channels: unknown }>(ownerOf(name!), `channel list --${role} ${name}`),
    )
    const [first, ...others] = (await Promise.all(lists)).map(([list]) => list!.channels)
    for (const other of others) assert.deepEqual(other, first)
  })
  for (const peer of peers) {
    const records = await consortium.json<{ value: string }>(
      ownerOf(peer),
      `state list orders orders --composite --limit all --peer ${peer}`,
    )
    const state = new Map(records.map(({ value }) => JSON.parse(value)).map(({ id, status }) => [id, status]))
    assert.deepEqual(
      [...load.acknowledged.keys()].filter((key) => state.get(key) !== key),
      [],
      `lost at ${peer}`,
    )
    assert.equal(state.has('stolen'), false)
  }
  return `${load}`
}
