import type { SimNode } from './sim-node.ts'

/** Returns what a node's plugin reports in `status()`, which is nothing while the node does not serve. */
export function statusOf({ state, host }: SimNode): Readonly<Record<string, unknown>> {
  return (state === 'up' ? host?.status().consensus : undefined) ?? {}
}
