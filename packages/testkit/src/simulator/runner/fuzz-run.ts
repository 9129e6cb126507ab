import { mkdir, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { dirname, resolve } from 'node:path'
import process from 'node:process'
import { Child } from '../../child.ts'
import { type FuzzOptions, type FuzzReport, requireProtocol, searchOn, withoutDiagram } from '../../fuzzer/fuzz.ts'
import type { Batch, BatchResult, Drawn, Finding } from '../../fuzzer/search.ts'
import { diagramPage } from '../diagram/page.ts'
import { fileNameOf, printable, shellWord } from '../names.ts'
import { V8_OPTIONS } from './process-pool.ts'
import { loadFuzzTarget, type SimulationTarget } from './target.ts'

/** A run of the fuzzer from a command line. */
export interface FuzzRun extends Omit<FuzzOptions, 'options'> {
  readonly target: SimulationTarget
  /** The command that selects the target. With `--replay FILE` appended, it is printed for each finding. */
  readonly command: string
  /** The file that `replay` was read from. It is never overwritten. */
  readonly replayFile?: string | undefined
  /** The file for the diagram of a violation. The schedule is saved beside it. Default: one in the current folder, named after the plugin. */
  readonly html?: string | undefined
  readonly json?: boolean | undefined
  /** The number of processes. Default: one per core. */
  readonly jobs?: number | undefined
}

/** A report whose findings have the path of their diagram and the command that replays them, or else the reason why they are not saved. */
export type SavedReport = FuzzReport<
  Finding & { readonly html?: string; readonly replay?: string; readonly problem?: string }
> & {
  readonly plugin: string
}

const PROGRESS_INTERVAL_MS = 10_000

const log = (text: string): boolean => process.stderr.write(`fuzz: ${printable(text)}\n`)

/**
 * Runs the fuzzer on all cores, with the report on standard output and progress on standard error. Returns the exit status: 1 if a rule
 * was violated, and otherwise 0.
 *
 * @throws PluginError if the target has no usable ordering plugin
 * @throws RangeError if the target cannot be fuzzed, or an option is out of range
 */
export async function runFuzzer(run: FuzzRun): Promise<number> {
  const report = await fuzzTarget(run)
  if (run.json) process.stdout.write(`${JSON.stringify(report)}\n`)
  else printFuzzReport(report)
  return report.violations.length > 0 ? 1 : 0
}

/** Searches in child processes, and saves the findings. */
export async function fuzzTarget(run: FuzzRun): Promise<SavedReport> {
  const { plugin, options } = await loadFuzzTarget(run.target)
  const protocol = await requireProtocol(plugin, options)
  const jobs = run.replay === undefined ? (run.jobs ?? availableParallelism()) : 1
  const script = new URL(import.meta.url.endsWith('.ts') ? './fuzz-child.ts' : './fuzz-child.js', import.meta.url)
  const children = Array.from({ length: jobs }, () =>
    Child.node('the process that runs the protocol', script, [JSON.stringify(run.target)], {
      execArgv: V8_OPTIONS,
      ipc: 'advanced',
    }),
  )
  // A search would repeat each line of the protocol's output thousands of times.
  if (run.replay !== undefined) children[0]!.onLine(log)
  let schedules = 0
  const progress = setInterval(() => log(`${schedules} schedules`), PROGRESS_INTERVAL_MS)
  const workerOf = (child: Child) => async (batch: Batch) => {
    const result = await child.request<BatchResult>(batch, undefined, Number.POSITIVE_INFINITY).catch((cause: Error) => {
      throw new RangeError(`${plugin.name} has ended its process, or has run out of memory: ${cause.message}`, { cause })
    })
    schedules += result.schedules
    if (result.violation?.checker === 'progress' && run.replay === undefined)
      log('found a stall; searching a little longer, because a stall must not hide a fork')
    return result
  }
  try {
    await Promise.all(children.map((child) => child.waitForMessage()))
    const limit = run.seconds === undefined ? `${run.schedules} schedules` : `${run.seconds} s`
    if (run.replay === undefined)
      log(`${plugin.name}: searching for up to ${limit}, in ${jobs} ${jobs === 1 ? 'process' : 'processes'}`)
    const report = await searchOn(children.map(workerOf), plugin, protocol, run)
    const name = run.replayFile?.replace(/\.json$/, '')
    const pageOf = (kind: string): string => `${name ?? `${fileNameOf(plugin.name)}-${kind}`}.html`
    const violations = await Promise.all(
      report.violations.map((each, i) => save(each, i === 0 ? (run.html ?? pageOf('violation')) : pageOf('stall'), run)),
    )
    return { plugin: plugin.name, ...report, violations }
  } finally {
    clearInterval(progress)
    await Promise.all(children.map((child) => child.kill()))
  }
}

async function save(drawn: Drawn, page: string, { command, replayFile }: FuzzRun): Promise<SavedReport['violations'][number]> {
  const html = resolve(page)
  const file = resolve(replayFile ?? `${html.replace(/\.html?$/, '')}.json`)
  try {
    if (html === file) throw new Error(`${html} is the schedule`)
    await mkdir(dirname(html), { recursive: true })
    if (replayFile === undefined) await writeFile(file, `${JSON.stringify(drawn.schedule, undefined, 1)}\n`)
    await writeFile(html, diagramPage(drawn.diagram))
    return { ...withoutDiagram(drawn), html, replay: `${command} --replay ${shellWord(file)}` }
  } catch (error) {
    // The steps are worth more than the files.
    return { ...withoutDiagram(drawn), problem: (error as Error).message }
  }
}

export function printFuzzReport({ plugin, schedules, seconds, skipped, violations }: SavedReport): void {
  const filesOf = ({ html, replay, problem }: SavedReport['violations'][number]): string =>
    problem === undefined ? `  diagram: ${html}\n  replay:  ${replay}\n` : `  not saved: ${problem}\n`
  const verdict = violations.length > 0 ? `a violation of "${violations[0]!.checker}"` : 'no violation'
  const note = skipped ? `; ${skipped} of its actions were no longer possible` : ''
  const summary = `${plugin}: ${verdict} in ${schedules} ${schedules === 1 ? 'schedule' : 'schedules'} (${seconds.toFixed(1)} s)${note}
`
  // A terminal shows the end, so the worst finding comes last.
  const parts = violations.toReversed().map((each) => `${each.explanation}${filesOf(each)}`)
  process.stdout.write(printable([...parts, summary].join('\n')))
}
