import { setBatchSize } from '@heddle/sdk/testing'
import { Ambushes } from './ambushes.ts'
import type { World } from './hooks.ts'
import { LostDisks } from './lost-disks.ts'
import { faultCounter } from './names.ts'
import { overthrow } from './overthrow.ts'
import { type Fault, LARGE_LIMIT_BYTES, SMALL_LIMIT_BYTES } from './plan.ts'
import { promisesFromWrites } from './promises.ts'
import type { Rng } from './rng.ts'
import type { SimNode } from './sim-node.ts'

/** Injects the faults of a plan, within the limits that the subject tolerates. */
export class Faults {
  private readonly world: World
  private readonly rng: Rng
  readonly ambushes: Ambushes
  readonly disks: LostDisks

  constructor(world: World) {
    this.world = world
    this.rng = world.rng.fork('faults in use')
    const cutPower = (node: SimNode, down: number): void => void this.outage(node, true, down)
    this.disks = new LostDisks(world, this.rng, cutPower)
    this.ambushes = new Ambushes(world, this.disks, cutPower)
    world.network.addProbe(promisesFromWrites(world))
  }

  plan(): void {
    const { scheduler, plan } = this.world
    for (const fault of plan.faults)
      scheduler.after(fault.at, undefined, () => {
        const fired = (): void => this.world.count(faultCounter(fault.kind === 'subject' ? fault.action : fault.kind))
        if (!this.world.healed && this.inject(fault, fired)) fired()
      })
  }

  /** Crashes a node and restarts it after `down` milliseconds. Returns whether it was running. */
  outage(node: SimNode, power: boolean, down: number): boolean {
    if (node.incarnation === undefined) return false
    const { scheduler, trace } = this.world
    trace.record(node.name, power ? 'loses power' : 'is killed')
    this.world.count('crashes')
    node.end(power)
    scheduler.after(down, undefined, () => node.start())
    return true
  }

