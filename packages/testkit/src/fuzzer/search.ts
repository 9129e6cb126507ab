import { isDeepStrictEqual } from 'node:util'
import { type QuorumConsenter, quorumWire } from '@heddle/consensus-kit/quorum'
import { toleratedFaults } from '../simulator/byzantine/plan.ts'
import type { Diagram } from '../simulator/diagram/diagram.ts'
import { Rng } from '../simulator/rng.ts'
import { turn } from '../wait.ts'
import { habitsOf, RandomAdversary } from './adversary.ts'
import type { DetachedCluster } from './cluster.ts'
import { explain } from './explain.ts'
import { type Run, type RunFailure, replay, run, takeLateFailure } from './run.ts'
import type { Schedule } from './schedule.ts'
import { shrink } from './shrink.ts'

/** The first schedules have the fewest consenters, so that a bug which does not depend on their number gets a short explanation. */
const SMALL_SCHEDULES = 200
/** The first schedules, and then one of this many, run twice to check that the protocol is deterministic. */
const DETERMINISM_SAMPLE = 25
const FURTHER_SCHEDULES = 50
/** In one of this many schedules, a faulty leader splits the correct consenters, and the attack ends there. */
const SPLIT_PERIOD = 10

/** A failure, with the shortest schedule that was found to cause it. */
export interface Finding extends RunFailure {
  /** The schedule as numbered steps, followed by the message. */
  readonly explanation: string
  /** Pass it as the option `replay` to run it again. */
  readonly schedule: Schedule
}

/** A part of a search. It is plain data, so that another process can run it. */
export interface Batch {
  readonly seed: number
  /** The numbers of its schedules, from `from` up to but excluding `to`. A number and the seed determine a schedule. */
  readonly from: number
  readonly to: number
  /** No schedule starts after this many milliseconds. */
  readonly timeLeftMs: number
  /** The numbers of consenters to choose from, in their proportions. */
  readonly sizes: readonly number[]
  /** Whether the network heals after each attack. It need not once a stall is known. */
  readonly heals: boolean
  /** A schedule to run instead. */
  readonly replay?: Schedule | undefined
}

export interface BatchResult {
  readonly schedules: number
  /** In a replay, the number of actions that were impossible. */
  readonly skipped?: number
  readonly violation?: Drawn | undefined
}

export type Drawn = Finding & { readonly diagram: Diagram }

/** Runs the schedules of a batch until one fails. */
export async function search(protocol: QuorumConsenter, batch: Batch): Promise<BatchResult> {
  const result = searchSynchronously(protocol, batch)
  // A protocol's own timers and promises get their turn only now, and so does a test runner.
  await turn()
  const late = takeLateFailure(protocol)
  return late === undefined ? result : { ...result, violation: draw(protocol, late) }
}

function searchSynchronously(protocol: QuorumConsenter, batch: Batch): BatchResult {
  const attack = attackerOf(protocol, batch)
  const deadline = performance.now() + batch.timeLeftMs
  let schedules = 0
  for (let number = batch.from; number < batch.to && performance.now() < deadline; number++) {
    const play = (): Run => (batch.replay ? replay(protocol, batch.replay) : attack(number, batch.heals))
    const first = play()
    schedules++
    if (batch.replay && !first.failure) return { schedules, skipped: batch.replay.actions.length - first.schedule.actions.length }
    if (first.failure === undefined && number >= DETERMINISM_SAMPLE && number % DETERMINISM_SAMPLE !== 0) continue
    // A single timeout may be due to the machine, and must not hide what the rest of the schedule would show.
    let failed = confirm(protocol, first) ?? (first.failure && confirm(protocol, play()))
    if (failed === undefined) continue
    if (batch.replay === undefined && failed.failure!.checker !== 'determinism')
      failed =
        confirm(
          protocol,
          shrink(
            protocol,
            shortestLike(failed, (offset) => attack(number + offset, false)),
          ),
        ) ?? failed
    return { schedules, violation: draw(protocol, failed) }
  }
  return { schedules }
}

