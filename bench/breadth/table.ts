/** One size of a row, as medians of its rounds. */
export interface Figures {
  readonly size: number
  readonly milliseconds: number
  /** Against the baseline. */
  readonly ratio: number
  /** Against the other checkout, if that has the feature. */
  readonly change: number | undefined
}

export interface Result {
  readonly name: string
  readonly baseline: string
  readonly isFlat: boolean
  readonly small: Figures
  readonly large: Figures
}

/** The goal is never more than Fabric, and at most twice any other baseline. */
const gapOf = ({ baseline, small, large }: Result): number => Math.max(small.ratio, large.ratio) / (baseline === 'Fabric' ? 1 : 2)

const figure = (value: number | undefined): string =>
  value?.toLocaleString('en-US', { maximumSignificantDigits: value < 10 ? 2 : 3 }) ?? ''

/** Returns a Markdown table, with the row that is furthest from its goal first. */
export function tableOf(results: readonly Result[], reference: string | undefined): string {
  const head = [
    'Feature',
    'Sizes',
    'CPU ms',
    'Baseline',
    'Ratio',
    'Growth',
    ...(reference === undefined ? [] : [`Against ${reference}`]),
  ]
  const lines = results
    .toSorted((a, b) => gapOf(b) - gapOf(a))
    .map(({ name, baseline, isFlat, small, large }) => {
      const both = (field: keyof Figures) => `${figure(small[field])}; ${figure(large[field])}`
      const growth = `${figure(large.milliseconds / small.milliseconds)}${isFlat ? ' (same answer)' : ''}`
      return [name, both('size'), both('milliseconds'), baseline, both('ratio'), growth, both('change')].slice(0, head.length)
    })
  const widths = head.map((title, i) => Math.max(title.length, ...lines.map((line) => line[i]!.length)))
  const rule = widths.map((width) => '-'.repeat(width))
  return [head, rule, ...lines].map((line) => `| ${line.map((cell, i) => cell.padEnd(widths[i]!)).join(' | ')} |\n`).join('')
}

/** Describes the rows that exceed the limit. One size alone does so by chance too often, so their geometric mean counts. */
export function slowerRows(results: readonly Result[], limit: number): string[] {
  return results.flatMap(({ name, small, large }) => {
    const change = Math.sqrt(small.change! * large.change!)
    return change > limit ? `${name} has become slower: it takes ${figure(change)} times as long, and the limit is ${limit}` : []
  })
}
