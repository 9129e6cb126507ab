import raft from '@heddle/consensus-raft'
import type { OrderingSubject } from '@heddle/testkit/simulator'
import type { Message } from '../src/core/types.ts'
import { decodeMessage } from '../src/messages/message.ts'
import { Members } from './members.ts'
import { mutants } from './mutants.ts'
import { SafetyChecker } from './safety-checker.ts'

/** Larger than any message in a simulation. */
const MAX_MESSAGE_BYTES = 1 << 26

/** Message types that are rare in a run. */
const RARE: readonly string[] = ['vote', 'vote-result', 'pre-vote', 'pre-vote-result', 'timeout-now', 'snapshot']

/** Raft under simulation: one, three or five nodes. */
const subject: OrderingSubject = {
  name: 'raft',
  plugin: raft,
  plan(draw) {
    const nodes = draw.pick([1, 1, 3, 3, 3, 3, 3, 3, 5, 5])
    const electionTimeout = Math.round(draw.magnitude(600, 5_000))
    const submitTimeout = draw.pick([1_000, 10_000])
    const options = {
      electionTimeout,
      heartbeat: Math.max(30, Math.round(electionTimeout / draw.pick([3, 4]))),
      maxInflightBlocks: draw.pick([1, 3, 8]),
      snapshotInterval: draw.pick([1_024, 10_000, 100_000, 16 * 1024 * 1024]),
      segmentBytes: draw.pick([4_096, 30_000, 16 * 1024 * 1024]),
      submitTimeout,
      outcomeTimeout: draw.pick([2 * submitTimeout, 30_000]),
      batching: draw.pick([{}, { loadThreshold: 1, idleTimeout: 10, maxDelay: 200 }, { loadThreshold: 1000 }]),
    }
    return {
      nodes,
      options,
      settleTimeoutMs: 60_000 + 40 * electionTimeout,
      lostDisks: (nodes - 1) / 2,
      toleratesLastingFault: nodes > 1,
      actions: nodes === 1 ? {} : { membership: 3, rotate: 1 },
    }
  },
  prepare(world) {
    const checker = new SafetyChecker(world)
    const members = new Members(world)
    const restores = world.rng.fork('restores')
    const genesisHash = world.genesis.hash()
    // An initial consenter that loses power before it has stored its log is like one that has lost its disk, although it is listed as a voter.
    const withLog = new Set<string>()
    world.network.addProbe({
      sent(node, { service }, bytes): Message | undefined {
        if (service !== 'order') return undefined
        const read = decodeMessage(genesisHash, bytes, MAX_MESSAGE_BYTES)
        if (typeof read === 'string') {
          world.violate('messages', `${node} sends a message that is ${read}`)
          return undefined
        }
        const carried = read.kind === 'relay' || read.kind === 'relayed' ? read.message : read
        if (carried.kind !== 'raft') return undefined
        if (read.kind !== 'relayed') {
          checker.sent(node, carried.message)
          if (carried.message.type.startsWith('append')) withLog.add(node)
        }
        return read.kind === 'relay' ? undefined : carried.message
      },
      isRare: (message) => message !== undefined && RARE.includes(message.type),
      delivered(_node, message) {
        if (message !== undefined) checker.delivered(message)
      },
    })
    return {
      started: (node) => checker.started(node),
      observe: (node) => checker.observe(node),
      ended: (node) => checker.ended(node),
      act: (action, number) => members.act(action, number),
      restore: (node) => {
        // Two restored nodes wait for each other, so the documented procedure restores one at a time.
        if (restores.chance(0.5) || world.nodes.some((other) => other !== node && other.isRestored)) {
          checker.lost(node)
          return members.restore(node)
        }
        // The node keeps its id, so the checker holds it to all its earlier promises.
        world.count('restored nodes')
        node.isRestored = true
        node.start()
      },
      backupRestored: (node) => checker.putBack(node),
      mayLoseDisk: (node) => members.toleratesFailure() && world.nodes.every((each) => each === node || withLog.has(each.name)),
      settled: () => world.nodes.length === 1 || members.settled(),
    }
  },
  minimum: (seeds) => {
    const each = Math.floor(seeds / 4)
    return {
      elections: 5 * seeds,
      'leader changes under load': each,
      'log truncations': each,
      'snapshot catch-ups': each,
      'config changes': each,
      'membership changes': each,
      'certificates rotated': each,
      crashes: each,
      'crashes with unsynced data': each,
      'torn writes': each,
      'disk faults': each,
      'disks lost': each,
      'restored nodes': Math.floor(each / 4),
      'files damaged': each,
      'partitions healed': each,
      'lasting faults endured': each,
      'messages lost': each,
      'messages replayed': each,
      'messages overtaken': each,
      pauses: each,
      'clock jumps': each,
      'power failures on a promise': each,
      'blocks validated by peers': each,
      'duplicates found by peers': each,
      'peers crashed': each,
      'bursts with bounded traffic': Math.floor(seeds / 50),
    }
  },
  mutants,
}

export default subject
