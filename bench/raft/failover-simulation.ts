import type { Random } from '@heddle/api/utilities'
import { RaftCore } from '../../packages/consensus-raft/src/core/raft-core.ts'
import type { Entry } from '../../packages/consensus-raft/src/core/types.ts'

const MEMBERS = [1, 2, 3]
/** Ranges for LAN message latency and disk sync time. */
const LATENCY_MS = [0.2, 1] as const
const SYNC_MS = [0.5, 2] as const
const PROPOSE_INTERVAL_MS = 5
/** The minimum time that the leader serves before it is killed, in election timeouts. */
const STEADY_TIMEOUTS = 3

export interface FailoverTimes {
  readonly electionTimeout: number
  readonly heartbeat: number
}

/** A queue of events in virtual time. Simultaneous events run in insertion order. */
class EventQueue {
  now = 0
  private readonly heap: { readonly at: number; readonly order: number; readonly run: () => void }[] = []
  private order = 0

  add(delay: number, run: () => void): void {
    const heap = this.heap
    const item = { at: this.now + delay, order: this.order++, run }
    let i = heap.push(item) - 1
    for (let parent = (i - 1) >> 1; i > 0 && before(item, heap[parent]!); parent = (i - 1) >> 1) {
      heap[i] = heap[parent]!
      i = parent
    }
    heap[i] = item
  }

  step(): void {
    const heap = this.heap
    const first = heap[0]!
    const last = heap.pop()!
    if (heap.length > 0) {
      let i = 0
      for (let child = 1; child < heap.length; child = 2 * i + 1) {
        if (child + 1 < heap.length && before(heap[child + 1]!, heap[child]!)) child++
        if (!before(heap[child]!, last)) break
        heap[i] = heap[child]!
        i = child
      }
      heap[i] = last
    }
    this.now = first.at
    first.run()
  }
}

interface Ordered {
  readonly at: number
  readonly order: number
}

const before = (a: Ordered, b: Ordered): boolean => a.at < b.at || (a.at === b.at && a.order < b.order)

/**
 * Runs three cores in virtual time under steady load and kills the leader. Returns the milliseconds between the last
 * commit that any node saw before the kill and the first commit after it.
 */
export function failoverGap(random: Random, { electionTimeout, heartbeat }: FailoverTimes): number {
  const events = new EventQueue()
  const between = ([min, max]: readonly [number, number]): number => min + random.float() * (max - min)
  const nodes = new Map<number, Node>()
  let committed = 0
  let lastCommit = 0
  let killedAt = Number.POSITIVE_INFINITY
  let gap: number | undefined

  const commits = (entries: readonly Entry[]): void => {
    for (const { kind, index } of entries) {
      if (kind !== 'normal' || index <= committed) continue
      committed = index
      if (events.now > killedAt) gap ??= events.now - lastCommit
      else lastCommit = events.now
    }
  }

  class Node {
    readonly core: RaftCore
    private timerAt = Number.POSITIVE_INFINITY

    constructor(id: number) {
      const membership = { voters: MEMBERS, outgoing: [], learners: [] }
      const snapshot = { index: 0, term: 0, membership, data: new Uint8Array(0) }
      this.core = new RaftCore({ id, incarnation: id, electionTimeout, heartbeat }, { snapshot }, () => random.float(), 0)
    }

    run(): void {
      const { core } = this
      for (let effects = core.take(events.now); effects !== undefined; effects = core.take(events.now)) {
        const { persist, messages } = effects
        if (persist !== undefined) {
          this.later(persist.sync ? between(SYNC_MS) : 0, () => core.persisted(persist.sequence, events.now))
        }
        for (const message of messages)
          events.add(between(LATENCY_MS), () => {
            const to = nodes.get(message.to)
            to?.core.receive(message, events.now)
            to?.run()
          })
        commits(effects.committed)
        const last = effects.committed.at(-1)
        if (last !== undefined) core.applied(last.index)
      }
      // A postponed deadline needs no new timer: the armed one fires early and is rearmed.
      if (core.deadline < this.timerAt) {
        const deadline = core.deadline
        this.timerAt = deadline
        this.later(Math.max(0, deadline - events.now), () => {
          if (this.timerAt === deadline) this.timerAt = Number.POSITIVE_INFINITY
          core.tick(events.now)
        })
      }
    }

    /** Schedules an action, which is skipped if this node has been killed. */
    later(delay: number, act: () => void): void {
      events.add(delay, () => {
        if (nodes.get(this.core.id) !== this) return
        act()
        this.run()
      })
    }
  }

  for (const id of MEMBERS) nodes.set(id, new Node(id))
  for (const node of nodes.values()) node.run()
  const payload = new Uint8Array(8).fill(1)
  const propose = (): void => {
    for (const node of nodes.values()) {
      if (node.core.status.role !== 'leader') continue
      node.core.propose([payload], events.now)
      node.run()
    }
    events.add(PROPOSE_INTERVAL_MS, propose)
  }
  propose()
  while (committed === 0) events.step()
  events.add((STEADY_TIMEOUTS + random.float()) * electionTimeout, () => {
    killedAt = events.now
    for (const [id, node] of nodes) if (node.core.status.role === 'leader') nodes.delete(id)
  })
  while (gap === undefined) events.step()
  return gap
}
