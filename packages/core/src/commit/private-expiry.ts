import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { implicitCollectionOwner } from '@heddle/api/ledger'
import type { Height, Namespace, StateReader, StateWrite } from '@heddle/api/state-db'
import { type LedgerDefinition, readDefinition } from '../lifecycle/definitions.ts'
import { findCollection } from '../private-data/collections.ts'
import type { UpdateBatch } from '../validate/update-batch.ts'

/**
 * The state namespace of the expiry schedule. The U+0000 excludes it from chaincode access, the commit hash and the
 * content hash.
 */
export const EXPIRY_NAMESPACE = '\u0000expiry'

const SCHEDULED = Uint8Array.of(1)
/** The number of schedule entries fetched in one call. */
const PAGE_ENTRIES = 100

/**
 * Expires private data that has a `blockToLive`. Its hashes are deleted `blockToLive + 1` blocks after they were
 * written, unless they were overwritten. Peers must agree on this, because an expired key reads as absent; the
 * deletions are not part of the commit hash.
 *
 * The schedule is stored in the state, so the two are always consistent.
 *
 * Fabric: core/ledger/kvledger/txmgmt/pvtstatepurgemgmt, core/ledger/pvtdatapolicy/btlpolicy.go.
 */
export class PrivateExpiry {
  private readonly state: StateReader
  /** The `blockToLive` of each hashed namespace, where 0 means forever. A collection cannot change it. */
  private readonly lifetimes = new Map<Namespace, number>()
  /** The definitions that the current block has needed, since it can write to thousands of collections of one. */
  private readonly definitions = new Map<string, LedgerDefinition | undefined>()
  /** The block at which the next entries expire; undefined if the schedule is empty. */
  private next: number | undefined

  constructor(state: StateReader) {
    this.state = state
  }

  /** Loads the next expiry from an existing state. */
  async open(): Promise<void> {
    const [first] = await this.scheduled('', '', 1)
    this.next = first?.expires
  }

  /**
   * Returns the additional writes of a block's commit: new schedule entries, and deletions of what expires. Returns
   * undefined synchronously if the block has no private writes and nothing is due.
   */
  writes(block: number, updates: UpdateBatch): Promise<StateWrite[]> | undefined {
    this.definitions.clear()
    const hashed = updates.hashedNamespaces()
    const due = this.next !== undefined && this.next <= block
    return hashed.length > 0 || due ? this.collect(block, updates, hashed) : undefined
  }

  /** Returns the schedule entries for hashes that come from a snapshot. */
  async schedule(hashes: readonly StateWrite[]): Promise<StateWrite[]> {
    const writes: StateWrite[] = []
    for (const {
      namespace,
      key,
      version: { blockNumber },
    } of hashes) {
      const lifetime = await this.lifetime(namespace)
      if (lifetime > 0) writes.push(scheduleWrite(blockNumber + lifetime + 1, blockNumber, namespace, key))
    }
    return writes
  }

  private async collect(block: number, updates: UpdateBatch, hashed: readonly Namespace[]): Promise<StateWrite[]> {
    const writes: StateWrite[] = []
    const version: Height = { blockNumber: block, txNumber: 0 }
    const slices = new WorkSlices()
    for (const namespace of hashed) {
      const lifetime = await this.lifetime(namespace)
      if (lifetime === 0) continue
      const expires = block + lifetime + 1
      for (const key of updates.keys(namespace)) {
        await slices.spend(2)
        if (updates.get(namespace, key)!.value === undefined) continue
        writes.push(scheduleWrite(expires, block, namespace, key))
        this.next = Math.min(this.next ?? expires, expires)
      }
    }
    if (this.next !== undefined && this.next <= block) await this.expire(block, updates, version, writes)
    return writes
  }

  private async expire(block: number, updates: UpdateBatch, version: Height, writes: StateWrite[]): Promise<void> {
    // From the start, the store would pass over all the entries that it has deleted but not yet compacted.
    const due = await this.scheduled(hex(this.next!), hex(block + 1), Number.POSITIVE_INFINITY)
    const slices = new WorkSlices()
    for (let from = 0; from < due.length; from += PAGE_ENTRIES) {
      const page = due.slice(from, from + PAGE_ENTRIES)
      await slices.spend(10 * page.length)
      // A store on a server combines concurrent reads into one request.
      const current = await Promise.all(
        page.map(async ({ namespace, key }) => andThen(this.state.get(namespace, key), (found) => found?.version)),
      )
      for (const [i, { entry, written, namespace, key }] of page.entries()) {
        writes.push({ namespace: EXPIRY_NAMESPACE, key: entry, value: undefined, metadata: undefined, version })
        if (current[i]?.blockNumber !== written || updates.has(namespace, key)) continue
        writes.push({ namespace, key, value: undefined, metadata: undefined, version })
      }
    }
    const [following] = await this.scheduled(hex(block + 1), '', 1)
    const added = writes.flatMap(({ key, value }) => (value === SCHEDULED ? parse(key).expires : []))
    const candidates = following === undefined ? added : [...added, following.expires]
    this.next = candidates.length === 0 ? undefined : candidates.reduce((a, b) => Math.min(a, b))
  }

  private async scheduled(start: string, end: string, limit: number): Promise<Entry[]> {
    const entries: Entry[] = []
    const iterator = this.state.range(EXPIRY_NAMESPACE, start, end)
    try {
      while (entries.length < limit) {
        const page = await iterator.next(Math.min(PAGE_ENTRIES, limit - entries.length))
        if (page.length === 0) break
        for (const { key } of page) entries.push(parse(key))
      }
    } finally {
      await iterator.close()
    }
    return entries
  }

  private async lifetime(namespace: Namespace): Promise<number> {
    const known = this.lifetimes.get(namespace)
    if (known !== undefined) return known
    const [chaincode, collection] = namespace.split('\u0000') as [string, string]
    if (implicitCollectionOwner(collection) === undefined && !this.definitions.has(chaincode))
      this.definitions.set(chaincode, await readDefinition(this.state, chaincode))
    const lifetime = findCollection(this.definitions.get(chaincode)?.collections ?? [], chaincode, collection)?.blockToLive ?? 0
    this.lifetimes.set(namespace, lifetime)
    return lifetime
  }
}

interface Entry {
  readonly entry: string
  readonly expires: number
  /** The block that wrote the value. */
  readonly written: number
  readonly namespace: Namespace
  readonly key: string
}

function scheduleWrite(expires: number, written: number, namespace: Namespace, key: string): StateWrite {
  const entry = [hex(expires), '/', hex(written), '/', namespace, '\u0000', key].join('')
  const version = { blockNumber: written, txNumber: 0 }
  return { namespace: EXPIRY_NAMESPACE, key: entry, value: SCHEDULED, metadata: undefined, version }
}

function parse(entry: string): Entry {
  const rest = entry.slice(34)
  const end = rest.lastIndexOf('\u0000')
  const expires = Number.parseInt(entry.slice(0, 16), 16)
  const written = Number.parseInt(entry.slice(17, 33), 16)
  return { entry, expires, written, namespace: rest.slice(0, end), key: rest.slice(end + 1) }
}

/** Formats a number at a fixed width, so that keys sort numerically. */
function hex(value: number): string {
  return value.toString(16).padStart(16, '0')
}
