import { readFile, realpath, stat, writeFile } from 'node:fs/promises'
import { loadConfigFile, type NetworkConfig, prepareNetwork } from '@heddle/sdk'
import type { Inspected } from '@heddle/sdk/cli'
import { exactYaml } from '@heddle/sdk/cli'
import { DataFolder, writeFileAtomic } from '@heddle/sdk/host'
import { configDocument } from '@heddle/sdk/inspect'
import { parseDocument } from 'yaml'
import { isDevConfig } from '../dev/client-config.ts'
import { CommandError } from '../errors.ts'
import { blockAt, currentConfig } from '../network/chain.ts'
import { withCommandErrors } from '../network/client.ts'
import { joinRunning, printJoined } from '../network/join-running.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type ChainOptions, openChain } from '../network/open-chain.ts'
import { type Output, table } from '../output.ts'
import { readTextInput } from '../read-input.ts'
import { writeOutput } from '../write-output.ts'

export type JsonChainOptions = ChainOptions & { readonly json?: true }

export interface FetchOptions extends JsonChainOptions {
  readonly output: string
  readonly force?: true
}

export interface CreateChannelOptions {
  readonly config: string
  readonly organizations?: string
  readonly json?: true
}

/** Lists the channels of a running node. */
export function list(options: JsonChainOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using chain = await openChain({ as: 'admin', ...options })
    const channels = await Promise.all(
      (await chain.channels()).map(async (name) => {
        const { height, hash } = await chain.info(name)
        return { name, height, hash }
      }),
    )
    if (options.json === true) return output.json({ [chain.peer === undefined ? 'orderer' : 'peer']: chain.node, channels })
    output.print(table(channels.map(({ name, height, hash }) => [name, `height ${height}`, hash.slice(0, 16)])))
  })
}

/** Writes one block as it is: `genesis`, `config` for the latest config block, or a number. */
export function fetch(which: string, options: FetchOptions, output: Output): Promise<void> {
  if (!/^(genesis|config|\d{1,15})$/.test(which))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${which}: expected genesis, config or a block number`)
  return withCommandErrors(async () => {
    using chain = await openChain(options)
    const number = which === 'config' ? (await currentConfig(chain)).block : which === 'genesis' ? 0 : Number(which)
    const { height } = await chain.info()
    if (number >= height) throw new CommandError('COMMAND_REFUSED', `block ${number} does not exist yet`, { number, height })
    const block = await blockAt(chain, number)
    const { output: file } = options
    await writeOutput(file, block.encode(), options.force)
    const hash = Buffer.from(block.hash()).toString('hex')
    if (options.json === true) output.json({ event: 'fetched', channel: chain.channel, number, hash, file })
    else output.print(`${file} has block ${number} of channel ${chain.channel}, hash ${hash}\n`)
  })
}

/** Prints the current channel configuration. */
export function inspect(options: JsonChainOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using chain = await openChain(options)
    const { config, block } = await currentConfig(chain)
    const inspected: Inspected = {
      channel: chain.channel,
      block,
      sequence: Number(config.sequence),
      config: configDocument(config),
    }
    if (options.json === true) output.json(inspected)
    else output.print(exactYaml(inspected))
  })
}

/** Adds a channel to the configuration file, creates its genesis block, and joins the running nodes that are reachable. */
export async function create(name: string, options: CreateChannelOptions, output: Output): Promise<void> {
  const { config: file, organizations } = options
  const before = await loadConfigFile(file)
  if (before.consortium) {
    const message = `${file} lists one organization; use \`heddle channel found\` with the bundles of the members, then \`heddle channel join\``
    throw new CommandError('COMMAND_BAD_ARGUMENT', message, { channel: name })
  }
  if (before.channels.some((each) => each.name === name))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${file} already has a channel ${name}`, { channel: name })
  if (isDevConfig(file)) {
    const flags = [...before.channels, { name }].map((each) => `--channel ${each.name}`).join(' ')
    throw new CommandError('COMMAND_NOT_FOR_DEV', `\`heddle dev\` creates its own channels; start it again with ${flags}`, {
      channel: name,
    })
  }
  const bytes = await readFile(file)
  const document = parseDocument(readTextInput(file))
  const known = document.has('channels')
  // A file without `channels` has a default channel, which must be kept.
  if (!known) for (const each of before.channels) document.setIn(['channels', each.name], {})
  const members = organizations?.split(',').map((each) => each.trim())
  document.setIn(['channels', name], document.createNode(members === undefined ? {} : { organizations: members }))
  // Follows a symbolic link, so that the link itself is not replaced.
  const target = await realpath(file)
  const { mode } = await stat(target)
  await replaceFile(target, Buffer.from(document.toString({ lineWidth: 0 })), mode)
  let config: NetworkConfig
  let genesis: string | undefined
  try {
    config = await loadNetwork(file)
    // Separate processes read the genesis block from the folder. A single-process network creates it at startup.
    if (config.nodes.length > 0) {
      await prepareNetwork(config)
      genesis = new DataFolder(config.folder!).publicGenesis(name)
    }
  } catch (error) {
    // Restores the file, because an unprepared channel would prevent the nodes from starting.
    await replaceFile(target, bytes, mode)
    throw error
  }
  const joined =
    genesis === undefined ? [] : await joinRunning(config, { config: file, channel: name }, name, await readFile(genesis))
  if (options.json === true) return output.json({ event: 'created', channel: name, file, genesis: genesis ?? null, joined })
  output.print(`added channel ${name} to ${file}\n`)
  if (genesis !== undefined) output.print(`genesis block ${genesis}: copy data/public to the machines of the nodes\n`)
  printJoined(joined, output)
  if (genesis === undefined) return output.print('the network creates it at the next start\n')
  const memberNames = config.channels.find((each) => each.name === name)?.organizations
  const nodes = [
    ...config.orderers.flatMap((each) => each.nodes),
    ...config.organizations.filter((each) => memberNames?.includes(each.name)).flatMap(({ peers }) => peers),
  ]
  const left = nodes.filter((node) => !joined.some((each) => each.node === node && each.refused === undefined))
  if (left.length > 0) output.print(`these nodes join at their next start: ${left.join(', ')}\n`)
}

/** These errors mean that a file cannot be replaced but may still be writable, as when it is bind-mounted into a container. */
const CANNOT_REPLACE_CODES: ReadonlySet<string | undefined> = new Set(['EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS'])

async function replaceFile(path: string, content: Uint8Array, mode: number): Promise<void> {
  try {
    await writeFileAtomic(path, content, mode)
  } catch (error) {
    const { code } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException
    if (!CANNOT_REPLACE_CODES.has(code)) throw error
    await writeFile(path, content)
  }
}
