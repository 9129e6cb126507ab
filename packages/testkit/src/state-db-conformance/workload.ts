import assert from 'node:assert/strict'
import type { StateDB, StateWrite } from '@heddle/api/state-db'
import type { Workload } from '../faults/store-rules.ts'
import { RandomData } from '../random-data.ts'
import { assertSame, stateReads, summary } from './model.ts'

const VALUE_BYTES = 48
/** More than the chunks into which a store is likely to divide a batch. */
const LARGE_BATCH = 1200

/** Returns batches that each create, overwrite or delete every one of the same keys, and add a key that no later batch touches. */
export function stateWorkload(isLarge = false): Workload<StateDB> {
  const size = isLarge ? LARGE_BATCH : 4
  const batch = (blockNumber: number): StateWrite[] => {
    const bytes = new RandomData(`batch ${blockNumber}`).bytes(size * VALUE_BYTES)
    return Array.from({ length: size }, (_, i) => ({
      namespace: i % 2 === 0 ? 'a' : 'b',
      key: i === 0 ? `block ${blockNumber}` : `k${i}`,
      value: i > 0 && (i + blockNumber) % 3 === 0 ? undefined : bytes.subarray(i * VALUE_BYTES, (i + 1) * VALUE_BYTES),
      metadata: undefined,
      version: { blockNumber, txNumber: i },
    }))
  }
  const line = ({ namespace, key, value, ...rest }: StateWrite): string =>
    `${namespace} ${key}: ${summary(value && { value, ...rest })}`
  const position = async (db: StateDB): Promise<number> => (await db.savePoint())?.blockNumber ?? 0
  return {
    mayLoseWrites: true,
    position,
    async write(db, at, onRead) {
      const writes = batch(at + 1)
      const savePoint = { blockNumber: at + 1, txNumber: size }
      if (onRead !== undefined) {
        for (const write of isLarge ? writes.slice(-1) : writes) watch(write, 'value', onRead)
        if (!isLarge) watch(savePoint, 'txNumber', onRead)
      }
      await db.commit(writes, savePoint)
      return at + 1
    },
    async verify(db) {
      const at = await position(db)
      const last = at === 0 ? [] : batch(at)
      const earlier = Array.from({ length: Math.max(at - 1, 0) }, (_, i) => batch(i + 1)[0]!)
      const expected = [...earlier, ...last].filter(({ value }) => value !== undefined).map(line)
      const found: string[] = []
      for await (const entry of db.entries()) if (found.push(line(entry)) > expected.length) break
      assertSame(found.sort(), expected.sort(), `entries() at the save point ${at}`)
      // Point reads may come from a cache.
      const some = last.slice(0, 4).filter(({ namespace }) => namespace === 'b')
      const values = await db.getMany(
        'b',
        some.map(({ key }) => key),
      )
      assertSame(
        values.map(summary),
        some.map(({ value, ...rest }) => summary(value && { value, ...rest })),
        `getMany at the save point ${at}`,
      )
      return at
    },
    reads(db, at) {
      const write = batch(at)[0]!
      return { ...stateReads(db, write), savePoint: async () => assert.equal(await position(db), at) }
    },
    sample: (at) => batch(at)[0]!.value!,
  }
}

function watch<T extends object>(target: T, name: keyof T, onRead: () => void): void {
  const value = target[name]
  Object.defineProperty(target, name, {
    get() {
      onRead()
      return value
    },
  })
}
