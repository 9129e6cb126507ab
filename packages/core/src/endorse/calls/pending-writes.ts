import { sortUtf8 } from '@heddle/api/internal/model/utf8'
import { compareUtf8 } from '@heddle/api/ledger'
import type { ReadWriteSetBuilder } from '../read-write-set.ts'

export interface PendingValue {
  /** Empty for a deletion. */
  readonly value: Uint8Array
  readonly isPurge: boolean
}

/** The pending writes to a chaincode's public state, or to one of its collections. */
export class KeySpace {
  readonly values = new Map<string, PendingValue>()
  readonly metadata = new Map<string, ReadonlyMap<string, Uint8Array>>()
  /** The keys that are not deleted, in byte order, from the first range query on. */
  private sorted: string[] | undefined

  setValue(key: string, value: PendingValue): void {
    this.sorted?.splice(indexOf(this.sorted, key), this.hasValue(key) ? 1 : 0, ...(value.value.length > 0 ? [key] : []))
    this.values.set(key, value)
  }

  /** Returns the first key with a value that does not sort before `start`. */
  firstKeyFrom(start: string): string | undefined {
    this.sorted ??= sortUtf8([...this.values.keys()].filter((key) => this.hasValue(key)))
    return this.sorted[indexOf(this.sorted, start)]
  }

  private hasValue(key: string): boolean {
    return Boolean(this.values.get(key)?.value.length)
  }
}

/** Writes that can still be discarded, and that later calls can read. The read-write set allows neither. */
export class PendingWrites {
  private readonly chaincodes = new Map<string, Map<string | undefined, KeySpace>>()

  has(chaincode: string): boolean {
    return this.chaincodes.has(chaincode)
  }

  find(chaincode: string, collection: string | undefined): KeySpace | undefined {
    return this.chaincodes.get(chaincode)?.get(collection)
  }

  open(chaincode: string, collection: string | undefined): KeySpace {
    if (!this.has(chaincode)) this.chaincodes.set(chaincode, new Map())
    const spaces = this.chaincodes.get(chaincode)!
    if (!spaces.has(collection)) spaces.set(collection, new KeySpace())
    return spaces.get(collection)!
  }

  /** Adds writes that were made later. */
  add(later: PendingWrites): void {
    for (const [chaincode, spaces] of later.chaincodes)
      for (const [collection, { values, metadata }] of spaces) {
        const space = this.open(chaincode, collection)
        for (const [key, value] of values) space.setValue(key, value)
        for (const [key, entries] of metadata) space.metadata.set(key, entries)
      }
  }

  /** Returns the keys and values that were written to the public state of any chaincode. */
  publicTexts(): string[] {
    const spaces = [...this.chaincodes.values()].flatMap((each) => each.get(undefined) ?? [])
    return spaces.flatMap(({ values }) => [...values].flatMap(([key, { value }]) => [key, Buffer.from(value).toString()]))
  }

  applyTo(set: Pick<ReadWriteSetBuilder, 'write' | 'writePrivate' | 'writeMetadata'>): void {
    for (const [chaincode, spaces] of this.chaincodes)
      for (const [collection, { values, metadata }] of spaces) {
        for (const [key, { value, isPurge }] of values)
          if (collection === undefined) set.write(chaincode, key, value)
          else set.writePrivate(chaincode, collection, key, value, isPurge)
        for (const [key, entries] of metadata) set.writeMetadata(chaincode, key, entries, collection)
      }
  }
}

/** Returns the position of the first key that does not sort before the given one. */
function indexOf(sorted: readonly string[], key: string): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareUtf8(sorted[middle]!, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
