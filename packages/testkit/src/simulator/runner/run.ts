import { availableParallelism } from 'node:os'
import process from 'node:process'
import { isDeepStrictEqual } from 'node:util'
import { printable } from '../names.ts'
import type { Plan } from '../plan.ts'
import { checkDeterminism, planOf, simulate } from '../simulate.ts'
import type { OrderingSubject } from '../subject.ts'
import { transcriptLine } from '../timeline.ts'
import { campaign, missed, printCampaign, type SeedRange } from './campaign.ts'
import { explainFailure, type Failure, printExplanation } from './explain.ts'
import { loadTarget, type SimulationTarget } from './target.ts'

/** A run of the simulator from a command line. */
export interface SimulationRun {
  readonly target: SimulationTarget
  /** A range of seeds is a campaign. A single seed or a plan is replayed with its transcript. */
  readonly what: SeedRange | { readonly seed: number } | { readonly plan: Plan; readonly file: string }
  /** The command that selects the target. With `--seed N` appended, it is printed for each failed seed. */
  readonly command: string
  /** The name in the report. Default: the subject's. */
  readonly name?: string | undefined
  /** Whether a campaign stops at its first failed seed. */
  readonly bail?: boolean | undefined
  /** The file for the diagram of the first failure. Default: one in the current folder, named after the plugin and the seed. */
  readonly html?: string | undefined
  readonly json?: boolean | undefined
  /** The number of processes of a campaign. Default: one per core. */
  readonly jobs?: number | undefined
}

const out = (text: string): boolean => process.stdout.write(printable(text))
const log = (text: string): boolean => process.stderr.write(`sim: ${printable(text)}\n`)

/**
 * Runs the simulator, with the report on standard output and progress on standard error. The first failure is shrunk, and
 * written to files as a plan and a diagram. Returns the exit status: 1 if a rule was violated or coverage is too low, and otherwise 0.
 *
 * @throws PluginError if the target has no usable ordering plugin
 * @throws RangeError if the target cannot be simulated
 */
export async function runSimulation(run: SimulationRun): Promise<number> {
  const { target, what } = run
  const subject = await loadTarget(target)
  if ('plan' in what && target.options !== undefined && !isDeepStrictEqual(planOf(subject, 0).options, what.plan.options))
    throw new RangeError(`the options differ from those in ${what.file}, which a replay uses; edit them there`)
  if ('from' in what) return runCampaign(subject, run, what)
  return replay(subject, 'plan' in what ? what.plan : planOf(subject, what.seed), run)
}

async function runCampaign(subject: OrderingSubject, run: SimulationRun, seeds: SeedRange): Promise<number> {
  const { json, jobs = availableParallelism() } = run
  const byzantine = subject.plugin.capabilities.faultModel === 'byzantine' ? ', with Byzantine nodes' : ''
  log(`${subject.name ?? subject.plugin.name}: running seeds ${seeds.from}..${seeds.to}${byzantine}`)
  const report = await campaign(subject, { ...run, seeds, jobs })
  const [first] = report.violations
  // A campaign that has failed may have stopped early, so its coverage says nothing.
  if (!json && !(run.bail && first !== undefined)) printCampaign(report, out)
  const less = first === undefined ? missed(report) : []
  for (const what of less) log(`coverage too low: ${what}, ${report.coverage[what]} of ${report.minimum[what]}`)
  await conclude(run, report, first && { plan: planOf(subject, first.seed), violation: first })
  return first !== undefined || less.length > 0 ? 1 : 0
}

async function replay(subject: OrderingSubject, plan: Plan, run: SimulationRun): Promise<number> {
  const { json } = run
  if (!json) out(`${JSON.stringify(plan)}\n\n`)
  const line = (time: number, actor: string, text: string): boolean => out(transcriptLine(time, actor, text))
  const first = await simulate(subject, plan, json ? undefined : line)
  const outcome = first.violations.length > 0 ? first : await checkDeterminism(subject, first)
  const [violation] = outcome.violations
  if (!json) out(`\n${outcome.events} events, trace ${outcome.digest}, ${outcome.violations.length} violations\n`)
  await conclude(run, outcome, violation && { plan, violation })
  return violation === undefined ? 0 : 1
}

/** Explains the failure, if there is one, and ends the output. */
async function conclude(run: SimulationRun, report: object, failure: Failure | undefined): Promise<void> {
  const planFile = 'file' in run.what ? run.what.file : undefined
  const explanation = failure && (await explainFailure(failure, { ...run, planFile, log }))
  if (run.json) out(`${JSON.stringify({ ...report, explanation })}\n`)
  else if (explanation !== undefined) printExplanation(explanation, out)
}
