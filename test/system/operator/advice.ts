// Follows the steps of a finding literally. The operator repairs a link or a clock only if a note says so, although it has broken them itself.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { ChannelFinding, RemedyStep } from '@heddle/sdk/types'
import { eventually, Halt } from '../support/halt.ts'
import { peerHeightFor, runCommand } from './commands.ts'
import { CHANNEL, isRunning, type Node } from './layout.ts'
import { namesOf, type World } from './world.ts'

interface Reading {
  readonly world: World
  /** The nodes of the finding. */
  readonly nodes: readonly Node[]
  /** The nodes in the first group of the note's pattern. */
  readonly named: readonly Node[]
  readonly match: RegExpExecArray
}

/** `done`: the operator has changed something. `stop`: a condition does not hold, so the remaining steps do not apply. `else`: take the alternative. */
type Outcome = 'done' | 'stop' | 'else' | undefined

const done = (hasChanged: boolean): Outcome => (hasChanged ? 'done' : undefined)
const heal = ({ links }: World, some: readonly Node[], others: readonly Node[]) =>
  done(links.heal(namesOf(some), namesOf(others)))
const setClocks = ({ skews }: World, nodes: readonly Node[]) => done(nodes.filter(({ name }) => skews.delete(name)).length > 0)

/** What a person does about each note. Any other note is a reason to wait. */
const NOTES: readonly (readonly [RegExp, (reading: Reading) => Outcome | Promise<Outcome>])[] = [
  [/the connection from (\S+) is broken/, ({ world, nodes, named }) => heal(world, nodes, named)],
  [/^restore its connection to the orderers/, ({ world, nodes }) => heal(world, nodes, world.orderers)],
  [/^restore its connection to (.*)/, ({ world, nodes, named }) => heal(world, nodes, named)],
  [/^make sure that (.*) can be reached from the orderers/, ({ world, named }) => heal(world, named, world.orderers)],
  [/other peers or restore the connections to them/, ({ world, nodes }) => heal(world, nodes, world.peers)],
  [/^check its log for refused connections/, ({ world, nodes }) => heal(world, nodes, world.nodes)],
  [/^set the clock of its machine|^check its clock/, ({ world, nodes }) => setClocks(world, nodes)],
  [
    /^if the clock of (\S+) is right/,
    ({ world, named }) => (named.some(({ name }) => world.skews.has(name)) ? 'stop' : undefined),
  ],
  [/^end it unless a migration is running/, ({ world }) => (world.isIdle ? undefined : 'stop')],
  [/^have the loss confirmed by/, ({ world }) => (world.hasLostData ? 'else' : undefined)],
  [/^only if orderers have lost data/, ({ world }) => (world.hasLostData ? undefined : 'stop')],
  [/^only if /, () => 'stop'],
  [/^make sure that no peer that is not listed here has more than (\d+) blocks/, checkUnlistedPeers],
  [/^wait until (\S+) is ready/, ({ named }) => waitUntilReady(named[0]!)],
  [/^find out the greatest height .* recovery of (.*) needs(?: to set the blocks from (\d+) on aside)?/, recoverWithHeight],
  [
    /^go on only if the organizations agree to continue the chain of (.*?);/,
    ({ named, match }) => (named.some(({ role }) => role === 'peer') || match[1]!.includes('a peer of') ? undefined : 'stop'),
  ],
  [/joined by a snapshot of an abandoned chain must join again/, retireIfAbandoned],
  [/^agree with the other organizations on the chain/, ({ world }) => chooseChain(world)],
]

/**
 * Checks advice that the operator may never get to follow.
 *
 * @throws Halt if it would begin a recovery although no orderer has lost data, or give up blocks although there is only one chain
 */
export function checkAdvice({ hasLostData, record }: World, { kind, steps, remedy }: ChannelFinding): void {
  const recoveries = steps.flatMap((step) => ('run' in step && step.run[1] === 'recover' ? step.run : []))
  if (recoveries.includes('--set-aside') && !record.mayFork)
    throw new Halt('advice', `status advises to give up blocks of the only chain: ${remedy}`)
  if (recoveries.length > 0 && !recoveries.includes('--cancel') && !hasLostData)
    throw new Halt('advice', `status advises a recovery for ${kind}, although no orderer has lost data: ${remedy}`)
}

/** Takes the recommended steps, and the alternative ones if a command fails or a note leads there. Returns whether the operator has done anything. */
export async function follow(world: World, { nodes, steps, alternative }: ChannelFinding): Promise<boolean> {
  const first = await takeSteps(world, world.named(nodes), steps)
  if (!first.hasFailed || alternative === undefined) return first.hasActed
  return (await takeSteps(world, world.named(nodes), alternative)).hasActed || first.hasActed
}

