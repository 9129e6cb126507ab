// Measures the time from nothing to the first committed transaction, for an in-memory network as a test creates it.

import process from 'node:process'
import { percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { Child } from '../../packages/testkit/src/child.ts'

const RUNS = 7

/** The program of a fresh process: import, create, submit. It prints the durations in milliseconds. */
const PROGRAM = `
const from = performance.now()
const { createNetwork } = await import('@heddle/sdk')
const { default: solo } = await import('@heddle/consensus-solo')
const imported = performance.now()
const network = await createNetwork({
  organizations: ['Org1', 'Org2'],
  ordering: { use: solo },
  chaincodes: { kv: { chaincode: { async invoke(stub) { await stub.putState('a', Buffer.from('1')) } }, endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')" } },
})
const created = performance.now()
await network.gateway('Org1').contract('kv').submit('put')
const first = performance.now()
await network.stop()
console.log(JSON.stringify({ imports: imported - from, created: created - imported, first: first - imported, total: first - from }))
`

const evaluate = (code: string, ...execArgv: string[]): Promise<string> =>
  new Child('node', process.execPath, [...execArgv, '-e', code], { cwd: import.meta.dirname }).output()

await runBenchmark('startup', async (log) => {
  const samples: { imports: number; created: number; first: number; total: number }[] = []
  for (let run = 0; run < RUNS; run++) {
    log(`process ${run + 1} of ${RUNS}`)
    samples.push(JSON.parse(await evaluate(PROGRAM, '--input-type=module')))
  }
  const bare = await evaluate('console.log(performance.now())')
  const node = { name: 'Node itself, until the first line of an empty program', value: Number(bare) }
  const median = (pick: (sample: (typeof samples)[number]) => number): number => percentile(samples.map(pick), 0.5)
  return [
    row(
      'first-commit',
      'ms',
      median(({ first }) => first),
      node,
    ),
    row(
      'created',
      'ms',
      median(({ created }) => created),
      node,
    ),
    row(
      'imports',
      'ms',
      median(({ imports }) => imports),
      node,
    ),
    row(
      'process',
      'ms',
      median(({ total }) => total),
      node,
    ),
  ]
})
