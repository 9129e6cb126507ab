import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../support/eventually.ts'
import { MixedNetwork } from './mixed-network.ts'
import { issueCertificates, writeKeys } from './recorded-keys.ts'

export const FOLDERS = join(import.meta.dirname, 'recordings', 'network.tgz')
export const ANSWERS = join(import.meta.dirname, 'recordings', 'answers.json')

/** The ledger has the addresses, so only one test file of a suite can run this network. Other tests use higher ports. */
export const RECORDED_PORT = 18_300
const SHAPE = { consensus: 'etcdraft', orderers: 1 } as const

/** What is in the recorded ledger. */
export interface Contents {
  readonly height: number
  readonly transactions: Readonly<Record<string, { readonly id: string; readonly block: number }>>
  /** In base64, a private write to the key `pending` that was endorsed but not submitted. */
  readonly pending: string
}

/** Returns the stopped nodes of Fabric. Their chaincode needs the endorsements of both organizations. */
export async function restoreNetwork(port?: number): Promise<{ readonly network: MixedNetwork; readonly contents: Contents }> {
  const network = await MixedNetwork.create(SHAPE, port)
  await network.tar('xzf', FOLDERS)
  await writeKeys(network)
  return { network, contents: JSON.parse(readFileSync(join(network.root, 'contents.json'), 'utf8')) }
}

/** Runs Fabric, kills it, and stores its folders. */
export async function recordNetwork(): Promise<void> {
  const network = await MixedNetwork.create(SHAPE, RECORDED_PORT)
  try {
    await issueCertificates(network)
    await writeKeys(network)
    await network.found("AND('Org1MSP.peer','Org2MSP.peer')")
    await network.write('contents.json', JSON.stringify(await populate(network)))
    await network.kill(...network.nodes)
    const excluded = ['keystore', '*.key', '*.tmp', 'LOG'].map((pattern) => `--exclude=${pattern}`)
    const data = network.nodes.map(({ name }) => `${name}/data`)
    await network.tar('czSf', FOLDERS, ...excluded, 'keys', 'records.tgz', 'genesis.block', 'contents.json', ...data)
  } finally {
    await network.close()
  }
}

async function populate(network: MixedNetwork): Promise<Contents> {
  const clients = network.peers.map((peer) => network.client(peer))
  const { records } = clients[0]!
  const endorse = (name: string, key: string, isPrivate = false) =>
    eventually(`${key} is endorsed`, () =>
      records
        .newProposal(name, { arguments: [key, key], transientData: isPrivate ? { secret: `secret of ${key}` } : {} })
        .endorse(),
    )
  const transactions: Record<string, Contents['transactions'][string]> = {}
  let height = 0
  const block = async (calls: Record<string, Parameters<typeof endorse>>): Promise<void> => {
    const endorsed = await Promise.all(Object.values(calls).map((call) => endorse(...call)))
    const submitted = []
    for (const each of endorsed) submitted.push(await each.submit())
    for (const [i, label] of Object.keys(calls).entries()) {
      const { transactionId, blockNumber } = await submitted[i]!.getStatus()
      transactions[label] = { id: transactionId, block: Number(blockNumber) }
      height = Number(blockNumber) + 1
    }
    for (const client of clients) await eventually('a peer commits', async () => (await client.height()) === height)
  }
  // Fabric keeps the value of an abandoned endorsement even after its key is purged.
  await endorse('put', 'purged', true)
  await block({ kept: ['put', 'kept', true], purged: ['put', 'purged', true] })
  await block({
    first: ['put', 'first'],
    silent: ['add', 'counter'],
    middle: ['put', 'middle'],
    invalid: ['add', 'counter'],
    last: ['put', 'last'],
  })
  await block({ purge: ['purge', 'purged'] })
  await block({ newest: ['put', 'newest'] })
  return { height, transactions, pending: Buffer.from((await endorse('put', 'pending', true)).getBytes()).toString('base64') }
}
