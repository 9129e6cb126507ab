import process from 'node:process'
import type { Violation } from '../chain-checker.ts'
import { completeSubject } from '../complete-subject.ts'
import { neverFired } from '../never-fired.ts'
import { limitsOf } from '../simulate.ts'
import type { OrderingSubject } from '../subject.ts'
import { runSeeds } from './process-pool.ts'
import type { SimulationTarget } from './target.ts'

/** The seeds from `from` up to but excluding `to`. */
export interface SeedRange {
  readonly from: number
  readonly to: number
}

interface CampaignOptions {
  readonly target: SimulationTarget
  readonly seeds: SeedRange
  readonly jobs: number
  readonly command: string
  readonly name?: string | undefined
  readonly bail?: boolean | undefined
}

export interface CampaignReport {
  readonly plugin: string
  readonly seeds: number
  readonly simulatedHours: number
  readonly coverage: Readonly<Record<string, number>>
  readonly minimum: Readonly<Record<string, number>>
  /** The kinds of fault, actions and behaviors that had no effect in any seed. The campaign says nothing about them. */
  readonly neverFired: readonly string[]
  readonly violations: readonly (Violation & { readonly seed: number; readonly replay: string })[]
  /** All counters, including those without a minimum. */
  readonly counts: Readonly<Record<string, number>>
  readonly events: number
  readonly seconds: number
  readonly seedsPerCoreMinute: number
}

/** Every seed that is a multiple of this runs twice, to check determinism. */
const DETERMINISM_SAMPLE = 50
/** A campaign stops after this many failed seeds, since more would add no information. */
const MAX_FAILURES = 20
/** The interval between progress lines when there is no terminal. */
const PROGRESS_INTERVAL_MS = 30_000

/** Runs a range of seeds on a pool of processes. */
export async function campaign(
  given: OrderingSubject,
  { target, seeds: { from, to }, jobs, command, name, bail }: CampaignOptions,
): Promise<CampaignReport> {
  const subject = completeSubject(given)
  const actions = new Set<string>()
  const started = performance.now()
  const counts: Record<string, number> = {}
  const violations: (Violation & { seed: number; replay: string })[] = []
  const failed = new Set<number>()
  let seeds = 0
  let time = 0
  let events = 0
  const log = progress(to - from)
  const range = (function* () {
    for (let seed = from; seed < to; seed++) yield { seed, twice: seed % DETERMINISM_SAMPLE === 0 }
  })()
  const used = Math.min(jobs, to - from)
  await runSeeds(range, { target, jobs: used }, (report) => {
    seeds++
    for (const action of Object.keys(limitsOf(subject, report.seed).actions ?? {})) actions.add(action)
    time += report.time
    events += report.events
    for (const [what, number] of Object.entries(report.counts)) counts[what] = (counts[what] ?? 0) + number
    for (const violation of report.violations) {
      violations.push({ seed: report.seed, ...violation, replay: `${command} --seed ${report.seed}` })
      if (!failed.has(report.seed)) {
        // Report immediately, because a campaign can take half an hour.
        const { checker, message } = violation
        process.stderr.write(`${process.stderr.isTTY ? '\r\x1b[K' : ''}sim: seed ${report.seed} FAILED: ${checker}: ${message}\n`)
      }
      failed.add(report.seed)
    }
    log(seeds, failed.size)
    return failed.size < (bail ? 1 : MAX_FAILURES)
  })
  log(undefined, failed.size)
  const minimum = subject.minimum(seeds)
  const seconds = (performance.now() - started) / 1000
  violations.sort((a, b) => a.seed - b.seed)
  return {
    plugin: name ?? subject.name,
    seeds,
    simulatedHours: Math.round(time / 36_000) / 100,
    coverage: Object.fromEntries(Object.keys(minimum).map((what) => [what, counts[what] ?? 0])),
    minimum,
    neverFired: neverFired(subject, [...actions].sort(), counts),
    violations,
    counts: Object.fromEntries(Object.entries(counts).sort(([a], [b]) => (a < b ? -1 : 1))),
    events,
    seconds: Math.round(seconds * 10) / 10,
    seedsPerCoreMinute: Math.round((seeds * 60) / seconds / used),
  }
}

/** Returns the counters that are below their minimum. */
export function missed({ coverage, minimum }: CampaignReport): string[] {
  return Object.keys(minimum).filter((what) => (coverage[what] ?? 0) < minimum[what]!)
}

/** Prints the report as text. */
export function printCampaign(report: CampaignReport, out: (text: string) => void): void {
  const { plugin, seeds, simulatedHours, coverage, minimum, violations, seconds, seedsPerCoreMinute, counts } = report
  out(
    `${plugin}: ${seeds} seeds, ${simulatedHours} simulated hours in ${seconds} s (${seedsPerCoreMinute} seeds per core-minute)\n\n`,
  )
  const width = Math.max(...Object.keys(counts).map((what) => what.length), 10)
  for (const what of Object.keys(minimum)) {
    const enough = coverage[what]! >= minimum[what]!
    out(
      `  ${what.padEnd(width)} ${String(coverage[what]).padStart(9)}  of at least ${minimum[what]}${enough ? '' : '  MISSED'}\n`,
    )
  }
  for (const [what, number] of Object.entries(counts))
    if (!(what in minimum)) out(`  ${what.padEnd(width)} ${String(number).padStart(9)}\n`)
  out(`\nfaults that never fired: ${report.neverFired.join(', ') || 'none'}\n`)
  for (const { seed, checker, message, time, replay } of violations)
    out(`\nVIOLATION in seed ${seed} after ${(time / 1000).toFixed(3)} s: ${checker}: ${message}\n  replay: ${replay}\n`)
  if (violations.length === 0) out('\nno violations\n')
}

/** Returns a progress reporter: an updating line on a terminal, and a periodic line elsewhere. */
function progress(total: number): (done: number | undefined, failures: number) => void {
  const text = (done: number, failures: number): string => `${done}/${total} seeds${failures > 0 ? `, ${failures} FAILED` : ''}`
  if (process.stderr.isTTY)
    return (done, failures) => process.stderr.write(done === undefined ? '\r\x1b[K' : `\r${text(done, failures)} `)
  let last = performance.now()
  return (done, failures) => {
    const now = performance.now()
    if (done === undefined || now - last < PROGRESS_INTERVAL_MS) return
    last = now
    process.stderr.write(`sim: ${text(done, failures)}\n`)
  }
}
