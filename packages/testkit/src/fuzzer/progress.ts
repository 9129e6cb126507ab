import type { DetachedConsenter, HeightMessage } from '@heddle/consensus-kit/quorum'
import type { Proposals } from './proposals.ts'
import { describeFruitless, describeStuck } from './stuck.ts'

/** A protocol may need several correct leaders in a row, and may choose them at random, so this is far more than f + 1. */
const MAX_ROUNDS = 100
/** Ends a run in which timers keep expiring without a new vote or round. */
const MAX_QUIET_STEPS = 20_000
/** A host repeats its votes, and asks others for what it lacks, this many times in a round timeout. */
const REPEATS = 4

/** The rounds of a chain follow each other without a tick. After this many, one passes, so that the hosts can repair what was lost. */
const ROUNDS_PER_TICK = 3

interface Healing {
  readonly correct: ReadonlyMap<number, DetachedConsenter>
  readonly proposals: Proposals
  readonly isChained: boolean
  readonly steps: readonly string[]
}

/** A message on its way to one consenter or, without `to`, to all others. */
export interface Transit {
  readonly from: number
  readonly to: number | undefined
  readonly message: HeightMessage
}

/**
 * Runs the correct consenters on a perfect network until all have the decided block, or in a chain a block that is proposed from now on. Their clocks run together, each message arrives before
 * the next tick, and the faulty consenters send no votes. They may still send heartbeats, so no host reports them as silent leaders.
 *
 * @param inTransit the messages to deliver, to which the consenters add theirs
 * @param onReturn called whenever the consenters have handled a message or a tick
 * @returns the ticks that have passed, and a description of the stall if there is one
 */
export function heal(
  { correct, proposals, isChained, steps }: Healing,
  inTransit: Transit[],
  onReturn: () => void,
): { ticks: number; stall?: string } {
  const all = [...correct.values()]
  const highestRound = (): number => all.reduce((highest, { round }) => Math.max(highest, round), 0)
  const lastRound = highestRound() + MAX_ROUNDS
  const goal = Math.min(all[0]!.lastHeight, isChained ? Math.max(proposals.highestBlock, all[0]!.lastStored) + 1 : Infinity)
  const isDone = (): boolean => all.every(({ lastBlock }) => lastBlock >= goal)
  const seen = new Set<string>()
  // A protocol can also vote in ever later rounds without entering them.
  const maxVotes = 2 * MAX_ROUNDS * all.length * (steps.length + 1)
  const isOver = (): boolean => isDone() || highestRound() > lastRound || seen.size > maxVotes
  const period = Math.ceil(all[0]!.timeoutTicks / REPEATS)
  /** The ticks since the last new vote or round, and those after which all timers that were running then have expired. */
  let [quietTicks, horizon] = [0, 0]
  let [ticks, quietSteps] = [0, 0]
  const stalled = (why: string, ...causes: string[]) => {
    const stuck = [...correct].flatMap(([id, { lastBlock }]) => (lastBlock < goal ? id : []))
    // Where the others keep changing rounds, only a consenter that stays behind lacks something.
    const behind = causes.length === 0 ? stuck : stuck.filter((id) => correct.get(id)!.round < lastRound - MAX_ROUNDS / 2)
    if (behind.length > 0) causes.unshift(describeStuck(behind, correct, steps))
    return { ticks, stall: `the correct consenters do not all get a block after the attack, ${why}: ${causes.join('; ')}` }
  }
  for (const consenter of all) consenter.setPaused(false)
  for (; ; quietSteps++) {
    const pauseAt = isChained ? highestRound() + ROUNDS_PER_TICK : Infinity
    let delivered = 0
    for (const { from, to, message } of inTransit) {
      if (isOver() || highestRound() >= pauseAt) break
      delivered++
      if (message.type === 'vote' && seen.size < seen.add(`${from} ${message.round} ${message.step}`).size) quietSteps = 0
      for (const [id, consenter] of correct) if (id !== from && (to ?? id) === id) consenter.receive(from, copyOf(message))
      onReturn()
    }
    inTransit.splice(0, delivered)
    if (isDone()) return { ticks }
    if (seen.size > maxVotes) return stalled('although they keep voting in later rounds')
    if (isOver())
      return stalled(`although ${MAX_ROUNDS} more rounds have passed`, describeFruitless(lastRound - MAX_ROUNDS, correct, steps))
    const timers = all.flatMap((consenter) => consenter.idleTicks())
    if (quietSteps === 0) [quietTicks, horizon] = [0, Math.max(0, ...timers)]
    // While a long timer is still running beside a short one, nothing is known.
    if (quietSteps > MAX_QUIET_STEPS)
      return quietTicks > horizon ? stalled('and their timers expire without any effect') : { ticks }
    // Once the hosts have repeated all that they repeat, only a timer can bring news.
    const hasRepeated = quietTicks > REPEATS * period * Math.max(...all.map(({ passLength }) => passLength))
    if (hasRepeated && timers.length === 0) return stalled('and no timer is running')
    const idle = Math.min(...timers, hasRepeated ? Number.POSITIVE_INFINITY : period - 1)
    const stored = Math.max(...all.map(({ lastStored }) => lastStored))
    for (const consenter of all) {
      consenter.catchUp(stored)
      const { round } = consenter
      consenter.skip(idle)
      consenter.tick(false)
      if (consenter.round > round) quietSteps = -1
    }
    ticks += idle + 1
    quietTicks += idle + 1
    onReturn()
  }
}

/** Each end of a real link has its own copy of a vote, which its protocol may change. */
export function copyOf(message: HeightMessage): HeightMessage {
  return message.type === 'vote' ? { ...message, proof: message.proof.map((vote) => ({ ...vote })) } : message
}
