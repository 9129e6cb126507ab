// Runs networks with one process per node on loopback. Each node is killed and restarted under load, and some are suspended for a while.
// Nothing acknowledged may be lost, and both peers must end with the same ledger.

import assert from 'node:assert/strict'
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { loadConfigFile, type Network, prepareNetwork, seededRandom, startNetwork } from '@heddle/sdk'
import { verifyFolder } from '@heddle/sdk/admin'
import { beforeAll, describe, it } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { sequence } from '../support/sequence.ts'
import { isFull, keepsFolders, suiteSeed } from '../support/settings.ts'
import { type Layout, layOut, ordererNames } from './layout.ts'
import { LettersOnProcesses } from './letter-of-credit.ts'
import { Load } from './load.ts'
import { NodeProcess } from './node-process.ts'

const ROUNDS = isFull ? [1, 2, 3] : [1]
const NETWORKS = [
  { ordering: '@heddle/consensus-raft', ordererCount: 3, isThorough: true },
  // Most faults test code that does not depend on the ordering, so BFT's short form has only those of its leader and of all nodes at once.
  { ordering: '@heddle/consensus-bft', ordererCount: 4, isThorough: isFull },
]

for (const network of NETWORKS) {
  describe(`a network of processes on ${network.ordering}`, () => faultSequence(network))
  describe(`five processes on ${network.ordering}`, () => letterOfCredit(network))
}

function faultSequence({ ordering, ordererCount, isThorough }: (typeof NETWORKS)[number]): void {
  const orderers = ordererNames(ordererCount)
  const peers = ['peer0.org1', 'peer0.org2']
  const victims = isFull ? [...peers, ...orderers] : [...(isThorough ? [peers[0]!] : []), orderers[0]!]
  const processes = new Map<string, NodeProcess>()
  const at = (name: string): NodeProcess => processes.get(name)!
  const acknowledged: string[] = []
  let layout: Layout
  let client: Network | undefined
  const contractOf = (organization: string) => client!.gateway(organization).channel('main').contract('store')

  beforeAll(async () => {
    layout = await layOut(ordering, ordererCount)
    for (const name of [...orderers, ...peers]) processes.set(name, new NodeProcess(layout.config, [name]))
    return async () => {
      for (const each of processes.values()) await each.kill()
      await client?.stop()
      if (!keepsFolders) await rm(layout.folder, { recursive: true, force: true })
    }
  })

  const step = sequence()

  step("preparation writes each node's key to its own folder, and none to the public folder", () => prepared(layout))
  step('every node starts in its own process', async () => {
    await Promise.all([...processes.values()].map((each) => each.start()))
    return `${processes.size} processes`
  })
  step('a client process deploys chaincode and submits', async () => {
    client = await startNetwork(await loadConfigFile(layout.config), { only: [] })
    await client.deploy()
    await contractOf('Org1').submit('put', 'first', 'value')
    acknowledged.push('first')
  })

  for (const [name, round] of ROUNDS.flatMap((each) => victims.map((node) => [node, each] as const)))
    step(`${name} is killed under load and restarts${round === 1 ? '' : ` (round ${round})`}`, async () => {
      const load = new Load([contractOf('Org1'), contractOf('Org2')], `${name} ${round} `)
      await load.more(100)
      await at(name).kill()
      // The network tolerates the loss of one peer, or of one orderer.
      await load.more(50)
      await at(name).start()
      await load.more(100)
      const outcome = await load.end()
      acknowledged.push(...outcome.acknowledged)
      const codes = [...outcome.failed].map(([code, count]) => `${count} ${code}`)
      assert.ok(![...outcome.failed.keys()].some((code) => code.startsWith('untyped')), `errors without a code: ${codes}`)
      return `${outcome.acknowledged.length} committed${codes.length === 0 ? '' : `, ${codes.join(', ')}`}`
    })

  for (const name of victims.filter((node) => node !== peers[1]))
    step(`no transaction fails while ${name} is suspended under load`, async () => {
      const load = new Load([contractOf('Org1'), contractOf('Org2')], `${name} silent `)
      await load.more(50)
      at(name).freeze()
      await load.more(100)
      at(name).thaw()
      await load.more(50)
      const { acknowledged: committed, failed, longest } = await load.end()
      acknowledged.push(...committed)
      assert.ok(failed.size === 0, `failed: ${JSON.stringify([...failed])}`)
      return `${committed.length} committed, the slowest in ${longest} ms`
    })

  if (isThorough)
    step('killing a client process does not affect other clients', async () => {
      const child = Child.node('the client', new URL('./client.ts', import.meta.url), [layout.config, 'Org2', 'client '], {
        stderr: 'inherit',
      })
      let committed = 0
      child.onLine((line) => {
        committed = Number(line)
        if (committed === 50) child.signal('SIGKILL')
      })
      await child.exited
      assert.ok(committed >= 50, `only ${committed} transactions were committed`)
      for (let i = 0; i < committed; i++) acknowledged.push(`client ${i}`)
      await contractOf('Org1').submit('put', 'after the client', 'value')
      acknowledged.push('after the client')
      return `${committed} committed`
    })

  step('the network resumes after all processes are killed together', async () => {
    await Promise.all([...processes.values()].map((each) => each.kill()))
    await Promise.all([...processes.values()].map((each) => each.start()))
    const load = new Load([contractOf('Org1'), contractOf('Org2')], 'restarted ')
    await load.more(50)
    acknowledged.push(...(await load.end()).acknowledged)
  })

  step('a node runs from a copy of its own folder and the public folder', async () => {
    const [, name] = peers
    await at(name!).stop()
    const elsewhere = join(layout.folder, 'elsewhere')
    for (const part of ['public', join('nodes', name!)])
      await cp(join(layout.folder, 'data', part), join(elsewhere, 'data', part), { recursive: true })
    await mkdir(elsewhere, { recursive: true })
    for (const file of ['network.json', 'chaincode.mjs']) await cp(join(layout.folder, file), join(elsewhere, file))
    const keys = await keysIn(elsewhere)
    assert.ok(keys.length === 2, `${keys.length} keys are in the copied folder: ${keys}`)
    at(name!).config = join(elsewhere, 'network.json')
    await at(name!).start()
    const load = new Load([contractOf('Org2')], 'elsewhere ')
    await load.more(50)
    acknowledged.push(...(await load.end()).acknowledged)
  })

  if (isThorough)
    step('a client of another network with the same config is rejected', async () => {
      const foreign = join(layout.folder, 'foreign')
      await mkdir(foreign)
      for (const file of ['network.json', 'chaincode.mjs']) await cp(join(layout.folder, file), join(foreign, file))
      await prepareNetwork(await loadConfigFile(join(foreign, 'network.json')))
      const outsider = await startNetwork(await loadConfigFile(join(foreign, 'network.json')), { only: [] })
      try {
        const outcome = await outsider
          .gateway('Org1')
          .channel('main')
          .contract('store')
          .submit('put', 'outsider', 'value')
          .then(
            () => undefined,
            (error: Error & { code: string }) => error,
          )
        assert.ok(outcome?.code === 'ENDORSE_UNAVAILABLE', `it received ${outcome?.code}`)
        assert.match(outcome.message, /certificate/)
        return outcome.code
      } finally {
        await outsider.stop()
      }
    })

  step('both peers have the same ledger, with every acknowledged transaction exactly once', async () => {
    const height = await at(orderers[0]!).orderedHeight('main')
    await Promise.all(peers.map((name) => at(name).reach('main', height)))
    const [one, two] = await Promise.all(peers.map((name) => at(name).state('main')))
    assert.ok(one!.height === two!.height && one!.commitHash === two!.commitHash, 'the commit hashes differ')
    assert.ok(one!.contentHash === two!.contentHash, 'the contents differ')
    const valid = one!.transactions.filter(([, code]) => code === 0).map(([id]) => id)
    assert.ok(new Set(valid).size === valid.length, 'a transaction is valid twice')
    for (const organization of ['Org1', 'Org2']) {
      const contract = contractOf(organization)
      const missing: string[] = []
      const keys = acknowledged.values()
      const reader = async (): Promise<void> => {
        for (const key of keys) {
          const value = await contract.evaluate('get', key, { endorsingOrganizations: [`${organization}MSP`] })
          if (Buffer.from(value).toString() !== 'value') missing.push(key)
        }
      }
      await Promise.all(Array.from({ length: 32 }, reader))
      assert.ok(
        missing.length === 0,
        `${missing.length} acknowledged transactions are missing at ${organization}: ${missing.slice(0, 5)}`,
      )
    }
    return `${acknowledged.length} acknowledged, height ${one!.height}`
  })

  step('all processes stop gracefully, and every ledger verifies from block 0', async () => {
    await client?.stop()
    await Promise.all([...processes.values()].map((each) => each.stop()))
    const ledgers = [
      join(layout.folder, 'data', 'nodes', peers[0]!),
      join(layout.folder, 'elsewhere', 'data', 'nodes', peers[1]!),
    ]
    for (const path of ledgers) {
      const report = await verifyFolder(join(path, 'ledgers', 'main'))
      assert.ok(report.verified, `${path}: ${JSON.stringify(report.firstDifference)}`)
    }
  })
}

