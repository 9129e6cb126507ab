import { setBatchSize } from '@heddle/sdk/testing'
import type { World } from './hooks.ts'
import { errorName } from './names.ts'
import { overthrow } from './overthrow.ts'
import { type Fault, LARGE_LIMIT_BYTES, SMALL_LIMIT_BYTES } from './plan.ts'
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

/** Injects the faults of a plan, within the limits that the subject tolerates. */
export class Faults {
  private readonly world: World
  private readonly rng: Rng
  /** Corruption that has not been repaired yet. */
  readonly damages = new Map<SimNode, Damage>()

  constructor(world: World) {
    this.world = world
    this.rng = world.rng.fork('faults in use')
  }

  plan(): void {
    const { scheduler, plan } = this.world
    for (const fault of plan.faults)
      scheduler.after(fault.at, undefined, () => {
        if (!this.world.healed) this.inject(fault)
      })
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

  /** Crashes a node and restarts it after `down` milliseconds. */
  outage(node: SimNode, power: boolean, down: number): void {
    if (node.incarnation === undefined) return
    const { scheduler, trace } = this.world
    trace.record(node.name, power ? 'loses power' : 'is killed')
    this.world.count('crashes')
    node.end(power)
    scheduler.after(down, undefined, () => node.start())
  }

  /** Terminates the process of a node that halted because of a fault, and restarts it later. */
  afterHalt(node: SimNode): void {
    const down = this.rng.between(100, 5_000)
    this.world.scheduler.after(this.rng.between(0, 50), node.incarnation, () => this.outage(node, this.rng.chance(0.5), down))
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

  /** Clears all faults, starts the nodes that are down and repairs the broken ones. */
  heal(): void {
    for (const node of this.world.nodes) {
      node.disk.full = false
      node.disk.slowness = 1
      node.disk.slowFolder = undefined
      node.onPromise = undefined
      node.disk.failSync = false
      node.disk.failAppend = false
      node.disk.onDirtySync = undefined
      if (node.incarnation !== undefined) node.incarnation.pausedUntil = 0
      if (node.state === 'down') node.start()
      else if (node.state === 'broken') this.repair(node)
    }
  }

  private inject(fault: Fault): void {
    const world = this.world
    const { scheduler, nodes } = world
    switch (fault.kind) {
      case 'power-failure':
        this.outage(nodes[fault.node]!, true, fault.down)
        return
      case 'power-failure-in-sync':
        this.failInSync(nodes[fault.node]!, fault.down)
        return
      case 'power-failure-on-promise':
        this.failOnPromise(nodes[fault.node]!, fault.of, fault.down)
        return
      case 'power-failure-of-all':
        this.failAll(fault.down)
        return
      case 'kill':
        this.outage(nodes[fault.node]!, false, fault.down)
        return
      case 'kill-leader': {
        this.killLeader(fault.down)
        return
      }
      case 'orderly-restart': {
        const node = nodes[fault.node]!
        const stop = (): void => {
          if (world.healed) return
          world.trace.record(node.name, 'is stopped')
          node.stop(() => {
            world.count('orderly restarts')
            scheduler.after(fault.down, undefined, () => node.start())
          })
        }
        if (this.burst(node, false)) scheduler.after(this.rng.magnitude(0.1, 100), undefined, stop)
        else stop()
        return
      }
      case 'pause': {
        const { incarnation: life } = nodes[fault.node]!
        if (life === undefined) return
        world.trace.record(nodes[fault.node]!.name, `pauses for ${fault.time} ms`)
        world.count('pauses')
        life.pausedUntil = scheduler.now + fault.time
        return
      }
      case 'partition':
        this.partition(
          fault.side.map((i) => nodes[i]!),
          fault.oneWay,
          fault.time,
        )
        return
      case 'isolate-leader': {
        const leader = this.leader()
        this.burst(leader, false)
        if (fault.held) this.delayOutgoing(leader, fault.time)
        else this.partition([leader], fault.oneWay, fault.time)
        this.disturbElection(leader)
        return
      }
      case 'overthrow': {
        const depose = (node: SimNode): void => this.outage(node, false, this.rng.magnitude(20, 300))
        overthrow(world, { ...fault, first: this.leader(), depose })
        return
      }
      case 'stall':
        world.trace.record('network', `stalls from ${nodes[fault.from]!.name} to ${nodes[fault.to]!.name} for ${fault.time} ms`)
        world.network.stall(nodes[fault.from]!.name, nodes[fault.to]!.name, scheduler.now + fault.time)
        return
      case 'clock-jump':
        world.count('clock jumps')
        world.trace.record(nodes[fault.node]!.name, `its wall clock jumps by ${fault.by} ms`)
        nodes[fault.node]!.clock.jump(fault.by)
        return
      case 'config-update':
        this.configUpdate(fault.limit === 'small' ? SMALL_LIMIT_BYTES : LARGE_LIMIT_BYTES, fault.count)
        return
      case 'subject':
        world.hooks.act?.(fault.action, fault.number)
        return
      // The adversary injects these.
      case 'attack':
      case 'split':
      case 'reconfigure':
        return
      default:
        this.injectDiskFault(fault, nodes[fault.node]!)
        return
    }
  }

  private injectDiskFault(
    fault: Extract<
      Fault,
      { kind: 'slow-disk' | 'sync-failure' | 'write-failure' | 'disk-full' | 'damage' | 'new-disk' | 'amnesia' }
    >,
    node: SimNode,
  ): void {
    const { scheduler, trace } = this.world
    switch (fault.kind) {
      case 'slow-disk':
        this.slowDisk(node, fault)
        return
      case 'sync-failure':
      case 'write-failure':
        if (node.incarnation === undefined) return
        this.burst(node, false)
        if (fault.kind === 'sync-failure') node.disk.failSync = true
        else node.disk.failAppend = true
        return
      case 'disk-full':
        trace.record(node.name, 'its disk is full')
        this.world.count('full disks')
        node.disk.full = true
        scheduler.after(fault.time, undefined, () => {
          node.disk.full = false
        })
        return
      case 'damage':
        this.damage(node, fault)
        return
      case 'new-disk':
      case 'amnesia':
        if (!this.mayLoseDisk(node) || node.incarnation === undefined) return
        this.world.count('disks lost')
        trace.record(node.name, 'loses its disk')
        node.end(true)
        node.state = 'broken'
        if (fault.kind === 'amnesia') {
          const others = this.rng.shuffle(this.world.nodes.filter((other) => other !== node))
          for (const [i, other] of others.entries()) this.outage(other, true, 2 * i < others.length ? 50 : fault.time)
        }
        scheduler.after(fault.kind === 'amnesia' ? 0 : fault.down, undefined, () => this.repair(node))
        return
    }
  }

  /** Kills the leader, and sometimes its successor soon afterward. */
  private killLeader(down: number): void {
    const world = this.world
    const { scheduler } = world
    if (world.healed) return
    const leader = this.leader()
    const kill = (): void => {
      if (world.healed) return
      this.outage(leader, this.rng.chance(0.5), down)
      this.disturbElection(leader)
      if (this.rng.chance(0.3)) scheduler.after(this.rng.magnitude(200, 8_000), undefined, () => this.killLeader(down))
    }
    if (this.burst(leader, false)) scheduler.after(this.rng.magnitude(0.1, 100), leader.incarnation, kill)
    else kill()
  }

  /** Half of the time, sends a burst of envelopes to a node that is about to be hit by a fault. Returns whether it did. */
  private burst(node: SimNode, large: boolean): boolean {
    if (this.rng.chance(0.5)) return false
    for (let i = this.rng.int(1, 5); i > 0; i--) this.world.clients.send(node, large)
    return true
  }

  private slowDisk(node: SimNode, { factor, time, part, fails }: Extract<Fault, { kind: 'slow-disk' }>): void {
    const { scheduler, trace } = this.world
    const { disk } = node
    const folders = disk.topFolders
    disk.slowFolder = part === undefined ? undefined : folders[Math.floor(part * folders.length)]
    disk.slowness = factor
    trace.record(node.name, `its disk is slow${disk.slowFolder === undefined ? '' : ` in ${disk.slowFolder}`}`)
    const { incarnation: life } = node
    if (fails) {
      const at = Math.min(time, disk.traits.syncTime * factor) * this.rng.between(0.2, 2)
      scheduler.after(at, life, () => this.failInSync(node, this.rng.magnitude(50, 2_000)))
      // Make sure that writes are in flight at that time.
      for (let i = this.rng.int(0, 8); i > 0; i--)
        scheduler.after(at * this.rng.between(0, 2), undefined, () => {
          if (!this.world.healed) this.world.clients.send()
        })
    }
    scheduler.after(time, undefined, () => {
      disk.slowness = 1
      disk.slowFolder = undefined
    })
  }

  /** Cuts the power right after a node has sent a message that others rely on. */
  private failOnPromise(node: SimNode, of: 'vote' | 'any', down: number): void {
    if (node.incarnation === undefined) return
    node.onPromise = (what) => {
      if (this.world.healed || (of === 'vote' && what !== 'vote')) return
      const { incarnation: life } = node
      node.onPromise = undefined
      this.world.count('power failures on a promise')
      this.world.scheduler.after(0, life, () => {
        if (!this.world.healed) this.outage(node, true, down)
      })
    }
  }

  /** Blocks all messages to a node and delays its outgoing messages. */
  private delayOutgoing(node: SimNode, time: number): void {
    const { network, nodes, scheduler, trace } = this.world
    const others = nodes.filter((each) => each !== node)
    trace.record('network', `holds back what ${node.name} says`)
    for (const other of others) {
      network.stall(node.name, other.name, scheduler.now + time * this.rng.between(0.2, 1))
      network.cut(other.name, node.name)
    }
    scheduler.after(time, undefined, () => {
      if (this.world.healed) return
      for (const other of others) network.heal(other.name, node.name)
      this.world.count('partitions healed')
    })
  }

  /** Cuts the power during the node's next sync, or kills only the process then and cuts the power later. */
  private failInSync(node: SimNode, down: number): void {
    const power = this.rng.chance(0.6)
    // New files are rare, so some failures wait for a folder sync.
    const inFolder = this.rng.chance(0.3)
    this.inSync(node, inFolder, () => {
      this.outage(node, power, down)
      if (power) return
      const again = (): void => {
        if (!this.world.healed) this.outage(node, true, down)
      }
      // Cut the power while the next process recovers, or later.
      const { scheduler } = this.world
      if (this.rng.chance(0.5)) scheduler.after(down + 0.001, undefined, () => this.inSync(node, false, again))
      else scheduler.after(down + this.rng.magnitude(100, 10_000), undefined, again)
    })
  }

  /** Cuts the power of all nodes, sometimes while the leader syncs. */
  private failAll(down: number): void {
    const inject = (): void => {
      for (const node of this.world.nodes) this.outage(node, true, down * this.rng.between(0.1, 1))
    }
    if (this.rng.chance(0.4)) inject()
    else this.inSync(this.leader(), false, inject)
  }

  /** May replay old messages, and may cut the power of a voter while it persists its vote. */
  private disturbElection(leader: SimNode): void {
    if (this.rng.chance(0.5)) this.world.network.replaySaved(this.rng.magnitude(500, 10_000))
    const others = this.world.nodes.filter((node) => node !== leader)
    if (others.length === 0 || this.rng.chance(0.3)) return
    const [node, down] = [this.rng.pick(others), this.rng.magnitude(20, 2_000)]
    if (this.rng.chance(0.5)) this.failInSync(node, down)
    else this.failOnPromise(node, 'vote', down)
  }

  private inSync(node: SimNode, inFolder: boolean, inject: () => void): void {
    const { disk } = node
    if (node.incarnation === undefined) return
    disk.onDirtySync = (what, slowness) => {
      if (inFolder && what === 'file') return
      disk.onDirtySync = undefined
      const { incarnation: life } = node
      if (life === undefined || this.world.healed) return
      this.world.scheduler.after(disk.traits.syncTime * slowness * this.rng.between(0, 1.2), life, () => {
        if (!this.world.healed) inject()
      })
    }
  }

  private partition(side: readonly SimNode[], oneWay: boolean, time: number): void {
    const { network, nodes, scheduler, trace } = this.world
    const others = nodes.filter((node) => !side.includes(node))
    if (others.length === 0) return
    const cuts = side.flatMap((a) =>
      others.flatMap(
        (b) =>
          (oneWay
            ? [[a, b]]
            : [
                [a, b],
                [b, a],
              ]) as [SimNode, SimNode][],
      ),
    )
    const names = side.map(({ name }) => name).join(' ')
    trace.record('network', oneWay ? `nobody hears ${names}` : `${names} are cut off`)
    for (const [from, to] of cuts) network.cut(from.name, to.name)
    scheduler.after(time, undefined, () => {
      if (this.world.healed) return
      for (const [from, to] of cuts) network.heal(from.name, to.name)
      this.world.count('partitions healed')
      trace.record('network', `${names} are back`)
    })
  }

  private configUpdate(absoluteMaxBytes: number, maxMessageCount: number): void {
    this.world.trace.record('administrator', `sets limits: ${absoluteMaxBytes} bytes, ${maxMessageCount} envelopes`)
    // Put envelopes in flight that were checked against the previous limits.
    const { administrator, nodes } = this.world
    this.burst(this.rng.pick(nodes), absoluteMaxBytes < LARGE_LIMIT_BYTES)
    const preferredMaxBytes = Math.min(this.world.plan.batch.preferredMaxBytes, absoluteMaxBytes)
    administrator.change((config) => setBatchSize(config, { absoluteMaxBytes, maxMessageCount, preferredMaxBytes }))
  }

  /** Takes a node down and corrupts some of its stored bytes. */
  private damage(node: SimNode, { where: [file, byte], folder = '', down }: Extract<Fault, { kind: 'damage' }>): void {
    if (node.incarnation === undefined || this.isDamaged(node)) return
    const alone = this.world.nodes.length === 1
    if (!alone && !this.mayLoseDisk(node)) return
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
  }

  /** Repairs a node that cannot start: from a backup if it is the only node, otherwise by the plugin's documented procedure. */
  private repair(node: SimNode): void {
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
      for (const other of this.world.nodes) if (other !== node) this.outage(other, true, this.rng.magnitude(50, 2_000))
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

  private leader(): SimNode {
    const name = this.world.hooks.leader?.()
    return (name === undefined ? undefined : this.world.node(name)) ?? this.rng.pick(this.world.nodes)
  }
}
