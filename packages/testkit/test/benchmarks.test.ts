import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const run = promisify(execFile)
const seed = fileURLToPath(new URL('../bench/seed.bench.ts', import.meta.url))

// `.ci/run` measures nothing, so this one, with an identity plugin of its own, could stop working unseen.
it('the benchmark `seed` commits transactions and reports them', async () => {
  const env = { ...process.env, HEDDLE_BENCH_KEYS: '1000', HEDDLE_BENCH_TRANSACTIONS: '300' }
  const { stdout } = await run(process.execPath, [seed, '--json'], { env })
  const { bench, rows } = JSON.parse(stdout) as { bench: string; rows: { metric: string; value: number }[] }
  expect(bench).toBe('seed')
  expect(rows.find(({ metric }) => metric === 'throughput')?.value).toBeGreaterThan(0)
  expect(rows.map(({ metric }) => metric)).toEqual(expect.arrayContaining(['throughput-to-hashes', 'time-model', 'time-rest']))
})
