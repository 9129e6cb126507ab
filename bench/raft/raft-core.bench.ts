// The Raft core alone: three members in memory, without disk or network, and with immediate delivery. The reference is
// a bare loop that creates and delivers the same number of message-shaped objects.
import { row, runBenchmark } from '@heddle/testkit/benchmark'
import { RaftCore } from '../../packages/consensus-raft/src/core/raft-core.ts'
import type { MemberId, Message, Snapshot } from '../../packages/consensus-raft/src/core/types.ts'

const IDS: readonly MemberId[] = [1, 2, 3]
const PAYLOAD = new Uint8Array(1024)
const ROUNDS = 200_000
const ENTRIES_PER_ROUND = 64

const initialSnapshot: Snapshot = {
  index: 0,
  term: 0,
  membership: { voters: IDS, outgoing: [], learners: [] },
  data: new Uint8Array(0),
}

/** The cores and a queue of the messages in flight between them. */
class Cluster {
  private readonly cores: readonly RaftCore[]
  private queue: Message[] = []
  private now = 0
  private compacted = 0
  messages = 0
  committed = 0

  constructor() {
    this.cores = IDS.map((id) => new RaftCore({ id, incarnation: id }, { snapshot: initialSnapshot }, () => id / 10, 0))
    this.now = 1_000
    this.cores[0]!.tick(this.now)
    this.run()
    this.messages = 0
  }

  /** Makes one proposal at the leader and processes everything that follows from it. */
  round(payloads: readonly Uint8Array[]): void {
    this.now += 0.01
    const leader = this.cores[0]!
    if (!leader.propose(payloads, this.now).accepted) throw new Error('the proposal was rejected')
    this.run()
    if (this.committed - this.compacted < 4096) return
    this.compacted = this.committed
    this.compact()
  }

  private compact(): void {
    for (const core of this.cores) core.compact(core.snapshotAt(core.status.applied, new Uint8Array(0)), 100)
  }

  run(): void {
    for (const core of this.cores) this.drain(core)
    while (this.queue.length > 0) {
      const batch = this.queue
      this.queue = []
      this.messages += batch.length
      for (const message of batch) this.cores[message.to - 1]!.receive(message, this.now)
      for (const core of this.cores) this.drain(core)
    }
  }

  private drain(core: RaftCore): void {
    for (let effects = core.take(this.now); effects !== undefined; effects = core.take(this.now)) {
      for (const message of effects.messages) this.queue.push(message)
      if (effects.persist !== undefined) core.persisted(effects.persist.sequence, this.now)
      const last = effects.committed[effects.committed.length - 1]
      if (last !== undefined) {
        core.applied(last.index)
        if (core === this.cores[0]) this.committed += effects.committed.length
      }
    }
  }
}

const timed = (work: () => void): number => {
  const started = performance.now()
  work()
  return (performance.now() - started) / 1000
}

const measure = (rounds: number, entries: number): { messages: number; committed: number } => {
  const payloads = Array.from({ length: entries }, () => PAYLOAD)
  const warm = new Cluster()
  for (let i = 0; i < rounds / 10; i++) warm.round(payloads)
  const cluster = new Cluster()
  const seconds = timed(() => {
    for (let i = 0; i < rounds; i++) cluster.round(payloads)
  })
  return { messages: cluster.messages / seconds, committed: cluster.committed / seconds }
}

/** The reference: delivers `count` objects of the same size and does nothing else. */
const bareLoop = (count: number): number => {
  let queue: Message[] = []
  let sum = 0
  const seconds = timed(() => {
    for (let i = 0; i < count; i++) {
      queue.push({
        type: 'append',
        from: 1,
        to: 2,
        term: 1,
        incarnation: 1,
        index: i,
        logTerm: 1,
        commit: i,
        hint: 0,
        context: 0,
        reject: false,
        entries: [{ index: i, term: 1, kind: 'normal', payload: PAYLOAD, membership: undefined }],
        snapshot: undefined,
      })
      if (queue.length < 8) continue
      for (const message of queue) sum += message.index + message.entries[0]!.term
      queue = []
    }
  })
  if (sum === 0) throw new Error('nothing was delivered')
  return count / seconds
}

await runBenchmark('raft-core', async () => {
  bareLoop(1_000_000)
  const bare = bareLoop(5_000_000)
  const single = measure(ROUNDS, 1)
  const batched = measure(ROUNDS / 10, ENTRIES_PER_ROUND)
  const reference = { name: 'bare loop', value: bare }
  return [
    row('messages', 'messages/s', single.messages, reference),
    row('entries-one-a-turn', 'entries/s', single.committed, reference),
    row(`entries-${ENTRIES_PER_ROUND}-a-turn`, 'entries/s', batched.committed, reference),
  ]
})
