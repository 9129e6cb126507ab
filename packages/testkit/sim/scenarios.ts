// Campaigns that run whole networks on real sockets instead of one ordering plugin in the simulator. Each is `test/system/NAME/scenario.ts`.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Mutant } from '@heddle/testkit/simulator'
import { checkMutant, inParallel, type MutantReport, mutantProcess, reportMutants } from './mutations.ts'
import type { SimOptions } from './options.ts'
import { root } from './subjects.ts'

const SCENARIOS = join(root, 'test', 'system')
/** A mutant must be detected by one of this many seeds that can expose it. */
const SEEDS_PER_MUTANT = 4

export interface ScenarioOutcome {
  readonly violations: { readonly checker: string; readonly message: string }[]
  readonly counts: Record<string, number>
}

export interface ScenarioMutant<Plan> extends Pick<Mutant, 'name' | 'file' | 'find' | 'replace'> {
  /** Selects the plans that reach the mutated code. */
  isExposedBy(plan: Plan): boolean
}

export interface Scenario<Plan> {
  planOf(seed: number): Plan
  /** Runs a plan in a process with these options and variables. With `log`, it reports its steps. */
  run(
    plan: Plan,
    options: { readonly execArgv: readonly string[]; readonly env: NodeJS.ProcessEnv; readonly log?: (line: string) => void },
  ): Promise<ScenarioOutcome>
  /** Returns how often each event must occur in a number of seeds. */
  minimum(seeds: number): Record<string, number>
  readonly mutants: readonly ScenarioMutant<Plan>[]
  /** Returns the plans that are one step simpler. With it, a campaign prints the shortest form of its first failure. */
  simpler?(plan: Plan): readonly Plan[]
}

interface Output {
  out(text: string): void
  log(text: string): void
}

export function scenarioNames(): string[] {
  return readdirSync(SCENARIOS).filter((name) => existsSync(join(SCENARIOS, name, 'scenario.ts')))
}

/**
 * Runs the scenario that the options name, and returns the exit status.
 *
 * @throws RangeError if it does not exist
 */
export async function runScenario(name: string, options: SimOptions, output: Output): Promise<number> {
  if (!scenarioNames().includes(name)) throw new RangeError(`unknown scenario ${name}; use one of ${scenarioNames().join(', ')}`)
  const scenario: Scenario<unknown> = (await import(pathToFileURL(join(SCENARIOS, name, 'scenario.ts')).href)).default
  for (const mutant of scenario.mutants) checkMutant(mutant)
  if (options.mutations) return mutations(name, scenario, options, output)
  if (options.seeds !== undefined) return campaign(name, scenario, options, output)
  const plan = options.plan === undefined ? scenario.planOf(options.seed!) : JSON.parse(readFileSync(options.plan, 'utf8'))
  output.log(`plan: ${JSON.stringify(plan)}`)
  const outcome = await scenario.run(plan, { ...mutantProcess(), log: output.log })
  const lines = outcome.violations.map(({ checker, message }) => `VIOLATION: ${checker}: ${message}`)
  output.out(`${options.json ? JSON.stringify(outcome) : lines.join('\n') || 'no violations'}\n`)
  return lines.length > 0 ? 1 : 0
}

