import type * as Simulator from '@heddle/testkit/simulator'
import { runTool, type ToolOptions } from '../plugin/run-tool.ts'
import { badArgument, integer, jsonObject } from '../plugin/tools.ts'
import { readTextInput } from '../read-input.ts'

export interface SimulateOptions extends ToolOptions {
  readonly seeds: string
  readonly seed?: string
  readonly plan?: string
  readonly bail?: true
}

/** `heddle plugin simulate` */
export async function simulatePlugin(specifier: string, given: SimulateOptions): Promise<void> {
  const what = selection(given)
  await runTool(specifier, given, (testkit, run, commandOf) =>
    testkit.runSimulation({ ...run, what, bail: given.bail, command: commandOf('simulate'), fuzzCommand: commandOf('fuzz') }),
  )
}

function selection({ seeds, seed, plan }: SimulateOptions): Simulator.SimulationRun['what'] {
  if (seed !== undefined) return { seed: integer('--seed', seed, 0) }
  if (plan !== undefined) {
    const parsed = jsonObject(plan, readTextInput(plan))
    if (!Array.isArray(parsed.faults)) throw badArgument(`${plan} is not a plan; a failed simulation saves one`)
    return { plan: parsed as unknown as Simulator.Plan, file: plan }
  }
  const [, first, last] = /^(\d+)\.\.(\d+)$/.exec(seeds) ?? []
  if (first === undefined || last === undefined) throw badArgument(`--seeds must be a range such as 0..100, not '${seeds}'`)
  const from = integer('the start of --seeds', first, 0)
  return { from, to: integer('the end of --seeds', last, from + 1) }
}
