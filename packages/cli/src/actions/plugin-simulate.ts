import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { resolveModule } from '@heddle/sdk/host'
import type * as Simulator from '@heddle/testkit/simulator'
import { quoted } from '../output.ts'
import { loadPackage } from '../packages/load.ts'
import { badArgument, jsonObject, pathOrName } from '../plugin/tools.ts'

export interface SimulateOptions {
  readonly seeds: string
  readonly seed?: string
  readonly plan?: string
  readonly bail?: true
  readonly html?: string
  readonly options?: string
  readonly jobs?: string
  readonly json?: true
}

/** `heddle plugin simulate` */
export async function simulatePlugin(specifier: string, given: SimulateOptions): Promise<void> {
  const what = selection(given)
  const options = given.options === undefined ? undefined : jsonObject('--options', given.options)
  const jobs = given.jobs === undefined ? undefined : integer('--jobs', given.jobs, 1)
  const module = await findModule(specifier)
  const { runSimulation } = await loadPackage<typeof Simulator>('@heddle/testkit/simulator', module)
  const words = ['heddle', 'plugin', 'simulate', specifier, ...(given.options === undefined ? [] : ['--options', given.options])]
  const run = {
    target: { module, options },
    what,
    command: words.map(quoted).join(' '),
    bail: given.bail,
    html: given.html,
    json: given.json,
    jobs,
  }
  process.exitCode = await runSimulation(run).catch((error: unknown) => {
    throw error instanceof RangeError ? badArgument(error.message, error) : error
  })
}

function selection({ seeds, seed, plan }: SimulateOptions): Simulator.SimulationRun['what'] {
  if (seed !== undefined) return { seed: integer('--seed', seed, 0) }
  if (plan !== undefined) {
    const parsed = jsonObject(plan, readFileSync(plan, 'utf8'))
    if (!Array.isArray(parsed.faults)) throw badArgument(`${plan} is not a plan; a failed simulation saves one`)
    return { plan: parsed as unknown as Simulator.Plan, file: plan }
  }
  const [, first, last] = /^(\d+)\.\.(\d+)$/.exec(seeds) ?? []
  if (first === undefined || last === undefined) throw badArgument(`--seeds must be a range such as 0..100, not '${seeds}'`)
  const from = integer('the start of --seeds', first, 0)
  return { from, to: integer('the end of --seeds', last, from + 1) }
}

/** Resolves a package name or a path, which needs no leading `./`. */
async function findModule(specifier: string): Promise<string> {
  try {
    return await resolveModule(pathOrName(specifier), undefined)
  } catch (cause) {
    if (!existsSync(join(specifier, 'package.json'))) throw cause
    throw badArgument(`the package in '${specifier}' has no main file; build it, or name the plugin's source file`, cause)
  }
}

function integer(name: string, text: string, min: number): number {
  if (!/^\d{1,15}$/.test(text) || Number(text) < min)
    throw badArgument(`${name} must be an integer of at least ${min}, not '${text}'`)
  return Number(text)
}
