import { inspect } from 'node:util'
import { createContext, Script } from 'node:vm'
import type { QuorumConsenter } from '@heddle/consensus-kit/quorum'
import { Breach, DetachedCluster, type Observer } from './cluster.ts'
import type { Schedule } from './schedule.ts'

/** The real time after which a run is interrupted. An ordinary run takes a few milliseconds. */
const HANG_TIMEOUT_MS = 3_000

/** A script's timeout is the only way to interrupt synchronous code on this thread. */
const INTERRUPTIBLE = { script: new Script('task()'), context: createContext({}) }

const lateFailures = new WeakMap<QuorumConsenter, Run>()

/** What has gone wrong in a run. */
export interface RunFailure {
  /** `one decision`, `progress`, `error`, `hang`, `determinism`, or the name of a rule of the host. */
  readonly checker: string
  readonly message: string
}

export interface Run {
  readonly cluster: DetachedCluster
  /** The actions that were carried out, up to the failure. */
  readonly schedule: Schedule
  readonly failure: RunFailure | undefined
}

export interface RunOptions {
  /** Returns a new observer for each attempt. */
  readonly observe?: () => Observer
  readonly timeoutMs?: number
}

/**
 * Starts a cluster, and lets `play` act on it until it returns or something fails. A run that is only slow starts again with more time,
 * because stalls are the slowest runs.
 */
export function run(
  protocol: QuorumConsenter,
  setup: Omit<Schedule, 'actions'>,
  play: (cluster: DetachedCluster) => void,
  { observe, timeoutMs = HANG_TIMEOUT_MS }: RunOptions = {},
): Run {
  const cluster = new DetachedCluster(protocol, setup, observe?.())
  let failure: RunFailure | undefined
  INTERRUPTIBLE.context.task = () => {
    try {
      cluster.start()
      play(cluster)
    } catch (error) {
      failure = failureOf(error)
    }
  }
  try {
    INTERRUPTIBLE.script.runInContext(INTERRUPTIBLE.context, { timeout: timeoutMs })
  } catch (error) {
    if (Object(error).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    const isSlow = performance.now() - cluster.returnedAt < timeoutMs / 2
    if (isSlow) return run(protocol, setup, play, { ...(observe && { observe }), timeoutMs: 4 * timeoutMs })
    failure = { checker: 'hang', message: 'the protocol loops forever: the last step does not end' }
  }
  const result = { cluster, schedule: { ...setup, actions: cluster.actions }, failure }
  cluster.onHalt = (error) => lateFailures.has(protocol) || lateFailures.set(protocol, { ...result, failure: failureOf(error) })
  return result
}

/** Returns a run whose protocol has called its host after the run had ended, from a timer or a promise of its own. */
export function takeLateFailure(protocol: QuorumConsenter): Run | undefined {
  const late = lateFailures.get(protocol)
  lateFailures.delete(protocol)
  return late
}

/** Carries out the actions of a schedule, as far as they are still possible. */
export function replay(protocol: QuorumConsenter, schedule: Schedule, options?: RunOptions): Run {
  const play = (cluster: DetachedCluster): void => {
    for (const action of schedule.actions) cluster.act(action)
  }
  return run(protocol, schedule, play, options)
}

function failureOf(error: unknown): RunFailure {
  if (error instanceof Breach) return { checker: error.checker, message: error.message }
  const { code, data, stack } = Object(error)
  if (code === 'ORDER_PROTOCOL_VIOLATION') return { checker: data.rule, message: (error as Error).message }
  // The first frame outside the host is the line of the protocol that the author has to look at.
  const frame = String(stack)
    .match(/^ +at (?!.*(?:node:|(?:consensus-kit|testkit)[/\\](?:src|dist)[/\\])).*[/\\].*:\d+\)?$/m)?.[0]
    .trim()
  const message = `the protocol throws ${typeof stack === 'string' ? String(error) : inspect(error)}`
  return { checker: 'error', message: frame === undefined ? message : `${message}, ${frame}` }
}
