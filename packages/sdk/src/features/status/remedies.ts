import type { ChainConflict } from '@heddle/core/internal/extension-points/chain-guard'
import type { Advice, ChannelNode, ChannelObservation, FindingKind, RemedyStep } from './channel-status.ts'
import { credible, cutOffFrom, differenceOf, isSilent, isWitnessed, namesOf, orders, selfOf } from './channel-status.ts'
import { haltedProblem, REFUSALS, REPORTED_PROBLEMS } from './node-progress.ts'
import type { OrderingStatus } from './node-status.ts'
import { consenterStep, lossSteps, lostQuorum, lostQuorumAdvice, recoverSteps, recoveryAdvice } from './recovery-advice.ts'
import { commandStep, describeAdvice, whileStopped } from './remedy-steps.ts'

const GUIDE = 'see "Repair a diverged orderer" in the guide "Back up and recover"'
const WRONG_SNAPSHOT = 'a peer that joined by a snapshot of an abandoned chain must join again by another'
/** For an orderer that does not report where the chains part, because its plugin has halted it without saying so. */
const ASK_OTHER_CHAIN = `its log names the nodes that have another chain; their status names the first block that differs; ${GUIDE}`

/** The kinds of findings that concern nodes. Those about endorsement come with their own advice. */
export type NodeFindingKind = Exclude<FindingKind, 'cannot_endorse'>

/** Returns the commands that end the maintenance mode of a channel, as advice. */
export function maintenanceRemedy(channel: string): string {
  return describeAdvice(maintenanceAdvice(channel))
}

/** Returns a node's own status of a channel, with the command that ends its halt in the message, if there is one. */
export function withHaltRemedy<T extends HaltedChannel>(node: string, status: T): T {
  const { channel, halted, conflict, recovery } = status
  if (halted === undefined) return status
  const setAside = conflict && commandStep('channel recover', { channel, node, ...setAsideOptions(conflict.block, recovery) })
  const steps = {
    PEER_BLOCK_FATAL: [retryStep(channel, node), ...whileStopped([node])],
    SCRUB_VERDICT_CHANGED: whileStopped([node], correctStep(channel, node)),
    ORDER_CHAIN_DIVERGED: setAside && [agreementStep(conflict), ...whileStopped([node], setAside)],
  }[halted.code]
  return steps ? { ...status, halted: { ...halted, message: `${halted.message}; ${describeAdvice({ steps })}` } } : status
}

type HaltedChannel = Pick<OrderingStatus, 'channel' | 'halted' | 'conflict' | 'recovery'>

const retryStep = (channel: string, node: string): RemedyStep => commandStep('node retry', { node, channel }, node)
const correctStep = (channel: string, node: string): RemedyStep => commandStep('node correct', { node, channel }, node)

function maintenanceAdvice(channel: string): Advice {
  return {
    steps: [{ note: 'end it unless a migration is running' }, commandStep('channel migrate', { channel, abort: true })],
    alternative: [{ note: 'finish the migration' }, commandStep('channel migrate', { channel })],
  }
}

/**
 * Returns what an operator should do about a problem of some nodes, which must be alike in it.
 *
 * @param canOrder whether the channel has a quorum, without which no config update commits
 */
export function adviceFor(
  kind: NodeFindingKind,
  nodes: readonly ChannelNode[],
  observation: ChannelObservation,
  canOrder: boolean,
): Advice {
  if (kind === 'maintenance') return onWordOf(nodes, observation, maintenanceAdvice(observation.channel))
  if (kind === 'recovering') return onWordOf(nodes, observation, recoveryAdvice(observation, nodes, canOrder))
  if (kind === 'state_lost') return lostQuorumAdvice(observation)
  const steps = stepsFor(kind, nodes, observation, canOrder)
  return { steps: typeof steps === 'string' ? [{ note: steps }] : steps }
}

/** Returns advice that rests on what some nodes say. If they may all be lying, it keeps only the choices that stop or change no other node. */
function onWordOf(claimants: readonly ChannelNode[], observation: ChannelObservation, advice: Advice): Advice {
  if (credible(claimants, observation).length > 0) return advice
  const names = namesOf(claimants)
  const affected = (step: RemedyStep): readonly (string | undefined)[] =>
    'stop' in step ? step.stop : 'run' in step ? [step.at] : []
  const choices = [advice.steps, advice.alternative].filter((each) => each !== undefined)
  const kept = choices.filter((steps) => steps.flatMap(affected).every((name) => name !== undefined && names.includes(name)))
  if (kept.length === choices.length) return advice
  return { steps: [{ note: 'too few nodes confirm this, so ask its operator, and change no other node' }, ...(kept[0] ?? [])] }
}

