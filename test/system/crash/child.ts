// The process that is killed: a complete network under load, on disks that lose unsynced data. It reports each
// acknowledgment immediately.
import { writeSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { seededRandom } from '@heddle/api/utilities'
import type { Transaction } from '@heddle/client'
import { createNetwork, defineChaincode, type Gateway, type Network, Tokens } from '@heddle/sdk'
import { fileDisk } from '@heddle/sdk/testing'
import { writeBehindDisk } from '@heddle/testkit'
import { Load } from '../support/faults/load.ts'
import type { ProcessOptions, ReportLine } from './report-line.ts'

const CHANNEL = 'main'
const IN_FLIGHT = 48
const KEYS = 400
const COUNTERS = ['apples', 'pears', 'plums']
/** Small files, so that some kills hit a rollover to a new file. */
const SEGMENT_BYTES = 128 * 1024

const processOptions = JSON.parse(process.argv[2] ?? '{}') as ProcessOptions
const random = seededRandom(processOptions.seed)

/** Writes synchronously, so that a kill cannot lose a line that was reported. */
function report(line: ReportLine): void {
  let rest = Buffer.from(`${JSON.stringify(line)}\n`)
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(1, rest))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
    }
  }
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

const store = defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.putState(key, Buffer.from(value))
  },
  async add(stub, counter = '') {
    const value = Number(text(await stub.getState(counter)) || '0')
    await stub.putState(counter, Buffer.from(String(value + 1)))
  },
  async counters(stub) {
    const values = await Promise.all(COUNTERS.map(async (name) => Number(text(await stub.getState(name)) || '0')))
    return JSON.stringify(Object.fromEntries(COUNTERS.map((name, i) => [name, values[i]])))
  },
})

function start(): Promise<Network> {
  const { folder, ignoreSync } = processOptions
  return createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    storage: { folder },
    stateDb: 'level',
    blockStore: { use: 'files', options: { segmentBytes: SEGMENT_BYTES } },
    chaincodes: { store: { chaincode: store, endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')" } },
    log: { level: 'error' },
    overrides: {
      node: (container, { name }) => {
        const disk = writeBehindDisk(fileDisk(join(folder, 'nodes', name)), { ignoreSync })
        container.registerInstance(Tokens.Disk, disk)
      },
    },
  })
}

/** Waits until the peers have caught up with the orderer, and then reports their blocks and state. */
async function examine(network: Network): Promise<void> {
  const height = Math.max(...network.orderers.map((orderer) => orderer.height(CHANNEL) ?? 0))
  report(['started', height])
  await Promise.all(network.peers.map((peer) => peer.reach(CHANNEL, height)))
  for (const peer of network.peers) {
    for await (const block of peer.blocks(CHANNEL, processOptions.from)) {
      const flags = block.metadata[2] ?? new Uint8Array(0)
      const hash = Buffer.from(block.hash()).toString('hex')
      const commitHash = Buffer.from(block.metadata[4] ?? []).toString('hex')
      const transactions = block.data.map((_, i) => [block.envelope(i).txId, flags[i] ?? -1] as const)
      report(['block', peer.name, { number: block.number, hash, commitHash, transactions }])
    }
    const halted = peer.status().channels.find(({ channel }) => channel === CHANNEL)?.halted?.message
    // Evaluation uses a peer of the gateway's own organization.
    const counters = JSON.parse(text(await network.gateway(peer.organization).contract('store').evaluate('counters')))
    const [commitHash, contentHash] = [peer.commitHash(CHANNEL), await peer.contentHash(CHANNEL)]
    report(['state', peer.name, { height: peer.height(CHANNEL), halted, commitHash, contentHash, counters }])
  }
  report(['examined'])
}

/** Submits a transaction and reports its progress. */
async function send(transaction: Transaction): Promise<void> {
  const txId = transaction.getTransactionId()
  const commit = await transaction.submit()
  report(['ordered', txId])
  const { blockNumber, code } = await commit.getStatus()
  report(['committed', txId, blockNumber, code])
}

async function one(gateways: readonly Gateway[], organizations: readonly string[], count: number): Promise<void> {
  const which = count % gateways.length
  const counter = random.float() < 0.2 ? COUNTERS[Math.floor(random.float() * COUNTERS.length)]! : null
  const contract = gateways[which]!.contract('store')
  const proposal =
    counter === null
      ? contract.newProposal('put', `key${Math.floor(random.float() * KEYS)}`, `${processOptions.seed} ${count}`)
      : contract.newProposal('add', counter)
  const transaction = await proposal.endorse()
  const bytes = Buffer.from(transaction.getBytes()).toString('base64')
  report(['sending', transaction.getTransactionId(), organizations[which]!, counter, bytes])
  const sent = [send(transaction)]
  // Sometimes send the same bytes twice: concurrently, or after the first outcome is known.
  if (random.float() < 0.05) sent.push(send(transaction))
  await Promise.all(sent)
  if (random.float() < 0.05) await send(transaction)
}

async function load(network: Network): Promise<void> {
  const organizations = ['Org1', 'Org2']
  const gateways = organizations.map((name) => network.gateway(name))
  const refused = (error: unknown): void => report(['refused', (error as { code?: string }).code ?? String(error)])
  const open = processOptions.resend.map(({ organization, transaction }) =>
    send(gateways[organizations.indexOf(organization)]!.newTransaction(Buffer.from(transaction, 'base64'))).catch(refused),
  )
  let count = 0
  new Load({ loops: IN_FLIGHT, tolerates: 'any' }).add('client', () => one(gateways, organizations, count++).catch(refused))
  const changes = async (): Promise<void> => {
    const channel = network.channel(CHANNEL)
    for (;;) {
      const { blockNumber } = await channel.setBatchSize({
        maxMessageCount: (channel.config.ordering.batchSize.maxMessageCount % 1000) + 100,
      })
      report(['configured', blockNumber])
      await Promise.all(Array.from({ length: 40 }, () => network.gateway('Org1').contract('store').evaluate('counters')))
    }
  }
  await Promise.all([...open, random.float() < 0.3 ? changes() : undefined])
}

try {
  const network = await start()
  await examine(network)
  if (processOptions.examineOnly) await network.stop()
  else await load(network)
} catch (error) {
  const { code, message, cause } = error as Error & { code?: string }
  const because = cause instanceof Error ? ` (${cause.message})` : ''
  report(['fault', code ?? 'UNTYPED', `${message}${because}`])
  process.exit(1)
}
