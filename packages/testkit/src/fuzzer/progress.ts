import type { DetachedConsenter, DetachedMessage } from '@heddle/consensus-kit/quorum'

/** A protocol may need several correct leaders in a row, and may choose them at random, so this is far more than f + 1. */
const MAX_ROUNDS = 30
/** Ends a stall in which timers keep expiring without any effect. */
const MAX_QUIET_STEPS = 20_000

/** A message on its way to one consenter or, without `to`, to all others. */
export interface Transit {
  readonly from: number
  readonly to: number | undefined
  readonly message: DetachedMessage
}

/**
 * Runs the correct consenters on a perfect network until all have the decided block. Their clocks run together, each message arrives before
 * the next tick, and the faulty consenters send no votes. They may still send heartbeats, so no host reports them as silent leaders.
 *
 * @param inTransit the messages to deliver, to which the consenters add theirs
 * @returns the ticks that have passed, and a description of the stall if there is one
 */
export function heal(correct: ReadonlyMap<number, DetachedConsenter>, inTransit: Transit[]): { ticks: number; stall?: string } {
  const all = [...correct.values()]
  const lastRound = Math.max(...all.map(({ round }) => round)) + MAX_ROUNDS
  const isOver = (): boolean => all.every(({ hasBlock }) => hasBlock) || all.some(({ round }) => round > lastRound)
  const seen = new Set<string>()
  let [ticks, quietSteps] = [0, 0]
  const stalled = (why: string) => {
    const waiting = [...correct].filter(([, { hasBlock }]) => !hasBlock)
    const states = waiting.map(
      ([id, { round, missing }]) => `${id} is in round ${round}${missing ? ` without the batch of ${missing}` : ''}`,
    )
    return { ticks, stall: `the correct consenters do not all get a block after the attack, ${why}: ${states.join(', ')}` }
  }
  for (const consenter of all) consenter.setPaused(false)
  for (; !isOver(); quietSteps++, ticks++) {
    if (quietSteps > MAX_QUIET_STEPS) return stalled('and their timers expire without any effect')
    // Within a round timeout, each host has repeated its votes and asked every other for what it lacks. After that, only a timer can bring news.
    if (quietSteps > all[0]!.timeoutTicks) {
      const idle = Math.min(...all.map((consenter) => consenter.idleTicks()))
      if (idle === Number.POSITIVE_INFINITY) return stalled('and no timer is running')
      for (const consenter of all) consenter.skip(idle)
      ticks += idle
    }
    const rounds = all.map(({ round }) => round)
    if (ticks > 0) for (const consenter of all) consenter.tick(false)
    for (const { from, to, message } of inTransit) {
      if (isOver()) break
      if (message.type === 'vote' && seen.size < seen.add(`${from} ${message.round} ${message.step}`).size) quietSteps = 0
      for (const [id, consenter] of correct) if (id !== from && (to ?? id) === id) consenter.receive(from, copyOf(message))
    }
    inTransit.length = 0
    if (all.some(({ round }, i) => round !== rounds[i])) quietSteps = 0
  }
  return all.every(({ hasBlock }) => hasBlock) ? { ticks } : stalled(`although ${MAX_ROUNDS} more rounds have passed`)
}

/** Each receiver on a network decodes its own copy, which its protocol may change. */
function copyOf(message: DetachedMessage): DetachedMessage {
  return message.type === 'vote' && message.proof.length > 0
    ? { ...message, proof: message.proof.map((vote) => ({ ...vote })) }
    : message
}
