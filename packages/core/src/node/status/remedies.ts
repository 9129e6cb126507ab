import type { ChannelNode, ChannelObservation, FindingKind } from './channel-status.ts'
import { differenceOf, selfOf } from './channel-status.ts'
import { REPORTED_PROBLEMS } from './node-progress.ts'

const GUIDE = 'see "Repair a diverged orderer" in the guide "Back up and recover"'
const WRONG_SNAPSHOT = 'a peer that joined by a snapshot of an abandoned chain must join again by another'

/** Returns the command with which an operator lets a peer try a fatal block again. */
export function retryCommand(node: string, channel: string): string {
  return `heddle node retry --node ${node} --channel ${channel}`
}

/** Returns what an operator should do about a node's problem. No remedy deletes data. */
export function remedyFor(kind: Exclude<FindingKind, 'diverged'>, channel: string, node: ChannelNode): string {
  const recover = `heddle channel recover --channel ${channel}`
  const update = `heddle channel update --channel ${channel}`
  switch (kind) {
    case 'no_response':
      return 'start it, unless a recovery gave it up as lost; if it is running, its /readyz and its log say whether it is still starting or cannot connect'
    case 'certificate_expired':
      return 'renew the certificate with `heddle node prepare`, and restart the node'
    case 'listed_certificate_invalid':
      return `run \`heddle node prepare\` and \`${update} --addresses ORGANIZATION\` at its organization`
    case 'disk_full':
      return 'enlarge its disk, or remove files that are not in its ledgers; the node then continues by itself'
    case 'halted':
      if (node.problem?.includes('VALIDATION_DIFFERS_FROM_FABRIC')) return "it cannot pass that block; use one of Fabric's peers"
      if (node.problem?.includes('PEER_BLOCK_FATAL'))
        return `its process died repeatedly at block ${node.height}; give it more memory or upgrade it, run \`${retryCommand(node.name, channel)}\`, and restart it`
      if (!hasFoundFork(node)) return 'fix the cause in its log, and restart it'
      return node.role === 'peer' || node.chain !== undefined
        ? 'it has met another chain; repair the orderers that have that, and restart it'
        : setAsideByLog(channel)
    case 'block_damaged':
      return 'restore it from a backup with `heddle restore`'
    case 'backend_unavailable':
      return 'start or repair the database that its log or /readyz names; the node then continues by itself'
    case 'maintenance':
      return maintenanceRemedy(channel)
    case 'cannot_order':
      return `start the nodes or brokers that are down, or submit transactions if its log or /readyz names a block; if it keeps waiting, stop the orderers, run \`${recover}\` and start them`
    case 'not_consenter':
      if (node.problem !== REPORTED_PROBLEMS.not_consenter)
        return "restart it with the channel's plugin under `ordering`, and with the key that the channel config names"
      // Without a list of consenters in the channel config, no update can change the members.
      return node.isConsenter === undefined
        ? `stop listing it, or admit it again by migrating to another plugin and back with \`heddle channel migrate --channel ${channel}\``
        : `run \`${update} --remove ${node.name}\`, and then \`${update} --add ${node.name}\`; if the channel cannot commit, stop the orderers, run \`${recover}\` and start them first`
    case 'catching_up':
      return 'wait; if its height does not grow, check its log'
    case 'stalled':
      return node.role === 'peer'
        ? 'check its log for refused connections or blocks, and restart it'
        : `check its log, and restart it; if no orderer has the blocks, stop them, run \`${recover}\` and start them`
    case 'orderers_behind':
      return `submit nothing, because a new block would fork the channel; stop the orderers, run \`${recover}\` and start them`
    case 'other':
      return 'see its log'
  }
}

/** Returns the commands that end the maintenance mode of a channel, as advice. */
export function maintenanceRemedy(channel: string): string {
  const migrate = `heddle channel migrate --channel ${channel}`
  return `end it with \`${migrate} --abort\`, or finish the migration with \`${migrate}\``
}

/** Returns how to end the difference between the observer and a node. It names a chain only if the peers all have it. */
export function divergenceRemedy(observation: ChannelObservation, node: ChannelNode): string {
  const { channel, nodes } = observation
  const recover = `heddle channel recover --channel ${channel}`
  if (node.chain?.result === 'other-commit')
    return 'run `heddle verify` on the ledgers of both peers; replace the one that fails, and keep its private data; see "Replace the chain of a peer" in the guide "Back up and recover"'
  const block = provedFork(node)
  if (block === undefined) {
    if (node.chain?.result === 'other-block' && node.chain.isProved)
      return `the chains part at a block that was pruned; run \`heddle status --peer\` with a peer that has all blocks; ${WRONG_SNAPSHOT}`
    if (hasFoundFork(node) && node.role === 'orderer') return setAsideByLog(channel)
    const check =
      node.role === 'peer'
        ? `run \`heddle verify\`; ${WRONG_SNAPSHOT}`
        : 'read its /readyz, which compares it with the other nodes'
    return `no signed block shows this, so change nothing yet; ask the operator of ${node.name} to ${check}`
  }
  const hasObserversChain = (each: ChannelNode): boolean =>
    each.chain !== undefined && differenceOf(each) === undefined && (each.height ?? 0) > block
  const peers = nodes.filter(({ role }) => role === 'peer')
  const arePeersSplit = peers.some(hasObserversChain) && peers.some((peer) => provedFork(peer) !== undefined)
  if (arePeersSplit || selfOf(observation)?.role === node.role)
    return `agree with the other organizations on the chain that continues; ${GUIDE}`
  // They must stop together, or one that was repaired would fetch the same blocks from another.
  const orderers = nodes
    .filter((each) => each.role === 'orderer' && (node.role === 'orderer' ? provedFork(each) === block : hasObserversChain(each)))
    .map(({ name }) => name)
    .sort()
  const command = `${recover} ${orderers.map((name) => `--node ${name} `).join('')}--set-aside ${block}`
  return `to continue the peers' chain, stop ${orderers.join(', ')}, run \`${command}\` with the nodes that each machine has, and then start them`
}

function setAsideByLog(channel: string): string {
  return `its log names the first block that differs and the nodes that have another; if those are the peers, give that block to \`heddle channel recover --channel ${channel} --set-aside\`; ${GUIDE}`
}

function provedFork({ chain }: ChannelNode): number | undefined {
  return chain?.result === 'other-block' && chain.isProved ? chain.block : undefined
}

/** Whether a node says that it has halted at a second chain. */
export function hasFoundFork({ problem = '' }: ChannelNode): boolean {
  return /ORDER_CHAIN_DIVERGED|PEER_CHANNEL_FORKED/.test(problem)
}
