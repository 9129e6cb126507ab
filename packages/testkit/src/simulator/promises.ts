import type { World } from './hooks.ts'
import { statusOf } from './node-status.ts'
import type { MessageProbe } from './sim-network.ts'
import type { SimNode } from './sim-node.ts'

/**
 * Returns a probe that calls `SimNode.onPromise` without knowing the protocol. It takes a message for a promise if the plugin has written
 * to its own files since the node's previous message, or starts to at the same instant.
 */
export function promisesFromWrites(world: World): MessageProbe<void> {
  const writesAtLastSend = new Map<SimNode, number>()
  const isVote = (node: SimNode, message: Uint8Array): boolean => {
    const { describe, leader } = world.hooks
    if (world.plan.byzantine === undefined) return statusOf(node).leaderNode === null || leader?.() === undefined
    return describe === undefined || ['commit', 'round-change'].includes(describe(message)?.phase ?? '')
  }
  return {
    sent(from, _route, message) {
      const node = world.node(from)
      if (node === undefined) return
      const before = writesAtLastSend.get(node) ?? 0
      writesAtLastSend.set(node, node.disk.pluginWrites)
      if (node.onPromise === undefined) return
      // The sender may reuse its buffer.
      const copy = Uint8Array.from(message)
      world.scheduler.after(0, node.incarnation, () => {
        if (node.disk.pluginWrites > before) node.onPromise?.(isVote(node, copy) ? 'vote' : 'entry')
      })
    },
  }
}
