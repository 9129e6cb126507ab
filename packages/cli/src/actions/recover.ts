import { type RecoveryPlan, recoverChannel } from '@heddle/sdk/admin'
import { confirm } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import { MAX_LISTED_TRANSACTIONS } from '../limits.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type Output, printable, quoted } from '../output.ts'

export interface RecoverCommandOptions {
  readonly config: string
  readonly channel?: string
  readonly node?: readonly string[]
  readonly lost?: readonly string[]
  readonly setAside?: number
  readonly peerHeight?: number
  readonly cancel?: true
  readonly yes?: true
  readonly json?: true
}

/** `heddle channel recover`. */
export async function recover(options: RecoverCommandOptions, output: Output): Promise<void> {
  const { cancel = false, json = false } = options
  const config = await loadNetwork(options.config)
  const channel = options.channel ?? (config.channels.length === 1 ? config.channels[0]!.name : undefined)
  if (channel === undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', 'name the channel with --channel; each is recovered separately')
  const plan = await recoverChannel(config, channel, {
    orderers: options.node,
    cancel,
    lost: cancel ? undefined : (options.lost ?? []).flatMap((names) => names.split(',')),
    setAside: options.setAside,
    peerHeight: options.peerHeight,
    async confirm(plan) {
      if (cancel) return
      if (!json) output.print(consequences(plan))
      await confirm(options, `Recover ${channel}?`)
    },
  })
  if (json) output.json({ event: cancel ? 'recovery-canceled' : 'recovery-requested', ...plan })
  else
    output.print(
      cancel
        ? `${namesOf(plan)} will start without the requested recovery of ${channel}; one that was restored or emptied still waits for the other nodes\n`
        : nextSteps(plan, options.peerHeight),
    )
}

function namesOf({ orderers }: RecoveryPlan): string {
  return orderers.map(({ name }) => name).join(', ')
}

function consequences({ channel, consensusType, orderers, lost, isNew }: RecoveryPlan): string {
  if (isNew)
    return `${channel} will begin at its genesis block, unless a node proves a longer chain.
If a node that cannot be reached has later blocks, this forks the channel.
`
  return `${channel} (${consensusType}) will continue from the longest chain that any of its orderers or peers has.

${orderers.map(({ name, height }) => `  recovers  ${name}, which has ${height} blocks\n`).join('')}  lost      ${lost.join(', ') || 'none'}
${orderers.map(setAsideText).join('')}
Transactions that only lost nodes have are gone, even if they were acknowledged.
If the lost orderers are in fact running, and merely unreachable from here, this forks the channel.
`
}

function setAsideText({ name, setAside }: RecoveryPlan['orderers'][number]): string {
  if (setAside === undefined) return ''
  const { blocks, folder, transactions } = setAside
  const listed = transactions.slice(0, MAX_LISTED_TRANSACTIONS).map(({ block, id }) => `  block ${block}  ${printable(id)}\n`)
  const more = transactions.length > listed.length ? `  and ${transactions.length - listed.length} more\n` : ''
  return `
${name} moves its last ${blocks} blocks to ${folder}, where transactions.json lists their transactions.
These may have been acknowledged. Submit again those that the other chain lacks:

${listed.join('')}${more}`
}

function nextSteps(plan: RecoveryPlan, peerHeight: number | undefined): string {
  const { channel, consensusType, lost, otherConsenters } = plan
  if (plan.isNew) return `\nnext: start ${namesOf(plan)}; an orderer that is running needs no restart\n`
  const isRaft = consensusType === 'etcdraft'
  const command = [
    `heddle channel recover --channel ${channel}`,
    ...(lost.length > 0 ? ['--lost', lost.map(quoted).join(',')] : []),
    ...(peerHeight === undefined ? [] : ['--peer-height', peerHeight]),
  ].join(' ')
  const steps = [
    ...(isRaft && otherConsenters.length > 0
      ? [`stop ${otherConsenters.join(', ')}, and run \`${command}\` there too, unless the channel has a leader`]
      : []),
    `start ${namesOf(plan)}; ordering resumes when all nodes that are not lost have responded${consensusType === 'BFT' ? ' and a quorum of all consenters runs, so restore enough of them with their keys' : ''}`,
    ...(lost.length > 0 ? ['retire the lost nodes; see "Remove a node" in the guide "Change a running network"'] : []),
  ]
  return `\nnext:\n${steps.map((step, i) => `  ${i + 1}. ${step}\n`).join('')}`
}