async function campaign(name: string, scenario: Scenario<unknown>, options: SimOptions, { out, log }: Output): Promise<number> {
  const { from, to } = options.seeds!
  const started = performance.now()
  const seeds = Array.from({ length: to - from }, (_, i) => from + i)
  const counts: Record<string, number> = {}
  const violations: { seed: number; checker: string; message: string; replay: string }[] = []
  let done = 0
  await inParallel(seeds, options.jobs, async (seed) => {
    const outcome = await scenario.run(scenario.planOf(seed), mutantProcess())
    for (const [what, number] of Object.entries(outcome.counts)) counts[what] = (counts[what] ?? 0) + number
    for (const { checker, message } of outcome.violations) {
      violations.push({ seed, checker, message, replay: `npm run sim -- --scenario ${name} --seed ${seed}` })
      log(`seed ${seed} FAILED: ${checker}: ${message}`)
    }
    if (++done % 10 === 0) log(`${done}/${seeds.length} seeds`)
  })
  violations.sort((a, b) => a.seed - b.seed)
  const shortest = violations[0] && (await shrink(scenario, scenario.planOf(violations[0].seed), violations[0].checker, log))
  const minimum = scenario.minimum(seeds.length)
  const coverage = Object.fromEntries(Object.keys(minimum).map((what) => [what, counts[what] ?? 0]))
  const missed = Object.keys(minimum).filter((what) => coverage[what]! < minimum[what]!)
  const seconds = Math.round((performance.now() - started) / 100) / 10
  if (options.json)
    out(`${JSON.stringify({ scenario: name, seeds: seeds.length, coverage, minimum, violations, shortest, counts, seconds })}\n`)
  else {
    out(`${name}: ${seeds.length} seeds in ${seconds} s\n\n`)
    for (const what of Object.keys({ ...coverage, ...counts }).sort())
      out(
        `  ${what.padEnd(36)} ${String(counts[what] ?? 0).padStart(7)}${missed.includes(what) ? `  MISSED ${minimum[what]}` : ''}\n`,
      )
    for (const { seed, checker, message, replay } of violations)
      out(`\nVIOLATION in seed ${seed}: ${checker}: ${message}\n  replay: ${replay}\n`)
    if (shortest !== undefined)
      out(`\nthe shortest form of seed ${violations[0]!.seed}, for --plan:\n${JSON.stringify(shortest)}\n`)
    const failed = new Set(violations.map(({ seed }) => seed)).size
    out(`\n${seeds.length - failed} passed, ${failed} failed\n`)
  }
  return violations.length > 0 || missed.length > 0 ? 1 : 0
}

/** Simplifies a plan for as long as the same checker fails. Undefined if the scenario cannot. */
export async function shrink<Plan>(
  scenario: Scenario<Plan>,
  plan: Plan,
  checker: string,
  log: Output['log'],
): Promise<Plan | undefined> {
  if (scenario.simpler === undefined) return undefined
  for (const candidate of scenario.simpler(plan)) {
    log(`shrinking: ${JSON.stringify(candidate)}`)
    const { violations } = await scenario.run(candidate, mutantProcess())
    if (violations.some((each) => each.checker === checker)) return shrink(scenario, candidate, checker, log)
  }
  return plan
}

/** Looks for a seed that fails with each mutant, and passes without it. */
async function mutations(name: string, scenario: Scenario<unknown>, options: SimOptions, { out, log }: Output): Promise<number> {
  const mutants = scenario.mutants.filter((mutant) => mutant.name === (options.only ?? mutant.name))
  if (mutants.length === 0) throw new RangeError('no mutant matches')
  const reports = new Map<string, MutantReport>()
  await inParallel(mutants, options.jobs, async (mutant) => {
    let report: MutantReport = { name: mutant.name, seed: null, plugin: name, checker: null, file: mutant.file, unsound: [] }
    for (let seed = 0, tried = 0; tried < SEEDS_PER_MUTANT && report.seed === null; seed++) {
      const plan = scenario.planOf(seed)
      if (!mutant.isExposedBy(plan)) continue
      tried++
      const [found] = (await scenario.run(plan, mutantProcess(mutant))).violations
      if (found === undefined) continue
      const { violations } = await scenario.run(plan, mutantProcess())
      report = { ...report, seed, checker: found.checker, unsound: violations.map(({ message }) => message) }
      log(`${mutant.name}: seed ${seed}, ${found.checker}: ${found.message}`)
    }
    reports.set(mutant.name, report)
  })
  return reportMutants(
    mutants.map((mutant) => reports.get(mutant.name)!),
    options.json,
    out,
  )
}