  /** Terminates the process of a node that halted because of a fault, and restarts it later. */
  afterHalt(node: SimNode): void {
    const down = this.rng.between(100, 5_000)
    this.world.scheduler.after(this.rng.between(0, 50), node.incarnation, () => this.outage(node, this.rng.chance(0.5), down))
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
      else if (node.state === 'broken') this.disks.repair(node)
    }
  }

  /** Returns whether the fault has had an effect at once. One that waits for its moment calls `fired` then. */
  private inject(fault: Fault, fired: () => void): boolean {
    const world = this.world
    const { scheduler, nodes } = world
    switch (fault.kind) {
      case 'power-failure':
      case 'kill':
        return this.outage(nodes[fault.node]!, fault.kind === 'power-failure', fault.down)
      case 'power-failure-in-sync':
        this.failInSync(nodes[fault.node]!, fault.down, fired)
        return false
      case 'power-failure-on-promise':
        this.failOnPromise(nodes[fault.node]!, fault.of, fault.down, fired)
        return false
      case 'power-failure-of-all':
        this.failAll(fault.down, fired)
        return false
      case 'kill-leader':
        this.killLeader(fault.down, fired)
        return false
      case 'orderly-restart':
        this.restart(nodes[fault.node]!, fault.down, fired)
        return false
      case 'pause': {
        const { incarnation: life } = nodes[fault.node]!
        if (life === undefined) return false
        world.trace.record(nodes[fault.node]!.name, `pauses for ${fault.time} ms`)
        world.count('pauses')
        life.pausedUntil = scheduler.now + fault.time
        return true
      }
      case 'partition':
        this.partition(
          fault.side.map((i) => nodes[i]!),
          fault.oneWay,
          fault.time,
        )
        return true
      case 'isolate-leader': {
        const leader = this.leader()
        this.burst(leader, false)
        if (fault.held) this.delayOutgoing(leader, fault.time)
        else this.partition([leader], fault.oneWay, fault.time)
        this.disturbElection(leader)
        return this.isLeader(leader)
      }
      case 'overthrow': {
        const depose = (node: SimNode): void => {
          if (this.outage(node, false, this.rng.magnitude(20, 300))) fired()
        }
        overthrow(world, { ...fault, first: this.leader(), depose })
        return false
      }
      case 'mute-at-commit':
      case 'blackout-at-commit':
      case 'blackout-at-election':
      case 'succession':
        this.ambushes.play(fault, this.leader(), fired)
        return false
      case 'stall':
        world.trace.record('network', `stalls from ${nodes[fault.from]!.name} to ${nodes[fault.to]!.name} for ${fault.time} ms`)
        world.network.stall(nodes[fault.from]!.name, nodes[fault.to]!.name, scheduler.now + fault.time)
        return true
      case 'clock-jump':
        world.count('clock jumps')
        world.trace.record(nodes[fault.node]!.name, `its wall clock jumps by ${fault.by} ms`)
        nodes[fault.node]!.clock.jump(fault.by)
        return true
      case 'config-update':
        this.configUpdate(fault.limit === 'small' ? SMALL_LIMIT_BYTES : LARGE_LIMIT_BYTES, fault.count)
        return true
      case 'subject':
        return world.hooks.act !== undefined && world.hooks.act(fault.action, fault.number) !== false
      // The adversary injects these.
      case 'attack':
      case 'split':
      case 'reconfigure':
        return false
      default:
        return this.injectDiskFault(fault, nodes[fault.node]!)
    }
  }

  private injectDiskFault(
    fault: Extract<
      Fault,
      { kind: 'slow-disk' | 'sync-failure' | 'write-failure' | 'disk-full' | 'damage' | 'new-disk' | 'amnesia' }
    >,
    node: SimNode,
  ): boolean {
    const { scheduler, trace } = this.world
    switch (fault.kind) {
      case 'slow-disk':
        this.slowDisk(node, fault)
        return true
      // These three count when an operation of the disk fails.
      case 'sync-failure':
      case 'write-failure':
        if (node.incarnation === undefined) return false
        this.burst(node, false)
        if (fault.kind === 'sync-failure') node.disk.failSync = true
        else node.disk.failAppend = true
        return false
      case 'disk-full':
        trace.record(node.name, 'its disk is full')
        this.world.count('full disks')
        node.disk.full = true
        scheduler.after(fault.time, undefined, () => {
          node.disk.full = false
        })
        return false
      case 'damage':
        return this.disks.damage(node, fault)
      case 'new-disk':
      case 'amnesia':
        return this.disks.lose(node, fault)
    }
  }

  private restart(node: SimNode, down: number, fired: () => void): void {
    const world = this.world
    const stop = (): void => {
      if (world.healed) return
      world.trace.record(node.name, 'is stopped')
      node.stop(() => {
        fired()
        world.count('orderly restarts')
        world.scheduler.after(down, undefined, () => node.start())
      })
    }
    if (this.burst(node, false)) world.scheduler.after(this.rng.magnitude(0.1, 100), undefined, stop)
    else stop()
  }

  /** Kills the leader, and sometimes its successor soon afterward. */
  private killLeader(down: number, fired: () => void): void {
    const world = this.world
    const { scheduler } = world
    if (world.healed) return
    const leader = this.leader()
    const kill = (): void => {
      if (world.healed) return
      if (this.isLeader(leader)) fired()
      this.outage(leader, this.rng.chance(0.5), down)
      this.disturbElection(leader)
      if (this.rng.chance(0.3)) scheduler.after(this.rng.magnitude(200, 8_000), undefined, () => this.killLeader(down, fired))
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
  private failOnPromise(node: SimNode, of: 'vote' | 'any', down: number, fired?: () => void): void {
    if (node.incarnation === undefined) return
    node.onPromise = (what) => {
      if (this.world.healed || (of === 'vote' && what !== 'vote')) return
      const { incarnation: life } = node
      node.onPromise = undefined
      this.world.count('power failures on a promise')
      this.world.scheduler.after(0, life, () => {
        if (!this.world.healed && this.outage(node, true, down)) fired?.()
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
  private failInSync(node: SimNode, down: number, fired?: () => void): void {
    const power = this.rng.chance(0.6)
    // New files are rare, so some failures wait for a folder sync.
    const inFolder = this.rng.chance(0.3)
    this.inSync(node, inFolder, () => {
      fired?.()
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
  private failAll(down: number, fired: () => void): void {
    const inject = (): void => {
      fired()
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

  /** A fault that is meant for the leader hits a random node if none is known, which does not count. */
  private isLeader(node: SimNode): boolean {
    return this.world.hooks.leader?.() === node.name
  }

  private leader(): SimNode {
    const name = this.world.hooks.leader?.()
    return (name === undefined ? undefined : this.world.node(name)) ?? this.rng.pick(this.world.nodes)
  }
}
