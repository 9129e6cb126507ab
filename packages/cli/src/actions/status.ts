import process from 'node:process'
import { type AssessedNode, type ChannelConfig, type ChannelStatus, loadConfigFile } from '@heddle/core'
import { blockSignerProblems, describeOrderers, readChannelConfig } from '@heddle/core/host'
import { Config } from '@heddle/core/model'
import { CONFIG } from '../commands/options.ts'
import { Exit } from '../exit.ts'
import { STATUS_TIMEOUT_MS } from '../limits.ts'
import { type ClientOptions, connectTo } from '../network/client.ts'
import { loadNetwork } from '../network/load-network.ts'
import { statusAt } from '../network/peer-status.ts'
import { channelOf, organizationOf } from '../network/selection.ts'
import { type Output, printable, quoted, table } from '../output.ts'

export interface StatusOptions extends ClientOptions {
  readonly json?: true
}

const DAY_MS = 86_400_000
/** A node that can renew its certificate does so months before this. */
const EXPIRY_WARNING_DAYS = 30
const CLAIMED = ' (claimed)'

/** Shows whether a channel can commit and its nodes agree, as a peer sees it, or an orderer if the organization has no peer. */
export async function status(options: StatusOptions, output: Output): Promise<void> {
  const view = await viewOf(options)
  const { channel, observer, height, canCommit, nodesAgree } = view.status
  const findings = [...view.status.findings, ...mspFindings(view, options)]
  const nodes = view.status.nodes.toSorted(
    (a, b) => a.role.localeCompare(b.role) || a.name.localeCompare(b.name, 'en', { numeric: true }),
  )
  const now = Date.now()
  const warnings = [...view.warnings, ...nodeWarnings(view.status, now)]
  if (findings.length > 0) process.exitCode = Exit.FAILED
  if (options.json === true) {
    const leader = nodes.find(({ isLeader }) => isLeader)?.name ?? null
    const summary = { healthy: findings.length === 0, canCommit, nodesAgree, height, leader }
    return output.json({
      peer: view.peer,
      observer: observer ?? null,
      channel,
      ...summary,
      nodes: nodes.map(jsonOf),
      findings,
      warnings,
    })
  }
  const rows = nodes.map((node) => [
    node.name,
    node.isLeader ? `${node.role} (leader)` : node.isFollower === true ? `${node.role} (follower)` : node.role,
    node.mspId,
    String(node.height ?? '-'),
    String(node.behind ?? '-'),
    expiryOf(node) === null ? '-' : `${expiryOf(node)!.slice(0, 10)} (${Math.trunc((node.expiresAt! - now) / DAY_MS)} days)`,
    node.problem === undefined ? 'ok' : printable(node.problem) + (node.isClaim ? CLAIMED : ''),
  ])
  output.print(`channel ${channel} at height ${height}, as seen by ${observer ?? 'this command'}\n`)
  output.print(table([['node', 'role', 'organization', 'height', 'behind', 'certificate expires', 'state'], ...rows]))
  output.print(`can commit: ${canCommit ? 'yes' : 'no'}\nnodes agree: ${agreementOf(view.status)}\n`)
  for (const { nodes, problem, remedy, isClaim } of findings)
    output.print(`problem: ${printable(`${nodes.join(', ')}: ${problem}${isClaim ? CLAIMED : ''}; ${remedy}`)}\n`)
  for (const warning of warnings) output.print(`warning: ${printable(warning)}\n`)
}

interface ChannelView {
  readonly peer: string | null
  readonly status: ChannelStatus
  readonly warnings: readonly string[]
}

async function viewOf(options: StatusOptions): Promise<ChannelView> {
  const network = await loadConfigFile(options.config)
  if (
    options.peer === undefined &&
    network.nodes.length > 0 &&
    organizationOf(network, options.organization).kind === 'orderer'
  ) {
    const { status, config } = await describeOrderers(await loadNetwork(options.config), channelOf(network, options.channel))
    return { peer: null, status, warnings: configWarnings(config) }
  }
  using client = await connectTo(options)
  const { peer, channel } = client
  // The channel's ACLs may keep the config from this user.
  const warnings = client
    .readPeer('', 'cscc', 'GetChannelConfig', channel, STATUS_TIMEOUT_MS)
    .then((config) => configWarnings(readChannelConfig(channel, Config.decode(config))))
    .catch((error: Error) => [`cannot check who may sign blocks: ${error.message}`])
  return { peer, status: await statusAt(client), warnings: await warnings }
}

/** The command does not contain the MSP ID, which other organizations choose. The fingerprint covers it. */
function mspFindings({ peer, status: { channel, mspChanges = [] } }: ChannelView, { config }: StatusOptions) {
  if (peer === null) return []
  const target = ['--peer', peer, '--channel', channel, ...(config === CONFIG[2] ? [] : ['--config', config])]
  return mspChanges.map(({ mspId, fingerprint, fields }) => ({
    kind: 'msp_changed',
    nodes: [peer],
    problem: `a change of ${mspId} (${fields.join(', ') || 'its definition'}) that its administrators did not sign awaits acceptance, and gives no access to private data`,
    remedy: `if that member confirms what \`heddle channel inspect\` shows for it, run \`heddle private-data accept ${[fingerprint, ...target].map(quoted).join(' ')}\``,
    isClaim: false,
  }))
}

function configWarnings(config: ChannelConfig): readonly string[] {
  const remedy = `run \`heddle channel update --channel ${config.channel} --block-signers\``
  return blockSignerProblems(config).map((problem) => `${problem}; ${remedy}`)
}

function nodeWarnings({ channel, nodes }: ChannelStatus, now: number): string[] {
  return nodes.flatMap(({ name, expiresAt = Infinity, isFollower, isConsenter }) => [
    ...(expiresAt >= now && expiresAt < now + EXPIRY_WARNING_DAYS * DAY_MS
      ? [
          `the certificate of ${name} expires within ${EXPIRY_WARNING_DAYS} days; renew it with \`heddle node prepare\`, and restart the node`,
        ]
      : []),
    ...(isFollower === true && isConsenter === false
      ? [
          `${name} follows the chain and is not a consenter; \`heddle channel update --channel ${channel} --add ${name}\` makes it one`,
        ]
      : []),
  ])
}

function agreementOf({ nodesAgree, nodes }: ChannelStatus): string {
  if (!nodesAgree) return 'no'
  const unknown = nodes.filter(({ chain }) => chain === undefined).map(({ name }) => name)
  if (unknown.length >= Math.max(nodes.length - 1, 1)) return 'unknown'
  return unknown.length === 0 ? 'yes' : `yes, but not compared: ${unknown.join(', ')}`
}

/** Null also for a time beyond the range of Date. */
function expiryOf({ expiresAt }: AssessedNode): string | null {
  return new Date(expiresAt ?? Number.NaN).toJSON()
}

/** Unknown values are null, so that the output always has the same keys. */
function jsonOf(node: AssessedNode) {
  const { name, role, mspId, isLeader, isFollower = false, isClaim } = node
  const { height = null, behind = null, chain = null, problem = null } = node
  return { name, role, mspId, isLeader, isFollower, height, behind, expires: expiryOf(node), chain, problem, isClaim }
}
