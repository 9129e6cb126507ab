// Writes the results of `bench processes --against CHECKOUT --json` into the benchmarks page, as tables and a chart.
// With a file as its argument, it first stores that report next to the page.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { BENCHMARKS, renderChart, withTables } from '../test/benchmark-page.ts'
import { root } from '../test/source-tree.ts'

const [page, data, chart] = [join(root, BENCHMARKS.page), join(root, BENCHMARKS.report), join(root, BENCHMARKS.chart)]
const report = JSON.parse(readFileSync(process.argv[2] ?? data, 'utf8'))
// Render first, so that an unsuitable report changes nothing.
const [text, svg] = [withTables(readFileSync(page, 'utf8'), report), renderChart(report)]
writeFileSync(page, text)
writeFileSync(chart, svg)
writeFileSync(data, `${JSON.stringify(report)}\n`)
