/** `npm run sim`: tests ordering plugins in the deterministic simulator; see `--help`. The exit status is 1 on a failure. */
import { readFileSync } from 'node:fs'
import process from 'node:process'
import { type Plan, runSimulation, type SimulationRun } from '@heddle/testkit/simulator'
import { mutations } from './mutations.ts'
import { pluginArgument, type SimOptions, simOptions, usage } from './options.ts'
import { runScenario, scenarioNames } from './scenarios.ts'
import { isCustomSimulation, loadSubject, subjectNames, subjectUrl } from './subjects.ts'

const out = (text: string): boolean => process.stdout.write(text)
const log = (text: string): boolean => process.stderr.write(`sim: ${text}\n`)

/** Runs the command and returns its exit status. */
async function main(args: readonly string[]): Promise<number> {
  const name = pluginArgument(args)
  if (name !== undefined && !args.includes('--help') && !args.includes('--mutations')) {
    const subject = await loadSubject(name)
    if (isCustomSimulation(subject))
      return subject.simulate(args.filter((arg, i) => arg !== '--plugin' && args[i - 1] !== '--plugin'))
    const options = simOptions(args)
    const target = { module: subjectUrl(name) }
    return runSimulation({ ...options, name, target, what: selection(options), command: `npm run sim -- --plugin ${name}` })
  }
  const options = simOptions(args)
  if (options.help) {
    out(`${usage}\n  available subjects: ${subjectNames().join(', ')}\n  available scenarios: ${scenarioNames().join(', ')}\n`)
    return 0
  }
  if (options.scenario !== undefined) return runScenario(options.scenario, options, { out, log })
  return mutations(options, out, log)
}

function selection({ seeds, seed, plan }: SimOptions): SimulationRun['what'] {
  return seeds ?? (plan === undefined ? { seed: seed! } : { plan: JSON.parse(readFileSync(plan, 'utf8')) as Plan, file: plan })
}

// The reader of the output may close the pipe early.
process.stdout.on('error', () => process.exit(1))
try {
  process.exitCode = await main(process.argv.slice(2))
} catch (error) {
  const wrong = error instanceof RangeError || (error as { code?: string }).code?.startsWith('ERR_PARSE_ARGS') === true
  log(wrong ? `${(error as Error).message}\n${usage}` : String((error as Error).stack ?? error))
  process.exitCode = wrong ? 2 : 1
}
