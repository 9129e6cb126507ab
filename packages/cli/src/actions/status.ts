import process from 'node:process'
import { blockSignerProblems, commandStep, consenterStep, describeAdvice, whileStopped } from '@heddle/sdk/host'
import type { Advice, AssessedNode, ChannelFinding, ChannelStatus, RemedyStep } from '@heddle/sdk/types'
import { CONFIG } from '../commands/options.ts'
import { Exit } from '../exit.ts'
import type { ClientOptions } from '../network/client.ts'
import { type ChannelView, viewOf } from '../network/status-view.ts'
import { type Output, printable, quoted, table } from '../output.ts'

export interface StatusOptions extends ClientOptions {
  readonly json?: true
}

const DAY_MS = 86_400_000
/** A node that can renew its certificate does so months before this. */
const EXPIRY_WARNING_DAYS = 30
const CLAIMED = ' (claimed)'

type Finding = Omit<ChannelFinding, 'kind' | 'remedy'> & { readonly kind: string }

/** What holds if no peer answers. */
const NO_STATUS = { observer: undefined, height: 0, canCommit: false, chaincodes: [], caveats: [], nodesAgree: true, nodes: [] }

/** Shows whether a channel can commit and its nodes agree, as a peer sees it, or an orderer if the organization has no peer. */
export async function status(options: StatusOptions, output: Output): Promise<void> {
  report(await viewOf(options), options, output)
}

/** Prints a view, and sets the exit status. */
export function report(view: ChannelView, options: StatusOptions, output: Output): void {
  const { channel, peer, failure, status = NO_STATUS } = view
  const { observer, height, canCommit, chaincodes, nodesAgree } = status
  const complete = <T extends Advice>(advice: T) => withConfig(advice, options.config)
  const findings = [...failureFindings(view), ...(view.status?.findings ?? []), ...mspFindings(view)].map(complete)
  const caveats = [
    ...(failure && view.status ? [`only with --peer ${peer}, since commands ask ${failure.peer} by default`] : []),
    ...status.caveats,
  ]
  const nodes = status.nodes.toSorted(
    (a, b) => a.role.localeCompare(b.role) || a.name.localeCompare(b.name, 'en', { numeric: true }),
  )
  const now = Date.now()
  const warnings = warningsOf(view, now).map((steps) => complete({ steps }).remedy)
  // A peer that only follows a channel was set up to take no transactions.
  const healthy = findings.every(({ kind }) => kind === 'read_only')
  if (!healthy) process.exitCode = Exit.FAILED
  if (options.json === true) {
    const leader = nodes.find(({ isLeader }) => isLeader)?.name ?? null
    const summary = { healthy, canCommit, chaincodes, caveats, nodesAgree, height, leader }
    output.json({ peer, observer: observer ?? null, channel, ...summary, nodes: nodes.map(jsonOf), findings, warnings })
    return
  }
  const rows = nodes.map((node) => [
    node.name,
    node.isLeader ? `${node.role} (leader)` : node.isFollower === true ? `${node.role} (follower)` : node.role,
    printable(node.mspId),
    String(node.height ?? '-'),
    String(node.behind ?? '-'),
    timeOf(node.expiresAt) === null
      ? '-'
      : `${timeOf(node.expiresAt)!.slice(0, 10)} (${Math.trunc((node.expiresAt! - now) / DAY_MS)} days)`,
    timeOf(node.scrubbedAt)?.slice(0, 16).replace('T', ' ') ?? '-',
    node.problem === undefined ? 'ok' : printable(node.problem) + (node.isClaim ? CLAIMED : ''),
  ])
  if (view.status !== undefined) {
    output.print(`channel ${channel} at height ${height}, as seen by ${observer ?? 'this command'}\n`)
    output.print(
      table([['node', 'role', 'organization', 'height', 'behind', 'certificate expires', 'scrubbed', 'state'], ...rows]),
    )
  }
  output.print(`can commit: ${printable(verdictOf({ canCommit, chaincodes, caveats }))}\nnodes agree: ${agreementOf(status)}\n`)
  for (const { nodes, problem, reason, remedy, isClaim } of findings) {
    const what = `${problem}${isClaim ? CLAIMED : ''}${reason === undefined ? '' : ` (${reason})`}`
    output.print(`problem: ${printable(`${nodes.join(', ')}: ${what}; ${remedy}`)}\n`)
  }
  for (const warning of warnings) output.print(`warning: ${printable(warning)}\n`)
}

/** A plain yes means that everything was checked, and that every chaincode and collection can commit. */
function verdictOf({ canCommit, chaincodes, caveats }: Pick<ChannelStatus, 'canCommit' | 'chaincodes' | 'caveats'>): string {
  if (!canCommit) return 'no'
  const failing = chaincodes.flatMap(({ name, canCommit, collections }) =>
    canCommit ? collections.flatMap((each) => (each.canCommit ? [] : `${name}/${each.name}`)) : name,
  )
  const limits = [...(failing.length === 0 ? [] : [`not ${failing.join(', ')}`]), ...caveats]
  return `${failing.length === 0 ? 'yes' : 'partly'}${limits.length === 0 ? '' : `, but ${limits.join('; ')}`}`
}

