// `npm run bench -- ordering [--plugin NAME] [--json]`: envelopes per second through an ordering plugin, in three
// processes and in one. bench/NAME/ordering.ts defines the measurements and their references.
import { existsSync } from 'node:fs'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { type BenchmarkRow, runBenchmark } from '@heddle/testkit/benchmark'

/** The exports of bench/NAME/ordering.ts. `measure` returns the rows of the report. */
export interface OrderingBenchmark {
  measure(log: (line: string) => void): Promise<readonly BenchmarkRow[]>
}

const { values } = parseArgs({ options: { plugin: { type: 'string', default: 'raft' }, json: { type: 'boolean' } } })
const name = values.plugin
const module = new URL(`../${name}/ordering.ts`, import.meta.url)
if (!/^[a-z][a-z-]*$/.test(name) || !existsSync(module)) {
  process.stderr.write(`ordering: no benchmark exists for the plugin ${name}\n`)
  process.exit(2)
}
const { measure } = (await import(module.href)) as OrderingBenchmark
await runBenchmark('ordering', measure)
