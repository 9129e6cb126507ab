import type { ClassicLevel, Snapshot } from 'classic-level'
import { agree, disagreement, type LevelKey, witnessKey } from './witness.ts'

const PAGE_ENTRIES = 1000
/** Reads keys as text, but passes bounds unchanged, because those of witnesses are not UTF-8. */
const TEXT_KEYS = { name: 'text-keys', format: 'utf8', encode: (key: unknown) => key, decode: (key: unknown) => key }

export interface ScanOptions<K extends string | Buffer> {
  /** The first key. Keys are read as the type that the bounds have. */
  readonly gte: K
  readonly lt: K
  readonly reverse?: boolean
  /** Default: the store as it is now. */
  readonly snapshot?: Snapshot
  /** Whether the blocks that are read go into LevelDB's cache. Default: true. */
  readonly fillCache?: boolean
  /** A page ends once it has this many bytes. Default: 256 KiB. */
  readonly pageBytes?: number
}

/** What a scan needs of its store. */
export interface ScanHost {
  readonly db: ClassicLevel<string, Buffer>
  /** Throws if what has just been read cannot be trusted. */
  confirm(): void
  /** Returns the error to throw. */
  fail(error: unknown): unknown
}

interface Pages<T> {
  nextv(count: number): Promise<T[]>
  close(): Promise<void>
}

/** Reads a range of entries in step with their witnesses. */
export class LevelScan<K extends string | Buffer> {
  private readonly host: ScanHost
  private readonly ownSnapshot: Snapshot | undefined
  private readonly entries: Pages<[K, Buffer]>
  private readonly witnesses: Pages<[K, string]>
  /** The witnesses that have been read before their entries. */
  private ahead: [K, string][] = []
  private reading: Promise<unknown> | undefined

  constructor(host: ScanHost, { gte, lt, reverse = false, snapshot, fillCache = true, pageBytes = 256 << 10 }: ScanOptions<K>) {
    const { db } = host
    this.host = host
    this.ownSnapshot = snapshot === undefined ? db.snapshot() : undefined
    const keyEncoding = typeof gte === 'string' ? TEXT_KEYS : 'buffer'
    const shared = { reverse, snapshot: snapshot ?? this.ownSnapshot, fillCache, highWaterMarkBytes: pageBytes, keyEncoding }
    const open = <V>(from: LevelKey, to: LevelKey, valueEncoding: string) =>
      db.iterator<K, V>({ ...shared, gte: from, lt: to, valueEncoding } as never)
    this.entries = open<Buffer>(gte, lt, 'buffer')
    this.witnesses = open<string>(witnessKey(gte), witnessKey(lt), 'utf8')
  }

  /** Returns up to `count` entries, and none only at the end. */
  next(count: number): Promise<[K, Buffer][]> {
    const page = this.read(count).catch((error: unknown) => Promise.reject(this.host.fail(error)))
    this.reading = page
    return page
  }

  /** Returns the keys of the first `limit` entries, and closes the scan. */
  async keys(limit = Number.POSITIVE_INFINITY): Promise<K[]> {
    const keys: K[] = []
    try {
      while (keys.length < limit) {
        const page = await this.next(Math.min(PAGE_ENTRIES, limit - keys.length))
        if (page.length === 0) break
        for (const [key] of page) keys.push(key)
      }
      return keys
    } finally {
      await this.close()
    }
  }

  /** Yields all entries in pages, and closes the scan. */
  async *pages(): AsyncIterable<[K, Buffer][]> {
    try {
      for (let page = await this.next(PAGE_ENTRIES); page.length > 0; page = await this.next(PAGE_ENTRIES)) yield page
    } finally {
      await this.close()
    }
  }

  async close(): Promise<void> {
    await this.reading?.catch(() => {})
    await Promise.all([this.entries.close(), this.witnesses.close(), this.ownSnapshot?.close()])
  }

  private async read(count: number): Promise<[K, Buffer][]> {
    const [page] = await Promise.all([this.entries.nextv(count), this.ahead.length < count && this.readAhead(count)])
    // The size of a page in bytes may have cut the witnesses short.
    while (this.ahead.length < page.length && (await this.readAhead(page.length)));
    if (page.length === 0 && this.ahead.length > 0) throw disagreement()
    for (let i = 0; i < page.length; i++) {
      const [entry, witness] = [page[i]!, this.ahead[i]]
      if (witness === undefined || !isWitnessKey(witness[0], entry[0]) || !agree(entry[1], witness[1])) throw disagreement()
    }
    this.ahead = this.ahead.slice(page.length)
    this.host.confirm()
    return page
  }

  /** Returns false at the end of the witnesses. */
  private async readAhead(count: number): Promise<boolean> {
    const more = await this.witnesses.nextv(count - this.ahead.length)
    this.ahead = this.ahead.concat(more)
    return more.length > 0
  }
}

/** As text, the prefix is one replacement character. */
function isWitnessKey<K extends string | Buffer>(witness: K, key: K): boolean {
  return typeof witness === 'string' ? witness.slice(1) === key : witness.compare(key as Buffer, 0, key.length, 1) === 0
}
