// Makes the reads and writes of a store's files fail. A store may pass such an error on, but must not hide it.

import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import fs from 'node:fs'
import { type Disk, DiskError, type DiskFile } from '@heddle/api/utilities'
import { intercepted } from '../intercepted.ts'
import { interceptBuiltins } from './builtins.ts'

/** For each way to read stored data, a function that reads it and asserts the result. */
export type Reads = Readonly<Record<string, () => Promise<void>>>

/** Accepts any error of a store, but no wrong result. */
export function unlessWrong(error: unknown): void {
  if (error instanceof assert.AssertionError) throw error
}

/** Asserts that each read is correct or fails. Each runs by itself, so that one that reports an error cannot hide one that does not. */
export async function assertCorrectOrFailing(reads: Reads): Promise<void> {
  for (const [name, read] of Object.entries(reads))
    await read().catch((cause: unknown) => {
      if (cause instanceof assert.AssertionError)
        assert.fail(`${name} must fail or return what is stored, and never report it as absent: ${cause.message}`)
    })
}

/** The functions that can fail, by their owner. */
const CALLS = {
  read: {
    disk: /^(open|exists|list|read)$/,
    fs: /^(open|read|readFile|readdir)(Sync)?$/,
    sqlite: /^(get|all|iterate)$/,
  },
  write: { disk: /^(append|rename)$/, fs: /^(write|writev|writeFile|appendFile|rename)(Sync)?$/, sqlite: /^run$/ },
}

/** Returns a view of a disk on which a read, or a write, fails whenever `fails` says so. */
export function withErrors(disk: Disk, kind: keyof typeof CALLS, fails: () => boolean): Disk {
  const around = (name: string, call: () => unknown): unknown => {
    if (CALLS[kind].disk.test(name) && fails()) {
      const error = new DiskError('DISK_FAILED', `the conformance suite fails this ${kind}`)
      if (name === 'append') throw error
      return Promise.reject(error)
    }
    return name === 'open' ? (call() as Promise<DiskFile>).then((file) => intercepted(file, around)) : call()
  }
  return intercepted(disk, around)
}

/**
 * Runs a task whose reads, or writes, through `node:fs` and `node:sqlite` fail whenever `fails` says so. Node loads modules through the
 * same functions, so the task must have run once before.
 */
export async function duringErrors<T>(kind: keyof typeof CALLS, fails: () => boolean, task: () => Promise<T>): Promise<T> {
  const calls = CALLS[kind]
  const isTask = new AsyncLocalStorage<true>()
  const failure = (): Error => Object.assign(new Error(`EIO: the conformance suite fails this ${kind}`), { code: 'EIO' })
  // Node does not export the class of a file handle.
  const handle = await fs.promises.open(process.execPath)
  await handle.close()
  const restoreSync = interceptBuiltins(
    [
      [fs, new RegExp(`(?=.*Sync$)${calls.fs.source}`)],
      [process.getBuiltinModule('node:sqlite')?.StatementSync.prototype, calls.sqlite],
    ],
    (call) => {
      if (isTask.getStore() && fails()) throw failure()
      return call()
    },
  )
  const restoreAsync = interceptBuiltins(
    [
      [fs.promises, calls.fs],
      [Object.getPrototypeOf(handle), calls.fs],
    ],
    (call) => (isTask.getStore() && fails() ? Promise.reject(failure()) : call()),
  )
  try {
    return await isTask.run(true, task)
  } finally {
    restoreSync()
    restoreAsync()
    isTask.disable()
  }
}

/** The hook of a store that is tested without its provider. */
export interface ReadErrorHook {
  /** Makes the reads of the backend fail until the returned function is called. Those through `node:fs` and `node:sqlite` fail without it. */
  failReads?(): () => void
}

/** Asserts that the reads of a store that has no cache yet are correct or fail: while its backend fails, afterward, and once it is closed. */
export async function assertNeverAbsent(hook: ReadErrorHook, store: { close(): unknown }, reads: Reads): Promise<void> {
  const end = hook.failReads?.()
  await duringErrors(
    'read',
    () => true,
    () => assertCorrectOrFailing(reads),
  ).finally(end)
  await assertCorrectOrFailing(reads)
  await store.close()
  await assertCorrectOrFailing(reads)
}
