// Runs one plan of a scenario in a process of its own, so that a crash or a hang is a result like any other.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Scenario, ScenarioOutcome } from '../../../packages/testkit/sim/scenarios.ts'
import { Child } from '../../../packages/testkit/src/child.ts'
import { Halt } from './halt.ts'

const SEED_TIMEOUT_MS = 900_000

type Progress =
  | { readonly step: string }
  | { readonly count: string }
  | { readonly checker: string; readonly message: string }
  | { readonly isDone: true }

interface ChildSettings {
  readonly execArgv?: readonly string[]
  /** The events that the plan itself implies. */
  readonly counts: Record<string, number>
  /** Returns whether a step counts as an event. */
  isCounted?(step: string): boolean
}

/** Starts a program that calls `runAsChild`. Its plan gets the `logLevel` that suits `options`. */
export async function runInChild(
  program: URL,
  given: object,
  { execArgv, env, log }: Parameters<Scenario<unknown>['run']>[1],
  settings: ChildSettings,
): Promise<ScenarioOutcome> {
  const plan = { ...given, logLevel: log === undefined ? 'silent' : 'warn' }
  const folder = await mkdtemp(join(tmpdir(), 'heddle-scenario-'))
  const outcome: ScenarioOutcome = { violations: [], counts: settings.counts }
  const child = Child.node('the network', program, [JSON.stringify(plan), folder], {
    execArgv: [...(settings.execArgv ?? []), ...execArgv],
    env,
    ipc: 'json',
    ...(log === undefined ? {} : { stderr: 'lines' }),
  })
  if (log !== undefined) child.onLine(log)
  let step = 'load'
  const count = (what: string): void => {
    outcome.counts[what] = (outcome.counts[what] ?? 0) + 1
  }
  child.onMessage<Progress>((progress) => {
    if ('count' in progress) count(progress.count)
    else if ('checker' in progress) outcome.violations.push(progress)
    else if ('step' in progress) {
      step = progress.step
      if (settings.isCounted?.(step)) count(step)
      log?.(step)
    }
  })
  try {
    await child.waitForMessage<Progress>((progress) => 'isDone' in progress, SEED_TIMEOUT_MS)
  } catch (error) {
    const reason = /FATAL ERROR.*/.exec(child.stderr)?.[0] ?? (error as Error).message
    outcome.violations.push({ checker: child.isRunning ? 'hang' : 'crash', message: `during ${step}: ${reason}` })
  } finally {
    await child.kill()
    await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  }
  return outcome
}

/** Tells the parent of a step, an event or a violation. */
export function report(progress: Progress): Promise<unknown> {
  return new Promise((sent) => process.send!(progress, sent))
}

/** Runs the plan that the parent has passed, in a folder that the parent removes. */
export async function runAsChild<Plan>(run: (plan: Plan, folder: string) => Promise<void>): Promise<void> {
  try {
    await run(JSON.parse(process.argv[2]!), process.argv[3]!)
  } catch (error) {
    await report(
      error instanceof Halt
        ? { checker: error.checker, message: error.message }
        : { checker: 'error', message: `${(error as Error).stack}` },
    )
  }
  await report({ isDone: true })
}
