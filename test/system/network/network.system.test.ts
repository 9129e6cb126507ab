// Runs networks with one process per node on loopback. Each node is killed and restarted under load, and some are suspended for a while.

import assert from 'node:assert/strict'
import { cp, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { loadConfigFile, prepareNetwork, startNetwork } from '@heddle/sdk'
import { describe, it, onTestFinished } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { campaign, type Fault } from '../support/faults/campaign.ts'
import { CampaignNetwork, type Layout, ordererNames } from '../support/faults/campaign-network.ts'
import { contractOf } from '../support/faults/writers.ts'
import { isFull, keepsFolders, suiteSeed } from '../support/settings.ts'
import { lettersUnderKills } from './letter-of-credit.ts'

const ROUNDS = isFull ? [1, 2, 3] : [1]
const PEERS = ['peer0.org1', 'peer0.org2'] as const
const NETWORKS = [
  { ordering: '@heddle/consensus-raft', orderers: 3, isThorough: true, tags: [] },
  // Most faults test code that does not depend on the ordering, so BFT's short form has only those of its leader and of all nodes at once.
  { ordering: '@heddle/consensus-bft', orderers: 4, isThorough: isFull, tags: ['extended'] },
]

// The network tolerates the loss of one peer, or of one orderer.
const killed = (name: string, round: number): Fault => ({
  title: `${name} is killed under load and restarts${round === 1 ? '' : ` (round ${round})`}`,
  underLoad: [
    ['acknowledge', 100],
    ['kill', name],
    ['acknowledge', 50],
    ['start', name],
    ['acknowledge', 100],
  ],
})

const suspended = (name: string): Fault => ({
  title: `no transaction fails while ${name} is suspended under load`,
  clients: { tolerates: 'none' },
  underLoad: [
    ['acknowledge', 50],
    ['suspend', name],
    ['acknowledge', 100],
    ['resume', name],
    ['acknowledge', 50],
  ],
})

for (const { ordering, orderers, isThorough, tags } of NETWORKS) {
  const nodes = [...PEERS, ...ordererNames(orderers)]
  const victims = isFull ? nodes : [...(isThorough ? [PEERS[0]] : []), 'orderer0.orderer']
  const layout: Layout = { ordering, orderers, endorsement: 'OR', settings: { channels: { main: { batch: { timeout: 200 } } } } }

  describe(`a network of processes on ${ordering}`, { tags }, () => {
    it("preparation writes each node's key to its own folder, and none to the public folder", () => checkPreparation(layout))
    campaign({
      layout,
      clients: { writer: 'submit', loops: 4, tolerates: 'typed', stallTimeoutMs: 60_000 },
      faults: [
        { title: 'the first transaction commits', before: [(network) => put(network, 'first')] },
        ...ROUNDS.flatMap((round) => victims.map((name) => killed(name, round))),
        ...victims.filter((name) => name !== PEERS[1]).map(suspended),
        ...(isThorough ? [{ title: 'killing a client process does not affect other clients', before: [killClient] }] : []),
        {
          title: 'the network resumes after all processes are killed together',
          before: [
            ['kill', ...nodes],
            ['start', ...nodes],
          ],
          underLoad: [['acknowledge', 50]],
        },
        {
          title: 'a node runs from a copy of its own folder and the public folder',
          before: [['stop', PEERS[1]], (network) => move(network, PEERS[1]), ['start', PEERS[1]]],
          clients: { organizations: ['Org2'], loops: 8 },
          underLoad: [['acknowledge', 50]],
        },
        ...(isThorough
          ? [{ title: 'a client of another network with the same config is rejected', before: [rejectOutsider] }]
          : []),
      ],
    })
  })

  describe(`five processes on ${ordering}`, () => {
    const seed = suiteSeed()
    it('the letter of credit completes while each of five processes is killed, and its ledgers verify and are equal', async ({
      annotate,
      skip,
    }) => {
      skip(!isFull, 'it takes minutes, so it needs --full')
      await annotate(await lettersUnderKills({ ordering, orderers }, ROUNDS.length, seed))
    })
  })
}

async function put({ client, receipts }: CampaignNetwork, key: string): Promise<void> {
  receipts.set(key, { txId: String(await contractOf(client, 'Org1').submit('put', key, key)) })
}

async function killClient(network: CampaignNetwork): Promise<void> {
  const child = Child.node('the client', new URL('./client.ts', import.meta.url), [network.config, 'Org2'])
  let committed = 0
  child.onLine((line) => {
    const [key = '', txId = ''] = line.split(' ')
    network.receipts.set(key, { txId })
    if (++committed === 50) child.signal('SIGKILL')
  })
  await child.exited
  assert.ok(committed >= 50, `after ${committed} transactions, ${child.describeExit()}`)
  await put(network, 'after the client')
}

async function move({ folder, moved }: CampaignNetwork, name: string): Promise<void> {
  const elsewhere = join(folder, 'elsewhere')
  for (const part of ['data/public', `data/nodes/${name}`, 'network.json', 'chaincode.ts'])
    await cp(join(folder, part), join(elsewhere, part), { recursive: true })
  assert.equal((await keysIn(elsewhere)).length, 2, 'the number of keys in the copied folder')
  moved.set(name, join(elsewhere, 'network.json'))
}

async function rejectOutsider({ folder }: CampaignNetwork): Promise<void> {
  for (const file of ['network.json', 'chaincode.ts']) await cp(join(folder, file), join(folder, 'foreign', file))
  const config = await loadConfigFile(join(folder, 'foreign/network.json'))
  await prepareNetwork(config)
  await using outsider = await startNetwork(config, { only: [] })
  const submit = contractOf(outsider, 'Org1').submit('put', 'outsider', 'value')
  await assert.rejects(submit, { code: 'ENDORSE_UNAVAILABLE', message: /certificate/ })
}

/** Returns the contents of the files under a folder that contain private keys. */
async function keysIn(path: string): Promise<string[]> {
  const files = (await readdir(path, { recursive: true, withFileTypes: true })).filter((entry) => entry.isFile())
  const contents = await Promise.all(files.map((file) => readFile(join(file.parentPath, file.name), 'utf8')))
  return contents.filter((content) => content.includes('PRIVATE KEY'))
}

async function checkPreparation(layout: Layout): Promise<void> {
  const network = await CampaignNetwork.prepare(layout)
  onTestFinished(() => network.close(keepsFolders))
  const members = () => readFile(join(network.folder, 'data/public/members.json'), 'utf8')
  const before = await members()
  await prepareNetwork(await loadConfigFile(network.config))
  assert.equal(await members(), before, 'a second preparation changed the first')
  assert.equal((await keysIn(join(network.folder, 'data/public'))).length, 0, 'the public folder contains a key')
  const keys = new Set<string>()
  for (const name of network.processes) {
    const own = await keysIn(network.folderOf(name))
    // A peer has a second key, for its listener for clients.
    assert.equal(own.length, name.startsWith('peer') ? 2 : 1, `the number of keys of ${name}`)
    keys.add(own[0]!)
  }
  assert.equal(keys.size, network.processes.length, 'two nodes share a key')
}
