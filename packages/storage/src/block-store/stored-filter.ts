import type { LevelStore } from '../level/level-store.ts'
import { type FilterLayer, layerLength, TransactionFilter } from './transaction-filter.ts'

/** Layers are stored in records of this size, so that batches stay small. */
const RECORD_BYTES = 1 << 20

/*
 * The filter's keys in the index database:
 *
 *   fc            number of blocks that the stored filter covers, then the number of IDs in each layer
 *   f LAYER.PART  bits
 */

/** Returns the stored filter, or undefined if it does not cover exactly `height` blocks. */
export function loadFilter(level: LevelStore, height: number): TransactionFilter | undefined {
  const [covered, ...ids] = (level.getText('fc') ?? '').split(' ').map(Number)
  if (covered !== height || height === 0) return height === 0 ? new TransactionFilter() : undefined
  const layers: FilterLayer[] = []
  for (const [position, count] of ids.entries()) {
    const bits = new Uint8Array(layerLength(position))
    for (let at = 0; at < bits.length; at += RECORD_BYTES) {
      const part = level.get(`f${position}.${at / RECORD_BYTES}`)
      if (part?.length !== Math.min(RECORD_BYTES, bits.length - at)) return undefined
      bits.set(part, at)
    }
    layers.push({ bits, ids: count, changed: false })
  }
  return new TransactionFilter(layers)
}

/** Stores the changed layers and then the covered height. A crash in between leaves a filter that `loadFilter` rejects. */
export async function storeFilter(level: LevelStore, filter: TransactionFilter, height: number): Promise<void> {
  for (const [position, { bits, changed }] of filter.layers.entries()) {
    for (let at = 0; changed && at < bits.length; at += RECORD_BYTES) {
      const part = Buffer.from(bits.buffer, at, Math.min(RECORD_BYTES, bits.length - at))
      await level.write(level.batch().put(`f${position}.${at / RECORD_BYTES}`, part))
    }
  }
  await level.write(level.batch().put('fc', [height, ...filter.layers.map(({ ids }) => ids)].join(' ')))
}

/** Yields the IDs below a block that the index holds at the first read, in byte order. */
export async function* storedIds(level: LevelStore, height = Number.POSITIVE_INFINITY): AsyncIterable<string[]> {
  // The ID of a pruned block has no location.
  for await (const page of level.scan({ gte: 't', lt: 'u', fillCache: false }).pages())
    yield page.flatMap(([key, location]) => (Number.parseInt(location.toString(), 10) >= height ? [] : key.slice(1)))
}
