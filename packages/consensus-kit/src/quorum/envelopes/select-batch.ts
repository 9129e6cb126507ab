import type { BlockCutter } from '@heddle/api/ordering-service'
import { ID_BYTES, keysOf, type NamedBatch, withIds } from '../format/values.ts'
import type { EnvelopePool, PoolEntry } from './envelope-pool.ts'

/** A leader's choice for a block. */
export interface Selection {
  readonly entries: readonly PoolEntry[]
  readonly batch: NamedBatch
  /** What the leader may have to send to each consenter of its fastest quorum. */
  readonly bytes: number
}

/**
 * Chooses the envelopes of a proposal, starting with the oldest, or returns undefined if none can be proposed yet. Those that a quorum has
 * cost only their ids. Those of this node's own clients may be proposed sooner, as far as they fit in the window.
 *
 * @param window the bytes that a quorum is expected to receive in time, of ids and again of envelopes
 * @param isCautious whether to assume that the others have nothing, because a round has failed and one of them may have lied
 * @param followsConfig whether other envelopes go before a config update. The two kinds take turns, so neither can keep the other out.
 * @param after the batches that precede this one and are not in the chain yet. Their envelopes stay in the pool, because their branch may be abandoned.
 */
export function selectBatch(
  pool: EnvelopePool,
  cutter: BlockCutter<PoolEntry>,
  window: number,
  isCautious: boolean,
  followsConfig: boolean,
  after: readonly NamedBatch[] = [],
): Selection | undefined {
  const keys = new Set(after.flatMap((batch) => [...keysOf(batch)]))
  let [bytes, isWindowFull] = [0, false]
  let tooLarge: PoolEntry | undefined
  const takes = (entry: PoolEntry): boolean => {
    const isAvailable = entry.availableAt !== undefined
    if (pool.isStale(entry) || keys.has(entry.key) || (!isAvailable && entry.waiters.length === 0)) return false
    if (!isAvailable || isCautious) {
      const size = entry.submission.envelope.bytes.length
      // A client's later envelopes do not overtake its earlier ones.
      if ((isWindowFull && !isAvailable) || bytes + size > window) {
        if (isAvailable) tooLarge ??= entry
        else isWindowFull = true
        return false
      }
      bytes += size
    }
    keys.add(entry.key)
    return true
  }
  const oldest = pool.queue.oldest?.entry
  if (oldest === undefined) return undefined
  // Fetched envelopes have bypassed the fair shares of this node's ingress, so they take turns with those that passed it.
  const isSubmitted = oldest.waiters.length > 0
  const among = (submitted: boolean) =>
    Iterator.from(pool.queue).filter(
      (entry) => entry.waiters.length > 0 === submitted && !pool.updates.has(entry) && takes(entry),
    )
  const transactions = (): readonly PoolEntry[] | undefined => {
    for (const entry of alternate(among(isSubmitted), among(!isSubmitted))) {
      const [full] = cutter.ordered(entry, entry.submission.size, entry.submission.cost)
      if (full !== undefined) return full
      if (cutter.pending * ID_BYTES >= window) break
    }
    return cutter.pending > 0 ? cutter.cut() : undefined
  }
  const update = (): readonly PoolEntry[] | undefined => alone(pool.updates.values().find(takes))
  const entries = (followsConfig ? (transactions() ?? update()) : (update() ?? transactions())) ?? alone(tooLarge)
  if (entries === undefined) return undefined
  const envelopes = entries.map(({ submission }) => submission.envelope)
  const batch = pool.updates.has(entries[0]!)
    ? withIds({ envelopes, isConfig: true })
    : { envelopes, ids: entries.map(({ id }) => id), isConfig: false }
  return { entries, batch, bytes: Math.max(bytes, batch.ids.length * ID_BYTES) }
}

const alone = (entry: PoolEntry | undefined): readonly PoolEntry[] | undefined => entry && [entry]

function* alternate<T>(first: IteratorObject<T>, second: IteratorObject<T>): Generator<T> {
  for (const each of first) {
    yield each
    const other = second.next()
    if (other.done !== true) yield other.value
  }
  yield* second
}
