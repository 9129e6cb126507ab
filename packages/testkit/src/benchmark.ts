// The entry point `@heddle/testkit/benchmark`: benchmark reports, and the baseline for signature throughput.

export { type CryptoCeiling, measureCryptoCeiling } from './benchmark/crypto-ceiling.ts'
export {
  type BenchmarkReport,
  type BenchmarkRow,
  medianRow,
  type PerTransaction,
  percentile,
  row,
  runBenchmark,
} from './benchmark/report.ts'
