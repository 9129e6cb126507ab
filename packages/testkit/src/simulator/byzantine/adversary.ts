import type { Signer } from '@heddle/api/identity'
import type { Block } from '@heddle/api/ledger'
import type { Route, Transport } from '@heddle/api/transport'
import type { Batch, BlockCutter, ChannelHost, Consenter, OrderingService } from '@heddle/consensus-kit'
import { overlay, override } from '../../overlay.ts'
import type { World } from '../hooks.ts'
import { CHANNEL, faultCounter } from '../names.ts'
import type { ByzantinePlan, Fault } from '../plan.ts'
import { type Incarnation, type Interposer, type NodeContext, SimNode } from '../sim-node.ts'
import { type Attack, attackCounter, type Behaviors, type FaultyProcess, type Tampering } from './behavior.ts'
import { isConsenter, Reconfiguration } from './reconfiguration.ts'
import { SignatureChecker } from './signature-checker.ts'
import { Split } from './split.ts'
import { forgeries } from './votes/forgeries.ts'
import { VoteChecker } from './votes/vote-checker.ts'
import { stepsOf } from './votes/wire.ts'

/** The transport service that carries the messages of `ChannelHost.send`. */
const CONSENSUS_SERVICE = 'order'

/**
 * Controls the faulty nodes and the network of a Byzantine plan. Faulty nodes run the unmodified plugin; the adversary
 * stands between the plugin and its transport, signer and host, which is why it works for any protocol.
 */
export class Adversary implements Interposer {
  private readonly signatures: SignatureChecker
  readonly reconfiguration: Reconfiguration
  /** The second copy of each twin. It shares the first copy's name and key, and has its own disk. */
  readonly twins: readonly SimNode[]
  /** Called for a message that the adversary drops before it reaches the network. */
  onWithheld: ((from: string, to: string, message: Uint8Array) => void) | undefined
  private readonly world: World
  private readonly plan: ByzantinePlan
  private readonly behaviors: Behaviors
  private readonly processes = new Map<Incarnation, Partial<FaultyProcess>>()
  private readonly tamperings = new Map<SimNode, Tampering[]>()
  /** The faulty nodes that wait to become the leader. */
  private readonly pretenders = new Set<SimNode>()
  /** The honest leader whose consensus messages are dropped, so that a faulty node can take over. */
  private silenced: string | undefined
  private split: Split | undefined
  private lastOverheard: Uint8Array | undefined
  /** The partition of a subject that cannot describe its messages. */
  private partition: ((from: SimNode, to: SimNode) => boolean) | undefined

  constructor(world: World & NodeContext, behaviors: Behaviors) {
    this.world = world
    this.plan = world.plan.byzantine!
    this.behaviors = { ...forgeries, ...behaviors }
    this.signatures = new SignatureChecker(world)
    this.reconfiguration = new Reconfiguration(world)
    this.twins = this.plan.twins.map((index) => new SimNode(world, index, true))
  }

  /** Starts the twins and schedules the Byzantine faults of the plan. */
  start(): void {
    const { scheduler, plan } = this.world
    for (const twin of this.twins) twin.start()
    for (const fault of plan.faults) {
      if (fault.kind === 'attack') scheduler.after(fault.at, undefined, () => this.prepareAttack(fault))
      else if (fault.kind === 'split') scheduler.after(fault.at, undefined, () => this.startSplit(fault))
      else if (fault.kind === 'reconfigure') scheduler.after(fault.at, undefined, () => this.reconfiguration.change(fault.number))
    }
  }

  /** Gives up control of the network. Faulty nodes stay faulty. */
  heal(): void {
    this.split = undefined
    this.partition = undefined
    this.silenced = undefined
    this.reconfiguration.heal()
  }

  /** Called for each block that an honest node has stored. */
  stored(node: SimNode, block: Block): void {
    this.signatures.stored(node.name, block)
    this.reconfiguration.stored(block)
  }

