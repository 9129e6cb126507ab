import { toleratedFaults } from './byzantine/plan.ts'
import type { World } from './hooks.ts'
import type { LostDisks } from './lost-disks.ts'
import { statusOf } from './node-status.ts'
import type { AmbushFault } from './plan.ts'
import type { Rng } from './rng.ts'
import type { SimNode } from './sim-node.ts'

/** Waits until `holds` is true of a node that has just handled an event, for at most `time` milliseconds. */
interface Wait {
  readonly holds: (node: SimNode) => boolean
  readonly time: number
}

/** The steps of a fault. Each `yield` returns the node for which its wait has ended, or undefined after a timeout. */
type Script<T = void> = Generator<Wait, T, SimNode | undefined>

type Group = readonly SimNode[]

/** The range of a sync's duration before a power loss, in milliseconds. Messages overtake it, yet an election can outlast it. */
const SLOW_SYNC_MS = [20, 500] as const
/** The range of the gaps between the envelopes of a leader that is cut off, in milliseconds. The longer ones make a batch of each. */
const ENVELOPE_GAP_MS = [5, 100] as const
/** The share of the successions in which the same minority returns to lead again and again. */
const COMEBACK_SHARE = 0.3
/** They wait longer for each election, because a protocol backs off while it decides nothing. */
const COMEBACK_WAIT_FACTOR = 3

const tipOf = (node: SimNode): number => node.host?.tip.number ?? 0
/** A protocol on `orderingFromLeader` also commits batches that make no block. */
const progressOf = (node: SimNode): number => Number(statusOf(node).lastIndex) || tipOf(node)
const pause = (time: number): Wait => ({ holds: () => false, time })
const namesOf = (group: Group): string => group.map(({ name }) => name).join(' ')

/**
 * Plays the faults that wait for a moment in the protocol, such as a decision or an election, which a fault at a random time rarely
 * hits. They see only what any host sees, and use only lost messages, slow disks and power losses, and lost disks where the plan has them.
 */
export class Ambushes {
  private readonly world: World
  private readonly disks: LostDisks
  private readonly outage: (node: SimNode, down: number) => void
  /** The number of nodes that a quorum can do without. */
  private readonly spare: number
  private isPlaying = false
  private onEvent: ((node: SimNode) => void) | undefined
  private cuts: (readonly [from: SimNode, to: SimNode])[] = []
  private slowed: Group = []

  /** @param outage cuts a node's power for `down` milliseconds */
  constructor(world: World, disks: LostDisks, outage: (node: SimNode, down: number) => void) {
    this.world = world
    this.disks = disks
    this.outage = outage
    const { nodes, byzantine } = world.plan
    this.spare = byzantine === undefined ? Math.floor((nodes - 1) / 2) : toleratedFaults(nodes, byzantine.consentersPerFault)
  }

  /** Called after every event of a node. */
  observe(node: SimNode): void {
    if (node.state === 'up') this.onEvent?.(node)
  }

  /** Starts a fault, unless another is still playing. It calls `fired` when its moment has come. */
  play({ kind, time, number }: AmbushFault, leader: SimNode, fired: () => void): void {
    if (this.isPlaying || leader.state !== 'up') return
    const scripts = {
      'mute-at-commit': this.muteAtCommit,
      'blackout-at-commit': this.blackoutAtCommit,
      'blackout-at-election': this.blackoutAtElection,
      succession: this.succession,
    }
    this.isPlaying = true
    this.resume(scripts[kind].call(this, leader, time, this.world.rng.fork(`${kind} ${number}`), fired), undefined)
  }

  /** No other node learns of the leader's next decision, so the next leader has to infer it. */
  private *muteAtCommit(leader: SimNode, time: number, _rng: Rng, fired: () => void): Script {
    if (!(yield* this.decision(leader, [leader], time))) return
    fired()
    this.world.count('leaders muted at a commit')
    this.record(`nobody hears ${leader.name}, which has just decided block ${tipOf(leader)}`)
    this.cut([leader], this.except([leader]))
    yield pause(time)
  }

  /**
   * When one node decides a block, it is cut off and all others lose power. They must decide the same block from what is on their disks,
   * which fails if one of them has acknowledged it before the sync, or votes although it has lost its disk.
   */
  private *blackoutAtCommit(leader: SimNode, time: number, rng: Rng, fired: () => void): Script {
    const witness = rng.chance(0.6) ? leader : rng.pick(this.world.nodes)
    const others = this.except([witness])
    const absent = rng.chance(0.6) ? rng.shuffle(this.except([leader, witness])).slice(0, this.spare) : []
    if (absent.length > 0) this.isolate(absent)
    this.slow(others, rng)
    if (!(yield* this.decision(leader, [witness], time))) return
    fired()
    this.record(`${witness.name} has just decided block ${tipOf(witness)}`)
    this.isolate([witness])
    if (absent.length > 0) this.loseDisk(this.except([witness, ...absent]))
    this.blackout(others)
    yield* this.rivalBlock(others, tipOf(witness), time)
  }

