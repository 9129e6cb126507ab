import type { World } from './hooks.ts'
import type { LastingFault } from './plan.ts'
import type { DiskCopy } from './sim-disk.ts'
import type { SimNode } from './sim-node.ts'

/** Starts a node from an older backup of its disk while all other nodes run. Some of them may just have restarted. */
function startFromBackup(world: World, node: SimNode, backup: DiskCopy, { part }: LastingFault): void {
  // The end of an earlier outage may have started it again.
  node.end(true)
  world.trace.record(node.name, 'gets a backup of its disk')
  world.count('older disks put back')
  node.disk.restoreBackup(backup)
  node.blockIndex.clear()
  world.checker.resetDurable(node.name)
  world.hooks.backupRestored?.(node)
  for (const other of world.nodes)
    if (other !== node && part * 10 > 5 + other.index) {
      other.end(true)
      other.start()
    }
  node.start()
}

/** A slowdown factor that makes a sync outlast any simulation. */
const HUNG_FACTOR = 1e12

/**
 * Injects a lasting fault. Returns the nodes that must keep serving and a function that clears the fault.
 *
 * This finds failures that transient faults hide, such as a leader that sends heartbeats but makes no progress.
 */
export function injectLastingFault(
  world: World,
  fault: LastingFault,
  backups: ReadonlyMap<SimNode, DiskCopy>,
): { readonly serving: readonly SimNode[]; end(): void } {
  const { nodes, network, trace } = world
  const leading = world.node(world.hooks.leader?.() ?? '')
  const victim = (fault.leader ? leading : undefined) ?? nodes[fault.node]!
  const others = nodes.filter((node) => node !== victim)
  const cut = (from: readonly SimNode[], to: readonly SimNode[]): void => {
    for (const a of from) for (const b of to) network.cut(a.name, b.name)
  }
  const end = (): void => {
    network.healAll(network.traits.latency)
    // A node with a hung disk does not recover without a restart.
    if (victim.incarnation !== undefined && victim.disk.slowness !== 1) victim.end(true)
    victim.start()
  }
  const far = others[Math.floor(fault.part * others.length)]!
  trace.record(victim.name, `has a lasting fault: ${fault.kind}${fault.kind.endsWith('link') ? ` to ${far.name}` : ''}`)
  switch (fault.kind) {
    case 'dead':
      victim.end(true)
      break
    case 'older disk':
      victim.end(true)
      return { serving: others, end: () => startFromBackup(world, victim, backups.get(victim)!, fault) }
    case 'cut off':
      cut([victim], others)
      cut(others, [victim])
      break
    case 'deaf':
      cut(others, [victim])
      break
    case 'mute':
      cut([victim], others)
      break
    case 'hung disk':
    case 'hung folder': {
      const folders = victim.disk.topFolders
      victim.disk.slowFolder = fault.kind === 'hung folder' ? folders[Math.floor(fault.part * folders.length)] : undefined
      victim.disk.slowness = HUNG_FACTOR
      break
    }
    case 'broken link':
      cut([victim], [far])
      cut([far], [victim])
      return { serving: nodes, end }
    case 'narrow network':
      // The largest envelopes take up to two seconds to reach all others, which is longer than some election timeouts.
      network.setBandwidth((6 + 20 * fault.part) * (others.length + world.plan.peers))
      return { serving: nodes, end }
    case 'one-way link':
      cut([victim], [far])
      return { serving: nodes, end }
  }
  return { serving: others, end }
}
