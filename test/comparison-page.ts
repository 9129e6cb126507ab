// The generated parts of the guide to choosing consensus.
import type { Comparison } from '@heddle/compare'
import type { BenchmarkReport } from '@heddle/testkit/benchmark'
import { growthTable, scenarioTables, type Table } from '../packages/compare/src/report/tables.ts'

export const GUIDE = 'docs/guides/choose-consensus.md'

/** Returns the generated sections of a comparison, by name. */
export function sectionsOf({ scenarios, results, model }: Comparison): Record<string, string> {
  const tables = [...scenarios.flatMap((scenario) => scenarioTables(scenario, results)), growthTable(results) ?? []].flat()
  return {
    ...Object.fromEntries(tables.map((table) => [table.title, markdownOf(table)])),
    model: model.map((note) => `- ${note}`).join('\n'),
  }
}

/** Returns the table of a report of `bench model`. */
export function validationOf({ rows }: BenchmarkReport): string {
  const cells = (metric: string): string[] => {
    const { value, referenceValue } = rows.find((row) => row.metric === metric)!
    const error = Math.round(100 * (value / referenceValue! - 1))
    return [...[referenceValue!, value].map((ms) => String(Number(ms.toPrecision(3)))), `${error > 0 ? '+' : ''}${error}%`]
  }
  const runs = rows.flatMap(({ metric }) => /^p50-(.*)/.exec(metric)?.[1] ?? [])
  const header = ['Plugin', 'Added latency', 'p50 measured', 'p50 simulated', 'Error', 'p99 measured', 'p99 simulated', 'Error']
  return gridOf(
    header,
    runs.map((run) => [...run.replace('ms', ' ms').split('-'), ...cells(`p50-${run}`), ...cells(`p99-${run}`)]),
  )
}

/** Replaces the text between `<!-- NAME -->` and `<!-- end -->`, for each section that the page has. */
export function withSections(page: string, sections: Readonly<Record<string, string>>): string {
  return page.replace(/<!-- ([\w-]+) -->\n.*?<!-- end -->/gs, (whole, name: string) =>
    name in sections ? `<!-- ${name} -->\n${sections[name]}\n<!-- end -->` : whole,
  )
}

function markdownOf({ description, header, rows, notes }: Table): string {
  const grid = gridOf(header, rows)
  return [description, grid, ...(notes.length > 0 ? [notes.map((note) => `- ${note}`).join('\n')] : [])].join('\n\n')
}

export function gridOf(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return [header, header.map((_, i) => (i === 0 ? '---' : '---:')), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}
