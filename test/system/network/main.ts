/**
 * `npm run test:processes -- [--ordering PLUGIN] [--orderers N] [--seed SEED] [--full]`: runs a network with one
 * process per node on loopback, by default three Raft orderers and two peers. Each node is killed and restarted under
 * load, and some are suspended for a while. Nothing acknowledged may be lost, and both peers must end with the same
 * ledger. The letter of credit then runs on five processes, each of which is killed along the way. It prints one line
 * per check. The exit status is 1 if a check fails.
 */

import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { loadConfigFile, type Network, prepareNetwork, seededRandom, startNetwork, verifyFolder } from '@heddle/core'
import { Child } from '../../../packages/testkit/src/child.ts'
import { Checks } from '../support/checks.ts'
import { type Layout, layOut } from './layout.ts'
import { LettersOnProcesses } from './letter-of-credit.ts'
import { Load } from './load.ts'
import { NodeProcess } from './node-process.ts'

const { values } = parseArgs({
  options: {
    ordering: { type: 'string', default: '@heddle/consensus-raft' },
    orderers: { type: 'string', default: '3' },
    /** Determines when processes are killed during the letter of credit. */
    seed: { type: 'string', default: String(Date.now()) },
    /** Kills each process three times. */
    full: { type: 'boolean', default: false },
    /** Leaves out the checks whose names match this regular expression. */
    skip: { type: 'string' },
    keep: { type: 'boolean', default: false },
  },
})
const layout = await layOut(values.ordering, Number(values.orderers))
const { folder, config, orderers, peers } = layout
const checks = new Checks(values.skip === undefined ? undefined : new RegExp(`^(?!.*(?:${values.skip}))`))

const ensure = (holds: boolean, what: string): void => {
  if (!holds) throw new Error(what)
}

const processes = new Map([...orderers, ...peers].map((name) => [name, new NodeProcess(config, [name])]))
const at = (name: string): NodeProcess => processes.get(name)!
const acknowledged: string[] = []
let client: Network | undefined
const contractOf = (organization: string) => client!.gateway(organization).channel('main').contract('store')

await checks.check("preparation writes each node's key to its own folder, and none to the public folder", () => prepared(layout))
await checks.check('every node starts in its own process', async () => {
  await Promise.all([...processes.values()].map((each) => each.start()))
  return `${processes.size} processes`
})
await checks.check('a client process deploys chaincode and submits', async () => {
  client = await startNetwork(await loadConfigFile(config), { only: [] })
  await client.deploy()
  await contractOf('Org1').submit('put', 'first', 'value')
  acknowledged.push('first')
  return undefined
})

const rounds = values.full ? [1, 2, 3] : [1]
for (const [name, round] of rounds.flatMap((each) => [...peers, ...orderers].map((node) => [node, each] as const)))
  await checks.check(`${name} is killed under load and restarts`, async () => {
    const load = new Load([contractOf('Org1'), contractOf('Org2')], `${name} ${round} `)
    await load.more(100)
    await at(name).kill()
    // The network tolerates the loss of one peer, or of one of several orderers.
    if (peers.includes(name) || orderers.length > 2) await load.more(50)
    await at(name).start()
    await load.more(100)
    const outcome = await load.end()
    acknowledged.push(...outcome.acknowledged)
    const codes = [...outcome.failed].map(([code, count]) => `${count} ${code}`)
    ensure(![...outcome.failed.keys()].some((code) => code.startsWith('untyped')), `errors without a code: ${codes}`)
    return `${outcome.acknowledged.length} committed${codes.length === 0 ? '' : `, ${codes.join(', ')}`}`
  })

for (const name of orderers.length > 2 ? [peers[0]!, ...orderers] : [peers[0]!])
  await checks.check(`no transaction fails while ${name} is suspended under load`, async () => {
    const load = new Load([contractOf('Org1'), contractOf('Org2')], `${name} silent `)
    await load.more(50)
    at(name).freeze()
    await load.more(100)
    at(name).thaw()
    await load.more(50)
    const { acknowledged: committed, failed, longest } = await load.end()
    acknowledged.push(...committed)
    ensure(failed.size === 0, `failed: ${JSON.stringify([...failed])}`)
    return `${committed.length} committed, the slowest in ${longest} ms`
  })

await checks.check('killing a client process does not affect other clients', async () => {
  const child = Child.node('the client', new URL('./client.ts', import.meta.url), [config, 'Org2', 'client '], {
    stderr: 'inherit',
  })
  let committed = 0
  child.onLine((line) => {
    committed = Number(line)
    if (committed === 50) child.signal('SIGKILL')
  })
  await child.exited
  ensure(committed >= 50, `only ${committed} transactions were committed`)
  for (let i = 0; i < committed; i++) acknowledged.push(`client ${i}`)
  await contractOf('Org1').submit('put', 'after the client', 'value')
  acknowledged.push('after the client')
  return `${committed} committed`
})

