import { isUtf8 } from 'node:buffer'
import { randomBytes } from 'node:crypto'
import { readFile, realpath, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { loadConfigFile, type NetworkConfig, prepareNetwork } from '@heddle/core'
import { checkConfigEdit, computeConfigUpdate, configUpdateEnvelope, writeFileAtomic } from '@heddle/core/host'
import { configDocument } from '@heddle/core/inspect'
import { ChannelQueryResponse, ConfigEnvelope, ConfigSignature, ConfigUpdate, Envelope, HeaderType } from '@heddle/core/model'
import { parseDocument, stringify } from 'yaml'
import { mspIdOf, ordererIdentities, signatures } from '../channel/administrators.ts'
import { confirm } from '../channel/confirm.ts'
import { editedConfig, type Inspected, lineDiff } from '../channel/edited-config.ts'
import { joinNewMembers, newMembers } from '../channel/new-members.ts'
import { nextSteps } from '../channel/next-steps.ts'
import { CommandError } from '../errors.ts'
import { broadcast } from '../network/broadcast.ts'
import { blocksOf, chainInfo, currentConfig } from '../network/chain.ts'
import { type ClientOptions, connectTo, type NetworkClient, withCommandErrors } from '../network/client.ts'
import { type JoinOutcome, joinRunning } from '../network/join-running.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type Output, table } from '../output.ts'
import { progressLine } from '../progress.ts'

type JsonClientOptions = ClientOptions & { readonly json?: true }

export interface UpdateOptions extends ClientOptions {
  readonly file?: string
  readonly set?: readonly string[]
  readonly crl?: readonly string[]
  readonly authority?: readonly string[]
  readonly addresses?: readonly string[]
  readonly add?: readonly string[]
  readonly remove?: readonly string[]
  readonly recertify?: readonly string[]
  readonly signedBy?: string
  readonly output?: string
  readonly dryRun?: true
  readonly yes?: true
  readonly json?: true
}

export interface CreateOptions {
  readonly config: string
  readonly organizations?: string
  readonly json?: true
}

/** Lists the channels of a running peer. */
export function list(options: JsonClientOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectTo({ as: 'admin', ...options })
    const bytes = await client.readPeer('', 'cscc', 'GetChannels', [])
    const names = ChannelQueryResponse.decode(bytes).channels.map(({ channelId }) => channelId)
    const channels = await Promise.all(
      names.map(async (name) => {
        const { height, hash } = await chainInfo(client, name)
        return { name, height, hash }
      }),
    )
    if (options.json === true) return output.json({ peer: client.peer, channels })
    output.print(table(channels.map(({ name, height, hash }) => [name, `height ${height}`, hash.slice(0, 16)])))
  })
}

/** Prints the current channel configuration. */
export function inspect(options: JsonClientOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectTo(options)
    const { config, block } = await currentConfig(client)
    const inspected: Inspected = {
      channel: client.channel,
      block,
      sequence: Number(config.sequence),
      config: configDocument(config),
    }
    if (options.json === true) output.json(inspected)
    else output.print(stringify(inspected, YAML))
  })
}

const YAML = { lineWidth: 0, blockQuote: 'literal', aliasDuplicateObjects: false } as const