/** Returns a function that plays the schedule with a number. */
function attackerOf(protocol: QuorumConsenter, batch: Batch): (number: number, heals: boolean) => Run {
  const calm = replay(protocol, { ...setupOf(protocol, batch, 0), actions: [{ type: 'heal', isLossy: false }] }).cluster
  const habits = habitsOf(calm)
  return (number, heals) => {
    const splits = number % SPLIT_PERIOD === SPLIT_PERIOD - 1
    const drawn = setupOf(protocol, batch, number)
    // Every other split is in round 0, where nothing else has gone wrong.
    const setup = splits && number % (2 * SPLIT_PERIOD) < SPLIT_PERIOD ? withFaultyLeader(protocol, drawn) : drawn
    return run(protocol, setup, (cluster) => {
      new RandomAdversary(cluster, new Rng(`${setup.seed}/adversary`), habits).play(splits)
      if (heals) cluster.act({ type: 'heal', isLossy: true })
    })
  }
}

function withFaultyLeader(protocol: QuorumConsenter, setup: Omit<Schedule, 'actions'>): Omit<Schedule, 'actions'> {
  const leader = run(protocol, setup, () => {}).cluster.leaders.get(0)
  return leader === undefined || setup.faulty.includes(leader) ? setup : { ...setup, faulty: setup.faulty.with(0, leader) }
}

/** Looks for a fork with fewer actions in the next schedules. Shrinking cannot remove the rounds before a faulty consenter's turn to lead. */
function shortestLike(failed: Run, attackAfter: (offset: number) => Run): Run {
  const isFork = ({ failure }: Run): boolean => failure?.checker === 'one decision' || failure?.checker === 'quorum-decides'
  let best = failed
  for (let offset = 1; offset <= FURTHER_SCHEDULES && isFork(failed); offset++) {
    const other = attackAfter(offset)
    if (other.failure?.checker === 'hang') break
    if (isFork(other) && other.schedule.actions.length < best.schedule.actions.length) best = other
  }
  return best
}

function setupOf(
  { isChained, consentersPerFault }: QuorumConsenter,
  { seed, sizes }: Batch,
  number: number,
): Omit<Schedule, 'actions'> {
  const rng = new Rng(`${seed}/${number}`)
  const size = number < SMALL_SCHEDULES ? Math.min(...sizes) : rng.pick(sizes)
  const ids = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)
  // After changes of the membership, the ids have gaps and may be in any order.
  const consenters = number >= SMALL_SCHEDULES && rng.chance(0.1) ? rng.shuffle(ids(size + 2)).slice(2) : ids(size)
  return {
    height: rng.int(1, isChained ? quorumWire.spanBlocks : 2 * size),
    consenters,
    faulty: rng.shuffle(consenters).slice(0, toleratedFaults(size, consentersPerFault)),
    previousProposer: rng.pick([undefined, ...consenters]),
    seed: `${seed}/${number}`,
  }
}

/** Runs a schedule again. Returns a failed run if it fails in the same way, or if the two runs differ. */
function confirm(protocol: QuorumConsenter, first: Run): Run | undefined {
  const second = replay(protocol, first.schedule)
  const hangs = [first, second].filter(({ failure }) => failure?.checker === 'hang')
  if (hangs.length > 0) return hangs.length === 2 ? second : undefined
  const traceOf = ({ sent, decisions, ticks }: DetachedCluster) => [sent, decisions, ticks]
  if (isDeepStrictEqual(traceOf(first.cluster), traceOf(second.cluster)) && first.failure?.checker === second.failure?.checker)
    return first.failure && first
  const message =
    'the protocol is not deterministic: two runs of these steps differ. Take randomness from host.random, read no clock, and keep no ' +
    'state outside the object that join returns'
  return { ...first, failure: { checker: 'determinism', message } }
}

function draw(protocol: QuorumConsenter, { schedule, failure }: Run): Drawn {
  return { checker: failure!.checker, ...explain(protocol, schedule, failure!), schedule }
}
