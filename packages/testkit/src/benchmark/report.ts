import { arch, cpus, platform, totalmem } from 'node:os'
import process from 'node:process'

/** The cost of one transaction. A field is null if the benchmark does not count it. */
export interface PerTransaction {
  readonly signatures: number | null
  readonly verifications: number | null
  readonly fsyncs: number | null
  readonly bytes: number | null
}

/** One measurement, with the reference that was measured in the same run. */
export interface BenchmarkRow {
  /** For example `throughput`, `p50`, `p99` or `peak-memory`. A variant has a suffix, as in `throughput-in-process`. */
  readonly metric: string
  readonly unit: string
  readonly value: number
  /** Describes what the value is compared with. Null if there is no reference. */
  readonly reference: string | null
  readonly referenceValue: number | null
  /** `value / referenceValue`. */
  readonly ratio: number | null
  readonly perTransaction: PerTransaction | null
  /** If `value` is the median of several rounds: the value of each round. */
  readonly samples?: readonly number[]
  /** The same for `referenceValue`. */
  readonly referenceSamples?: readonly number[]
  /** If `ratio` is instead the median of each round's own ratio: those ratios. */
  readonly ratioSamples?: readonly number[]
}

/** The object that `--json` prints. */
export interface BenchmarkReport {
  readonly bench: string
  readonly machine: {
    readonly cpu: string
    readonly cores: number
    readonly memoryGiB: number
    readonly platform: string
    readonly node: string
  }
  readonly rows: readonly BenchmarkRow[]
}

/** Creates a row and computes its ratio to the reference. */
export function row(
  metric: string,
  unit: string,
  value: number,
  reference?: { readonly name: string; readonly value: number },
  perTransaction?: Partial<PerTransaction>,
): BenchmarkRow {
  return {
    metric,
    unit,
    value: rounded(value),
    reference: reference?.name ?? null,
    referenceValue: reference === undefined ? null : rounded(reference.value),
    ratio: reference === undefined || reference.value === 0 ? null : rounded(value / reference.value),
    perTransaction:
      perTransaction === undefined
        ? null
        : {
            signatures: perTransaction.signatures ?? null,
            verifications: perTransaction.verifications ?? null,
            fsyncs: perTransaction.fsyncs ?? null,
            bytes: perTransaction.bytes ?? null,
          },
  }
}

/** Creates a row from the medians of several rounds, and keeps the samples. */
export function medianRow(
  metric: string,
  unit: string,
  samples: readonly number[],
  reference?: { readonly name: string; readonly samples: readonly number[] },
): BenchmarkRow {
  return {
    ...row(metric, unit, median(samples), reference && { name: reference.name, value: median(reference.samples) }),
    samples: samples.map(rounded),
    ...(reference && { referenceSamples: reference.samples.map(rounded) }),
  }
}

function median(samples: readonly number[]): number {
  const sorted = Float64Array.from(samples).sort()
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2
}

const spread = (samples: readonly number[] = []): string =>
  samples.length < 2 ? '' : ` (${Math.min(...samples)} to ${Math.max(...samples)})`

/** Rounds to four significant digits. A shared machine is not more precise than that. */
const rounded = (value: number): number => Number(value.toPrecision(4))

/** Runs a benchmark and prints its report on standard output: a table, or one JSON object with `--json`. */
export async function runBenchmark(
  bench: string,
  measure: (log: (line: string) => void) => Promise<readonly BenchmarkRow[]>,
): Promise<void> {
  const json = process.argv.includes('--json')
  const log = (line: string): void => void process.stderr.write(`${bench}: ${line}\n`)
  const rows = await measure(log)
  const report: BenchmarkReport = {
    bench,
    machine: {
      cpu: cpus()[0]?.model ?? 'unknown',
      cores: cpus().length,
      memoryGiB: Math.round(totalmem() / 2 ** 30),
      platform: `${platform()}-${arch()}`,
      node: process.versions.node,
    },
    rows,
  }
  if (json) {
    process.stdout.write(`${JSON.stringify(report)}\n`)
    return
  }
  const lines = rows.map((each) => [
    each.metric,
    `${each.value} ${each.unit}${spread(each.samples)}`,
    each.reference === null ? '' : `${each.referenceValue} ${each.unit}${spread(each.referenceSamples)} ${each.reference}`,
    each.ratio === null ? '' : `× ${each.ratio}${spread(each.ratioSamples)}`,
  ])
  const widths = [0, 1, 2, 3].map((column) => Math.max(...lines.map((line) => line[column]?.length ?? 0)))
  for (const line of lines)
    process.stdout.write(
      `${line
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd()}\n`,
    )
}

/** Returns the nearest-rank percentile for a share from 0 to 1. The samples are not modified. */
export function percentile(samples: Float64Array | readonly number[], share: number): number {
  const sorted = Float64Array.from(samples).sort()
  return sorted[Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN
}
