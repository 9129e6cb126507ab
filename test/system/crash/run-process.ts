import { Child } from '../../../packages/testkit/src/child.ts'
import type { ProcessOptions, ReportLine } from './report-line.ts'

/** When a process is killed. */
export type KillPlan =
  /** Milliseconds after the spawn, during startup and recovery. */
  | { readonly after: 'spawn'; readonly delay: number }
  /** Milliseconds after the first acknowledgment, under load. */
  | { readonly after: 'acknowledgment'; readonly delay: number }
  /** Never: the process exits by itself. */
  | { readonly after: 'never' }

export interface RunResult {
  readonly killed: boolean
  /** Whether it reported everything that it found at startup. */
  readonly examined: boolean
  /** Why it failed, if it did. */
  readonly fault: { readonly code: string; readonly message: string } | undefined
  /** Milliseconds from the spawn to the end of the examination. */
  readonly startupMs: number | undefined
  /** The counts of failed calls, by error code. */
  readonly refused: ReadonlyMap<string, number>
}

/** A process that is silent for this long is considered hung. */
const SILENCE_TIMEOUT_MS = 60_000

/** Runs the network in a child process until it is killed or exits, and passes each reported line to `onLine`. */
export async function runProcess(
  processOptions: ProcessOptions,
  killPlan: KillPlan,
  onLine: (line: ReportLine) => void,
): Promise<RunResult> {
  const started = performance.now()
  const child = Child.node('the network process', new URL('./child.ts', import.meta.url), [JSON.stringify(processOptions)])
  const refused = new Map<string, number>()
  let examined = false
  let killed = false
  let startupMs: number | undefined
  let fault: RunResult['fault']
  let timer: NodeJS.Timeout | undefined
  const kill = (): void => {
    killed = child.signal('SIGKILL')
  }
  const hang = setTimeout(() => {
    fault = { code: 'HANGS', message: `no output for ${SILENCE_TIMEOUT_MS} ms` }
    child.signal('SIGKILL')
  }, SILENCE_TIMEOUT_MS)
  if (killPlan.after === 'spawn') timer = setTimeout(kill, killPlan.delay)

  child.onLine((text) => {
    const line = JSON.parse(text) as ReportLine
    hang.refresh()
    if (line[0] === 'examined') {
      examined = true
      startupMs = performance.now() - started
    } else if (line[0] === 'ordered' || line[0] === 'committed') {
      if (killPlan.after === 'acknowledgment') timer ??= setTimeout(kill, killPlan.delay)
    } else if (line[0] === 'refused') refused.set(line[1], (refused.get(line[1]) ?? 0) + 1)
    else if (line[0] === 'fault') fault = { code: line[1], message: line[2] }
    onLine(line)
  })
  const status = await child.exited
  clearTimeout(timer)
  clearTimeout(hang)
  if (!killed && status !== 0) fault ??= { code: 'ENDED', message: child.describeExit() }
  return { killed, examined, fault, startupMs, refused }
}
