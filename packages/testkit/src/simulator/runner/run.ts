import { availableParallelism } from 'node:os'
import process from 'node:process'
import { isDeepStrictEqual } from 'node:util'
import { protocolOf } from '../../fuzzer/fuzz.ts'
import { printable } from '../names.ts'
import type { Plan } from '../plan.ts'
import { checkDeterminism, planOf, simulate } from '../simulate.ts'
import type { OrderingSubject } from '../subject.ts'
import { transcriptLine } from '../timeline.ts'
import { campaign, missed, printCampaign, type SeedRange } from './campaign.ts'
import { explainFailure, type Failure, printExplanation } from './explain.ts'
import { fuzzTarget, printFuzzReport, type SavedReport } from './fuzz-run.ts'
import { loadFuzzTarget, loadTarget, type SimulationTarget } from './target.ts'

/** A run of the simulator from a command line. */
export interface SimulationRun {
  readonly target: SimulationTarget
  /** A range of seeds is a campaign. A single seed or a plan is replayed with its transcript. */
  readonly what: SeedRange | { readonly seed: number } | { readonly plan: Plan; readonly file: string }
  /** The command that selects the target. With `--seed N` appended, it is printed for each failed seed. */
  readonly command: string
  /** The command that fuzzes the target, with which a finding of the fuzzer is replayed. */
  readonly fuzzCommand?: string | undefined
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

const FUZZED_SCHEDULES = 5_000

const out = (text: string): boolean => process.stdout.write(printable(text))
const log = (text: string): boolean => process.stderr.write(`sim: ${printable(text)}\n`)

/**
 * Runs the simulator, with the report on standard output and progress on standard error. A campaign begins with the fuzzer, if the
 * plugin can be fuzzed. The first failure is shrunk, and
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
  const fuzzed = await fuzzFirst(run)
  if (run.bail && fuzzed?.violations.length) {
    if (json) out(`${JSON.stringify({ ...fuzzed, seeds: 0 })}\n`)
    return 1
  }
  const byzantine = subject.plugin.capabilities.faultModel === 'byzantine' ? ', with Byzantine nodes' : ''
  log(`${subject.name ?? subject.plugin.name}: running seeds ${seeds.from}..${seeds.to}${byzantine}`)
  const report = await campaign(subject, { ...run, seeds, jobs })
  const [first] = report.violations
  // A campaign that has failed may have stopped early, so its coverage says nothing.
  if (!json && !(run.bail && first !== undefined)) printCampaign(report, out)
  const less = first === undefined ? missed(report) : []
  for (const what of less) log(`coverage too low: ${what}, ${report.coverage[what]} of ${report.minimum[what]}`)
  const violations = [...(fuzzed?.violations ?? []), ...report.violations]
  await conclude(run, { ...fuzzed, ...report, violations }, first && { plan: planOf(subject, first.seed), violation: first })
  if (fuzzed?.violations.length) log(`the fuzzer has found a violation; replay: ${fuzzed.violations[0]!.replay}`)
  return violations.length > 0 || less.length > 0 ? 1 : 0
}

/** Runs the fuzzer, if the plugin has a protocol for it. It finds in seconds what the seeds of a campaign may never find. */
async function fuzzFirst({ target, fuzzCommand, json, jobs, html, bail }: SimulationRun): Promise<SavedReport | undefined> {
  const { plugin, options } = await loadFuzzTarget(target)
  if ((await protocolOf(plugin, options)) === undefined) return undefined
  const command = fuzzCommand ?? `heddle plugin fuzz ${target.module}`
  // Without `bail`, a seed may need the file for its own diagram.
  const report = await fuzzTarget({ target, command, jobs, html: bail ? html : undefined, schedules: FUZZED_SCHEDULES })
  if (!json) printFuzzReport(report)
  return report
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
