import type { Violation } from '../chain-checker.ts'
import { LEDGERS } from '../names.ts'
import type { Plan } from '../plan.ts'
import type { Owner } from '../scheduler.ts'
import { type Outcome, simulate } from '../simulate.ts'
import type { OrderingSubject } from '../subject.ts'
import type { TraceKind } from '../trace.ts'
import type { SimWorld } from '../world.ts'
import { clip, Describer } from './describer.ts'
import type { Delivery, Diagram, DiagramEvent } from './diagram.ts'
import { Lane } from './lane.ts'

/** How far the period goes back if the violation names no block. */
const PERIOD_MS = 5_000
/** How long before a disputed block was first stored the period starts. */
const LEAD_MS = 1_000
/** A message that takes longer gets an event for its arrival, because its start may be far out of view. */
const LATE_MS = 500
/** The messages with which the kit's hosts find each other, pass on envelopes and compare heights. They are no part of a protocol. */
const HOST_KINDS = new Set(['forward', 'forward-ack', 'height', 'height-request', 'probe-request', 'probe-response'])

/** A message on its way to one receiver. */
interface Transit {
  readonly event: DiagramEvent
  readonly delivery: Delivery
}

/** Runs a plan and records it for `diagramPage`. Recording does not change the run. */
export async function recordDiagram(subject: OrderingSubject, plan: Plan): Promise<{ outcome: Outcome; diagram: Diagram }> {
  let recorder: Recorder | undefined
  const outcome = await simulate(
    subject,
    plan,
    (_time, actor, text, kind) => recorder?.note(actor, text, kind),
    (world) => {
      recorder = new Recorder(world)
    },
  )
  return { outcome, diagram: recorder!.finish(outcome.violations[0]) }
}

/** Observes a world. It must schedule nothing and draw no random numbers, or the recorded run would not be the one that failed. */
class Recorder {
  private readonly world: SimWorld
  private readonly describer: Describer
  private readonly lanes: readonly Lane[]
  private readonly events: DiagramEvent[] = []
  private readonly seen = new Set<string>()
  /** When each block was first stored. */
  private readonly storedAt: number[] = []
  /** The syncs that may still be running, by node and path. */
  private readonly syncs = new Map<string, DiagramEvent>()
  /** The index of the first event of the scheduler's current step, and the message that this step delivers. */
  private stepStart = 0
  private cause: DiagramEvent | undefined

  constructor(world: SimWorld) {
    this.world = world
    this.describer = new Describer(world)
    const { scheduler, network, nodes, adversary } = world
    this.lanes = [...nodes, ...(adversary?.twins ?? [])].map((node) => new Lane(world, node, this.describer))
    for (const { node } of this.lanes) node.disk.onSync = (path, duration) => this.sync(node.address, path, duration)
    network.addProbe<Transit>({
      sent: (from, { to }, bytes) => this.sent(from, to, bytes),
      delivered: (_to, transit) => this.delivered(transit),
      lost({ delivery }, reason) {
        if (delivery.time === undefined) delivery.lost ??= reason
      },
    })
    if (adversary !== undefined)
      adversary.onWithheld = (from, to, bytes) => {
        this.sent(from, to, bytes).delivery.lost = 'the adversary withholds it'
      }
    world.onStored = (_node, blocks) => {
      for (const { number } of blocks) this.storedAt[number] ??= scheduler.now
    }
    const { settled } = scheduler
    scheduler.settled = (actor) => {
      settled?.(actor)
      this.endStep(actor)
    }
  }

  note(actor: string, text: string, type: TraceKind): void {
    if (actor === 'checker') return
    const isRoutine = type === 'client' || (type === 'log' && !this.isNew(actor, text))
    this.events.push({ time: this.world.scheduler.now, actor, type, text: clip(text), isRoutine })
  }

  finish(violation: Violation | undefined): Diagram {
    const { events, world, storedAt } = this
    const { plan, clients, scheduler } = world
    // A reason not to be ready may depend on the time alone.
    for (const lane of this.lanes) events.push(...[lane.state(true) ?? []].flat())
    let from = 0
    let unanswered: string[] | undefined
    if (violation !== undefined) {
      const { checker, message, time } = violation
      events.push({ time: scheduler.now, actor: 'checker', type: 'violation', text: clip(`${checker}: ${message}`) })
      const block = Number(/\bblocks? (\d+)/.exec(message)?.[1])
      const [parentAt = Math.max(0, time - PERIOD_MS), blockAt = 0] = [storedAt[block - 1], storedAt[block]]
      from = Math.max(parentAt, blockAt - LEAD_MS)
      if (checker === 'liveness') {
        unanswered = clients.records.filter(({ state }) => state === 'waiting').map(({ name }) => name)
        // The chain may still grow while one node or envelope is stuck.
        const asked = events.find(({ type, text }) => type === 'client' && text.endsWith(` ${unanswered![0]}`))
        from = Math.min(Math.max(storedAt.at(-1) ?? 0, asked?.time ?? 0), time - plan.patience)
      }
    }
    const nodes = this.lanes.map(({ node }) => ({ name: node.address, isFaulty: node.faulty }))
    const title = clip(`${plan.subject}, seed ${plan.seed}`)
    return { title, nodes, events, from, unanswered, omitted: 0 }
  }

