import { existsSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { resolveModule } from '@heddle/sdk/host'
import type * as Simulator from '@heddle/testkit/simulator'
import { quoted } from '../output.ts'
import { loadPackage } from '../packages/load.ts'
import { badArgument, integer, jsonObject, pathOrName } from './tools.ts'

/** The options that the simulator and the fuzzer share. */
export interface ToolOptions {
  readonly html?: string
  readonly options?: string
  readonly jobs?: string
  readonly json?: true
}

type Tool = (
  testkit: typeof Simulator,
  run: Pick<Simulator.SimulationRun, 'target' | 'html' | 'json' | 'jobs'>,
  /** Returns the command line of a subcommand for the same plugin and options. */
  commandOf: (subcommand: string) => string,
) => Promise<number>

/** Runs a tool of the testkit in the plugin's project, and sets the exit status that it returns. */
export async function runTool(specifier: string, given: ToolOptions, tool: Tool): Promise<void> {
  const options = given.options === undefined ? undefined : jsonObject('--options', given.options)
  const jobs = given.jobs === undefined ? undefined : integer('--jobs', given.jobs, 1)
  const module = await findModule(specifier)
  const testkit = await loadPackage<typeof Simulator>('@heddle/testkit/simulator', module)
  const words = [specifier, ...(given.options === undefined ? [] : ['--options', given.options])]
  const commandOf = (subcommand: string): string => ['heddle', 'plugin', subcommand, ...words].map(quoted).join(' ')
  const run = { target: { module, options }, html: given.html, json: given.json, jobs }
  process.exitCode = await tool(testkit, run, commandOf).catch((error: unknown) => {
    throw error instanceof RangeError ? badArgument(error.message, error) : error
  })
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
