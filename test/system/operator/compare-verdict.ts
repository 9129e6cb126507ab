// Checks that status predicts what a client experiences, for each chaincode and collection.
import { setTimeout as pause } from 'node:timers/promises'
import type { ChannelStatus } from '@heddle/sdk/types'
import type { Rng } from '@heddle/testkit/simulator'
import { HALT_TIMEOUT_MS, Halt } from '../support/halt.ts'
import { CHAINCODES } from './layout.ts'
import type { OperatorLoad, Target } from './load.ts'
import type { World } from './world.ts'

export const TARGETS: readonly Target[] = Object.keys(CHAINCODES).flatMap((chaincode) => [
  { chaincode },
  { chaincode, collection: 'secrets' },
])

/**
 * The state may change between the question and the transaction, and nodes take a few seconds to notice that a leader has gone. A verdict
 * is therefore wrong only if it stays the same, and transactions contradict it, for this long and this many times in a row.
 */
const WRONG_AFTER_MS = HALT_TIMEOUT_MS / 4
const WRONG_AFTER_ATTEMPTS = 5
const RETRY_DELAY_MS = 200
/** How long each step of a transaction may take if it is expected to fail. Most of them fail at once. */
const FAILURE_TIMEOUT_MS = 1_000

/** The contradictions of one verdict so far. */
interface Streak {
  readonly verdict: boolean
  readonly since: number
  attempts: number
}

/**
 * Compares the verdicts of one running peer with transactions through its gateway, until each has been right once. The operator repairs
 * nothing meanwhile, so a verdict that misses a fault stays wrong.
 *
 * @throws Halt if a verdict is wrong
 */
export async function compareVerdict(world: World, load: OperatorLoad, rng: Rng): Promise<void> {
  const running = world.gateways.filter(({ peer }) => peer !== undefined)
  if (running.length === 0) return
  const node = rng.pick(running)
  const open = new Map<Target, Streak | undefined>(TARGETS.map((target) => [target, undefined]))
  const end = performance.now() + HALT_TIMEOUT_MS

  const compare = async (target: Target, status: ChannelStatus): Promise<void> => {
    const verdict = verdictOf(status, target)
    const failure = await load.attempt(node, target, verdict ? undefined : FAILURE_TIMEOUT_MS)
    // An outdated peer may endorse under an earlier definition of the chaincode, and status warns of that.
    const isAnnounced = failure === 'MVCC_READ_CONFLICT' && status.caveats.some((caveat) => caveat.includes('may be outdated'))
    if (verdict === (failure === undefined) || isAnnounced) {
      world.count('status compared with a transaction')
      world.count(`verdict: ${verdict ? 'yes' : 'no'}`)
      return void open.delete(target)
    }
    const now = performance.now()
    const before = open.get(target)
    const streak = before?.verdict === verdict ? before : { verdict, since: now, attempts: 0 }
    open.set(target, streak)
    const mismatch = `${node.name} says ${verdict ? 'yes' : 'no'} for ${Object.values(target).join('/')}, but the outcome is ${failure ?? 'VALID'}`
    world.log(mismatch)
    if ((++streak.attempts >= WRONG_AFTER_ATTEMPTS && now - streak.since > WRONG_AFTER_MS) || now > end)
      throw new Halt('verdict', `${mismatch}; ${summaryOf(status)}`)
  }

  while (open.size > 0) {
    const status = await world.statusOf(node)
    // A command that has outlasted its step may have stopped the peer.
    if (status === undefined) return
    await Promise.all([...open.keys()].map((target) => compare(target, status)))
    if (open.size > 0) await pause(RETRY_DELAY_MS)
  }
}

export function summaryOf({ findings, caveats }: ChannelStatus): string {
  const lines = findings.map(
    ({ nodes, problem, reason, remedy }) => `${nodes}: ${problem}${reason ? ` (${reason})` : ''}: ${remedy}`,
  )
  return JSON.stringify([...lines, ...caveats])
}

/** A peer that does not have the definition of a chaincode makes no promise for it, unless it could not check any. */
function verdictOf({ canCommit, chaincodes, caveats }: ChannelStatus, { chaincode, collection }: Target): boolean {
  if (caveats.some((caveat) => caveat.startsWith('endorsement was not checked'))) return canCommit
  const own = chaincodes.find(({ name }) => name === chaincode)
  return (collection === undefined ? own : own?.collections.find(({ name }) => name === collection))?.canCommit === true
}