/** A string is a single note. */
function stepsFor(
  kind: Exclude<NodeFindingKind, 'maintenance' | 'recovering' | 'state_lost'>,
  nodes: readonly ChannelNode[],
  observation: ChannelObservation,
  canOrder: boolean,
): string | RemedyStep[] {
  const { channel, observer = 'this machine' } = observation
  const node = nodes[0]!
  const names = namesOf(nodes)
  const restartAfter = (note: string, ...steps: RemedyStep[]) => [{ note }, ...steps, ...whileStopped(names)]
  const prepare = names.map((name) => commandStep('node prepare', {}, name))
  switch (kind) {
    case 'no_response': {
      if (node.reason === `${REFUSALS.TRANSPORT_PEER_REFUSED}: EXPIRED`)
        return restartAfter(`if the clock of ${observer} is right, renew the certificate`, ...prepare)
      if (node.reason !== undefined) return `check its clock, its log and its /readyz, and the log of ${observer}`
      const lost = observation.nodes.flatMap(({ mspId, recovery }) => (mspId === observation.mspId && recovery?.lost) || [])
      const start = namesOf(nodes.filter(({ name, mspId }) => !lost.includes(name) && !lost.includes(`@${mspId}`)))
      const note = `if it is running, it hangs or the connection from ${observer} is broken; leave it off if it was given up as lost`
      return start.length === 0 ? 'leave it off, because it was given up as lost' : [{ start }, { note }]
    }
    case 'certificate_expired':
    case 'certificate_not_yet_valid':
      return restartAfter('check its clock, and renew the certificate', ...prepare)
    case 'certificate_invalid':
      return restartAfter('give it a new identity; see "Replace a leaked node key" in the guide "Manage certificates"')
    case 'listed_certificate_invalid':
      return [...prepare, commandStep('channel update', { channel, addresses: node.mspId }, node.name)]
    case 'wrong_clock':
      return 'set the clock of its machine, unless that of the clients is wrong'
    case 'disk_full':
      return 'enlarge its disk, or remove files that are not in its ledgers; the node then continues by itself'
    case 'halted':
      if (node.problem === haltedProblem('VALIDATION_DIFFERS_FROM_FABRIC'))
        return "it cannot pass that block; use one of Fabric's peers"
      if (node.problem === haltedProblem('PEER_BLOCK_FATAL'))
        return restartAfter(
          `its process died repeatedly at block ${node.height}; give it more memory or upgrade it`,
          ...names.map((name) => retryStep(channel, name)),
        )
      if (node.problem === haltedProblem('SCRUB_VERDICT_CHANGED'))
        return whileStopped(names, ...names.map((name) => correctStep(channel, name)))
      if (!hasFoundFork(node)) return restartAfter('fix the cause in its log')
      return node.role === 'peer' || node.chain !== undefined
        ? restartAfter('it has met another chain; repair the orderers that have that')
        : conflictSteps(observation, nodes)
    case 'block_damaged':
      return 'it fetches the block from another node; if none has it, restore it from a backup; see "Restore a node" in the guide "Back up and recover"'
    case 'backend_unavailable':
      return 'start or repair the database that its log or /readyz names; the node then continues by itself'
    case 'cannot_order':
      return quorumNote(nodes, observation)
    case 'not_consenter':
      if (node.problem !== REPORTED_PROBLEMS.not_consenter)
        return restartAfter("give it the channel's plugin under 'ordering', and the key that the channel config names")
      if (!canOrder) return 'solve the other problems first, because the update that admits it again needs a quorum'
      // Without a list of consenters in the channel config, no update can change the members.
      if (node.isConsenter === undefined)
        return 'stop listing it, or admit it again by migrating to another plugin and back; see the guide "Change consensus"'
      if (!node.isConsenter) return 'it is not a consenter, so restart it to make it follow the chain'
      return nodes.flatMap((each) => [consenterStep(channel, 'remove', each), consenterStep(channel, 'add', each)])
    case 'starting':
      return 'wait; its /readyz shows how far it is'
    case 'busy':
      return 'wait; it commits again when the snapshot is complete, and a restart would discard the snapshot'
    case 'catching_up':
      return 'wait; if its height does not grow, check its log'
    case 'stalled':
      return restartAfter('check its log for refused connections or blocks')
    case 'no_orderer':
      return 'restore its connection to the orderers; its log says whether they refuse it'
    case 'height_claimed':
      return "ask that node's operator for its height; if it has these blocks, the orderer must get them before it orders"
    case 'orderers_behind':
      return [{ note: 'submit nothing, because a new block would fork the channel' }, ...lossSteps(observation)]
    case 'diverged':
      return divergenceSteps(observation, node)
    case 'read_only':
      return 'send transactions to another peer'
    case 'other':
      return 'see its log'
  }
}

