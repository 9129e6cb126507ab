// The rules on failed writes, which are the same for state databases and block stores.

import assert from 'node:assert/strict'
import { type BackendHooks, boundHooks, retrying } from '../backend.ts'
import { observed } from '../intercepted.ts'
import { needs, type Rule } from '../test-api.ts'
import { progress } from '../wait.ts'
import { graceOf } from './grace.ts'
import type { Reads } from './io-errors.ts'
import { cutAtEachPoint, holdAtEachPoint } from './points.ts'

/** A fixed series of writes, and the model of a store after each. The position of a store is the number of steps that it holds. */
export interface Workload<S> {
  /** Whether a crash may lose a write that was acknowledged. */
  readonly mayLoseWrites: boolean
  position(store: S): Promise<number>
  /** Makes the write that follows a position, and returns the new position. It calls `onRead` as the store reads its argument. */
  write(store: S, position: number, onRead?: () => void): Promise<number>
  /**
   * Asserts that a store holds exactly the steps up to its position, and returns that.
   *
   * @param isInDoubt whether the store has lost the response to a write, and has not been reopened since
   */
  verify(store: S, isInDoubt?: boolean): Promise<number>
  /** Returns each way to read what a store at this position holds. */
  reads(store: S, position: number): Reads
  /** Returns incompressible bytes that a store at this position holds, and that `verify` reads. */
  sample(position: number): Uint8Array
}

/** A store under test. */
export interface StoreSubject<S> extends BackendHooks {
  readonly store: S
  reopen?(): Promise<S>
  dispose(): Promise<void>
}

/** Returns a subject on which each call to the store restarts the rule's deadline. */
export function storeSubject<S extends object>(given: Omit<StoreSubject<S>, 'store'>, store: S): StoreSubject<S> {
  return {
    ...boundHooks(given),
    store: observed(store, progress),
    ...(given.reopen && { reopen: async () => observed(await given.reopen!(), progress) }),
    dispose: () => given.dispose(),
  }
}

/** Asserts that a store has recovered from a crash, and accepts the next write. Returns its position after that. */
export async function assertRecovered<S>(workload: Workload<S>, store: S, acknowledged: number): Promise<number> {
  const position = await workload.verify(store)
  assert.ok(
    workload.mayLoseWrites || position >= acknowledged,
    `${acknowledged} writes were acknowledged, but only ${position} survived`,
  )
  const next = await workload.write(store, position)
  assert.equal(await workload.verify(store), next, 'the next write was not applied')
  return next
}

/** Follows a store through failed writes in the way that a node does. */
async function nodeOn<S>(workload: Workload<S>, store: S, proxy: BackendHooks['proxy']) {
  let position = await workload.write(store, 0)
  const write = async (): Promise<void> => {
    position = await workload.write(store, position)
  }
  const readPosition = async (): Promise<void> => {
    const found = await retrying(() => workload.position(store))
    assert.ok(found >= position, 'a write was acknowledged, but not applied')
    position = found
  }
  return {
    grace: await graceOf(proxy, write),
    write,
    readPosition,
    /** Repeats the write that failed, or makes the next one if that has been applied. */
    resume: () =>
      retrying(() =>
        write().catch(async (error) => {
          await readPosition()
          throw error
        }),
      ),
    verify: async () =>
      assert.equal(await retrying(() => workload.verify(store)), position, 'a write was acknowledged, but not applied'),
  }
}

/** Returns the rule that cuts the connection at each point of a write. */
export function cutWrite<S>(workload: Workload<S>): Rule<StoreSubject<S>> {
  return needs('proxy', async ({ store, proxy }) => {
    const node = await nodeOn(workload, store, proxy)
    await cutAtEachPoint(proxy!, node.grace, {
      call: node.write,
      async check() {
        await node.readPosition()
        await retrying(() => workload.verify(store, true))
        await node.resume()
        await node.verify()
      },
    })
  })
}

/** Returns the rule that delivers each request of a write after the store has given up on it, and has gone on to later calls. */
export function lateWrite<S>(workload: Workload<S>, overtakenBy: 'a read' | 'writes'): Rule<StoreSubject<S>> {
  return needs('proxy', async ({ store, proxy }) => {
    const node = await nodeOn(workload, store, proxy)
    const calls = overtakenBy === 'a read' ? [node.readPosition] : [node.readPosition, node.resume, node.resume]
    await holdAtEachPoint(proxy!, 'a late request', {
      call: node.write,
      async fault(held, outcome) {
        if (held.sender === 'server') return held.release()
        held.cutClient()
        const ahead = outcome.then(async () => {
          for (const call of calls) await call()
        })
        // A correct store may wait for the server to end the abandoned transaction.
        await node.grace(ahead, calls.length)
        held.release()
        await Promise.all([ahead, node.grace(held.closed)])
      },
      async check() {
        if (overtakenBy === 'a read') await node.resume()
        await node.verify()
      },
    })
  })
}
