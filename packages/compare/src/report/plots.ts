import * as Plot from '@observablehq/plot'
import { parseHTML } from 'linkedom'
import type { Comparison, Result } from '../results.ts'

/** A plot as an SVG document, whose text follows the light or dark theme of its reader. */
export interface Figure {
  /** A name for its file, such as `data-center-load`. */
  readonly name: string
  /** The scenario that it shows, or undefined if it shows the growth with the number of nodes. */
  readonly scenario: string | undefined
  readonly title: string
  readonly svg: string
}

type Point = readonly [x: number, y: number]

interface Chart {
  readonly kind: string
  readonly title: string
  readonly x: Plot.ScaleOptions
  readonly y: Plot.ScaleOptions
  readonly pointsOf: (result: Result) => readonly Point[] | undefined
  readonly hasDots?: boolean
  /** Returns the x of a vertical line. */
  readonly limitOf?: (result: Result) => number | null | undefined
}

const [WIDTH, HEIGHT] = [480, 260]
const LEGEND = { rowHeight: 16, charWidth: 7, maxLength: 56 }
/** A logarithmic scale has no place for the latency 0 of a model without costs. */
const MIN_MS = 0.01
const logarithmic = (label: string): Plot.ScaleOptions => ({ type: 'log', label, tickFormat: ',~f', ticks: 5, nice: true })
const NODES = { label: 'Orderers', tickFormat: 'd', interval: 1 }

const SCENARIO_CHARTS: readonly Chart[] = [
  {
    kind: 'latency',
    title: 'Distribution of the latency',
    x: logarithmic('Latency (ms)'),
    y: { label: 'Transactions (%)', domain: [0, 100] },
    pointsOf: ({ latency, load }) => load && latency?.percentiles.map((ms, i) => [Math.max(ms, MIN_MS), i + 1]),
  },
  {
    kind: 'load',
    title: 'Latency under a rising load; a dashed line is the peak rate',
    x: logarithmic('Load (transactions/s)'),
    y: logarithmic('Median latency (ms)'),
    pointsOf: ({ load }) => load?.steps.map((step) => [step.load, Math.max(step.p50, MIN_MS)]),
    limitOf: ({ load }) => load?.peak,
    hasDots: true,
  },
  {
    kind: 'rate',
    title: 'Commits under a rising load, to saturation and beyond',
    x: logarithmic('Load (transactions/s)'),
    y: logarithmic('Commits (transactions/s)'),
    pointsOf: ({ load }) => load?.steps.map((step) => [step.load, step.rate]),
    hasDots: true,
  },
  {
    kind: 'timeline',
    title: 'Latency over time; a line ends where its plugin fails',
    x: { label: 'Time of submission (s)' },
    y: logarithmic('Longest latency (ms)'),
    pointsOf: ({ timeline }) => timeline?.map(([sentAt, ms]) => [sentAt / 1000, Math.max(ms, MIN_MS)]),
  },
]

const GROWTH_CHARTS = (['messages', 'bytes', 'syncs', 'signatures', 'verifications'] as const).map(
  (kind): Chart => ({
    kind,
    title: `${kind[0]!.toUpperCase()}${kind.slice(1)} for each transaction`,
    x: NODES,
    y: { label: null, zero: true, nice: true, tickFormat: '~s' },
    pointsOf: ({ growth }) =>
      growth?.flatMap(({ nodes, perTransaction }) => (perTransaction ? [[nodes, perTransaction[kind]] as const] : [])),
    hasDots: true,
  }),
)

/** Draws the plots of a comparison. A plugin has the same color in all of them. */
export function plots({ scenarios, results }: Comparison): Figure[] {
  const plugins = [...new Set(results.map(({ plugin }) => plugin))]
  const figures = (charts: readonly Chart[], scenario: string | undefined): Figure[] =>
    charts.flatMap((chart) => {
      const own = results.filter((result) => result.scenario === (scenario ?? result.scenario))
      const svg = draw(chart, own, plugins)
      return svg === undefined ? [] : { name: `${scenario ?? 'growth'}-${chart.kind}`, scenario, title: chart.title, svg }
    })
  return [...scenarios.flatMap(({ name }) => figures(SCENARIO_CHARTS, name)), ...figures(GROWTH_CHARTS, undefined)]
}

/** Returns undefined if there is nothing to draw. */
function draw(
  { title, x, y, pointsOf, hasDots, limitOf }: Chart,
  results: readonly Result[],
  plugins: string[],
): string | undefined {
  const points = results.flatMap((result) => (pointsOf(result) ?? []).map(([x, y]) => ({ x, y, plugin: result.plugin })))
  if (points.length === 0) return undefined
  // The library's own legend is HTML, which a picture cannot hold.
  let [left, row] = [0, 0]
  const legend = [...new Set(points.map(({ plugin }) => plugin))].map((plugin) => {
    const text = `■ ${plugin.length > LEGEND.maxLength ? `…${plugin.slice(-LEGEND.maxLength)}` : plugin}`
    const width = (text.length + 2) * LEGEND.charWidth
    if (left > 0 && left + width > WIDTH) [left, row] = [0, row + 1]
    left += width
    return { plugin, text, left: left - width, row }
  })
  const [marginLeft, marginTop] = [62, 32 + (row + 1) * LEGEND.rowHeight]
  const above = (dx: number, dy: number) => ({ frameAnchor: 'top-left', dx: dx - marginLeft + 4, dy: dy - marginTop }) as const
  const channels = { x: 'x', y: 'y', stroke: 'plugin' }
  const svg = Plot.plot({
    document: parseHTML('<html></html>').document,
    width: WIDTH,
    height: HEIGHT + marginTop - 32,
    marginLeft,
    marginTop,
    marginBottom: 38,
    marginRight: 28,
    ariaLabel: title,
    className: 'plot',
    style: { fontSize: '12px' },
    x: { ...x, labelAnchor: 'center', labelArrow: false },
    y: { ...y, grid: true, labelAnchor: 'center', labelArrow: false },
    color: { domain: plugins, scheme: 'observable10' },
    marks: [
      Plot.text([title], { ...above(0, 2), fontWeight: 600 }),
      legend.map((each) =>
        Plot.text([each], { ...above(each.left, 22 + each.row * LEGEND.rowHeight), text: 'text', fill: 'plugin' }),
      ),
      limitOf ? Plot.ruleX(results, { x: limitOf, stroke: 'plugin', strokeWidth: 1.5, strokeDasharray: '4 4' }) : null,
      Plot.line(points, { ...channels, strokeWidth: 2 }),
      hasDots ? Plot.dot(points, { ...channels, fill: 'plugin', r: 2 }) : null,
    ],
  })
  svg.setAttribute('xmlns', 'http://www.w3.org/2000/svg')
  svg.setAttribute('role', 'img')
  // The library names its groups with an attribute that ARIA does not allow there. The tables have the same figures.
  for (const group of svg.querySelectorAll('g[aria-label]')) group.removeAttribute('aria-label')
  svg.firstElementChild!.append('@media (prefers-color-scheme: dark) { .plot { color: #ddd } }')
  return svg.outerHTML
}
