import type { QuorumConsenter } from '@heddle/consensus-kit/quorum'
import { type Run, replay } from './run.ts'
import type { Action, Ballot } from './schedule.ts'

/** The numbers of consecutive actions that are tried without. Removing one can make others unnecessary, so the small ones repeat. */
const CHUNKS = [64, 32, 16, 8, 4, 2, 1, 3, 2, 1]
const MAX_SHRINK_MS = 20_000
/** Each attempt that still loops takes this long. The result is confirmed with the full timeout. */
const SHORT_HANG_TIMEOUT_MS = 100

/** Removes actions, and parts of forged votes, from a failed run, as long as the rest breaks the same rule. */
export function shrink(protocol: QuorumConsenter, failed: Run): Run {
  const { checker } = failed.failure!
  const deadline = performance.now() + MAX_SHRINK_MS
  let best = failed
  const attempt = (actions: readonly Action[]): void => {
    if (performance.now() > deadline) return
    const tried = replay(protocol, { ...best.schedule, actions }, checker === 'hang' ? { timeoutMs: SHORT_HANG_TIMEOUT_MS } : {})
    if (tried.failure?.checker === checker) best = tried
  }
  const dropActions = (size: number): void => {
    for (let at = best.schedule.actions.length - size; at >= 0; at = Math.min(at, best.schedule.actions.length) - size)
      attempt(best.schedule.actions.toSpliced(at, size))
  }
  const simplify = (at: number, change: (vote: Ballot) => Partial<Ballot>): void => {
    const action = best.schedule.actions[at]
    if (action?.type === 'forge')
      attempt(best.schedule.actions.with(at, { ...action, vote: { ...action.vote, ...change(action.vote) } }))
  }
  for (const size of CHUNKS) dropActions(size)
  for (const [at, action] of best.schedule.actions.entries()) {
    if (action.type !== 'forge') continue
    for (const quote of action.vote.proof) simplify(at, ({ proof }) => ({ proof: proof.filter((each) => each !== quote) }))
    if (action.vote.lockRound !== undefined) simplify(at, () => ({ lockRound: undefined }))
    simplify(at, () => ({ value: undefined }))
  }
  dropActions(1)
  return best
}
