import assert from 'node:assert/strict'
import { compareUtf8 } from '@heddle/api/ledger'
import type { Height } from '@heddle/api/state-db'
import type { HistoryStore } from '@heddle/core'
import { assertNeverAbsent, type ReadErrorHook } from '../faults/io-errors.ts'
import { RandomData } from '../random-data.ts'
import { NotApplicable, needs, type Rules, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'
import { progress } from '../wait.ts'

/** An empty history store under test. The suite closes it. */
export interface HistorySubject extends ReadErrorHook {
  readonly store: HistoryStore
  /** Opens the store again after it was closed. Only durable stores provide it. */
  reopen?(): Promise<HistoryStore>
  dispose?(): Promise<void>
}

/** The options of {@link historyConformance}. */
export interface HistorySuite extends SuiteOptions {
  readonly name: string
  create(): Promise<HistorySubject> | HistorySubject
}

/** Pairs that a store could confuse if it joined them or matched by prefix. */
const KEYS = ['a', 'ab'].flatMap((namespace) => ['b', 'bb', 'b\0', '\0b\0', 'B', '\u{10000}'].map((key) => ({ namespace, key })))
/** Numbers that sort differently as text or in little-endian order. */
const NUMBERS = [0, 1, 9, 10, 255, 256, 65_536]

/** Commits random blocks, and compares the store that `next` returns after each with a model. */
async function matchModel(store: HistoryStore, next: (store: HistoryStore) => Promise<HistoryStore>): Promise<void> {
  const random = new RandomData('history')
  const model = KEYS.map((each) => ({ ...each, heights: [] as Height[] }))
  try {
    assert.equal(await store.savePoint(), undefined)
    for (const blockNumber of NUMBERS) {
      const writes = NUMBERS.flatMap((txNumber) =>
        model.filter(() => blockNumber !== 9 && random.below(4) === 0).map((each) => ({ ...each, txNumber })),
      )
      for (const { heights, txNumber } of writes) heights.unshift({ blockNumber, txNumber })
      await store.commit(
        blockNumber,
        writes.map(({ heights: _, ...write }) => write),
      )
      store = await next(store)
      assert.equal(await store.savePoint(), blockNumber)
      assert.equal((await store.hasAll?.(blockNumber, writes)) ?? true, true)
      const unwritten = { namespace: 'cc', key: 'unwritten', txNumber: 0 }
      assert.equal((await store.hasAll?.(blockNumber, [...writes, unwritten])) ?? false, false)
      for (const { namespace, key, heights } of model) {
        const read = async (count: number, before?: Height) =>
          (await store.writes(namespace, key, count, before)).map((each) => ({ ...each }))
        assert.deepEqual(await read(100), heights)
        for (const [i, height] of heights.entries()) {
          assert.deepEqual(await read(2, height), heights.slice(i + 1, i + 3))
          assert.deepEqual(await read(1, { ...height, txNumber: height.txNumber + 1 }), [height])
          const count = 1 + (i % 3)
          const later = (await store.writesAfter?.(namespace, key, count, height))?.map((each) => ({ ...each }))
          if (store.writesAfter !== undefined) assert.deepEqual(later, heights.slice(Math.max(0, i - count), i).reverse())
        }
        progress()
      }
      if (store.keys !== undefined) await matchKeys(store, model)
    }
  } finally {
    await store.close()
  }
}

/** Reads ranges of keys in pages, and compares them with the model. */
async function matchKeys(store: HistoryStore, model: readonly { namespace: string; key: string; heights: Height[] }[]) {
  const ranges = [
    ['a', '', '', 100],
    ['ab', 'b', 'bb', 1],
    ['a', 'b\0', '', 3],
  ] as const
  for (const [namespace, start, end, count] of ranges) {
    const expected = model
      .filter((each) => each.namespace === namespace && each.heights.length > 0)
      .filter(({ key }) => compareUtf8(key, start) >= 0 && (end === '' || compareUtf8(key, end) < 0))
      .map(({ key, heights }) => ({ key, lastBlock: heights[0]!.blockNumber }))
      .sort((a, b) => compareUtf8(a.key, b.key))
    const found: typeof expected = []
    while (found.length <= expected.length) {
      const page = await store.keys!(namespace, found.length === 0 ? start : `${found.at(-1)!.key}\0`, end, count)
      assert.ok(page.length <= count)
      if (page.length === 0) break
      found.push(...page.map((each) => ({ ...each })))
    }
    assert.deepEqual(found, expected)
  }
}

const rules: Rules<HistorySubject> = {
  'the save point and each page of writes match a model': ({ store }) => matchModel(store, async () => store),

  'the history matches the model after each restart': needs('durable', (subject) =>
    matchModel(subject.store, (store) => store.close().then(() => subject.reopen!())),
  ),

  'prune and verify keep the writes of later blocks': async ({ store }) => {
    if (store.prune === undefined && store.verify === undefined) throw new NotApplicable('the store has neither prune nor verify')
    const heights = [4, 3, 2, 1].map((blockNumber) => ({ blockNumber, txNumber: 0 }))
    for (const { blockNumber } of heights.toReversed())
      await store.commit(blockNumber, [{ namespace: 'cc', key: 'k', txNumber: 0 }])
    await store.prune?.(2, AbortSignal.abort())
    await store.prune?.(3, new AbortController().signal)
    for await (const _ of store.verify?.() ?? []) progress()
    const found = (await store.writes('cc', 'k', 2)).map((each) => ({ ...each }))
    await store.close()
    assert.deepEqual(found, heights.slice(0, 2))
  },

  'a read that fails, or follows close, never reports a write as absent': needs('durable', async (subject) => {
    await subject.store.commit(1, [{ namespace: 'cc', key: 'k', txNumber: 0 }])
    await subject.store.close()
    const store = await subject.reopen!()
    await assertNeverAbsent(subject, store, {
      savePoint: async () => assert.equal(await store.savePoint(), 1),
      writes: async () => assert.equal((await store.writes('cc', 'k', 9)).length, 1),
      keys: async () => assert.equal((await store.keys?.('cc', '', '', 9))?.length ?? 1, 1),
      async writesAfter() {
        assert.equal((await store.writesAfter?.('cc', 'k', 9, { blockNumber: 0, txNumber: 0 }))?.length ?? 1, 1)
      },
    })
  }),
}

/** Registers the conformance tests of the HistoryStore port. */
export function historyConformance(api: TestApi, suite: HistorySuite): void {
  registerSuite(
    api,
    {
      name: `HistoryStore: ${suite.name}`,
      rules,
      create: () => suite.create(),
      dispose: (subject) => subject.dispose?.(),
      features: ({ reopen }) => ({ durable: reopen }),
    },
    suite,
  )
}
