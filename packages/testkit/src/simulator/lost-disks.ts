import type { World } from './hooks.ts'
import { errorName } from './names.ts'
import type { Fault } from './plan.ts'
import type { Rng } from './rng.ts'
import type { SimNode } from './sim-node.ts'

/** The range of time an operator takes to repair a damaged node. */
const REPAIR_DELAY_MS = [1_000, 20_000] as const

interface Damage {
  readonly path: string
  readonly offset: number
  readonly before: Uint8Array
  readonly after: Uint8Array
}

/** Destroys and corrupts the disks of a minority of the nodes, and repairs those nodes as an operator would. */
export class LostDisks {
  /** Corruption that has not been repaired yet. */
  readonly damages = new Map<SimNode, Damage>()
  private readonly world: World
  private readonly rng: Rng
  private readonly outage: (node: SimNode, down: number) => void

  /** @param outage cuts a node's power for `down` milliseconds */
  constructor(world: World, rng: Rng, outage: (node: SimNode, down: number) => void) {
    this.world = world
    this.rng = rng
    this.outage = outage
  }

  /** Returns whether disk damage or loss explains a failure of the node. */
  isDamaged(node: SimNode): boolean {
    return this.damages.has(node) || node.impaired
  }

  /** Checks a node that has started to serve. Any remaining corruption has gone undetected. */
  serves(node: SimNode): void {
    const damage = this.damages.get(node)
    if (damage === undefined) return
    const { path, offset, after } = damage
    const now = node.disk.bytes(path)?.subarray(offset, offset + after.length)
    if (now !== undefined && Buffer.compare(now, after) === 0)
      this.world.violate('damage is found', `${node.name} serves with ${after.length} damaged bytes at ${offset} of ${path}`)
    // The corruption was in data that the node has since discarded.
    this.damages.delete(node)
    node.impaired = false
  }

  /** Handles a failed start that an injected fault explains. */
  cannotStart(node: SimNode, error: Error): void {
    const { scheduler, trace } = this.world
    const damage = this.damages.get(node)
    node.end(true)
    if (damage !== undefined || node.impaired) {
      this.world.count('damage found at start')
      node.state = 'broken'
      trace.record(node.name, `waits for an operator: ${errorName(error)}`)
      scheduler.after(this.world.healed ? 0 : this.rng.between(...REPAIR_DELAY_MS), undefined, () => this.repair(node))
    } else scheduler.after(this.rng.between(200, 2_000), undefined, () => node.start())
  }

  /** Takes a node down and destroys its disk. Returns whether it did. */
  lose(node: SimNode, fault: Extract<Fault, { kind: 'new-disk' | 'amnesia' }>): boolean {
    if (!this.mayLoseDisk(node) || node.incarnation === undefined) return false
    this.world.count('disks lost')
    this.world.trace.record(node.name, 'loses its disk')
    node.end(true)
    node.state = 'broken'
    if (fault.kind === 'amnesia') {
      const others = this.rng.shuffle(this.world.nodes.filter((other) => other !== node))
      for (const [i, other] of others.entries()) this.outage(other, 2 * i < others.length ? 50 : fault.time)
    }
    this.world.scheduler.after(fault.kind === 'amnesia' ? 0 : fault.down, undefined, () => this.repair(node))
    return true
  }

  /** Takes a node down and corrupts some of its stored bytes. Returns whether it did. */
  damage(node: SimNode, { where: [file, byte], folder = '', down }: Extract<Fault, { kind: 'damage' }>): boolean {
    if (node.incarnation === undefined || this.isDamaged(node)) return false
    const alone = this.world.nodes.length === 1
    if (!alone && !this.mayLoseDisk(node)) return false
    const { disk } = node
    node.end(true)
    // An operator rebuilds the index of a damaged disk from the block files, which checks all of them.
    node.blockIndex.clear()
    // Beyond `sealed`, no checksum can distinguish corruption from a torn tail.
    const files = disk.files().filter(({ path, sealed }) => sealed > 0 && path.startsWith(folder))
    const target = files[Math.floor(file * files.length)]
    if (target !== undefined) {
      const { path, sealed } = target
      const offset = Math.floor(byte * sealed)
      const length = this.rng.chance(0.5) ? 1 : Math.min(512 - (offset % 512), sealed - offset)
      const before = disk.bytes(path)!.slice(offset, offset + length)
      const after = length === 1 ? Uint8Array.of(before[0]! ^ (1 << this.rng.int(0, 7))) : new Uint8Array(length)
      // Overwriting zeros with zeros would change nothing.
      if (length > 1 && Buffer.compare(before, after) === 0) after.fill(0xa5)
      disk.damage(path, offset, (bytes) => bytes.set(after), length)
      this.world.trace.record(node.name, `${length} bytes at ${offset} of ${path} go bad`)
      this.world.count('files damaged')
      this.damages.set(node, { path, offset, before, after })
      if (!alone) {
        node.impaired = true
        this.world.checker.resetDurable(node.name)
      }
    }
    this.world.scheduler.after(down, undefined, () => node.start())
    return target !== undefined
  }

  /** Repairs a node that cannot start: from a backup if it is the only node, otherwise by the plugin's documented procedure. */
  repair(node: SimNode): void {
    if (node.state !== 'broken') return
    const { trace, checker, hooks: prepared, scheduler } = this.world
    const damage = this.damages.get(node)
    this.damages.delete(node)
    node.state = 'down'
    if (damage !== undefined && this.world.nodes.length === 1) {
      trace.record(node.name, 'gets its files back from a copy')
      node.disk.damage(damage.path, damage.offset, (bytes) => bytes.set(damage.before), damage.before.length)
      node.start()
      return
    }
    trace.record(node.name, 'gets an empty disk')
    node.impaired = true
    node.disk.wipe()
    node.blockIndex.clear()
    checker.resetDurable(node.name)
    // Nodes that restart at the same time lose their in-memory knowledge of this node.
    if (!this.world.healed && this.rng.chance(0.3))
      for (const other of this.world.nodes) if (other !== node) this.outage(other, this.rng.magnitude(50, 2_000))
    const height = checker.height
    if (prepared.restore === undefined) node.start()
    else prepared.restore(node)
    const poll = (): void => {
      if (!node.impaired) return
      if (node.state === 'up' && checker.durable(node.name) >= height) {
        node.impaired = false
        this.world.count('disks restored')
        trace.record(node.name, 'has again what it had')
      } else scheduler.after(500, undefined, poll)
    }
    scheduler.after(500, undefined, poll)
  }

  private mayLoseDisk(node: SimNode): boolean {
    const { nodes } = this.world
    const impaired = nodes.filter((each) => each !== node && (each.impaired || each.state === 'broken')).length
    const few = !node.impaired && impaired < Math.floor((nodes.length - 1) / 2)
    return few && (this.world.hooks.mayLoseDisk?.(node) ?? true)
  }
}
