import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { root } from './source-tree.ts'

/** Runs the script with an `npm` that prints its arguments, and fails for the plugin `raft`. */
function nightly(...args: string[]) {
  const bin = mkdtempSync(join(tmpdir(), 'heddle-nightly-'))
  onTestFinished(() => rmSync(bin, { recursive: true }))
  writeFileSync(join(bin, 'npm'), '#!/bin/sh\necho "ran $*"\n[ "$5" != raft ]\n', { mode: 0o755 })
  return spawnSync(process.execPath, [join(root, 'scripts/nightly.ts'), ...args], { env: { PATH: bin }, encoding: 'utf8' })
}

it('gives each run seeds of its own', () => {
  for (const run of ['1', '2']) {
    const { status, stdout } = nightly('solo', '--run', run)
    expect(stdout).toContain(`ran run sim -- --plugin solo --seeds ${run}0000..${run}1000`)
    expect(status).toBe(0)
  }
})

it('goes on after a failed check, and ends with the command that repeats it', () => {
  const { status, stdout } = nightly('raft', 'operator', '--run', '7')
  expect(stdout).toMatch(/ran run sim -- --scenario operator.*npm run nightly -- raft --run 7\n.*1 passed, 1 failed\n$/s)
  expect(status).toBe(1)
})

it('refuses an unknown check instead of passing', () => {
  expect(nightly('rafts')).toMatchObject({ status: 2, stderr: expect.stringContaining('there is no check rafts') })
})
