import { availableParallelism } from 'node:os'
import process from 'node:process'
import type { Plan } from '../plan.ts'
import { shrink } from '../shrink.ts'
import { planOf, simulate } from '../simulate.ts'
import type { OrderingSubject } from '../subject.ts'
import { timeline, transcriptLine } from '../timeline.ts'
import { campaign, missed, printCampaign, type SeedRange } from './campaign.ts'
import { loadTarget, type SimulationTarget } from './target.ts'

/** A run of the simulator from a command line. */
export interface SimulationRun {
  readonly target: SimulationTarget
  /** A range of seeds is a campaign. A single seed or a plan is replayed with its transcript. */
  readonly what: SeedRange | { readonly seed: number } | { readonly plan: Plan }
  /** The command that selects the target. With `--seed N` appended, it is printed for each failed seed. */
  readonly command: string
  /** The name in the report. Default: the subject's. */
  readonly name?: string | undefined
  /** Whether to search for a smaller failing plan instead of replaying. */
  readonly shrink?: boolean | undefined
  readonly json?: boolean | undefined
  /** The number of processes of a campaign. Default: one per core. */
  readonly jobs?: number | undefined
}

const out = (text: string): boolean => process.stdout.write(text)
const log = (text: string): boolean => process.stderr.write(`sim: ${text}\n`)

/**
 * Runs the simulator, with the report on standard output and progress on standard error. Returns the exit status: 1 if a rule
 * was violated or coverage is too low, and otherwise 0.
 *
 * @throws PluginError if the target has no usable ordering plugin
 * @throws RangeError if the target cannot be simulated
 */
export async function runSimulation(run: SimulationRun): Promise<number> {
  const { target, what } = run
  const subject = await loadTarget(target)
  if ('from' in what) return runCampaign(subject, run, what)
  return replay(subject, 'plan' in what ? what.plan : planOf(subject, what.seed), run)
}

async function runCampaign(subject: OrderingSubject, run: SimulationRun, seeds: SeedRange): Promise<number> {
  const { json, jobs = availableParallelism() } = run
  const byzantine = subject.plugin.capabilities.faultModel === 'byzantine' ? ', with Byzantine nodes' : ''
  log(`${subject.name ?? subject.plugin.name}: running seeds ${seeds.from}..${seeds.to}${byzantine}`)
  const report = await campaign(subject, { ...run, seeds, jobs })
  if (json) out(`${JSON.stringify(report)}\n`)
  else printCampaign(report, subject, out)
  const [first] = report.violations
  if (first !== undefined && !json) out(`\nseed ${first.seed}, ${await timeline(subject, planOf(subject, first.seed))}`)
  const less = missed(report)
  for (const what of less) log(`coverage too low: ${what}, ${report.coverage[what]} of ${report.minimum[what]}`)
  for (const { seed, checker, message, replay: command } of report.violations.slice(0, 5)) {
    log(`seed ${seed}: ${checker}: ${message}`)
    log(`  ${command}`)
  }
  return report.violations.length > 0 || less.length > 0 ? 1 : 0
}

async function replay(subject: OrderingSubject, plan: Plan, { shrink: smaller, json }: SimulationRun): Promise<number> {
  if (smaller) return shrinkPlan(subject, plan)
  if (!json) out(`${JSON.stringify(plan)}\n\n`)
  const line = (time: number, actor: string, text: string): boolean => out(transcriptLine(time, actor, text))
  const outcome = await simulate(subject, plan, json ? undefined : line)
  if (!json && outcome.violations.length > 0) out(`\n${await timeline(subject, plan)}`)
  if (json) out(`${JSON.stringify(outcome)}\n`)
  else out(`\n${outcome.events} events, trace ${outcome.digest}, ${outcome.violations.length} violations\n`)
  return outcome.violations.length > 0 ? 1 : 0
}

async function shrinkPlan(subject: OrderingSubject, plan: Plan): Promise<number> {
  const result = await shrink(subject, plan, (text) => log(text))
  if (result === undefined) {
    log('nothing to shrink: the plan does not fail')
    return 0
  }
  const { plan: small, outcome } = result
  log(
    `${plan.faults.length} faults → ${small.faults.length}, ${plan.duration} ms → ${small.duration}, ${plan.nodes} nodes → ${small.nodes}`,
  )
  for (const { checker, message } of outcome.violations) log(`${checker}: ${message}`)
  out(`${JSON.stringify(small, undefined, 1)}\n`)
  return 1
}