function letterOfCredit({ ordering, ordererCount }: (typeof NETWORKS)[number]): void {
  const seed = suiteSeed()
  it('the letter of credit completes while each of five processes is killed, and its ledgers verify and are equal', async ({
    annotate,
    skip,
  }) => {
    skip(!isFull, 'it takes minutes, so it needs --full')
    const random = seededRandom(seed)
    const letters = await LettersOnProcesses.start(ordering, ordererCount, () => random.float())
    try {
      await annotate(await letters.run(ROUNDS.length))
      await annotate(await letters.verify())
    } finally {
      await letters.end(keepsFolders)
    }
  })
}

/** Returns the paths of the files under a folder that contain private keys. */
async function keysIn(path: string): Promise<string[]> {
  const files = await readdir(path, { recursive: true, withFileTypes: true })
  const found: string[] = []
  for (const file of files) {
    if (!file.isFile()) continue
    const filePath = join(file.parentPath, file.name)
    if ((await readFile(filePath)).includes('PRIVATE KEY')) found.push(filePath)
  }
  return found
}

async function prepared({ folder: root, config: path, orderers: some, peers: others }: Layout): Promise<string> {
  await prepareNetwork(await loadConfigFile(path))
  // A second run must keep what exists.
  const before = await readFile(join(root, 'data', 'public', 'members.json'), 'utf8')
  await prepareNetwork(await loadConfigFile(path))
  assert.ok(
    (await readFile(join(root, 'data', 'public', 'members.json'), 'utf8')) === before,
    'a second preparation changed the first',
  )
  assert.ok((await keysIn(join(root, 'data', 'public'))).length === 0, 'the public folder contains a key')
  const keys = new Set<string>()
  for (const name of [...some, ...others]) {
    const own = await keysIn(join(root, 'data', 'nodes', name))
    // A peer has a second key, for its listener for clients.
    assert.ok(own.length === (name.startsWith('peer') ? 2 : 1), `${name} holds ${own.length} keys`)
    keys.add(await readFile(own[0]!, 'utf8'))
  }
  assert.ok(keys.size === some.length + others.length, 'two nodes share a key')
  await writeFile(join(root, 'prepared'), '')
  return `${keys.size} nodes`
}