await checks.check('the network resumes after all processes are killed together', async () => {
  await Promise.all([...processes.values()].map((each) => each.kill()))
  await Promise.all([...processes.values()].map((each) => each.start()))
  const load = new Load([contractOf('Org1'), contractOf('Org2')], 'restarted ')
  await load.more(50)
  acknowledged.push(...(await load.end()).acknowledged)
  return undefined
})

await checks.check('a node runs from a copy of its own folder and the public folder', async () => {
  const [, name] = peers
  await at(name!).stop()
  const elsewhere = join(folder, 'elsewhere')
  for (const part of ['public', join('nodes', name!)])
    await cp(join(folder, 'data', part), join(elsewhere, 'data', part), { recursive: true })
  await mkdir(elsewhere, { recursive: true })
  for (const file of ['network.json', 'chaincode.mjs']) await cp(join(folder, file), join(elsewhere, file))
  const keys = await keysIn(elsewhere)
  ensure(keys.length === 1, `${keys.length} keys are in the copied folder: ${keys}`)
  at(name!).config = join(elsewhere, 'network.json')
  await at(name!).start()
  const load = new Load([contractOf('Org2')], 'elsewhere ')
  await load.more(50)
  acknowledged.push(...(await load.end()).acknowledged)
  return undefined
})

await checks.check('a client of another network with the same config is rejected', async () => {
  const foreign = join(folder, 'foreign')
  await mkdir(foreign)
  for (const file of ['network.json', 'chaincode.mjs']) await cp(join(folder, file), join(foreign, file))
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
        (error: { code: string; data: { details: { code: string }[] } }) => error,
      )
    const codes = new Set(outcome?.data.details.map(({ code }) => code))
    ensure(outcome?.code === 'ENDORSE_UNAVAILABLE', `it received ${outcome?.code}`)
    ensure(
      [...codes].every((code) => code === 'TRANSPORT_PEER_REFUSED' || code === 'TRANSPORT_REFUSED'),
      `it received ${[...codes]}`,
    )
    return [...codes].join()
  } finally {
    await outsider.stop()
  }
})

await checks.check('both peers have the same ledger, with every acknowledged transaction exactly once', async () => {
  const height = await at(orderers[0]!).orderedHeight('main')
  await Promise.all(peers.map((name) => at(name).reach('main', height)))
  const [one, two] = await Promise.all(peers.map((name) => at(name).state('main')))
  ensure(one!.height === two!.height && one!.commitHash === two!.commitHash, 'the commit hashes differ')
  ensure(one!.contentHash === two!.contentHash, 'the contents differ')
  const valid = one!.transactions.filter(([, code]) => code === 0).map(([id]) => id)
  ensure(new Set(valid).size === valid.length, 'a transaction is valid twice')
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
    ensure(
      missing.length === 0,
      `${missing.length} acknowledged transactions are missing at ${organization}: ${missing.slice(0, 5)}`,
    )
  }
  return `${acknowledged.length} acknowledged, height ${one!.height}`
})

await checks.check('all processes stop gracefully, and every ledger verifies from block 0', async () => {
  await client?.stop()
  await Promise.all([...processes.values()].map((each) => each.stop()))
  const ledgers = [join(folder, 'data', 'nodes', peers[0]!), join(folder, 'elsewhere', 'data', 'nodes', peers[1]!)]
  for (const path of ledgers) {
    const report = await verifyFolder(join(path, 'ledgers', 'main'))
    ensure(report.verified, `${path}: ${JSON.stringify(report.firstDifference)}`)
  }
  return undefined
})

for (const each of processes.values()) await each.kill()

await checks.check(
  'the letter of credit completes while each of five processes is killed, and its ledgers verify and are equal',
  async () => {
    const random = seededRandom(values.seed)
    const letters = await LettersOnProcesses.start(values.ordering, orderers.length, () => random.float())
    try {
      const summary = await letters.run(rounds.length)
      return `seed ${values.seed}; ${summary}; ${await letters.verify()}`
    } catch (error) {
      throw new Error(`seed ${values.seed}: ${(error as Error).message}`, { cause: error })
    } finally {
      await letters.end(values.keep)
    }
  },
)

if (!values.keep) await rm(folder, { recursive: true, force: true })
checks.end()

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
  ensure(
    (await readFile(join(root, 'data', 'public', 'members.json'), 'utf8')) === before,
    'a second preparation changed the first',
  )
  ensure((await keysIn(join(root, 'data', 'public'))).length === 0, 'the public folder contains a key')
  const keys = new Set<string>()
  for (const name of [...some, ...others]) {
    const own = await keysIn(join(root, 'data', 'nodes', name))
    ensure(own.length === 1, `${name} holds ${own.length} keys`)
    keys.add(await readFile(own[0]!, 'utf8'))
  }
  ensure(keys.size === some.length + others.length, 'two nodes share a key')
  await writeFile(join(root, 'prepared'), '')
  return `${keys.size} nodes`
}