/** Returns what orderers that cannot order depend on. */
function quorumNote(orderers: readonly ChannelNode[], observation: ChannelObservation): string {
  const { nodes, bft } = observation
  const consenters = nodes.filter(orders)
  const isAbsent = (node: ChannelNode): boolean =>
    !orderers.includes(node) &&
    (isSilent(node) ||
      node.recovery !== undefined ||
      (node.problem ?? REPORTED_PROBLEMS.cannot_order) !== REPORTED_PROBLEMS.cannot_order)
  const absent = namesOf(consenters.filter(isAbsent))
  const cutOff = cutOffFrom(orderers, consenters)
  if (orderers[0]!.hasExternalLog) return 'start the brokers that are down, or restore the connection to them; its log says more'
  if (absent.length > 0) return `solve the problem of ${absent.join(', ')} first`
  if (cutOff.length > 0) return `restore its connection to ${cutOff.join(', ')}`
  if (lostQuorum(observation).length > 0) return 'follow the advice on the consenters that have lost blocks or votes'
  if (bft !== undefined && orderers[0]!.hasLostState) return 'submit some transactions, after which it votes again'
  return 'wait for an election; if the problem stays, its log and its /readyz say what it waits for'
}

/** Returns how to end the difference between the observer and a node. It names a chain only if it has seen that no peer has another. */
function divergenceSteps(observation: ChannelObservation, node: ChannelNode): string | RemedyStep[] {
  const { nodes } = observation
  if (node.chain?.result === 'other-commit')
    return 'verify the ledgers of both peers; replace the one that fails, and keep its private data; see "Verify a ledger" and "Replace the chain of a peer" in the guide "Back up and recover"'
  const block = provedFork(node)
  if (block === undefined) {
    if (node.chain?.result === 'other-block' && node.chain.isProved)
      return `the chains part at a block that was pruned; ask a peer that has all blocks for the status; ${WRONG_SNAPSHOT}`
    if (hasFoundFork(node) && node.role === 'orderer') return conflictSteps(observation, [node])
    const check =
      node.role === 'peer' ? `verify its ledger; ${WRONG_SNAPSHOT}` : 'read its /readyz, which compares it with the other nodes'
    return `no signed block shows this, so change nothing yet; ask its operator to ${check}`
  }
  const hasObserversChain = (each: ChannelNode): boolean =>
    each.chain !== undefined && differenceOf(each) === undefined && (each.height ?? 0) > block
  const peers = nodes.filter(({ role }) => role === 'peer')
  const witnesses = peers.filter((peer) => (node.role === 'peer' ? provedFork(peer) === block : hasObserversChain(peer)))
  const mayHaveOther = (peer: ChannelNode): boolean =>
    peer.chain === undefined ? (peer.height ?? Infinity) > block : hasObserversChain(peer) || provedFork(peer) !== undefined
  const isSettled = isWitnessed(witnesses, observation) && peers.every((peer) => witnesses.includes(peer) || !mayHaveOther(peer))
  if (!isSettled || selfOf(observation)?.role === node.role)
    return `agree with the other organizations on the chain that continues; ${GUIDE}`
  // They must stop together, or one that was repaired would fetch the same blocks from another.
  const orderers = nodes.filter(
    (each) => each.role === 'orderer' && (node.role === 'orderer' ? provedFork(each) === block : hasObserversChain(each)),
  )
  return [
    { note: "continue the peers' chain" },
    ...recoverSteps(
      observation,
      namesOf(orderers).sort(),
      setAsideOptions(block, orderers.find(({ mspId }) => mspId === observation.mspId)?.recovery),
    ),
  ]
}

/** Returns how orderers that have halted at the same conflict continue with the other chain. Only they have seen it. */
function conflictSteps(observation: ChannelObservation, orderers: readonly ChannelNode[]): string | RemedyStep[] {
  const { conflict, recovery } = orderers[0]!
  if (conflict === undefined) return ASK_OTHER_CHAIN
  return [agreementStep(conflict), ...recoverSteps(observation, namesOf(orderers), setAsideOptions(conflict.block, recovery))]
}

/** The command replaces an earlier request, so it must repeat what that has stated. */
function setAsideOptions(block: number, recovery: ChannelNode['recovery']) {
  return { 'set-aside': block, lost: recovery?.lost ?? [], 'peer-height': recovery?.statedHeight }
}

function agreementStep({ nodes }: ChainConflict): RemedyStep {
  return {
    note: `go on only if the organizations agree to continue the chain of ${nodes.join(', ')}; otherwise replace their chain, or give them up; ${GUIDE}`,
  }
}

function provedFork({ chain }: ChannelNode): number | undefined {
  return chain?.result === 'other-block' && chain.isProved ? chain.block : undefined
}

/** Whether a node says that it has halted at a second chain. */
export function hasFoundFork({ problem }: ChannelNode): boolean {
  return ['ORDER_CHAIN_DIVERGED', 'PEER_CHANNEL_FORKED'].some((code) => problem === haltedProblem(code))
}
