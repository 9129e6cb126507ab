import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { type Mutant, runSeeds, type SeedRequest } from '@heddle/testkit/simulator'
import type { SimOptions } from './options.ts'
import { isCustomSimulation, loadSubject, root, subjectNames, subjectUrl } from './subjects.ts'

/** The default number of seeds within which a mutant must be detected. */
const DEFAULT_SEEDS = 400

interface Listed {
  readonly mutant: Mutant
  readonly subject: string
}

/** The result for one mutant. */
export interface MutantReport {
  readonly name: string
  /** The seed that detected it, or null if none did. */
  readonly seed: number | null
  readonly plugin: string
  readonly checker: string | null
  readonly file: string
  /** The seeds that also fail on the unchanged code, which is a violation in itself. */
  readonly unsound: readonly string[]
}

/** A seed that detected a mutant. */
interface Detection {
  readonly seed: number
  readonly checker: string
}

/** Removes safety checks one at a time and checks that some seed detects each. Returns the exit status. */
export async function mutations(
  { plugin, only, json, jobs }: SimOptions,
  out: (text: string) => void,
  log: (text: string) => void,
): Promise<number> {
  const listed = await allMutants(plugin, only)
  if (listed.length === 0) throw new RangeError('no mutant matches')
  for (const { mutant } of listed) checkMutant(mutant)
  const detections = new Map<Listed, Detection | undefined>()
  const unsound = new Map<Listed, string[]>(listed.map((each) => [each, []]))
  // Usually one round suffices. Further rounds continue the search for mutants whose seed also fails without the
  // mutation.
  for (let open: readonly Listed[] = listed; open.length > 0; ) {
    await inParallel(open, jobs, async (each) => {
      const find = await hunt(each, (detections.get(each)?.seed ?? -1) + 1)
      detections.set(each, find)
      log(find === undefined ? `ALIVE: ${each.mutant.name}` : `${each.mutant.name}: seed ${find.seed}, ${find.checker}`)
    })
    const found = open.flatMap((each) => (detections.get(each) === undefined ? [] : [{ each, seed: detections.get(each)!.seed }]))
    const wrong = await failures(found, jobs)
    for (const [each, reason] of wrong) {
      unsound.get(each)!.push(reason)
      log(`${each.mutant.name}: ${reason}`)
    }
    open = [...wrong.keys()]
  }
  const reports = listed.map((each): MutantReport => {
    const { name, file } = each.mutant
    const { seed = null, checker = null } = detections.get(each) ?? {}
    return { name, seed, plugin: each.subject, checker, file, unsound: unsound.get(each)! }
  })
  return reportMutants(reports, json, out)
}

/** Prints the results, and returns the exit status. */
export function reportMutants(reports: readonly MutantReport[], json: boolean, out: (text: string) => void): number {
  if (json) out(`${JSON.stringify({ mutants: reports })}\n`)
  else print(reports, out)
  return reports.some((report) => report.seed === null || report.unsound.length > 0) ? 1 : 0
}

async function allMutants(plugin: string | undefined, only: string | undefined): Promise<Listed[]> {
  const listed: Listed[] = []
  for (const name of plugin === undefined ? subjectNames() : [plugin]) {
    const subject = await loadSubject(name)
    if (isCustomSimulation(subject)) continue
    for (const mutant of subject.mutants ?? [])
      if (only === undefined || mutant.name === only) listed.push({ mutant, subject: mutant.subject ?? name })
  }
  const names = listed.map(({ mutant }) => mutant.name)
  const twice = names.find((name, i) => names.indexOf(name) !== i)
  if (twice !== undefined) throw new Error(`duplicate mutant name "${twice}"`)
  return listed
}

