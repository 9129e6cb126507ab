import type { Work } from '@heddle/testkit/simulator'
import type { Comparison, Result } from '../results.ts'
import type { Scenario } from '../scenarios.ts'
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

const NUMBER = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 })
const TERMINAL_COLUMNS = 120

const shown = (value: number | null | undefined): string => (value === undefined || value === null ? '-' : NUMBER.format(value))
const verdict = (holds: boolean | null): string => (holds === null ? '-' : holds ? 'yes' : 'NO')
const workCells = (work: Work | undefined): string[] => Object.values(WORK).map((of) => shown(work && of(work)))
const riseOf = (load: Result['load']): string =>
  load?.risesAt === null ? `> ${shown(load.steps.at(-1)!.load)}` : shown(load?.risesAt)
const note = (plugin: string, problem: string): string => `${plugin}: ${problem}`

/** Returns the table of a scenario. */
export function scenarioTable(scenario: Scenario, all: readonly Result[]): Table {
  const results = all.filter((each) => each.scenario === scenario.name)
  const hasFaults = scenario.faults.length > 0
  const own = hasFaults ? ['Pause ms'] : ['Rises at tx/s', 'Capacity tx/s']
  return {
    title: scenario.name,
    description: describeScenario(scenario),
    header: ['Plugin', 'Nodes', 'Safe', 'Live', 'p50 ms', 'p99 ms', ...own, ...Object.keys(WORK)],
    rows: results.map(({ plugin, nodes, safe, live, latency, pause, load, perTransaction }) => [
      plugin,
      shown(nodes),
      verdict(safe),
      verdict(live),
      ...[latency?.p50, latency?.p99].map(shown),
      ...(hasFaults ? [shown(pause)] : [riseOf(load), shown(load?.capacity)]),
      ...workCells(perTransaction),
    ]),
    notes: results.flatMap(({ plugin, problem, skipped, load }) =>
      [skipped ? `skipped: ${problem}` : problem, load?.problem].flatMap((text) => (text ? note(plugin, text) : [])),
    ),
  }
}

/** Returns the table of the work by the number of nodes, if any plugin has run with several. */
export function growthTable(results: readonly Result[]): Table | undefined {
  const steps = results.flatMap(({ plugin, scenario, growth = [] }) => growth.map((step) => ({ plugin, scenario, ...step })))
  if (steps.length === 0) return undefined
  return {
    title: 'growth',
    description: `The scenario ${steps[0]!.scenario} with more nodes.`,
    header: ['Plugin', 'Nodes', 'p50 ms', ...Object.keys(WORK)],
    rows: steps.map(({ plugin, nodes, p50, perTransaction }) => [plugin, shown(nodes), shown(p50), ...workCells(perTransaction)]),
    notes: steps.flatMap(({ plugin, problem }) => (problem ? note(plugin, problem) : [])),
  }
}

/** What the columns mean. */
export const COLUMNS =
  'Messages, kB, syncs, signatures and verifications are those of all orderers, for each transaction. The latency rises at the load where its median has doubled, which may be because batches are left to fill. The capacity is the rate at which a burst is committed; distant nodes sustain more. The pause is the longest time after the fault in which transactions waited and none was committed.'

/** Returns a comparison as text for a terminal: a table for each scenario, and what the model includes. */
export function formatTables({ scenarios, results, model, seed }: Comparison): string {
  const tables = [...scenarios.map((scenario) => scenarioTable(scenario, results)), growthTable(results)]
  const sections = tables.flatMap((table) => (table === undefined ? [] : formatTable(table).join('\n')))
  const notes = [COLUMNS, ...model, `The seed is ${seed}.`].map((text) => wrap(`- ${text}`))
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
