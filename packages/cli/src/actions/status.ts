import process from 'node:process'
import { type ChannelConfig, loadConfigFile } from '@heddle/core'
import { blockSignerProblems, describeOrderers, readChannelConfig } from '@heddle/core/host'
import { Config } from '@heddle/core/model'
import type { ChannelNode } from '@heddle/core/plugin'
import { Exit } from '../exit.ts'
import { type ClientOptions, connectTo } from '../network/client.ts'
import { loadNetwork } from '../network/load-network.ts'
import { channelOf, organizationOf } from '../network/selection.ts'
import { type Output, printable, table } from '../output.ts'

export interface StatusOptions extends ClientOptions {
  readonly json?: true
}

const DAY_MS = 86_400_000

/** Shows the nodes of a channel as the connected peer sees them, or its orderers if the organization has no peer. */
export async function status(options: StatusOptions, output: Output): Promise<void> {
  const { peer, channel, nodes, warnings } = await nodesOf(options)
  const now = Date.now()
  const report = summarize(nodes, now)
  if (!report.healthy) process.exitCode = Exit.FAILED
  if (options.json === true) return output.json({ peer, channel, ...report, warnings })
  const rows = report.nodes.map(({ name, role, mspId, isLeader, height, behind, expires, problem }) => [
    name,
    isLeader ? `${role} (leader)` : role,
    mspId,
    String(height ?? '-'),
    String(behind ?? '-'),
    expires === null ? '-' : `${expires.slice(0, 10)} (${Math.trunc((Date.parse(expires) - now) / DAY_MS)} days)`,
    // Another organization's node wrote this text, which must not control the terminal.
    problem?.replace(/\p{Cc}/gu, ' ') ?? 'ok',
  ])
  output.print(
    `channel ${channel} at height ${report.height}, as seen by ${peer ?? 'this command; peers do not report to an organization that has none'}\n`,
  )
  output.print(table([['node', 'role', 'organization', 'height', 'behind', 'certificate expires', 'state'], ...rows]))
  for (const warning of warnings) output.print(`warning: ${printable(warning)}\n`)
}

interface ChannelView {
  readonly peer: string | null
  readonly channel: string
  readonly nodes: readonly ChannelNode[]
  readonly warnings: readonly string[]
}

async function nodesOf(options: StatusOptions): Promise<ChannelView> {
  const network = await loadConfigFile(options.config)
  if (
    options.peer === undefined &&
    network.nodes.length > 0 &&
    organizationOf(network, options.organization).kind === 'orderer'
  ) {
    const channel = channelOf(network, options.channel)
    const { nodes, config } = await describeOrderers(await loadNetwork(options.config), channel)
    return { peer: null, channel, nodes, warnings: warningsOf(config) }
  }
  using client = await connectTo(options)
  const { peer, channel } = client
  const bytes = await client.readPeer(channel, 'qscc', 'GetChannelNodes', channel)
  // The channel's ACLs may keep the config from this user.
  const warnings = await client
    .readPeer('', 'cscc', 'GetChannelConfig', channel)
    .then((config) => warningsOf(readChannelConfig(channel, Config.decode(config))))
    .catch((error: Error) => [`cannot check who may sign blocks: ${error.message}`])
  return { peer, channel, nodes: JSON.parse(Buffer.from(bytes).toString()) as readonly ChannelNode[], warnings }
}

function warningsOf(config: ChannelConfig): readonly string[] {
  const remedy = `run \`heddle channel update --channel ${config.channel} --block-signers\``
  return blockSignerProblems(config).map((problem) => `${problem}; ${remedy}`)
}

/** Compares the nodes with the highest one. Unknown values are null, so that the JSON output always has the same keys. */
function summarize(all: readonly ChannelNode[], now: number) {
  const highest = Math.max(0, ...all.map(({ height }) => height ?? 0))
  const nodes = all
    .toSorted((a, b) => a.role.localeCompare(b.role) || a.name.localeCompare(b.name, 'en', { numeric: true }))
    .map((node) => ({
      name: node.name,
      role: node.role,
      mspId: node.mspId,
      isLeader: node.isLeader,
      height: node.height ?? null,
      behind: node.height === undefined ? null : highest - node.height,
      // Null also for a time beyond the range of Date.
      expires: new Date(node.expiresAt ?? Number.NaN).toJSON() as string | null,
      problem: problemOf(node, now),
    }))
  const leader = nodes.find(({ isLeader }) => isLeader)?.name ?? null
  return { healthy: nodes.every(({ problem }) => problem === null), height: highest, leader, nodes }
}

function problemOf({ height, expiresAt, problem }: ChannelNode, now: number): string | null {
  if (expiresAt !== undefined && expiresAt < now) return 'certificate expired'
  return height === undefined ? 'no response' : (problem ?? null)
}
