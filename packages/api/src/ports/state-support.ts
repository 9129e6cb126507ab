import type { Retrier } from '../concurrency/retrier.ts'
import type { ChaincodeIndex, IndexDefinition, StateDB, StateDBProvider } from './state-db.ts'
import { coreToken } from './tokens.ts'

export const StateSupportToken = coreToken<StateSupport>('StateSupport')

/** A database that `withCache` has opened. The peer checks its server every few seconds, even while no block arrives. */
export interface WatchedStateDB extends StateDB {
  /** Resolves with the error if a check finds that the server no longer has the peer's state. */
  readonly unusable?: Promise<unknown>
}

/**
 * What a peer adds to whichever state database it runs, so that chaincode gets the same results from all of them. This is not a part of
 * `StateDB`, because then each plugin would have to implement it, and peers could disagree.
 */
export interface StateSupport {
  /** Gives snapshots to a database that has none. */
  withSnapshots(db: StateDB): StateDB
  /** Adds a cache of point reads, and retries, to the databases in a server. */
  withCache(provider: StateDBProvider, cacheBytes: number, retrier: Retrier): StateDBProvider
  /**
   * Rewrites a rich query that names an index, so that it returns only the values in that index, in its order.
   *
   * @param collection the private collection that is queried. Default: the public state
   * @throws QueryError QUERY_MALFORMED
   */
  applyNamedIndex(query: string, indexes: readonly ChaincodeIndex[], collection?: string): string
  /**
   * Returns the fields of a rich query that none of the indexes serves, and otherwise undefined.
   *
   * @throws QueryError if the query is malformed, or in a database's own language
   */
  unindexedFields(query: string, indexes: readonly IndexDefinition[]): Promise<readonly string[] | undefined>
}