  /**
   * When a new leader is elected, the voters that it shares with the old leader's quorum lose power, and then hear only the old leader.
   * If they have forgotten their promise, both leaders decide.
   */
  private *blackoutAtElection(leader: SimNode, time: number, rng: Rng, fired: () => void): Script {
    const order = [leader, ...rng.shuffle(this.except([leader]))]
    const [old, voters, rivals] = [order.slice(0, this.spare), order.slice(this.spare, -this.spare), order.slice(-this.spare)]
    const isElected = this.election(this.except(old))
    this.slow(voters, rng)
    // While the old leader hears the voters, it has no reason to step down. Some protocols elect no other until it is gone.
    this.separate(old, rivals)
    let winner = yield { holds: isElected, time: rng.magnitude(0.01, 0.5) * time }
    if (winner === undefined) this.isolate(old)
    winner ??= yield { holds: isElected, time }
    if (winner === undefined) return
    fired()
    this.record(`${winner.name} has just been elected`)
    this.isolate(rivals)
    this.blackout(voters)
    yield { holds: () => voters.every(({ state }) => state === 'up'), time }
    if (!(yield* this.decision(leader, old, rng.magnitude(0.05, 0.5) * time))) return
    this.isolate(old)
    yield* this.rivalBlock(this.except(old), Math.max(...old.map(tipOf)), time)
  }

  /**
   * Cuts off several leaders in a row, each early in its term and with batches that no quorum has. Their predecessors return at that
   * moment, so each election has to choose among logs of different lengths and ages.
   */
  private *succession(first: SimNode, time: number, rng: Rng, fired: () => void): Script {
    const { nodes, plan } = this.world
    // A Byzantine plan is too short for so many elections.
    if (plan.byzantine === undefined && rng.fork('comebacks').chance(COMEBACK_SHARE))
      return yield* this.comebacks(first, COMEBACK_WAIT_FACTOR * time, rng, fired)
    let [leader, previous] = [first, [] as Group]
    for (let left = rng.int(2, 5); left > 0; left--) {
      // Half of an even number of nodes is no quorum either, although the other half then elects no leader.
      const size = rng.chance(0.3) ? Math.floor(nodes.length / 2) : rng.pick([1, this.spare, this.spare])
      const side = [leader, ...rng.shuffle(this.except([leader, ...previous]))].slice(0, size)
      const others = this.except(side)
      this.isolate(side)
      if (rng.chance(0.7)) this.feed(leader, rng.int(1, 8), rng.magnitude(...ENVELOPE_GAP_MS))
      if (rng.chance(0.2)) this.blackout(rng.pick([side, others]))
      const next = yield { holds: this.election(others), time }
      if (next === undefined) return
      if (previous.length > 0) fired()
      const [progress, moment] = [progressOf(next), rng.pick(['election', 'commit', 'commit', 'block', 'soon'])]
      if (moment === 'commit') yield { holds: (node) => node === next && progressOf(node) > progress, time: time / 10 }
      else if (moment === 'block') yield* this.decision(next, [next], time / 10)
      else if (moment === 'soon') yield pause(rng.magnitude(1, 300))
      ;[leader, previous] = [next, side]
    }
  }

  /**
   * A succession in which only one minority keeps what its leaders write, because any other leader loses power as it is elected. Each term
   * starts with an entry, so the minority's log grows even if the protocol has only one undecided batch at a time. The majority then
   * decides a block, and the next election has to prefer that to the longer log.
   */
  private *comebacks(first: SimNode, time: number, rng: Rng, fired: () => void): Script {
    const { nodes, clients } = this.world
    const side = [first, ...rng.shuffle(this.except([first]))].slice(0, this.spare)
    this.isolate(side)
    clients.send(first)
    // Three terms outgrow the majority's first entry and its block. The envelope makes up for one whose entry another fault destroys.
    for (let terms = 3, left = (terms + 1) * nodes.length; terms > 0; left--) {
      const next = yield { holds: this.election(nodes), time }
      if (next === undefined || left === 0) return
      if (side.includes(next)) {
        terms--
        this.isolate(side)
      } else {
        this.isolate([next])
        this.blackout([next])
      }
    }
    const last = yield { holds: this.election(this.except(side)), time }
    if (last === undefined || !(yield* this.decision(last, [last], time))) return
    fired()
    this.record(`${last.name} has just decided block ${tipOf(last)}`)
    this.isolate([last])
    yield* this.rivalBlock(this.except([last]), tipOf(last), time)
  }

