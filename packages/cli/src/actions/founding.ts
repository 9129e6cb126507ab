// `heddle channel found`, `inspect --block` and `join`: the steps with which organizations start a channel from public files.

import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { Block } from '@heddle/api/ledger'
import { loadConfigFile } from '@heddle/sdk'
import { foundChannel, inspectConfigBlock, joinChannel, readBundle } from '@heddle/sdk/admin'
import { createFileAtomic, readConfigFile } from '@heddle/sdk/host'
import type { ConfigBlockSummary, IdentitySource } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { MAX_BLOCK_FILE_BYTES } from '../limits.ts'
import { identityOption, openIdentityOf } from '../network/identity.ts'
import { joinRunning } from '../network/join-running.ts'
import { orBundled } from '../network/load-network.ts'
import { type Output, printable, table } from '../output.ts'

export interface FoundOptions {
  readonly ordering?: string
  readonly settings?: string
  readonly output?: string
  readonly json?: true
}

export interface JoinOptions {
  readonly config: string
  readonly hash?: string
  readonly configHash?: string
  readonly replace?: true
  readonly json?: true
}

/** Creates a genesis block from bundles. */
export async function found(name: string, files: readonly string[], options: FoundOptions, output: Output): Promise<void> {
  const bundles = []
  for (const file of files) bundles.push(await readBundle(file))
  const settings: { readonly ordering?: string | { readonly use: string; readonly options?: Record<string, unknown> } } =
    options.settings === undefined ? {} : ((await readConfigFile(options.settings)).definition as object)
  const choice = typeof settings.ordering === 'object' ? settings.ordering : { use: settings.ordering ?? 'raft' }
  const ordering = await orBundled('ordering', { use: options.ordering ?? choice.use, options: choice.options ?? {} }, undefined)
  const genesis = await foundChannel({ ...settings, name, bundles, ordering: ordering as never })
  const { output: file = `${name}.block` } = options
  if (!(await createFileAtomic(file, genesis.encode()))) {
    const message = `${file} already exists, and members may have joined with it; to found the channel again, choose another file with -o`
    throw new CommandError('COMMAND_BAD_ARGUMENT', message, { file })
  }
  using identity = await openIdentityOf(settings as IdentitySource)
  const summary = inspectConfigBlock(genesis, identity.provider)
  if (options.json === true) return output.json({ event: 'founded', file, ...summary })
  output.print(
    `${description(summary)}\nwrote ${file}\nnext  each member runs: heddle channel join ${file} --hash ${summary.hash}\n`,
  )
}

/** Describes a genesis block or a later config block. */
export async function inspectBlock(
  file: string,
  options: { readonly json?: true; readonly identity?: string },
  output: Output,
): Promise<void> {
  using identity = await openIdentityOf(await identityOption(options.identity))
  const summary = inspectConfigBlock(await readBlock(file), identity.provider)
  if (options.json === true) return output.json(summary)
  const section = (title: string, entries: Readonly<Record<string, string>>): string => {
    const rows = Object.entries(entries).map(([path, value]) => [`  ${printable(path)}`, printable(value)])
    return rows.length === 0 ? '' : `\n${title}\n${table(rows)}`
  }
  const { policies, modPolicies, acls } = summary
  output.print(description(summary) + section('policies', policies) + section('mod_policy, where it is not Admins', modPolicies))
  output.print(section('ACLs', acls))
}

/** Checks and stores the blocks of a channel, and joins the nodes that are running. */
export async function join(file: string, laterFile: string | undefined, options: JoinOptions, output: Output): Promise<void> {
  const genesis = await readBlock(file)
  const configBlock = laterFile === undefined ? undefined : await readBlock(laterFile)
  const { hash, configHash, replace } = options
  const joined = await joinChannel(await loadConfigFile(options.config), genesis, { configBlock, hash, configHash, replace })
  const { channel, peers, orderers } = joined
  const members = [...orderers, ...peers]
  // Loaded again, so that it has the channel.
  const config = await loadConfigFile(options.config)
  const services = config.services.filter(({ name }) => members.includes(name))
  const outcomes = await joinRunning({ ...config, services }, { config: options.config, channel }, channel, genesis.encode())
  const nodes = members.map((node) => outcomes.find((each) => each.node === node) ?? { node, isStopped: true })
  const refused = nodes.filter((each) => 'refused' in each && each.isStopped !== true)
  if (options.json === true) output.json({ event: 'joined', ...joined, nodes })
  else {
    output.print(`${joined.isNew ? 'joined' : 'already joined'} channel ${channel}, genesis block ${joined.hash}\n`)
    const state = (each: (typeof outcomes)[number]) =>
      each.isStopped
        ? `not reached${each.refused ? ` (${each.refused})` : ''}; joins when it starts`
        : (each.refused ?? 'serves it now')
    output.print(table(nodes.map((each) => [`  ${each.node}`, state(each)])))
    if (nodes.some((each) => each.isStopped)) output.print('next  heddle node start\n')
  }
  for (const warning of joined.warnings) output.log(warning)
  if (refused.length === 0) return
  const message = `the block is stored, but ${refused.map(({ node }) => node).join(', ')} did not join; fix the cause, then restart or repeat this command`
  throw new CommandError('COMMAND_REFUSED', message, { channel })
}

async function readBlock(file: string): Promise<Block> {
  const bytes = await buffer(createReadStream(file, { end: MAX_BLOCK_FILE_BYTES }))
  try {
    const block = Block.decode(bytes)
    // Most text decodes as some protobuf message.
    block.envelope(0)
    return block
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${file} is not a block, or is damaged`, { file }, { cause })
  }
}

/** Names in a block come from other organizations, so control characters are escaped. */
function description({ channel, number, hash, consensusType, consenters, batch, members }: ConfigBlockSummary): string {
  const lines = [
    `channel    ${channel}, ${number === 0 ? 'genesis block' : `config block ${number}`}`,
    `hash       ${hash}`,
    `ordering   ${consensusType}${consenters.length === 0 ? '' : `, consenters ${consenters.join(' ')}`}`,
    `batch      ${batch.maxMessageCount} transactions, ${batch.preferredMaxBytes} bytes, ${batch.timeout} ms`,
  ]
  for (const mspId of new Set(members.map((member) => member.mspId))) {
    const entries = members.filter((member) => member.mspId === mspId)
    const { name, roots, intermediates, tlsRoots } = entries[0]!
    lines.push('', `${name} (${mspId}): ${entries.map(({ section }) => section).join(' and ')} organization`)
    for (const [label, certificates] of Object.entries({ root: roots, issuer: intermediates, 'TLS root': tlsRoots }))
      for (const { subject, fingerprint } of certificates)
        lines.push(`  ${label.padEnd(9)}${subject}`, `           ${fingerprint}`)
    for (const { section, nodes } of entries)
      for (const { name: node, address, service } of nodes)
        lines.push(
          `  ${section === 'orderer' ? 'orderer' : 'peer   '}  ${node} at ${address}${service ? `, clients ${service}` : ''}`,
        )
  }
  return `${lines.map(printable).join('\n')}\n`
}
