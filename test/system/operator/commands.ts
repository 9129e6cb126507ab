// Runs the commands that status prints. The real parser reads them, so a command or an option that `heddle` lacks is a violation. Their
// actions call the library directly, because those of `heddle` need a network.yaml and Fabric's gRPC services.
import { addConsenter, removeConsenter } from '@heddle/consensus-raft'
import { HeddleError, prepareNetwork } from '@heddle/sdk'
import { recoverChannel } from '@heddle/sdk/admin'
import { commandLine } from '../../../packages/cli/src/program.ts'
import { Halt } from '../support/halt.ts'
import type { Consortium } from './consortium.ts'
import { CHANNEL, type Node, ORDERERS } from './layout.ts'
import type { World } from './world.ts'

const MIGRATION_TIMEOUT_MS = 4_000

/** The options as the parser gives them. */
interface Options {
  readonly channel?: string
  readonly node?: string[]
  readonly lost?: string[]
  readonly setAside?: number
  readonly peerHeight?: number
  readonly cancel?: true
  readonly abort?: true
  readonly add?: string[]
  readonly remove?: string[]
  readonly addresses?: string[]
}

interface Action {
  readonly options: readonly (keyof Options)[]
  /** @param at the node on whose machine the command runs */
  run(world: World, options: Options, at: Node): Promise<unknown>
}

const ACTIONS: Readonly<Record<string, Action>> = {
  'channel recover': {
    options: ['channel', 'node', 'lost', 'setAside', 'peerHeight', 'cancel'],
    async run(world, { channel, node, lost = [], setAside, peerHeight, cancel }, { config }) {
      const options = { orderers: node, cancel, lost: cancel ? undefined : lost, setAside, peerHeight }
      const { orderers } = await recoverChannel(config, channel!, options).catch((error: Error) => {
        throw new Halt('advice', `the advised recovery is refused: ${error.message}`)
      })
      if (setAside === undefined) return
      for (const { name } of orderers) world.record.replace(name, world.record.copyOf(name).slice(0, setAside))
    },
  },
  'channel migrate': {
    options: ['channel', 'abort'],
    run: (world, { channel, abort = false }) => world.network.channel(channel!).migrate({ abort, timeout: MIGRATION_TIMEOUT_MS }),
  },
  'channel update': {
    options: ['channel', 'add', 'remove', 'addresses'],
    async run(world, { add = [], remove = [], addresses = [] }) {
      for (const orderer of world.named(remove)) await changeConsenter(world, 'remove', orderer)
      for (const orderer of world.named(add)) await changeConsenter(world, 'add', orderer)
      for (const mspId of addresses) await (world.layout as Consortium).publish(mspId.replace(/MSP$/, ''))
    },
  },
  'node prepare': { options: [], run: (_world, _options, { config }) => prepareNetwork(config) },
}

/**
 * Runs `heddle` with some arguments, and returns whether it has succeeded. A command may fail because the channel is down.
 *
 * @throws Halt if the command is unknown or incomplete
 */
export async function runCommand(world: World, words: readonly string[], at = world.orderers[0]!): Promise<boolean> {
  const unusable = (why: string) => new Halt('advice', `cannot run \`heddle ${words.join(' ')}\`: ${why}`)
  const action = ACTIONS[words.slice(0, 2).join(' ')]
  if (action === undefined) throw unusable('the operator does not know the command')
  const program = commandLine({ print() {}, json() {}, log() {} })
  const command = words.slice(0, 2).reduce((parent, word) => parent.commands.find((each) => each.name() === word)!, program)
  try {
    command.action(() => {})
    program.parse(words, { from: 'user' })
  } catch (error) {
    throw unusable((error as Error).message)
  }
  const options = command.opts<Options>()
  const given = Object.keys(options).filter((name) => command.getOptionValueSource(name) === 'cli')
  const unknown = given.find((name) => !action.options.some((each) => each === name))
  if (unknown !== undefined) throw unusable(`the operator does not know the option ${unknown}`)
  if (action.options.includes('channel') && options.channel !== CHANNEL) throw unusable('it does not name the channel')
  try {
    await action.run(world, options, at)
    return true
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
    world.log(`\`heddle ${words.join(' ')}\` has failed: ${error.message}`)
    return false
  }
}

/** Adds or removes a Raft consenter. */
export async function changeConsenter(world: World, change: 'add' | 'remove', { name, config }: Node): Promise<void> {
  await world.layout.administer(ORDERERS, (network) => {
    const { mspId, identity } = network.organization(ORDERERS).identity(name)
    const address = config.nodes.find((each) => each.name === name)?.address
    const node = { name, mspId, identity, ...(address && { address }) }
    return network
      .channel(CHANNEL)
      .update((current) => (change === 'add' ? addConsenter(current, node) : removeConsenter(current, name, identity)))
  })
}

/** Returns what an operator finds by looking at every peer. A peer without a ledger would start with the genesis block. */
export function peerHeightFor({ peers, record }: World): number {
  return Math.max(1, ...peers.map(({ name }) => record.height(name)))
}
