// Brings the network back to health by doing only what its status says, and checks that the status is true.
import { rm } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { type ChannelFinding, type ChannelStatus, HeddleError } from '@heddle/core'
import { recoverChannel } from '@heddle/core/host'
import type { Rng } from '@heddle/testkit/simulator'
import { HALT_TIMEOUT_MS, Halt } from '../support/halt.ts'
import type { Load } from './load.ts'
import { readmit, upgrade } from './operations.ts'
import { CHAINCODE, CHANNEL, type World } from './world.ts'

const POLL_INTERVAL_MS = 200
/** How long the operator lets a problem stand that may pass by itself, such as an election. */
const GRACE_MS = 4_000
/** A status without findings must be followed by a commit within this many attempts. */
const COMMIT_ATTEMPTS = 10

interface Remedy {
  readonly name: string
  /** Whether the problem may pass by itself. */
  readonly mayPass?: true
  run(): Promise<unknown>
}

/**
 * @throws Halt if the remedies do not lead to a status without findings, or if no transaction commits or nodes differ in spite of one
 */
export async function settle(world: World, load: Load, rng: Rng): Promise<void> {
  const since = new Map<string, number>()
  let failedCommits = 0
  let hasChosenChain = false
  let last = 'no status'
  for (const end = performance.now() + HALT_TIMEOUT_MS; performance.now() < end; await pause(POLL_INTERVAL_MS)) {
    const status = await statusOf(world)
    if (status === undefined) continue
    const text = JSON.stringify(status.findings)
    if (text !== last) world.log(`status: ${text}`)
    last = text
    if (status.findings.length > 0) failedCommits = 0
    else if (world.isIdle) {
      await world.retire(({ mspId }) => !world.channel.config.membership.mspIds.includes(mspId))
      const failure = await load.commitOne().then(
        () => disagreement(world),
        (error: Error) => `no transaction commits: ${error.message}`,
      )
      if (failure === undefined && (await isLevel(world))) {
        world.settled()
        return world.count('settled')
      }
      // The chain that the organizations have chosen may lack the chaincode, which is not a matter of the channel's status.
      if (hasChosenChain && failure?.includes(`chaincode ${CHAINCODE} not found`)) await upgrade(world)
      if (failure !== undefined && ++failedCommits >= COMMIT_ATTEMPTS) throw new Halt('status', `status is ok, but ${failure}`)
    }
    const remedies = status.findings.flatMap((finding) => remediesFor(finding, world, rng))
    for (const name of since.keys()) if (!remedies.some((each) => each.name === name)) since.delete(name)
    for (const { name } of remedies) since.set(name, since.get(name) ?? performance.now())
    const due = remedies.find(({ name, mayPass }) => !mayPass || performance.now() - since.get(name)! > GRACE_MS)
    if (due === undefined) continue
    world.log(`remedy: ${due.name}`)
    world.count(`remedy: ${due.name}`)
    hasChosenChain ||= due.name === 'choose a chain'
    since.clear()
    const remedy = due.run().then(
      () => {},
      (error: unknown) =>
        error instanceof HeddleError ? world.log(`the remedy failed: ${error.message}`) : Promise.reject(error),
    )
    await Promise.race([world.track(remedy), pause(GRACE_MS)])
  }
  throw new Halt('remedy', `the remedies do not lead to a working channel: ${last}`)
}

/** Asks the first peer, which the operator starts if it is down. */
async function statusOf(world: World): Promise<ChannelStatus | undefined> {
  const [peer] = world.peers
  if (world.isBusy(peer!.name)) return undefined
  if (!peer!.running) await world.startNode(peer!)
  return peer!.host.status(CHANNEL).catch((error: unknown) => (error instanceof HeddleError ? undefined : Promise.reject(error)))
}