  /** Sends an envelope to the leader, and returns whether a node of the group has decided a block in time. */
  private *decision(leader: SimNode, group: Group, time: number): Script<boolean> {
    const tip = Math.max(...group.map(tipOf))
    this.world.clients.send(leader)
    return (yield { holds: (node) => group.includes(node) && tipOf(node) > tip, time }) !== undefined
  }

  /** Waits until the group has a block with this number too, and gives it another envelope for that. */
  private *rivalBlock(group: Group, number: number, time: number): Script {
    const node = yield { holds: (each) => group.includes(each), time }
    if (node !== undefined) this.world.clients.send(node)
    yield { holds: (each) => group.includes(each) && tipOf(each) >= number, time }
  }

  /** Returns a condition that holds for a node of the group that has started to lead. Without roles, a new block shows that. */
  private election(group: Group): Wait['holds'] {
    const { hooks, nodes } = this.world
    if (hooks.leader === undefined) {
      const tip = Math.max(...nodes.map(tipOf))
      return (node) => group.includes(node) && tipOf(node) > tip
    }
    const leads = (node: SimNode): boolean => {
      const { role } = statusOf(node)
      return role === undefined ? hooks.leader!() === node.name : role === 'leader'
    }
    const stale = new Set(group.filter(leads))
    return (node) => {
      if (!group.includes(node)) return false
      if (leads(node)) return !stale.has(node)
      stale.delete(node)
      return false
    }
  }

  private resume(script: Script, result: SimNode | undefined): void {
    const { scheduler, healed } = this.world
    this.onEvent = undefined
    if (healed) return
    const step = script.next(result)
    if (step.done === true) {
      if (this.cuts.length > 0) this.record('all nodes hear each other again')
      this.reconnect()
      this.slow([], undefined)
      this.isPlaying = false
      return
    }
    const timeout = scheduler.after(step.value.time, undefined, () => this.resume(script, undefined))
    this.onEvent = (node) => {
      if (!step.value.holds(node)) return
      timeout.task = undefined
      this.onEvent = undefined
      scheduler.after(0, undefined, () => this.resume(script, node))
    }
  }

  private feed(node: SimNode, envelopes: number, gap: number): void {
    const { scheduler, clients } = this.world
    for (let i = 0; i < envelopes; i++)
      scheduler.after(i * gap, undefined, () => {
        if (!this.world.healed) clients.send(node)
      })
  }

  /** The nodes stay down just until the messages that are on their way to them have arrived. */
  private blackout(group: Group): void {
    const { latency, jitter } = this.world.network.traits
    for (const node of group) this.outage(node, latency + jitter)
  }

  /** Destroys the disk of one of these nodes, if the plan lets it lose its disk at some other time too. */
  private loseDisk(group: Group): void {
    for (const fault of this.world.plan.faults) {
      if (fault.kind !== 'new-disk') continue
      const node = this.world.nodes[fault.node]!
      if (group.includes(node) && this.disks.lose(node, { ...fault, down: 0 })) return
    }
  }

  /** Slows the syncs of this group instead of the previous one. A power loss ends that too. */
  private slow(group: Group, rng: Rng | undefined): void {
    for (const { disk } of this.slowed) [disk.slowness, disk.slowFolder] = [1, undefined]
    this.slowed = group
    for (const { name, disk } of group) {
      this.world.trace.record(name, 'its syncs are slow')
      // The root folder leaves reads as fast as they are.
      disk.slowFolder = ''
      disk.slowness = rng!.magnitude(...SLOW_SYNC_MS) / disk.traits.syncTime
    }
  }

  private isolate(group: Group): void {
    this.separate(group, this.except(group))
  }

  /** Replaces the earlier cuts of this fault. */
  private separate(some: Group, others: Group): void {
    this.reconnect()
    this.record(`is now split between ${namesOf(some)} and ${namesOf(others)}`)
    this.cut(some, others)
    this.cut(others, some)
  }

  /** The messages on their way are lost too, because a node has announced a decision by the time that a script sees it. */
  private cut(senders: Group, receivers: Group): void {
    const { network } = this.world
    for (const from of senders)
      for (const to of receivers) {
        network.cut(from.name, to.name)
        network.loseInFlight(from.name, to.name)
        this.cuts.push([from, to])
      }
  }

  private reconnect(): void {
    for (const [from, to] of this.cuts.splice(0)) this.world.network.heal(from.name, to.name)
  }

  private except(group: Group): SimNode[] {
    return this.world.nodes.filter((node) => !group.includes(node))
  }

  private record(text: string): void {
    this.world.trace.record('network', text)
  }
}