  transport(node: SimNode, inner: Transport): Transport {
    const named = <T extends { readonly name: string }>(from: T): T => {
      const twin = this.twins.find(({ address }) => address === from.name)
      return twin === undefined ? from : { ...from, name: twin.name }
    }
    return override(inner, {
      self: node.name,
      send: (route, message) => {
        if (!node.faulty && route.service === CONSENSUS_SERVICE) this.overhear(node, message)
        let pass = (bytes: Uint8Array): void => this.transmit(node, inner, route, bytes)
        for (const { send } of route.service === CONSENSUS_SERVICE ? this.active(node) : []) {
          const next = pass
          if (send !== undefined) pass = (bytes) => send(route.to, bytes, next)
        }
        pass(message)
      },
      onMessage: (service, channel, handler) =>
        inner.onMessage(service, channel, (sender, message) => {
          const from = named(sender)
          if (this.active(node).every(({ receive }) => receive?.(from.name, message) ?? true)) handler(from, message)
        }),
      onRequest: (service, channel, handler) =>
        inner.onRequest(service, channel, (from, message, signal) => handler(named(from), message, signal)),
      onStream: (service, channel, handler) =>
        inner.onStream(service, channel, (from, message, signal) => {
          const responses = handler(named(from), message, signal)
          const tampering = service === 'deliver' ? this.active(node).find((each) => each.deliver) : undefined
          return tampering?.deliver?.(responses, signal) ?? responses
        }),
    })
  }

  signer(node: SimNode, inner: Signer): Signer {
    if (node.faulty) this.record(node, { signer: inner })
    const sign = (message: Uint8Array) => {
      this.signatures.signed(node, inner.identity, message)
      return inner.sign(this.active(node).reduce((bytes, tampering) => tampering.sign?.(bytes) ?? bytes, message))
    }
    return { ...inner, sign }
  }

  consenter(node: SimNode, inner: Consenter): Consenter {
    const join = (host: ChannelHost): OrderingService => {
      // A plain object, because a proxy would slow down every access of every honest node.
      const verify = { value: (batch: Batch) => VoteChecker.of(this.world).verify(host, batch), configurable: true }
      if (!node.faulty) return inner.join(Object.create(host, { verify }))
      const own = override(host, { cutter: <T>() => this.cutter(node, host.cutter<T>()) })
      const service = inner.join(overlay(own, () => this.active(node).flatMap((tampering) => tampering.host?.(host) ?? [])))
      this.record(node, { host, service })
      return service
    }
    return override(inner, { join })
  }

  private cutter<T>(node: SimNode, inner: BlockCutter<T>): BlockCutter<T> {
    const tamper = (batch: readonly T[]) => this.active(node).reduce((result, { cut }) => cut?.(result) ?? result, batch)
    return override(inner, { ordered: (...item) => inner.ordered(...item).map(tamper), cut: () => tamper(inner.cut()) })
  }

  private record({ incarnation }: SimNode, parts: Partial<FaultyProcess>): void {
    if (incarnation !== undefined) this.processes.set(incarnation, { ...this.processes.get(incarnation), ...parts })
  }

  private active(node: SimNode): readonly Tampering[] {
    return this.tamperings.get(node) ?? []
  }

  private overhear(node: SimNode, message: Uint8Array): void {
    // A broadcast passes the same bytes once for each receiver.
    if (message === this.lastOverheard) return
    this.lastOverheard = message
    this.world.hooks.sent?.(node, message)
    for (const tamperings of this.tamperings.values())
      for (const tampering of tamperings) tampering.overhear?.(node.name, message)
  }

  /** Sends a message to each copy of its receiver that the current scenario lets it reach. */
  private transmit(from: SimNode, transport: Transport, route: Route, message: Uint8Array): void {
    const receiver = this.world.node(route.to)
    const isSilenced = from.name === this.silenced
    if (!isSilenced && (receiver === undefined || this.passes(from, receiver, route, message))) transport.send(route, message)
    else this.onWithheld?.(from.address, route.to, message)
    if (isSilenced) return
    for (const twin of this.twins)
      if (twin.name === route.to && this.passes(from, twin, route, message))
        transport.send({ ...route, to: twin.address }, message)
  }

  private passes(from: SimNode, to: SimNode, { service }: Route, message: Uint8Array): boolean {
    if (this.split === undefined) return true
    const position = service === CONSENSUS_SERVICE ? this.world.hooks.describe?.(message) : undefined
    const passes =
      this.partition?.(from, to) ??
      (position === undefined ? this.split.passesOther(from, to) : this.split.passes(from, to, position))
    if (!passes) this.world.count('messages dropped by a split')
    return passes
  }

