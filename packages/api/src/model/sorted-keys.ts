import { compareUtf8 } from './utf8.ts'

/** A chunk is split when it reaches this size, which keeps chunks few and insertions cheap. */
const MAX_CHUNK_KEYS = 512

/**
 * A set of strings in UTF-8 byte order, stored as a list of sorted chunks.
 *
 * Adding or removing a key costs a binary search and a move within one chunk. A split moves the list of chunks only
 * once per 256 insertions, so the cost barely depends on the number of keys.
 */
export class SortedKeys {
  private readonly chunks: string[][] = []

  add(key: string): void {
    const chunks = this.chunks
    if (chunks.length === 0) {
      chunks.push([key])
      return
    }
    const at = this.chunkOf(key)
    const chunk = chunks[at]!
    const i = lowerBound(chunk, key)
    if (chunk[i] === key) return
    if (i === chunk.length) chunk.push(key)
    else chunk.splice(i, 0, key)
    if (chunk.length < MAX_CHUNK_KEYS) return
    // Ascending insertions leave full chunks.
    const cut = at === chunks.length - 1 && i === chunk.length - 1 ? MAX_CHUNK_KEYS - 1 : MAX_CHUNK_KEYS >> 1
    chunks.splice(at + 1, 0, chunk.splice(cut))
  }

  remove(key: string): void {
    const chunks = this.chunks
    if (chunks.length === 0) return
    const at = this.chunkOf(key)
    const chunk = chunks[at]!
    const i = lowerBound(chunk, key)
    if (chunk[i] !== key) return
    if (chunk.length > 1) chunk.splice(i, 1)
    else chunks.splice(at, 1)
  }

  /**
   * Yields the keys from `start` in order, excluding `start` if `after` is set. Adding or removing a key invalidates
   * the iterator.
   */
  *from(start: string, after: boolean): Generator<string, void> {
    const chunks = this.chunks
    if (chunks.length === 0) return
    let at = this.chunkOf(start)
    let i = lowerBound(chunks[at]!, start)
    if (after && chunks[at]![i] === start) i++
    for (; at < chunks.length; at++, i = 0) {
      const chunk = chunks[at]!
      for (; i < chunk.length; i++) yield chunk[i]!
    }
  }

  /** Returns the index of the last chunk whose first key is at or below `key`, or 0 if there is none. */
  private chunkOf(key: string): number {
    const chunks = this.chunks
    let low = 0
    let high = chunks.length - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (compareUtf8(chunks[middle]![0]!, key) <= 0) low = middle
      else high = middle - 1
    }
    return low
  }
}

/** Returns the index of the first key at or above `key`. */
function lowerBound(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (compareUtf8(keys[middle]!, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
