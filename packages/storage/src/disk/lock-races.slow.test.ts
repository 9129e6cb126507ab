// @module-tag extended

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp, open, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, beforeEach, describe, it } from 'vitest'
import { type ProcessContext, takeLock } from './folder-lock.ts'
import { takeKernelLock } from './kernel-lock.ts'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-lock-'))
})
afterEach(() => rm(folder, { recursive: true }))

const urlOf = (module: string): string => JSON.stringify(new URL(module, import.meta.url).href)

/** Runs a script in a child process in the folder and returns its output. */
async function run(script: string): Promise<string> {
  return (await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { cwd: folder })).stdout.trim()
}

describe('the folder lock', () => {
  const container = (id: number): ProcessContext => ({ host: 'node', boot: 'today', namespace: `pid:[${id}]` })
  const machine = container(4026531836)

  it.each([
    ['on one machine', [machine, machine, machine, machine]],
    ['in containers', [container(1), container(1), container(2), container(3)]],
    ['inside and outside containers', [machine, machine, container(1), container(2)]],
  ])('is held by one process at a time %s, whether holders release it or leave it stale', async (_, places) => {
    // Replacing its own lock with a stale one releases the folder, so a process must leave the critical section first.
    const takeTurns = (here: ProcessContext): string => `
      import { existsSync, mkdirSync, renameSync, rmdirSync, writeFileSync } from 'node:fs'
      import { setTimeout } from 'node:timers/promises'
      import { takeLock } from ${urlOf('./folder-lock.ts')}
      process.on('uncaughtExceptionMonitor', () => writeFileSync('failed', ''))
      for (let turns = 0; turns < 40 && !existsSync('failed'); ) {
        const lock = await takeLock('.', ${JSON.stringify(here)}).catch((error) => { if (error.code !== 'DISK_LOCKED') throw error })
        if (lock === undefined) continue
        mkdirSync('inside')
        await setTimeout(10)
        rmdirSync('inside')
        if (turns++ % 2 === 0) {
          writeFileSync('left', JSON.stringify({ pid: 2 ** 30, host: 'node', boot: 'today', started: '', token: crypto.randomUUID() }))
          renameSync('left', 'LOCK.heddle')
        }
        await lock.release()
      }`
    const ends = await Promise.allSettled(places.map((here) => run(takeTurns(here))))
    for (const end of ends) if (end.status === 'rejected') throw end.reason
  })

  it('stays with the next holder when the previous one releases it twice', async () => {
    const former = await takeLock(folder)
    await former.release()
    const next = await takeLock(folder)
    await former.release()
    await assert.rejects(takeLock(folder), { code: 'DISK_LOCKED' })
    await next.release()
  })
})

describe('the kernel lock', () => {
  const askElsewhere = (): Promise<string> =>
    run(
      `import { takeKernelLock } from ${urlOf('./kernel-lock.ts')}; console.log(await takeKernelLock('.') ? 'taken' : 'refused')`,
    )

  it('still excludes other processes after a second attempt within its own process fails', async () => {
    const release = await takeKernelLock(folder)
    assert.equal(await takeKernelLock(folder), undefined)
    assert.equal(await askElsewhere(), 'refused')
    await release!()
    assert.equal(await askElsewhere(), 'taken')
  })

  it.each([
    ['CURRENT', /^CURRENT$/],
    ['the manifest', /^MANIFEST-/],
    ['everything', /^CURRENT$|^MANIFEST-|\.log$/],
  ])('is acquired with %s corrupt, without replacing the file that another process may be about to lock', async (_, damaged) => {
    await askElsewhere()
    const files = (await readdir(folder, { recursive: true })).filter((path) => damaged.test(basename(path)))
    assert.notEqual(files.length, 0)
    for (const path of files) await writeFile(join(folder, path), 'torn by a failure of power')
    await using file = await open(join(folder, 'LOCK'))
    assert.equal(await askElsewhere(), 'taken')
    assert.equal((await file.stat()).nlink, 1)
  })
})
