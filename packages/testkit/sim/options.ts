import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'

export const usage = `usage: sim --plugin NAME --seeds A..B [--bail] [--html FILE] [--json] [--jobs N]
       sim --plugin NAME (--seed N | --plan FILE) [--html FILE] [--json]
       sim --scenario NAME (--seeds A..B | --seed N | --plan FILE | --mutations) [--json] [--jobs N]
       sim --mutations [--plugin NAME] [--only MUTANT] [--json] [--jobs N]
  --plugin NAME   packages/consensus-NAME/sim/subject.ts, packages/NAME/sim/subject.ts, or a file or package that exports a subject
  --scenario NAME attacks whole networks on real sockets instead of simulating one plugin
  --seeds A..B    runs these seeds, B excluded, and enforces the minimum coverage
  --seed N        replays one seed and prints its transcript
  --plan FILE     replays an edited or shrunk plan
  --bail          stops at the first failed seed
  --html FILE     names the page with the diagram of the first failure
  --mutations     removes safety checks one at a time; each removal must be detected
  --jobs N        number of processes (default: one per core)`

/** The parsed command line. */
export interface SimOptions {
  readonly plugin: string | undefined
  readonly scenario: string | undefined
  readonly seeds: { readonly from: number; readonly to: number } | undefined
  readonly seed: number | undefined
  readonly plan: string | undefined
  readonly bail: boolean
  readonly html: string | undefined
  readonly mutations: boolean
  readonly only: string | undefined
  readonly json: boolean
  readonly jobs: number
  readonly help: boolean
}

/** @throws RangeError or TypeError if the arguments are invalid. */
export function simOptions(args: readonly string[]): SimOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      plugin: { type: 'string' },
      scenario: { type: 'string' },
      seeds: { type: 'string' },
      seed: { type: 'string' },
      plan: { type: 'string' },
      bail: { type: 'boolean', default: false },
      html: { type: 'string' },
      mutations: { type: 'boolean', default: false },
      only: { type: 'string' },
      json: { type: 'boolean', default: false },
      jobs: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  })
  const options = {
    plugin: values.plugin,
    scenario: values.scenario,
    seeds: values.seeds === undefined ? undefined : seedRange(values.seeds),
    seed: values.seed === undefined ? undefined : integer('--seed', values.seed, 0),
    plan: values.plan,
    bail: values.bail,
    html: values.html,
    mutations: values.mutations,
    only: values.only,
    json: values.json,
    jobs: values.jobs === undefined ? availableParallelism() : integer('--jobs', values.jobs, 1),
    help: values.help,
  }
  if (options.help) return options
  const modes = [options.seeds, options.seed, options.plan, options.mutations || undefined].filter((each) => each !== undefined)
  if (modes.length !== 1) throw new RangeError('one of --seeds, --seed, --plan or --mutations is required')
  if (options.scenario !== undefined && (options.plugin !== undefined || options.bail || options.html !== undefined))
    throw new RangeError('--scenario cannot be combined with --plugin, --bail or --html')
  if (!options.mutations && (options.plugin ?? options.scenario) === undefined)
    throw new RangeError('--plugin or --scenario is required')
  return options
}

/** Returns the value of `--plugin` without parsing the rest, because a subject may have its own arguments. */
export function pluginArgument(args: readonly string[]): string | undefined {
  const at = args.findIndex((arg) => arg === '--plugin' || arg.startsWith('--plugin='))
  if (at < 0) return undefined
  return args[at] === '--plugin' ? args[at + 1] : args[at]!.slice('--plugin='.length)
}

function seedRange(text: string): { from: number; to: number } {
  const match = /^(\d+)\.\.(\d+)$/.exec(text)
  const [from, to] = [Number(match?.[1]), Number(match?.[2])]
  if (match === null || !Number.isSafeInteger(from) || !Number.isSafeInteger(to) || to <= from)
    throw new RangeError(`--seeds must be A..B with A < B, not ${text}`)
  return { from, to }
}

function integer(name: string, text: string, min: number): number {
  const value = Number(text)
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value) || value < min)
    throw new RangeError(`${name} must be an integer of at least ${min}, not ${text}`)
  return value
}