  /** Returns whether a node does something for the first time since it started. */
  private isNew(node: string, what: string): boolean {
    return this.seen.size < this.seen.add(`${node} ${this.world.node(node)?.incarnations} ${what}`).size
  }

  private isOfHost({ kind = '' }: DiagramEvent): boolean {
    return HOST_KINDS.has(kind) || (kind === 'heartbeat' && this.world.adversary !== undefined)
  }

  private sent(actor: string, to: string, bytes: Uint8Array): Transit {
    const text = this.describer.message(bytes)
    let event = this.events.length > this.stepStart ? this.events.at(-1) : undefined
    // A broadcast is one event.
    if (event?.deliveries === undefined || event.actor !== actor || event.text !== text) {
      const kind = /^\W*([a-z][\w-]*(?:=[a-z][\w-]*)?)/i.exec(text)?.[1] ?? 'message'
      event = { time: this.world.scheduler.now, actor, type: 'message', text, kind, deliveries: [], isRoutine: true }
      this.events.push(event)
    }
    if (!this.isOfHost(event) && this.isNew(actor, `sends ${to} ${text}`)) event.isRoutine = false
    const delivery = { to }
    event.deliveries!.push(delivery)
    return { event, delivery }
  }

  private delivered({ event, delivery }: Transit): void {
    const time = this.world.scheduler.now
    const { to } = delivery
    const isReplay = delivery.time !== undefined
    delivery.time ??= time
    delete delivery.lost
    this.cause = event
    if (isReplay || time - event.time > LATE_MS) {
      const text = `gets${isReplay ? ' again' : ''} what ${event.actor} sent at ${(event.time / 1000).toFixed(6)}: ${event.text}`
      this.cause = { time, actor: to, type: 'arrival', text, kind: event.kind!, isRoutine: true }
      this.events.push(this.cause)
    }
    this.stepStart = this.events.length
    // The first copy that arrives is news, however many were lost before it.
    if (!this.isOfHost(event) && this.isNew(to, `gets ${event.actor} ${event.text}`))
      this.cause.isRoutine = event.isRoutine = false
  }

  private sync(actor: string, path: string, duration: number): void {
    if (path.startsWith(LEDGERS)) return
    const time = this.world.scheduler.now
    const key = `${actor} ${path}`
    // The syncs of a file finish in order.
    const end = Math.max(time + duration, this.syncs.get(key)?.end ?? 0)
    const event: DiagramEvent = { time, actor, type: 'sync', text: `starts to sync /${path}`, end, isRoutine: true }
    this.syncs.set(key, event)
    this.events.push(event)
  }

  private endStep(actor: Owner | undefined): void {
    const { events } = this
    for (const lane of this.lanes) {
      const { incarnation, address } = lane.node
      const hasRun = actor !== undefined && incarnation === actor
      const state = lane.state(hasRun)
      if (state === undefined && !hasRun) continue
      // A node changes its state before it tells the others, although only the end of the step shows the change.
      const firstSend = events.slice(this.stepStart).findIndex((each) => each.type === 'message' && each.actor === address)
      const changes = [lane.save() ?? [], state ?? []].flat()
      events.splice(firstSend < 0 ? events.length : this.stepStart + firstSend, 0, ...changes)
      if (incarnation === undefined) this.interruptSyncs(address)
    }
    // A heartbeat or a repeat that has an effect may be the cause of the failure.
    if (this.cause !== undefined && events.slice(this.stepStart).some(({ isRoutine }) => !isRoutine)) this.cause.isRoutine = false
    this.cause = undefined
    this.stepStart = events.length
  }

  private interruptSyncs(actor: string): void {
    const time = this.world.scheduler.now
    for (const [key, sync] of this.syncs) {
      if (sync.actor !== actor || sync.end! <= time) continue
      this.syncs.delete(key)
      sync.end = time
      this.events.push({
        time,
        actor,
        type: 'event',
        text: `was interrupted in a sync that began at ${(sync.time / 1000).toFixed(6)}`,
      })
    }
  }
}
