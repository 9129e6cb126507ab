import type { Retrier } from '@heddle/api/internal/concurrency/retrier'
import type { StateDBProvider } from '@heddle/api/state-db'
import { wrapPort } from '@heddle/api/utilities'
import { ValueCache } from '../level/value-cache.ts'
import { CachedStateDB } from './cached-state-db.ts'

/**
 * Adapts the provider of a plugin that declares `remote` to a running peer. The stores of all channels share one read
 * cache, and a peer that starts while the server is down waits for it.
 */
export function remoteProvider(provider: StateDBProvider, cacheBytes: number, retrier: Retrier): StateDBProvider {
  const cache = new ValueCache(cacheBytes)
  let opened = 0
  return wrapPort(provider, {
    async open(channel) {
      const open = () => provider.open(channel)
      const store = await open().catch((error) => retrier.retry(`opening the state of channel ${channel}`, error, open))
      return new CachedStateDB(store, cache, opened++, retrier.environment)
    },
  })
}
