import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import type { Violation } from '../chain-checker.ts'
import type { Diagram } from '../diagram/diagram.ts'
import { diagramPage } from '../diagram/page.ts'
import { fileNameOf, shellWord } from '../names.ts'
import type { Plan } from '../plan.ts'
import { shrinkWith } from '../shrink.ts'
import { timeline } from '../timeline.ts'
import { SeedProcess } from './process-pool.ts'
import type { SimulationTarget } from './target.ts'

/** The real time after which a run is considered hung. It is shorter than in a campaign, because a similar plan is known to end. */
const RUN_TIMEOUT_MS = 120_000

export interface Failure {
  readonly plan: Plan
  readonly violation: Violation
}

interface ExplainOptions {
  readonly target: SimulationTarget
  readonly command: string
  readonly html?: string | undefined
  /** The file from which the plan was read. */
  readonly planFile: string | undefined
  readonly log: (text: string) => void
}

interface Explanation {
  readonly seed: number
  /** The violation of the shrunk plan. */
  readonly violation: Violation
  readonly timeline?: string
  /** The paths of the page and the shrunk plan, and the command that replays that plan. */
  readonly html?: string
  readonly plan?: string
  readonly replay?: string
  /** Why there are no files. */
  readonly problem?: string
}

/** Shrinks a failure, and writes its plan and its diagram. The plugin runs in a child process, so it cannot hang or end this one. */
export async function explainFailure(failure: Failure, options: ExplainOptions): Promise<Explanation> {
  const { seed, subject } = failure.plan
  const child = new SeedProcess(options)
  let { violation } = failure
  try {
    const { plan, diagram, ...found } = await investigate(failure, child, options.log)
    violation = found.violation
    const given = options.planFile?.replace(/\.json$/, '')
    const name = given ?? `${fileNameOf(subject)}-seed-${seed}`
    const html = resolve(options.html ?? `${name}.html`)
    // A plan that the user has given may be edited, so it is never overwritten.
    const planFile = resolve(`${given ?? html.replace(/\.html?$/, '')}.shrunk.json`)
    await mkdir(dirname(html), { recursive: true })
    await writeFile(planFile, `${JSON.stringify(plan, undefined, 1)}\n`)
    if (options.planFile !== undefined && html === resolve(options.planFile)) throw new Error(`${html} is the plan`)
    await writeFile(html, diagramPage(diagram))
    const replay = `${options.command} --plan ${shellWord(planFile)}`
    return { seed, violation, timeline: timeline(diagram), html, plan: planFile, replay }
  } catch (error) {
    // The report of the campaign is worth more than its explanation.
    return { seed, violation, problem: (error as Error).message }
  } finally {
    await child.stop()
  }
}

async function investigate(
  failure: Failure,
  child: SeedProcess,
  log: ExplainOptions['log'],
): Promise<Failure & { diagram: Diagram }> {
  const { seed } = failure.plan
  const { checker } = failure.violation
  if (checker === 'hang') throw new Error(`the run hangs or ends its process; --seed ${seed} prints its events up to that point`)
  const run = (plan: Plan, more = {}) => child.run({ seed, twice: false, plan, ...more }, RUN_TIMEOUT_MS)
  let shown = ''
  const progress = ({ faults, envelopes, duration }: Plan): void => {
    const size = `faults ${faults.length}, envelopes ${envelopes}, seconds ${Math.round(duration / 1000)}`
    if (size !== shown) log(`shrinking seed ${seed}: ${size}`)
    shown = size
  }
  let { plan } = failure
  if (checker !== 'determinism') {
    progress(plan)
    plan = (await shrinkWith(run, plan, progress))?.plan ?? plan
  }
  // A failure that does not recur is one of determinism, which two recordings show.
  for (const twice of checker === 'determinism' ? [true] : [false, true]) {
    const { diagram, violations } = await run(plan, { twice, withDiagram: true })
    const [violation] = violations
    if (diagram === undefined) throw new Error(violation!.message)
    if (violation?.checker === checker || violation?.checker === 'determinism') return { plan, diagram, violation }
  }
  throw new Error('the failure did not recur; the plugin may keep state between runs, or change it in status()')
}

export function printExplanation(explanation: Explanation, out: (text: string) => void): void {
  const { seed, violation, timeline: lines, html, replay, problem } = explanation
  if (problem === undefined) out(`\ntimeline of seed ${seed}'s smallest failing plan, without repeated messages:\n${lines}`)
  out(`\nseed ${seed} violates ${violation.checker}: ${violation.message}\n`)
  out(problem === undefined ? `  diagram: ${html}\n  replay:  ${replay}\n` : `  no diagram: ${problem}\n`)
}