async function takeSteps(world: World, nodes: readonly Node[], steps: readonly RemedyStep[]) {
  const result = { hasActed: false, hasFailed: false }
  const stopped = world.named(steps.flatMap((step) => ('stop' in step ? step.stop : [])))
  const take = async (step: RemedyStep): Promise<Outcome> => {
    if ('note' in step) return read(world, nodes, step.note)
    if ('stop' in step) for (const node of world.named(step.stop)) await world.stopNode(node)
    else if ('run' in step)
      result.hasFailed = !(await runCommand(world, step.run, world.named([step.at ?? ''])[0])) || result.hasFailed
    else {
      const isFree = ({ name }: Node): boolean => !world.isBusy(name) || namesOf(stopped).includes(name)
      const down = world.named(step.start).filter((node) => !isRunning(node) && isFree(node))
      await world.startNodes(down)
      return done(down.length > 0)
    }
    return 'done'
  }
  await world.reserve(stopped, async () => {
    for (const step of steps) {
      const outcome = await take(step)
      if (outcome === 'stop') return
      result.hasFailed ||= outcome === 'else'
      result.hasActed ||= outcome === 'done'
    }
  })
  return result
}

function read(world: World, nodes: readonly Node[], note: string): Outcome | Promise<Outcome> {
  for (const [pattern, act] of NOTES) {
    const match = pattern.exec(note)
    if (match !== null) return act({ world, nodes, match, named: world.named(match[1]?.split(', ') ?? []) })
  }
  return undefined
}

function checkUnlistedPeers({ world, match }: Reading): Outcome {
  return peerHeightFor(world) > Number(match[1]) ? 'stop' : undefined
}

async function waitUntilReady(node: Node): Promise<Outcome> {
  await eventually('remedy', `${node.name} does not become ready`, async () => {
    const reason = node.orderer?.status().channels[0]?.notReadyReason
    if (reason !== undefined) throw new Error(reason)
  })
  return undefined
}

function recoverWithHeight({ world, named, match }: Reading): Promise<Outcome> {
  return recoverOffline(world, named, match[2])
}

/** Recovers orderers as the guide says. */
async function recoverOffline(world: World, orderers: readonly Node[], setAside?: string): Promise<Outcome> {
  const words = [
    ...['channel', 'recover', '--channel', CHANNEL],
    ...namesOf(orderers).flatMap((name) => ['--node', name]),
    ...(setAside === undefined ? [] : ['--set-aside', setAside]),
  ]
  const needsHeight = setAside === undefined || world.plan.layout === 'configtxgen'
  const run = () => runCommand(world, needsHeight ? [...words, '--peer-height', String(peerHeightFor(world))] : words)
  return done((await world.offline(orderers, run)) === undefined)
}

/** A peer whose snapshot is of a chain that the orderers do not have stays off. Its replacement would be an ordinary new peer. */
async function retireIfAbandoned({ world, nodes }: Reading): Promise<Outcome> {
  const abandoned = nodes.filter(({ name }) => world.record.hasOtherBase(name, world.orderers[0]!.name))
  await world.retire(abandoned)
  return done(abandoned.length > 0)
}

/**
 * The organizations choose the longest chain of a peer among those with the chaincodes, which a chain that began again at the genesis block
 * lacks. The nodes that have another give it up, as the guide says.
 */
async function chooseChain(world: World): Promise<Outcome> {
  const { record } = world
  const isOriginal = (chain: readonly string[]): number => Number(chain[1] === record.firstHash)
  const [chosen] = world.peers
    .map(({ name }) => record.copyOf(name))
    .sort((a, b) => isOriginal(b) - isOriginal(a) || b.length - a.length)
  const partingOf = ({ name }: Node) =>
    chosen!.findIndex((hash, n) => hash !== undefined && (record.hashAt(name, n) ?? hash) !== hash)
  const peers = world.peers.filter((peer) => partingOf(peer) >= 0)
  const orderers = world.orderers.filter((orderer) => partingOf(orderer) >= 0)
  const outcome = await world.offline(peers, async () => {
    for (const { name, folder } of peers) {
      await rm(join(folder, 'ledgers', CHANNEL), { recursive: true })
      record.replace(name, [])
    }
    if (orderers.length > 0) await recoverOffline(world, orderers, String(Math.min(...orderers.map(partingOf))))
  })
  return done(outcome === undefined && peers.length + orderers.length > 0)
}
