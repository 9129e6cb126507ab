import bft from '@heddle/consensus-bft'
import { byzantineMinimum, type OrderingSubject, type SimNode } from '@heddle/testkit/simulator'
import { INBOX_MESSAGES } from '../../consensus-kit/src/quorum/limits.ts'
import { forgeries } from './forgeries.ts'
import { mutants } from './mutants.ts'
import { VoteChecker } from './vote-checker.ts'
import { describe, read } from './wire.ts'

interface Status {
  readonly leaderNode: string | null
  readonly height: number
  readonly round: number
  readonly buffered: { readonly messages: number }
}

function statusOf({ host, state }: SimNode): Status | undefined {
  const status = state === 'up' ? host?.status().consensus : undefined
  // While the host recovers the chain, the plugin has not started and has no status.
  return status !== undefined && 'buffered' in status ? (status as unknown as Status) : undefined
}

/** BFT ordering under simulation: four, five or seven nodes. */
const subject: OrderingSubject = {
  name: 'bft',
  plugin: bft,
  behaviors: forgeries,
  plan(rng) {
    const nodes = rng.pick([4, 4, 4, 5, 5, 5, 7, 7])
    const roundTimeout = rng.pick([1_200, 2_400])
    const options = {
      roundTimeout,
      heartbeat: roundTimeout / rng.pick([3, 4]),
      censorshipTimeout: rng.pick([2, 5]) * roundTimeout,
      batching: rng.pick([{}, { loadThreshold: 1, idleTimeout: 10, maxDelay: 200 }]),
    }
    // A height that has failed many rounds has a timeout of up to 64 times the first, and f leaders in a row may be faulty.
    return {
      nodes,
      options,
      roundTimeoutMs: roundTimeout,
      settleTimeoutMs: 200 * roundTimeout,
      lostDisks: 1,
      toleratesLastingFault: true,
    }
  },
  prepare(world) {
    const checker = new VoteChecker(world)
    return {
      backupRestored: (node) => checker.forget(node),
      describe: (bytes) => describe(world, bytes),
      sent(node, bytes) {
        const message = read(world, bytes)
        if (message === undefined) world.violate('messages', `${node.name} sends a message that cannot be decoded`)
        else if (message.type === 'vote' || message.type === 'seal') checker.sent(node, message)
      },
      leader() {
        const known = world.honest.flatMap((node) => statusOf(node) ?? []).filter(({ leaderNode }) => leaderNode !== null)
        return known.sort((a, b) => b.height - a.height || b.round - a.round)[0]?.leaderNode ?? undefined
      },
      buffers(node) {
        const size = statusOf(node)?.buffered.messages ?? 0
        if (size >= INBOX_MESSAGES) world.count('full inboxes')
        return { 'early messages': [size, INBOX_MESSAGES * (world.nodes.length - 1)] }
      },
    }
  },
  minimum: (seeds) => ({
    ...byzantineMinimum(subject, seeds),
    'round changes': seeds,
    'heights opened before their parent was stored': seeds,
    'round changes with a lock': Math.floor(seeds / 4),
    'locked values proposed again': Math.floor(seeds / 4),
    'seals without a commit vote': Math.floor(seeds / 4),
    'restarts with a lock': Math.floor(seeds / 20),
    'rounds with votes for different values': Math.floor(seeds / 20),
    'full inboxes': Math.floor(seeds / 50),
    'faults: slow links': Math.floor(seeds / 25),
    'bursts with bounded traffic': Math.floor(seeds / 50),
    'locks overruled': Math.floor(seeds / 100),
    'heights with locks on different values': Math.floor(seeds / 200),
  }),
  mutants,
}

export default subject
