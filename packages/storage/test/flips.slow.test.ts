import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

const TRIALS = process.env.HEDDLE_TEST_FULL === '1' ? 1000 : 48
const SEED = process.env.HEDDLE_SEED ?? '1'
const FIXTURE = join(import.meta.dirname, 'flips.fixture.ts')

it(`gives no wrong answer after each of ${TRIALS} flipped bits in the tables of open stores`, {
  timeout: 1000 * TRIALS + 60_000,
}, () => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-flips-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const outcomes: string[] = []
  while (outcomes.length < TRIALS) {
    const args = ['--experimental-transform-types', FIXTURE, folder, SEED, `${outcomes.length}`, `${TRIALS}`]
    const { stdout, stderr, status, signal } = spawnSync(process.execPath, args, { encoding: 'utf8', cwd: folder })
    const lines = stdout.split('\n').slice(0, -1)
    expect(status === 0 || (signal !== null && lines.length > 0), stderr).toBe(true)
    outcomes.push(...lines.filter((line) => line !== 'flipped'))
    if (lines.at(-1) === 'flipped') outcomes.push('aborted')
  }
  const groups = Object.groupBy(outcomes, (line) => line.split(':')[0]!)
  process.stdout.write(
    `seed ${SEED}: ${Object.entries(groups)
      .map(([name, lines]) => `${lines!.length} ${name}`)
      .join(', ')}\n`,
  )
  expect(outcomes.filter((line) => line.includes(':'))).toEqual([])
  expect(groups.noticed).toBeDefined()
})
