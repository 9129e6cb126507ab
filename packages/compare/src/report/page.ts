import type { Comparison } from '../results.ts'
import { type Figure, plots } from './plots.ts'
import { COLUMNS, growthTable, scenarioTables, seedsOf, type Table } from './tables.ts'

const STYLE = `
:root { color-scheme: light dark; background: Canvas; font: 15px/1.5 system-ui, sans-serif }
body { max-width: 1120px; margin: 0 auto; padding: 1rem 1rem 3rem }
h2 { margin: 2.5rem 0 0 }
p, li { max-width: 52rem; overflow-wrap: anywhere }
.table { overflow-x: auto }
table { border-collapse: collapse; font-variant-numeric: tabular-nums }
td { white-space: nowrap }
th, td { padding: .25rem .55rem; text-align: right; border-bottom: 1px solid #8885 }
th:first-child { text-align: left; padding-left: 0 }
tbody th { font-weight: normal; overflow-wrap: anywhere; min-width: 8rem }
.failed { color: light-dark(#b3261e, #ff8a80); font-weight: bold }
.plots { display: flex; flex-wrap: wrap; gap: 1rem 2rem; margin-top: 1rem }`

const escaped = (text: string): string => text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
const list = (items: readonly string[]): string => `<ul>${items.map((item) => `<li>${escaped(item)}</li>`).join('')}</ul>`

/** Returns a comparison as one HTML page with tables and plots. It has no script, and loads nothing. */
export function formatPage(comparison: Comparison): string {
  const { scenarios, results, model } = comparison
  const figures = plots(comparison)
  const section = (tables: readonly Table[], scenario?: string): string =>
    tables.length === 0
      ? ''
      : `<h2>${escaped(tables[0]!.title)}</h2>${tables.map((table) => `<p>${escaped(table.description)}</p>${formatTable(table)}`).join('')}${formatFigures(figures.filter((each) => each.scenario === scenario))}`
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Comparison of ordering plugins</title>
<style>${STYLE}</style>
<h1>Comparison of ordering plugins</h1>
<p>These figures are simulated, with ${seedsOf(comparison)}. Read <a href="#model">what the model includes</a> before you rely on one.</p>
${formatTable(overview(comparison))}
<p>${escaped(COLUMNS)}</p>
${scenarios.map((scenario) => section(scenarioTables(scenario, results), scenario.name)).join('\n')}
${section([growthTable(results) ?? []].flat())}
<h2 id="model">What the model includes</h2>
${list(model)}
</html>
`
}

/** Has the verdict of each plugin in each scenario, or its median latency if all went well. */
function overview({ scenarios, results }: Comparison): Pick<Table, 'header' | 'rows' | 'notes'> {
  const rows = [...Map.groupBy(results, ({ plugin }) => plugin)].map(([plugin, own]) => [
    plugin,
    ...own.map(({ skipped, safe, live, latency, pause }) => {
      if (skipped) return 'skipped'
      if (safe === false || !live) return safe === false ? 'NOT SAFE' : 'NOT LIVE'
      return pause === undefined ? `${latency!.p50} ms median` : `${pause} ms pause`
    }),
  ])
  return { header: ['Plugin', ...scenarios.map(({ name }) => name)], rows, notes: [] }
}

function formatTable({ header, rows, notes }: Pick<Table, 'header' | 'rows' | 'notes'>): string {
  const cell = (text: string, column: number): string =>
    column === 0
      ? `<th scope="row">${escaped(text)}</th>`
      : `<td${text.startsWith('NO') ? ' class="failed"' : ''}>${escaped(text)}</td>`
  const head = header.map((text) => `<th scope="col">${escaped(text)}</th>`).join('')
  const body = rows.map((cells) => `<tr>${cells.map(cell).join('')}</tr>`).join('\n')
  return `<div class="table" tabindex="0"><table><thead><tr>${head}</tr></thead><tbody>${body}</tbody></table></div>${notes.length > 0 ? list(notes) : ''}`
}

function formatFigures(figures: readonly Figure[]): string {
  return `<div class="plots">${figures.map(({ svg }) => svg).join('\n')}</div>`
}
