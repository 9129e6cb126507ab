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

/**
 * The functions that can fail, by their owner. All styles of `node:fs` end in its binding, except `opendir`. The functions for whole files
 * also fail by themselves, because Node keeps giving them shortcuts, such as the `job` of Node 26.
 */
const CALLS = {
  read: {
    disk: /^(open|exists|list|read)$/,
    binding: /^(open(FileHandle)?|read(Buffers|FileUtf8|dir|dirRecursive)?|[fl]?stat|access)$/,
    job: 'ReadFileJob',
    fs: /^(opendir|readFile)(Sync)?$/,
    sqlite: /^(get|all|iterate)$/,
  },
  write: {
    disk: /^(append|rename)$/,
    binding: /^(write(Buffers?|String|FileUtf8)|rename|copyFile|ftruncate)$/,
    job: 'WriteFileJob',
    fs: /^(writeFile|appendFile)(Sync)?$/,
    sqlite: /^run$/,
  },
} as const

/** The native functions behind `node:fs`. One that is given a request or the symbol is asynchronous. */
interface FsBinding {
  readonly FSReqCallback: new () => { oncomplete(error: Error): void }
  readonly kUsePromises: symbol
  readonly ReadFileJob?: { readonly prototype: object }
  readonly WriteFileJob?: { readonly prototype: object }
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
  // Node deprecates this access, but replacing the public functions would miss a store that has kept one, as `promisify(fs.read)` does.
  const binding = (process as unknown as { binding(name: 'fs'): FsBinding }).binding('fs')
  const failing = (
    report: (error: Error, args: readonly unknown[]) => unknown,
    ...targets: Parameters<typeof interceptBuiltins>[0]
  ) =>
    interceptBuiltins(targets, (call, args) =>
      isTask.getStore() && fails()
        ? report(Object.assign(new Error(`EIO: the conformance suite fails this ${kind}`), { code: 'EIO' }), args)
        : call(),
    )
  const byArguments = (error: Error, args: readonly unknown[]): unknown => {
    for (const arg of args) {
      if (arg === binding.kUsePromises) return Promise.reject(error)
      if (arg instanceof binding.FSReqCallback) return process.nextTick(() => arg.oncomplete(error))
      if (typeof arg === 'function') return process.nextTick(arg, error)
    }
    throw error
  }
  const sqlite = process.getBuiltinModule('node:sqlite')?.StatementSync.prototype
  const restores = [
    failing(byArguments, [binding, calls.binding], [fs, calls.fs], [sqlite, calls.sqlite]),
    failing((error) => Promise.reject(error), [fs.promises, calls.fs]),
    failing((error) => error, [binding[calls.job]?.prototype, /^run$/]),
  ]
  try {
    return await isTask.run(true, task)
  } finally {
    for (const restore of restores) restore()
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