/** Checks that a mutant still applies to the source. Otherwise it would prove nothing. */
export function checkMutant({ name, file, find, replace, also }: Mutant): void {
  if (also !== undefined) checkMutant({ name, ...also })
  const parts = readFileSync(join(root, file), 'utf8').split(find).length - 1
  if (parts !== 1) throw new Error(`mutant "${name}": its text occurs ${parts} times in ${file}, not once`)
  if (find === replace) throw new Error(`mutant "${name}" changes nothing`)
}

/** Returns the options and variables of a process that runs with a mutant applied, or with none. */
export function mutantProcess(mutant?: Mutant): { readonly execArgv: readonly string[]; readonly env: NodeJS.ProcessEnv } {
  const env = { ...process.env, HEDDLE_ROOT: root, ...(mutant && { HEDDLE_SIM_MUTANT: JSON.stringify(mutant) }) }
  return { execArgv: ['--import', new URL('./mutant-hooks.ts', import.meta.url).href], env }
}

/** Runs seeds on the mutated code until one fails. */
async function hunt({ mutant, subject }: Listed, from: number): Promise<Detection | undefined> {
  let find: Detection | undefined
  await runSeeds(
    candidates(mutant, from),
    { target: { module: subjectUrl(subject) }, jobs: 1, ...mutantProcess(mutant) },
    (report) => {
      const violation = report.violations[0]
      if (violation !== undefined) find = { seed: report.seed, checker: violation.checker }
      return find === undefined
    },
  )
  return find
}

/**
 * Reruns the detecting seeds on the unchanged code, which must pass them. Returns the mutants whose seeds fail, with
 * the reason.
 */
async function failures(
  found: readonly { readonly each: Listed; readonly seed: number }[],
  jobs: number,
): Promise<Map<Listed, string>> {
  const wrong = new Map<Listed, string>()
  for (const subject of new Set(found.map(({ each }) => each.subject))) {
    // Mutants with the same focus and seed share one run.
    const requests = new Map<string, { request: SeedRequest; concerned: Listed[] }>()
    for (const { each, seed } of found) {
      if (each.subject !== subject) continue
      const request = { seed, twice: false, hunt: each.mutant.focus ?? {} }
      const known = requests.get(JSON.stringify(request))
      if (known === undefined) requests.set(JSON.stringify(request), { request, concerned: [each] })
      else known.concerned.push(each)
    }
    const settings = {
      target: { module: subjectUrl(subject) },
      jobs: Math.min(jobs, requests.size),
      ...mutantProcess(),
    }
    await runSeeds(
      [...requests.values()].map(({ request }) => request),
      settings,
      ({ seed, violations }, request) => {
        if (violations.length > 0)
          for (const each of requests.get(JSON.stringify(request))!.concerned)
            wrong.set(each, `seed ${seed} fails without the mutation: ${violations[0]!.message}`)
        return true
      },
    )
  }
  return wrong
}

export async function inParallel<T>(list: readonly T[], jobs: number, task: (each: T) => Promise<void>): Promise<void> {
  const left = [...list]
  const worker = async (): Promise<void> => {
    for (let next = left.shift(); next !== undefined; next = left.shift()) await task(next)
  }
  await Promise.all(Array.from({ length: Math.min(jobs, list.length) }, worker))
}

function* candidates({ seed: known, seeds = DEFAULT_SEEDS, focus: hunt = {} }: Mutant, from: number): Generator<SeedRequest> {
  if (known !== undefined && from === 0) yield { seed: known, twice: false, hunt }
  for (let seed = from; seed < seeds; seed++) yield { seed, twice: false, hunt }
}

function print(reports: readonly MutantReport[], out: (text: string) => void): void {
  const width = Math.max(...reports.map(({ name }) => name.length))
  for (const { name, seed, plugin, checker } of reports)
    out(
      `${seed === null ? 'ALIVE' : 'dead '} ${name.padEnd(width)}  ${seed === null ? '' : `${plugin} seed ${seed}: ${checker}`}\n`,
    )
  const alive = reports.filter(({ seed }) => seed === null).length
  out(`\n${reports.length - alive} of ${reports.length} mutants were detected\n`)
}
