// Orders transactions that no Heddle orderer accepts, reads their blocks in every way, and prints what it has seen as JSON.
// test/system/cost runs it with a small heap.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { rebuildState, verifyFolder } from '@heddle/sdk/admin'
import { LedgerInspector } from '../../../src/inspect/ledger-inspector.ts'
import { openOfflineLedger } from '../../../src/inspect/offline-ledger.ts'
import { CHANNEL, ordinaryInputs } from './ordinary.ts'
import { PEER, Target } from './target.ts'
import { descendants, type Node } from './tree.ts'

type Edit = (root: Node) => void

const set =
  (name: string, change: Partial<Node>): Edit =>
  (root) =>
    void Object.assign(descendants(root).findLast(({ node }) => node.name.endsWith(name))!.node, change)
const distinct = (name: string, count: number): Edit => set(name, { count, isDistinct: true })
const empty = (name: string, count: number): Edit => set(name, { count, fields: [] })

/** The positions of the ordinary transactions that write a public and a private key. */
const [PUBLIC, PRIVATE] = [0, 3]

const CASES: Record<string, readonly [ordinary: number, ...Edit[]]> = {
  'collections times endorsements': [PRIVATE, distinct('collectionHashedRwset', 9_000), empty('endorsements', 900_000)],
  'empty writes': [PUBLIC, empty('KVRWSet.writes', 990_000), distinct('nsRwset', 5)],
  'tiny writes': [PUBLIC, set('KVWrite.value', { text: 'v' }), set('KVRWSet.writes', { count: 450_000 })],
  'empty private writes': [PRIVATE, empty('hashedWrites', 990_000), distinct('collectionHashedRwset', 2)],
  'empty actions': [PUBLIC, empty('Transaction.actions', 990_000)],
  'empty arguments': [PUBLIC, set('ChaincodeInput.args', { count: 4_000_000, text: '' })],
  'distinct keys': [PUBLIC, set('KVWrite.value', { text: 'value' }), distinct('KVRWSet.writes', 150_000)],
}

const folder = mkdtempSync(join(tmpdir(), 'heddle-dense-'))
try {
  const target = await Target.start(folder)
  const { network } = target
  const ordinary = (await ordinaryInputs(network)).singles.filter(({ kind }) => kind === 'transaction')
  const refusals = new Set<string>()
  const codes: Record<string, string> = {}
  for (const [name, [index, ...edits]] of Object.entries(CASES)) {
    const request = structuredClone(ordinary[index]!.request)
    for (const edit of edits) edit(request)
    const envelope = target.signing().request(request)
    refusals.add(await target.broadcast(envelope))
    codes[name] = await target.force(envelope)
  }

  const client = network.gateway('Victim').network(CHANNEL)
  const { blockNumber } = await (
    await client.contract('assets').submitAsync('put', { endorsingOrganizations: ['VictimMSP'] })
  ).getStatus()
  const last = blockNumber
  const reach = async <T>(events: AsyncIterable<T>, numberOf: (event: T) => number): Promise<void> => {
    for await (const event of events) if (numberOf(event) === last) return
  }
  await reach(await client.chaincodeEvents('assets', { startBlock: 0 }), (event) => event.blockNumber)
  await reach(await client.blockEvents({ startBlock: 0 }), (block) => block.number)
  await target.stop()

  const peerFolder = join(folder, 'nodes', PEER)
  const { verified } = await verifyFolder(peerFolder)
  const rebuilt = (await rebuildState(network.config, PEER, { allowMissingPrivateData: true })).channels.length
  const inspector = LedgerInspector.of(await openOfflineLedger(peerFolder))
  const shown: string[] = []
  for (let number = last - Object.keys(CASES).length; number < last; number++) {
    await inspector.block(number)
    const view = await inspector.transaction({ blockNumber: number, txNumber: 0 })
    shown.push(JSON.parse(JSON.stringify(view)).status)
  }
  process.stdout.write(`${JSON.stringify({ refusals: [...refusals], codes, verified, rebuilt, shown })}\n`)
} finally {
  rmSync(folder, { recursive: true })
}