/** Computes, signs and submits a config update, and waits for its block. */
export function update(options: UpdateOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectTo({ as: 'admin', ...options })
    const { config, block } = await currentConfig(client)
    const { config: updated, signatures: given } = await editedConfig(client.channel, config, options)
    const diff = lineDiff(stringify(configDocument(config), YAML), stringify(configDocument(updated), YAML))
    const channelUpdate = ConfigUpdate.encode(computeConfigUpdate(client.channel, config, updated))
    if (options.json !== true) output.print(`${diff.join('\n')}\n`)
    const network = await loadConfigFile(options.config)
    checkConfigEdit(client.channel, config, updated, await ordererIdentities(network))
    const signed = await signatures(network, config, options.signedBy, channelUpdate)
    const all = [...given, ...signed.map(({ signature }) => signature)]
    const summary = { channel: client.channel, diff, signedBy: [...new Set(all.map(mspIdOf))] }
    if (options.dryRun === true) {
      if (options.json === true) output.json({ event: 'compared', ...summary })
      else output.print(`would be signed by the administrators of ${summary.signedBy.join(', ')}; nothing was sent\n`)
      return
    }
    if (options.output !== undefined) {
      const change: Inspected = {
        channel: client.channel,
        block,
        sequence: Number(config.sequence),
        config: configDocument(updated),
        signatures: all.map((each) => Buffer.from(ConfigSignature.encode(each)).toString('base64')),
      }
      await writeFile(options.output, stringify(change, YAML))
      if (options.json === true) output.json({ event: 'signed', file: options.output, ...summary })
      else output.print(`${options.output} is signed by ${summary.signedBy.join(', ')}; nothing was sent\n`)
      return
    }
    await confirm(options, `change channel ${client.channel}, signed by ${summary.signedBy.join(', ')}?`)
    const { height } = await chainInfo(client)
    const seed = { timestamp: Date.now(), nonce: randomBytes(24) }
    const submitter = signed[0]!.signer
    const envelope = await configUpdateEnvelope(channelUpdate, all, submitter, seed)
    const progress = progressLine()
    progress.show('waiting for the config block')
    try {
      await broadcast(network, envelope, config)
      const blockNumber = await configBlock(client, height, envelope)
      const added = newMembers(network, config, updated)
      const joined = await joinNewMembers(client, network, options.config, added)
      progress.clear()
      if (options.json === true) output.json({ event: 'updated', blockNumber, ...summary, joined })
      else {
        output.print(`channel ${client.channel} has a new configuration since block ${blockNumber}\n`)
        printJoined(joined, output)
      }
      for (const step of await nextSteps(client, network, options, added, updated)) output.log(step)
    } finally {
      progress.clear()
    }
  })
}

/**
 * Returns the number of the block that contains a config update, searching from the height at which it was sent. Other
 * blocks may precede it.
 */
async function configBlock(client: NetworkClient, from: number, update: Uint8Array): Promise<number> {
  const { payload } = Envelope.decode(update)
  for await (const block of blocksOf(client, from, Number.MAX_SAFE_INTEGER)) {
    const envelope = block.envelope(0)
    if (envelope.type !== HeaderType.CONFIG) continue
    const { lastUpdate } = ConfigEnvelope.decode(envelope.data)
    if (lastUpdate !== undefined && Buffer.compare(lastUpdate.payload, payload) === 0) return block.number
  }
  throw new CommandError('COMMAND_OUTCOME_UNKNOWN', 'the peer closed the stream before the config block arrived')
}

/** Adds a channel to the configuration file, creates its genesis block, and joins the running nodes that are reachable. */
export async function create(name: string, options: CreateOptions, output: Output): Promise<void> {
  const { config: file, organizations } = options
  const before = await loadConfigFile(file)
  if (before.consortium) {
    const message = `${file} lists one organization; use \`heddle channel found\` with the bundles of the members, then \`heddle channel join\``
    throw new CommandError('COMMAND_BAD_ARGUMENT', message, { channel: name })
  }
  if (before.channels.some((each) => each.name === name))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${file} already has a channel ${name}`, { channel: name })
  const bytes = await readFile(file)
  // Comments may use any encoding. Latin-1 preserves every byte.
  const encoding = isUtf8(bytes) ? 'utf8' : 'latin1'
  const text = bytes.toString(encoding)
  const document = parseDocument(text)
  const known = document.has('channels')
  // A file without `channels` has a default channel, which must be kept.
  if (!known) for (const each of before.channels) document.setIn(['channels', each.name], {})
  const members = organizations?.split(',').map((each) => each.trim())
  document.setIn(['channels', name], document.createNode(members === undefined ? {} : { organizations: members }))
  // Follows a symbolic link, so that the link itself is not replaced.
  const target = await realpath(file)
  const { mode } = await stat(target)
  const write = (content: string): Promise<void> => replaceFile(target, Buffer.from(content, encoding), mode)
  await write(document.toString({ lineWidth: 0 }))
  let config: NetworkConfig
  let genesis: string | undefined
  try {
    config = await loadNetwork(file)
    // Separate processes read the genesis block from the folder. A single-process network creates it at startup.
    if (config.nodes.length > 0) {
      await prepareNetwork(config)
      genesis = join(config.folder!, 'public', 'channels', `${name}.block`)
    }
  } catch (error) {
    // Restores the file, because an unprepared channel would prevent the nodes from starting.
    await write(text)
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

function printJoined(joined: readonly JoinOutcome[], output: Output): void {
  for (const { node, refused } of joined)
    output.print(refused === undefined ? `${node} joined\n` : `${node} did not join: ${refused}\n`)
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
