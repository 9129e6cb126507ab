import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { MAX_UNFINISHED_RICH_QUERIES, RICH_QUERY_UNIT_CHARS } from '@heddle/api/internal/endorsement/limits'
import type { Awaitable } from '@heddle/api/utilities'
import { Mutex } from '@heddle/api/utilities'

interface Query<Batch> {
  next(): Awaitable<Batch>
  close(): void
}

/**
 * Bounds the memory of one transaction's rich queries. A query holds memory from its first batch to its last, so batches are fetched one
 * at a time, and only a few queries may stop between two batches.
 */
export class RichQueries {
  private readonly turn = new Mutex()
  private unfinished = 0

  /** Returns a query of `chars` characters under this limit. Its `next` rejects with ChaincodeError CHAINCODE_TOO_MANY_QUERIES. */
  admit<Batch extends { readonly more: boolean }>(query: Query<Batch>, chars: number): Query<Batch> {
    let isClosed = false
    let held = 0
    return {
      next: () =>
        this.turn.run(async () => {
          const batch = await query.next()
          if (!batch.more || isClosed || held > 0) return batch
          held = Math.ceil(chars / RICH_QUERY_UNIT_CHARS)
          this.unfinished += held
          if (this.unfinished > MAX_UNFINISHED_RICH_QUERIES) {
            const message = `more than ${MAX_UNFINISHED_RICH_QUERIES} rich queries have unread results; read or close them first`
            throw new ChaincodeError('CHAINCODE_TOO_MANY_QUERIES', message, { limit: MAX_UNFINISHED_RICH_QUERIES })
          }
          return batch
        }),
      close: () => {
        isClosed = true
        this.unfinished -= held
        held = 0
        query.close()
      },
    }
  }
}
