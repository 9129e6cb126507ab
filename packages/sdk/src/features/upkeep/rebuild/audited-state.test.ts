import type { StateWrite } from '@heddle/api/state-db'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { expect, it } from 'vitest'
import { auditedState } from './audited-state.ts'

const write = (key: string, value: string | undefined, blockNumber: number): StateWrite => ({
  namespace: 'cc',
  key,
  value: value === undefined ? value : Buffer.from(value),
  metadata: undefined,
  version: { blockNumber, txNumber: 0 },
})
const BLOCKS = [
  [write('a', '1', 0), write('b', '1', 0), write('b', '2', 0), write('c', '1', 0)],
  [write('a', '2', 1), write('c', undefined, 1), write('never', undefined, 1)],
]

/** Commits the blocks to a store that changes the writes of the second, and returns the result of the audit. */
async function auditAfter(fault: (write: StateWrite) => StateWrite | StateWrite[]): Promise<number | undefined> {
  const store = new MemoryStateDB()
  await store.open()
  const commit = store.commit.bind(store)
  store.commit = (writes, height) => commit(height.blockNumber === 0 ? writes : writes.flatMap(fault), height)
  const { state, audit } = auditedState(store)
  for (const [blockNumber, writes] of BLOCKS.entries()) await state.commit(writes, { blockNumber, txNumber: 0 })
  return audit(() => {})
}

it('counts the entries of a store that holds what was written', async () => {
  expect(await auditAfter((each) => each)).toBe(2)
})

it.each<[string, Parameters<typeof auditAfter>[0]]>([
  ['loses a write', (each) => (each.key === 'a' ? [] : each)],
  ['loses a deletion', (each) => (each.key === 'c' ? [] : each)],
  ['changes a value', (each) => ({ ...each, value: each.value && Buffer.from('9') })],
  ['changes a version', (each) => ({ ...each, version: { blockNumber: 1, txNumber: 1 } })],
  ['adds an entry', (each) => [each, write('extra', '1', 1)]],
])('notices a store that %s', async (_, fault) => {
  expect(await auditAfter(fault)).toBeUndefined()
})
