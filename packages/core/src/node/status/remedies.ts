import type { ChannelNode, FindingKind } from './channel-status.ts'

const GUIDE = 'see "Repair a diverged orderer" in the guide "Back up and recover"'

/** Returns what an operator should do about a node's problem. No remedy deletes data. */
export function remedyFor(kind: Exclude<FindingKind, 'diverged'>, channel: string, node: ChannelNode): string {
  const recover = `heddle channel recover --channel ${channel}`
  switch (kind) {
    case 'no_response':
      return 'start it; if it is running, its /readyz and its log say whether it is still starting or cannot connect'
    case 'certificate_expired':
      return 'renew the certificate with `heddle node prepare`, and restart the node'
    case 'halted':
      return node.problem?.includes('ORDER_CHAIN_DIVERGED')
        ? `its log names the first block that differs, for \`${recover} --set-aside\`; ${GUIDE}`
        : 'fix the cause in its log, and restart it'
    case 'block_damaged':
      return 'restore it from a backup with `heddle restore`'
    case 'backend_unavailable':
      return 'start or repair the database that its /readyz names; the node then continues by itself'
    case 'maintenance':
      return maintenanceRemedy(channel)
    case 'cannot_order':
      return `start the nodes or brokers that its /readyz names; if they all run and it keeps waiting, stop the orderers, run \`${recover}\` and start them`
    case 'not_consenter':
      return "restart it with the channel's plugin under `ordering`, and with the key that the channel config names"
    case 'catching_up':
      return 'wait; if its height does not grow, check its log'
    case 'stalled':
      return 'check its log for refused connections or blocks, and restart it'
    case 'orderers_behind':
      return `submit nothing, because a new block would fork the channel; stop the orderers, run \`${recover}\` and start them`
    case 'other':
      return 'see its log'
  }
}

export function maintenanceRemedy(channel: string): string {
  const migrate = `heddle channel migrate --channel ${channel}`
  return `end it with \`${migrate} --abort\`, or finish the migration with \`${migrate}\``
}

/** Returns how to end the difference between two nodes. It prefers the chain that a peer has committed. */
export function divergenceRemedy(channel: string, observer: ChannelNode | undefined, node: ChannelNode): string {
  const { chain } = node
  if (chain?.result === 'other-commit')
    return 'run `heddle verify` on the ledgers of both peers; move the one that fails elsewhere, and its peer fetches the chain again'
  const orderer = node.role === 'orderer' ? node : observer
  const block = chain?.result === 'other-block' && chain.isProved ? chain.block : undefined
  if (block === undefined)
    return `no signed block shows this, so change nothing yet; ask the operator of ${node.name} to run \`heddle verify\``
  if (observer?.role === node.role) return `agree with the other organizations on the chain that continues; ${GUIDE}`
  const command = `heddle channel recover --channel ${channel} --node ${orderer?.name} --set-aside ${block}`
  return `to continue the peers' chain, stop ${orderer?.name}, run \`${command}\` and start it`
}
