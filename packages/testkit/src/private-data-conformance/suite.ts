import assert from 'node:assert/strict'
import type { BlockWriteSet, PrivateDataStore } from '@heddle/core'
import { assertNeverAbsent, type ReadErrorHook } from '../faults/io-errors.ts'
import { fingerprint, RandomData } from '../random-data.ts'
import { NotApplicable, needs, type Rules, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'

/** A private data store under test. */
export interface PrivateDataSubject extends ReadErrorHook {
  readonly store: PrivateDataStore
  /** Opens the same data again, after a crash if the backend can simulate one. Omit it if the store is not durable. */
  reopen?(): Promise<PrivateDataStore>
  /** Returns whether these bytes are anywhere in the backend, including what the store no longer returns. */
  contains(bytes: Uint8Array): Promise<boolean>
  dispose(): Promise<void>
}

/** The options of {@link privateDataConformance}. */
export interface PrivateDataSuite extends SuiteOptions {
  readonly name: string
  /** Creates an empty store. */
  create(): Promise<PrivateDataSubject>
}

/** Includes neighbors across powers of two, where stores begin a new file. */
const BLOCKS = [0, 1, 2, 127, 128, 129, 255, 256, 1000, 5000, 70_000, 2 ** 40]

function writeSets(data: RandomData, count: number, bytes = 40): BlockWriteSet[] {
  return Array.from({ length: count }, (_, i) => ({
    txNumber: 3 * i,
    namespace: `cc${i % 2}`,
    collection: `c${i}`,
    rwset: data.bytes(bytes),
  }))
}

async function assertHas(store: PrivateDataStore, blockNumber: number, expected: readonly BlockWriteSet[]): Promise<void> {
  const summary = (sets: readonly BlockWriteSet[]) =>
    sets.map((set) => `${set.txNumber} ${set.namespace} ${set.collection} ${fingerprint(set.rwset)}`)
  assert.deepEqual(summary(await store.get(blockNumber)), summary(expected), `block ${blockNumber} has other write sets`)
}

/**
 * Applies random calls to a store and a model.
 *
 * @param between returns the store for the next call
 */
async function randomCalls(
  first: PrivateDataStore,
  between: (store: PrivateDataStore) => Promise<PrivateDataStore>,
): Promise<void> {
  const data = new RandomData('calls')
  const model = new Map<number, BlockWriteSet[]>()
  let store = first
  for (let i = 0; i < 40; i++) {
    const [kind, block, count] = data.bytes(3) as unknown as [number, number, number]
    const [blockNumber, sets] = [BLOCKS[block % BLOCKS.length]!, writeSets(data, count % 4)]
    await (kind % 3 === 0 ? store.erase(new Map([[blockNumber, sets]])) : store.put(blockNumber, sets))
    model.set(blockNumber, sets)
    store = await between(store)
    await assertHas(store, blockNumber, sets)
  }
  for (const blockNumber of BLOCKS) await assertHas(store, blockNumber, model.get(blockNumber) ?? [])
  const isEmptied = (blockNumber: number) => model.get(blockNumber)?.length === 0
  assert.deepEqual(
    (await store.blockNumbers()).filter((each) => !isEmptied(each)),
    BLOCKS.filter((each) => model.has(each) && !isEmptied(each)),
    'blockNumbers does not list the blocks with write sets in ascending order',
  )
}

const rules: Rules<PrivateDataSubject> = {
  'returns write sets in order and byte for byte, whether empty or large': async ({ store }) => {
    const data = new RandomData('sizes')
    const sets = [...writeSets(data, 1, 0), ...writeSets(data, 3, 2 << 20).reverse()]
    await store.put(7, sets)
    await assertHas(store, 7, sets)
    for (const other of [0, 6, 8, 7000]) await assertHas(store, other, [])
  },

  'replaces the write sets of blocks in any order': ({ store }) => randomCalls(store, async (same) => same),

  'loses nothing that a call has acknowledged': needs('durable', ({ store, reopen }) => randomCalls(store, () => reopen!())),

  'a read that fails never reports write sets as absent': needs('durable', async (subject) => {
    const sets = writeSets(new RandomData('reads'), 2)
    await subject.store.put(7, sets)
    const store = await subject.reopen!()
    await assertNeverAbsent(
      subject,
      { close: () => subject.reopen!() },
      {
        get: () => assertHas(store, 7, sets),
        blockNumbers: async () => assert.deepEqual([...(await store.blockNumbers())], [7]),
      },
    )
  }),

  'applies overlapping calls in call order': async ({ store }) => {
    const data = new RandomData('overlap')
    const [a, b, c] = [writeSets(data, 2), writeSets(data, 1), writeSets(data, 3)]
    await Promise.all([store.put(1, a), store.erase(new Map([[1, b]])), assertHas(store, 1, b), store.put(2, c), store.put(1, c)])
    await assertHas(store, 1, c)
    await assertHas(store, 2, c)
  },

  'erase removes the bytes of all earlier write sets of its blocks, and no others': async ({ store, contains }) => {
    const data = new RandomData('erase')
    const [older, old, neighbor, far] = [writeSets(data, 1), writeSets(data, 2), writeSets(data, 1), writeSets(data, 1)]
    for (const [blockNumber, sets] of [
      [5, older],
      [5, old],
      [6, neighbor],
      [9000, far],
    ] as const)
      await store.put(blockNumber, sets)
    assert.ok(await contains(old[0]!.rwset), 'the search does not find stored bytes')
    await store.erase(
      new Map([
        [5, old.slice(1)],
        [9000, []],
      ]),
    )
    for (const [gone] of [older, old, far]) assert.ok(!(await contains(gone!.rwset)), 'erased bytes are still stored')
    await assertHas(store, 5, old.slice(1))
    await assertHas(store, 6, neighbor)
    await assertHas(store, 9000, [])
  },

  'salvage keeps what is intact, and has a range with its block audited': async ({ store }) => {
    if (store.salvage === undefined) throw new NotApplicable('the store has no salvage')
    const data = new RandomData('salvage')
    for (const block of [5, 1000]) {
      const sets = writeSets(data, 2)
      await store.put(block, sets)
      await store.salvage(block, async () => [])
      let [first, last] = store.auditSalvaged ? [-1, -1] : [block, block]
      await store.auditSalvaged?.(async (...range) => {
        ;[first, last] = range
        return true
      })
      assert.ok(first <= block && block <= last, `blocks ${first} to ${last} do not include ${block}`)
      await assertHas(store, block, sets)
    }
  },
}

/** Registers the conformance tests of the PrivateDataStore port. */
export function privateDataConformance(api: TestApi, suite: PrivateDataSuite): void {
  registerSuite<PrivateDataSubject>(
    api,
    {
      name: `PrivateDataStore: ${suite.name}`,
      rules,
      create: () => suite.create(),
      dispose: (subject) => subject.dispose(),
      features: ({ reopen }) => ({ durable: reopen }),
    },
    suite,
  )
}
