import type { Work } from '@heddle/testkit/simulator'
import type { Comparison, Range, Result } from '../results.ts'
import { burstOf, type Scenario } from '../scenarios.ts'
import { describeScenario } from './model.ts'

/** A table of a report. Its first column has the plugins. */
export interface Table {
  readonly title: string
  readonly description: string
  readonly header: readonly string[]
  readonly rows: readonly (readonly string[])[]
  /** Why plugins were skipped or have failed. */
  readonly notes: readonly string[]
}

const WORK: Record<string, (work: Work) => number> = {
  Messages: ({ messages }) => messages,
  kB: ({ bytes }) => bytes / 1000,
  Syncs: ({ syncs }) => syncs,
  Signatures: ({ signatures }) => signatures,
  Verifications: ({ verifications }) => verifications,
}

const AMPLIFICATION = 'Sent/ordered'

const NUMBER = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 })
const TERMINAL_COLUMNS = 120

const shown = (value: number | null | undefined): string => (value === undefined || value === null ? '-' : NUMBER.format(value))
const verdict = (holds: boolean | null): string => (holds === null ? '-' : holds ? 'yes' : 'NO')
const workCells = (work: Work | undefined): string[] => Object.values(WORK).map((of) => shown(work && of(work)))
/** Shows a figure with its range among the seeds, unless all agree. */
const spanned = (value: number | null | undefined, range: Range | undefined): string =>
  range === undefined || range[0] === range[1] ? shown(value) : `${shown(value)} (${shown(range[0])}-${shown(range[1])})`
const note = (plugin: string, problem: string): string => `${plugin}: ${problem}`

/** Returns the tables of a scenario: its results, its work, and without faults the same under a heavy load. */
export function scenarioTables(scenario: Scenario, all: readonly Result[]): Table[] {
  const results = all.filter((each) => each.scenario === scenario.name)
  const hasFaults = scenario.faults.length > 0
  const own: Table = {
    title: scenario.name,
    description: describeScenario(scenario),
    header: ['Plugin', 'Nodes', 'Safe', 'Live', 'p50 ms', 'p99 ms', ...(hasFaults ? ['Pause ms'] : []), AMPLIFICATION],
    rows: results.map(({ plugin, nodes, safe, live, latency, pause, amplification, spread }) => [
      plugin,
      shown(nodes),
      verdict(safe),
      verdict(live),
      spanned(latency?.p50, spread?.p50),
      spanned(latency?.p99, spread?.p99),
      ...(hasFaults ? [spanned(pause, spread?.pause)] : []),
      spanned(amplification, spread?.amplification),
    ]),
    notes: results.flatMap(({ plugin, problem, skipped }) =>
      problem ? note(plugin, skipped ? `skipped: ${problem}` : problem) : [],
    ),
  }
  const loaded = results.flatMap(({ load, ...result }) => (load === undefined ? [] : { ...result, load }))
  if (loaded.length === 0) return [own]
  const work: Table = {
    title: `${scenario.name}-work`,
    description: 'The work of all orderers, for each transaction.',
    header: ['Plugin', ...Object.keys(WORK)],
    rows: loaded.map(({ plugin, perTransaction }) => [plugin, ...workCells(perTransaction)]),
    notes: [],
  }
  const heavy: Table = {
    title: `${scenario.name}-load`,
    description: `Transactions/s under a rising load, and in a burst of ${burstOf(scenario)} transactions.`,
    header: ['Plugin', 'Rises at', 'Peak', 'Overloaded', 'Burst', `${AMPLIFICATION} in the burst`, 'Leader changes'],
    rows: loaded.map(({ plugin, load }) => [
      plugin,
      ...[load.risesAt, load.peak, load.overloaded].map(shown),
      spanned(load.capacity, load.capacities),
      ...[load.amplification, load.leaderChanges].map(shown),
    ]),
    notes: loaded.flatMap(({ plugin, load }) => (load.problem ? note(plugin, load.problem) : [])),
  }
  return [own, work, heavy]
}

/** Returns the table of the work by the number of nodes, if any plugin has run with several. */
export function growthTable(results: readonly Result[]): Table | undefined {
  const steps = results.flatMap(({ plugin, scenario, growth = [] }) => growth.map((step) => ({ plugin, scenario, ...step })))
  if (steps.length === 0) return undefined
  return {
    title: 'growth',
    description: `The scenario ${steps[0]!.scenario} with more nodes. The work is that of all orderers, for each transaction.`,
    header: ['Plugin', 'Nodes', 'p50 ms', AMPLIFICATION, ...Object.keys(WORK)],
    rows: steps.map(({ plugin, nodes, p50, amplification, perTransaction }) => [
      plugin,
      ...[nodes, p50, amplification].map(shown),
      ...workCells(perTransaction),
    ]),
    notes: steps.flatMap(({ plugin, problem }) => (problem ? note(plugin, problem) : [])),
  }
}

/** What the columns mean. */
export const COLUMNS =
  'A figure is that of the median seed, with the range among the seeds in parentheses. Sent/ordered is the bytes sent between orderers for each byte ordered: one copy for each of three followers makes 3. The latency rises at the load where its median has doubled, which may be because batches are left to fill. The load doubles until the plugin falls behind; a last step then offers at least three times its best rate so far. The peak is the highest rate of commits in any step, and overloaded is the rate in the last. The rate in a burst includes one latency, so distant nodes sustain more. Leader changes are the most in any of these runs, none of which has a fault. The pause is the longest time after the fault in which transactions waited and none was committed.'

/** Names the seeds of a comparison. */
export function seedsOf({ seed, seeds }: Comparison): string {
  return seeds === 1 ? `the seed ${seed}` : `the seeds ${seed} to ${seed + seeds - 1}`
}

/** Returns a comparison as text for a terminal: the tables of each scenario, and what the model includes. */
export function formatTables(comparison: Comparison): string {
  const { scenarios, results, model } = comparison
  const tables = [...scenarios.flatMap((scenario) => scenarioTables(scenario, results)), growthTable(results)]
  const sections = tables.flatMap((table) => (table === undefined ? [] : formatTable(table).join('\n')))
  const notes = [COLUMNS, ...model, `The figures are simulated with ${seedsOf(comparison)}.`].map((text) => wrap(`- ${text}`))
  return `${[...sections, notes.join('\n')].join('\n\n')}\n`
}

function formatTable({ title, description, header, rows, notes }: Table): string[] {
  const lines = [header, ...rows].map((cells) => cells.map(printable))
  const widths = header.map((_, column) => Math.max(...lines.map((cells) => cells[column]!.length)))
  const aligned = (cell: string, column: number): string => cell[column === 0 ? 'padEnd' : 'padStart'](widths[column]!)
  return [
    wrap(`${title}: ${description}`),
    ...lines.map((cells) => `  ${cells.map(aligned).join('  ')}`),
    ...notes.map((text) => wrap(`  ${text}`)),
  ]
}

/** Text from a plugin could otherwise move the cursor, and so forge a row. */
function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]+/gu, ' ')
}

function wrap(text: string): string {
  return printable(text)
    .replace(new RegExp(`(.{1,${TERMINAL_COLUMNS}})(?: |$)`, 'g'), '$1\n  ')
    .trimEnd()
}