  private startSplit({ rounds, time, number }: Omit<Extract<Fault, { kind: 'split' }>, 'at' | 'kind'>): void {
    const { scheduler, trace, rng, nodes, hooks, clients, healed } = this.world
    if (healed) return
    const split = new Split([...nodes, ...this.twins], rounds, rng.fork(`split ${number}`))
    const end = scheduler.now + time
    trace.record('adversary', `splits the first ${rounds + 1} rounds of each height`)
    this.world.count(this.twins.length > 0 ? 'splits with twins' : 'splits without twins')
    this.world.count(faultCounter('split'))
    this.split = split
    const step = (): void => {
      if (this.split !== split) return
      if (scheduler.now >= end) {
        trace.record('adversary', 'ends the split')
        this.split = undefined
        return
      }
      if (hooks.describe === undefined) this.partition = split.shuffle()
      // Each leader needs an envelope that the earlier ones lacked, or all would propose the same block.
      clients.send()
      for (const twin of this.twins) clients.send(twin)
      scheduler.after(this.plan.timeoutMs * (hooks.describe === undefined ? 2 : 1), undefined, step)
    }
    step()
  }

  /** Starts an attack, after deposing leaders until the faulty node leads if its behavior needs that. */
  private prepareAttack(fault: Extract<Fault, { kind: 'attack' }>): void {
    const { scheduler, nodes, hooks, healed, plan } = this.world
    const node = nodes[fault.node]!
    const behavior = this.behaviors[fault.behavior]
    if (behavior === undefined) throw new RangeError(`the plan names the unknown behavior "${fault.behavior}"`)
    // A node with forgeries plays those instead of its other attacks, if the plugin's messages can be forged.
    const isForger = plan.faults.some((each) => each.kind === 'attack' && each.node === fault.node && each.behavior in forgeries)
    if (fault.behavior in forgeries !== (isForger && stepsOf(this.world) !== undefined)) return
    const leader = hooks.leader?.()
    const waits = behavior.leads === true && hooks.leader !== undefined && leader !== node.name && !healed
    if (waits && isConsenter(this.world, node)) {
      this.pretenders.add(node)
      if (this.pretenders.values().next().value === node) this.silenced = leader
      scheduler.after(this.plan.timeoutMs / 4, undefined, () => this.prepareAttack(fault))
      return
    }
    if (behavior.leads === true && this.pretenders.delete(node)) this.silenced = undefined
    this.attack(node, fault)
  }

  private attack(node: SimNode, { behavior, time, number }: Extract<Fault, { kind: 'attack' }>): void {
    const world = this.world
    const { scheduler, trace } = world
    const end = time === undefined ? Number.POSITIVE_INFINITY : scheduler.now + time
    const running = (): FaultyProcess | undefined => {
      const process = node.state === 'up' ? this.processes.get(node.incarnation!) : undefined
      // A node that has started may not have joined the channel yet.
      return process?.host === undefined ? undefined : (process as FaultyProcess)
    }
    const attack: Attack = {
      world,
      node,
      rng: world.rng.fork(`attack ${number}`),
      timeoutMs: this.plan.timeoutMs,
      get process() {
        return running()
      },
      get isLeader() {
        return (world.hooks.leader?.() ?? node.name) === node.name
      },
      count: () => world.count(attackCounter(behavior)),
      send: (to, message) => {
        const transport = node.incarnation?.transport
        if (transport !== undefined) this.transmit(node, transport, { to, service: CONSENSUS_SERVICE, channel: CHANNEL }, message)
      },
      split: (time) => this.startSplit({ rounds: 2, time, number }),
      every(intervalMs, task) {
        const repeat = (): void => {
          if (scheduler.now >= end) return
          const process = running()
          if (process !== undefined) task(process)
          scheduler.after(intervalMs, undefined, repeat)
        }
        scheduler.after(0, undefined, repeat)
      },
    }
    trace.record(node.name, `attacks: ${behavior}`)
    const tampering = this.behaviors[behavior]!.start(attack)
    this.tamperings.set(node, [...this.active(node), tampering])
    // Most attacks need a block to work on.
    attack.every(this.plan.timeoutMs, () => {
      if (!world.healed) world.clients.send()
    })
    if (time === undefined) return
    scheduler.after(time, undefined, () => {
      trace.record(node.name, `ends the attack: ${behavior}`)
      this.tamperings.set(
        node,
        this.active(node).filter((each) => each !== tampering),
      )
      tampering.end?.()
    })
  }
}
