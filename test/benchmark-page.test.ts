import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type BenchmarkReport, medianRow } from '@heddle/testkit/benchmark'
import { expect, it } from 'vitest'
import { BENCHMARKS, renderChart, withTables } from './benchmark-page.ts'
import { root } from './source-tree.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const report: BenchmarkReport = JSON.parse(read(BENCHMARKS.report))
const page = read(BENCHMARKS.page)

it('the benchmarks page and its chart show the stored report', () => {
  expect(page).toBe(withTables(page, report))
  expect(read(BENCHMARKS.chart)).toBe(renderChart(report))
})

it('compares medians', () => {
  const rows = report.rows.map(({ metric, unit }) =>
    medianRow(metric, unit, [500, 100, 140, 160], { name: 'before', samples: [90, 900, 100] }),
  )
  const text = withTables(page, { ...report, rows })
  expect(text).toContain('(`throughput`) | transactions/s | 150 (100 to 500) | 100 (90 to 900) | 1.50 |')
  expect(text).toContain('(`peak-memory-peer`) | MiB | 150 (100 to 500) | 100 (90 to 900) | 1.50 |')
})

it('rejects a report without a reference', () => {
  const rows = report.rows.map(({ metric, unit }) => medianRow(metric, unit, [1]))
  expect(() => renderChart({ ...report, rows })).toThrow('--against')
})
