// Reads of a range of the state that always close their iterator.

import type { KeyedValue, StateReader } from '@heddle/api/state-db'

type Range = ReturnType<StateReader['range']>

/** Returns up to `size` entries from the start of a range. Only an empty page means that the range is empty. */
export async function firstPage(range: Range, size: number): Promise<readonly KeyedValue[]> {
  try {
    return await range.next(size)
  } finally {
    await range.close()
  }
}

/** Yields all entries of a range. The range is closed only if the iteration has started. */
export async function* entriesIn(range: Range, pageSize: number): AsyncGenerator<KeyedValue, void, undefined> {
  try {
    for (let page = await range.next(pageSize); page.length > 0; page = await range.next(pageSize)) yield* page
  } finally {
    await range.close()
  }
}
