// @module-tag extended

import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import type { Result } from '../bench/breadth/table.ts'
import { checkWork, measureCost } from '../bench/gateway/cost-round.ts'
import { Child } from '../packages/testkit/src/child.ts'
import { isFull } from './system/support/settings.ts'

const overhead = new URL('../bench/pipeline/overhead.bench.ts', import.meta.url)

// CI measures no benchmarks, so this one, which has its own identity plugin, could otherwise break unnoticed.
it('the `overhead` benchmark commits transactions and reports them', async () => {
  const env = { HEDDLE_BENCH_KEYS: '1000', HEDDLE_BENCH_TRANSACTIONS: '300' }
  const stdout = await Child.node('the benchmark', overhead, ['--json'], { env }).output()
  const { bench, rows } = JSON.parse(stdout) as { bench: string; rows: { metric: string; value: number }[] }
  expect(bench).toBe('overhead')
  expect(rows.find(({ metric }) => metric === 'throughput')?.value).toBeGreaterThan(0)
  expect(rows.map(({ metric }) => metric)).toEqual(expect.arrayContaining(['throughput-to-hashes', 'time-model', 'time-rest']))
})

it('the `processes` benchmark goes through all its phases', async ({ skip }) => {
  skip(!isFull, '`contention` starts the same network, so this needs --full')
  const processes = new URL('../bench/gateway/processes.bench.ts', import.meta.url)
  const stdout = await Child.node('the benchmark', processes, ['--transactions', '60', '--json']).output()
  const { rows } = JSON.parse(stdout) as { rows: { metric: string; value: number }[] }
  const measured = rows.filter(({ value }) => value > 0).map(({ metric }) => metric)
  expect(measured).toEqual(expect.arrayContaining(['throughput', 'throughput-cold', 'throughput-gateway', 'p50-lone']))
  if (process.platform === 'linux') expect(measured).toEqual(expect.arrayContaining(['cpu-main-thread', 'peak-memory-peer']))
}, 300_000)

it('the `breadth` benchmark times rows in two checkouts, and fails with each one above its limit', async ({ skip }) => {
  skip(process.platform !== 'linux', 'it reads /proc')
  const breadth = new URL('../bench/breadth/breadth.bench.ts', import.meta.url)
  const only = 'typed reads, worker|^peer: a range of keys'
  const against = ['--against', fileURLToPath(new URL('..', import.meta.url)), '--limit', '0.01']
  const child = Child.node('the benchmark', breadth, ['--only', only, '--rounds', '1', '--json', ...against])
  const { results } = JSON.parse(await child.waitForLine(undefined, 300_000)) as { results: Result[] }
  expect(results.map(({ name }) => name)).toEqual(['typed reads, worker', 'a range of keys, connect()'])
  for (const { small, large } of results) expect(Math.min(small.ratio, large.ratio, large.change!)).toBeGreaterThan(0)
  expect(await child.exited).toBe(1)
  expect(child.describeExit()).toContain('typed reads, worker has become slower')
}, 300_000)

it('the `contention` benchmark reports its workloads', async () => {
  const contention = new URL('../bench/gateway/contention.bench.ts', import.meta.url)
  const stdout = await Child.node('the benchmark', contention, ['--seconds', '1', '--only', 'skew-0.8', '--json']).output()
  expect(JSON.parse(stdout).rows).toMatchObject([{ metric: 'valid-skew-0.8' }, { metric: 'invalid-per-valid' }])
})

it('the `client` benchmark compares a session with ordinary calls, and with batched signatures', async ({ skip }) => {
  skip(!isFull, 'it starts two networks, so it needs --full')
  const client = new URL('../bench/gateway/client.bench.ts', import.meta.url)
  const stdout = await Child.node('the benchmark', client, ['--transactions', '40', '--keys', '2', '--json']).output()
  const { rows } = JSON.parse(stdout) as { rows: { metric: string; value: number; referenceValue: number | null }[] }
  for (const name of ['throughput', 'p50-lone', ...(process.platform === 'linux' ? ['cpu', 'cpu-client'] : [])]) {
    const [session, unary, batched] = ['session', 'unary', 'batched'].map((mode) =>
      rows.find(({ metric }) => metric === `${name}-${mode}`),
    )
    expect(session?.value).toBeGreaterThan(0)
    expect(unary?.value).toBeGreaterThan(0)
    expect(batched?.value).toBeGreaterThan(0)
    expect(session?.referenceValue).toBe(unary?.value)
    expect(batched?.referenceValue).toBe(session?.value)
  }
}, 300_000)

it('the `cost` benchmark compares two networks, and fails above its limit', async () => {
  const cost = new URL('../bench/gateway/cost.bench.ts', import.meta.url)
  const child = Child.node('the benchmark', cost, [
    '--rounds',
    '1',
    '--turns',
    '1',
    '--feature',
    'tracing',
    '--limit',
    '0.01',
    '--json',
  ])
  const { rows } = JSON.parse(await child.waitForLine(undefined, 300_000)) as { rows: { metric: string; ratio: number }[] }
  for (const metric of process.platform === 'linux' ? ['cpu-nodes', 'allocated-nodes'] : ['allocated-nodes'])
    expect(rows.find((row) => row.metric === metric)?.ratio).toBeGreaterThan(0.1)
  expect(await child.exited).toBe(1)
  expect(child.describeExit()).toContain('npm run bench -- cost --rounds 1')
})

it('the `cost` benchmark refuses a build whose peers have committed other transactions than the load', () => {
  const check = (after: Record<number, number>) => () => checkWork({}, [{ 0: 3 }, { 0: 3 }], [{ 0: 13 }, after], 10)
  expect(check({ 0: 13 })).not.toThrow()
  for (const after of [{ 0: 12 }, { 0: 14 }, { 0: 13, 9: 1 }]) expect(check(after)).toThrow('cannot be compared')
})

it('the `cost` benchmark refuses a build whose transactions are valid but store nothing', async () => {
  const layout = { processes: 'each', ordering: '@heddle/consensus-raft', chaincode: 'export default { invoke() {} }' } as const
  const load = { route: 'direct', warmUpTurns: 0, turns: 1, transactionsPerTurn: 10, inFlight: 10 } as const
  await expect(measureCost([layout], load)).rejects.toThrow(/cannot be compared.*the value of measured-0-/)
})
