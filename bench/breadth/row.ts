import assert from 'node:assert/strict'
import type { Random } from '@heddle/api/utilities'

/** What is timed. It throws unless its answer is right, so that doing less cannot look faster. */
export interface Work {
  (): unknown
  /** Returns milliseconds. Default: the CPU time of this process and its descendants. */
  readonly clock?: () => number
}

/** What a row needs to prepare one size. */
export interface Input {
  readonly size: number
  readonly random: Random
  /** The built checkout that is measured. */
  readonly checkout: string
  /** A copy of the folder `project`, which imports that checkout's packages. */
  readonly project: string
  /** Disposed after this size. */
  readonly stack: AsyncDisposableStack
  /** Creates something once for all rows of a file. */
  shared<T>(name: string, create: (stack: AsyncDisposableStack) => Promise<T>): Promise<T>
}

/** A feature, through one interface. */
export interface Row {
  readonly name: string
  readonly baseline: string
  /** The second is ten times the first. */
  readonly sizes: readonly [number, number]
  /** Whether the answer has the same size for both inputs, so that the time should not grow. */
  readonly isFlat?: boolean
  prepare(input: Input): Promise<readonly [feature: Work, baseline: Work]>
}

export function timedBy(clock: () => number, work: () => unknown): Work {
  return Object.assign(() => work(), { clock })
}

/** Checks the answer of a chaincode. */
export async function answers(expected: string | number, call: Promise<unknown>): Promise<void> {
  assert.ok(String(await call) === String(expected), `the answer is not ${String(expected).slice(0, 100)}`)
}

/** Runs a task for 0 to `count - 1`, with up to `width` at a time. */
export async function inFlight(count: number, width: number, task: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const run = async (): Promise<void> => {
    while (next < count) await task(next++)
  }
  await Promise.all(Array.from({ length: width }, run))
}

/** Returns text that does not compress. */
export function textOf(random: Random, length: number): string {
  return Buffer.from(random.bytes(length)).toString('base64url').slice(0, length)
}
