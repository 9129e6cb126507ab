// The entry point `@heddle/testkit/benchmark`: benchmark reports.

export {
  type BenchmarkReport,
  type BenchmarkRow,
  medianRow,
  type PerTransaction,
  percentile,
  row,
  runBenchmark,
} from './benchmark/report.ts'