/** Carries out the steps of a remedy. Of its notes, the operator acts on those that name a task, and otherwise waits. */
function remediesFor({ nodes, steps, remedy }: ChannelFinding, world: World, rng: Rng): Remedy[] {
  const { network, channel } = world
  const commands = steps.flatMap((step) => ('run' in step ? [step.run] : []))
  const valuesOf = (option: string) =>
    commands.flatMap((words) => (words.includes(option) ? words[words.indexOf(option) + 1]! : []))
  const has = (word: string): boolean => commands.some((words) => words.includes(word))
  const stopping = steps.flatMap((step) => ('stop' in step ? step.stop : [])).map((name) => world.node(name))
  const starting = steps.flatMap((step) => ('start' in step ? step.start : [])).flatMap((name) => world.node(name) ?? [])
  const orderers = valuesOf('--node')
  if (has('--set-aside')) return [{ name: 'set aside', run: () => setAside(world, orderers, Number(valuesOf('--set-aside')[0])) }]
  if (has('recover')) {
    const [peerHeight] = valuesOf('--peer-height').map(Number)
    const lost = has('--cancel') ? undefined : valuesOf('--lost')
    const request = async (): Promise<void> => {
      await recoverChannel(network.config, CHANNEL, { orderers, lost, peerHeight, confirm: async () => {} })
      if (lost !== undefined) world.warned(orderers)
    }
    return [{ name: lost ? 'recover' : 'cancel', mayPass: true, run: () => world.offline(rng.shuffle(stopping), request) }]
  }
  if (has('--abort')) {
    const finish = (error: unknown) =>
      error instanceof HeddleError ? channel.migrate({ timeout: GRACE_MS }) : Promise.reject(error)
    return world.isIdle ? [{ name: 'abort', run: () => channel.migrate({ abort: true, timeout: GRACE_MS }).catch(finish) }] : []
  }
  if (has('--remove')) return [{ name: 'readmit', run: () => readmit(world, network.orderer(valuesOf('--remove')[0]!)) }]
  if (stopping.length > 0) return [{ name: 'restart', run: () => world.offline(stopping, async () => {}) }]
  if (remedy.includes('its log names the first block')) {
    const [, from] = /--set-aside (\d+)/.exec(network.orderer(nodes[0]!).status().channels[0]?.halted?.message ?? '') ?? []
    return from === undefined ? [] : [{ name: 'set aside', run: () => setAside(world, nodes.slice(0, 1), Number(from)) }]
  }
  if (remedy.startsWith('agree with')) return [{ name: 'choose a chain', run: () => chooseChain(world) }]
  return starting
    .filter(({ name, running }) => !running && !world.isBusy(name))
    .map((node) => ({ name: 'start', run: () => world.startNode(node) }))
}

function setAside(world: World, orderers: readonly string[], from: number): Promise<unknown> {
  const { network, record } = world
  return world.offline(
    orderers.map((name) => world.node(name)),
    async () => {
      await recoverChannel(network.config, CHANNEL, { orderers, lost: [], setAside: from, confirm: async () => {} })
      for (const name of orderers) record.replace(name, record.copyOf(name).slice(0, from))
      world.warned(orderers)
    },
  )
}

/** The organizations choose the chain of the first orderer, and the peers that have another fetch it again. */
function chooseChain(world: World): Promise<unknown> {
  const { record, network } = world
  const chosen = record.copyOf(network.orderers[0]!.name)
  const others = world.peers.filter(({ name }) => chosen.some((hash, number) => (record.hashAt(name, number) ?? hash) !== hash))
  return world.offline(others, async () => {
    for (const peer of others) {
      await rm(peer.ledgerPath(CHANNEL)!, { recursive: true })
      record.replace(peer.name, [])
    }
  })
}

/** Compares what the nodes have stored, at the last block of each. */
function disagreement({ record, nodes }: World): string | undefined {
  for (const { name } of nodes) {
    const last = record.height(name) - 1
    const other = nodes.find(
      (each) => (record.hashAt(each.name, last) ?? record.hashAt(name, last)) !== record.hashAt(name, last),
    )
    if (last >= 0 && other !== undefined) return `${name} and ${other.name} have different blocks ${last}`
  }
  return undefined
}

/** Returns whether all nodes reach the height that the first peer has now, within a moment. */
async function isLevel({ record, nodes, peers }: World): Promise<boolean> {
  const height = record.height(peers[0]!.name)
  for (let waited = 0; waited < GRACE_MS; waited += 50) {
    if (nodes.every(({ name }) => record.height(name) >= height)) return true
    await pause(50)
  }
  return false
}
