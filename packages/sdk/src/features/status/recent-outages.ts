import { isSilent, type ObservedNode } from './channel-status.ts'
import { OBSERVATION_LIFETIME_MS } from './limits.ts'

/**
 * Nodes report whom they missed in their last round, which is seconds old. Once a node is back, the reports from the time of its outage,
 * including its own, would look like a partition among running nodes.
 */
export class RecentOutages {
  /** When each node was last found silent. */
  private readonly silentAt = new Map<string, number>()

  /** Takes note of a round, and returns its nodes without the reports that an outage which has just ended explains. */
  discount(nodes: readonly ObservedNode[], now: number): ObservedNode[] {
    for (const [name, at] of this.silentAt) if (now - at >= OBSERVATION_LIFETIME_MS) this.silentAt.delete(name)
    for (const { name } of nodes.filter(isSilent)) this.silentAt.set(name, now)
    const isBack = (name: string): boolean => (this.silentAt.get(name) ?? now) < now
    return nodes.map((node) => ({
      ...node,
      unreachable: isBack(node.name) ? undefined : node.unreachable?.filter((name) => !isBack(name)),
    }))
  }
}