/** Adds the user's --config to each command, and renders the advice again. */
function withConfig<T extends Advice>(advice: T, config: string): T & { readonly remedy: string } {
  const add = (step: RemedyStep): RemedyStep =>
    'run' in step && config !== CONFIG[2] ? { ...step, run: [...step.run, '--config', config] } : step
  const completed = { ...advice, steps: advice.steps.map(add), alternative: advice.alternative?.map(add) }
  return { ...completed, remedy: describeAdvice(completed, quoted) }
}

/** Returns a finding for the peer that has not answered the command, unless the peer that has answered reports the same. */
function failureFindings({ failure, status }: ChannelView): Finding[] {
  if (failure === undefined) return []
  const { peer, isClockWrong, reason } = failure
  const kind = isClockWrong ? 'wrong_clock' : 'no_response'
  if (status?.findings.some((each) => each.kind === kind && each.nodes.includes(peer))) return []
  const steps = isClockWrong
    ? [{ note: 'compare the clock of its machine with that of this one, and set the one that is wrong' }]
    : [{ start: [peer] }, { note: 'if it is running, it hangs or the connection from this machine is broken' }]
  return [{ kind, nodes: [peer], problem: isClockWrong ? 'wrong clock' : 'no response', reason, steps, isClaim: false }]
}

/** The command does not contain the MSP ID, which other organizations choose. The fingerprint covers it. */
function mspFindings({ peer, channel, status }: ChannelView): Finding[] {
  if (peer === null) return []
  return (status?.mspChanges ?? []).map(({ mspId, fingerprint, fields }) => ({
    kind: 'msp_changed',
    nodes: [peer],
    problem: `a change of ${mspId} (${fields.join(', ') || 'its definition'}) that its administrators did not sign awaits acceptance, and gives no access to private data`,
    steps: [
      commandStep('channel inspect', { peer, channel }),
      { note: 'go on only if that member confirms what this shows for it' },
      commandStep(`private-data accept ${fingerprint}`, { peer, channel }),
    ],
    isClaim: false,
  }))
}

/** Returns each warning as a note, followed by what to do. */
function warningsOf({ channel, config, status }: ChannelView, now: number): RemedyStep[][] {
  const { nodes = [], observer } = status ?? {}
  const own = nodes.find(({ name }) => name === observer)?.mspId
  const warnings: RemedyStep[][] = []
  const warn = (note: string, ...steps: RemedyStep[]) => warnings.push([{ note }, ...steps])
  if (config instanceof Error) warn(`cannot check who may sign blocks: ${config.message}`)
  else
    for (const problem of config ? blockSignerProblems(config) : [])
      warn(problem, commandStep('channel update', { channel, 'block-signers': true }))
  for (const node of nodes) {
    const { name, mspId, expiresAt = Infinity, isFollower, isConsenter, missingPrivateData = [] } = node
    if (expiresAt >= now && expiresAt < now + EXPIRY_WARNING_DAYS * DAY_MS)
      warn(
        `the certificate of ${name} expires within ${EXPIRY_WARNING_DAYS} days`,
        commandStep('node prepare', {}, name),
        ...whileStopped([name]),
      )
    if (isFollower === true && isConsenter === false)
      warn(`${name} follows the chain; go on only if it should be a consenter`, consenterStep(channel, 'add', node))
    if (node.scrubFindings !== undefined) warn(`the scrub of ${name} has found in its last two passes: ${node.scrubFindings}`)
    if (missingPrivateData.length > 0)
      warn(
        `${name} lacks private data of ${missingPrivateData.join(', ')}, and keeps asking the other members for it`,
        ...(mspId === own ? [commandStep('private-data missing', { peer: name, channel })] : []),
      )
  }
  return warnings
}

function agreementOf({ nodesAgree, nodes }: Pick<ChannelStatus, 'nodesAgree' | 'nodes'>): string {
  if (!nodesAgree) return 'no'
  const unknown = nodes.filter(({ chain }) => chain === undefined).map(({ name }) => name)
  if (nodes.length === 0 || unknown.length >= Math.max(nodes.length - 1, 1)) return 'unknown'
  return unknown.length === 0 ? 'yes' : `yes, but not compared: ${unknown.join(', ')}`
}

/** Null also for a time beyond the range of Date. */
function timeOf(time: number | undefined): string | null {
  return new Date(time ?? Number.NaN).toJSON()
}

/** Unknown values are null, so that the output always has the same keys. */
function jsonOf(node: AssessedNode) {
  const { name, role, mspId, isLeader, isFollower = false, isClaim } = node
  const { height = null, behind = null, chain = null, problem = null, reason = null, clockOffset = null, recovery = null } = node
  return {
    name,
    role,
    mspId,
    isLeader,
    isFollower,
    height,
    behind,
    expires: timeOf(node.expiresAt),
    scrubbed: timeOf(node.scrubbedAt),
    scrubFindings: node.scrubFindings ?? null,
    clockOffset,
    chain,
    problem,
    reason,
    recovery,
    isClaim,
  }
}
