import { findConsenter } from '@heddle/api/internal/channel/consenters'
import { OrderError, type OrderingConfig } from '@heddle/api/ordering-service'
import { MAX_CONSENTERS, MIN_CONSENTERS } from './limits.ts'
import { readTimeouts } from './options.ts'

/**
 * Checks the BFT part of a config update or, without `previous`, of a channel that the plugin is to take over.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED, BftError BFT_BAD_OPTIONS or DecodeError
 */
export function checkConfig(previous: OrderingConfig | undefined, next: OrderingConfig): void {
  readTimeouts(next.consensusMetadata)
  const count = next.consenters.length
  if (count < Math.min(MIN_CONSENTERS, previous?.consenters.length ?? MIN_CONSENTERS) || count > MAX_CONSENTERS)
    throw refusal(`a BFT channel needs ${MIN_CONSENTERS} to ${MAX_CONSENTERS} consenters, and this one would have ${count}`)
  if (previous === undefined) return
  const missing = (from: OrderingConfig, to: OrderingConfig): number =>
    from.consenters.filter(({ identity }) => findConsenter(to, identity) === undefined).length
  // Any change is safe. But a new consenter may not be running yet, and the channel tolerates only f that are not.
  if (missing(next, previous) > 1 || missing(previous, next) > 1)
    throw refusal('a config update may add one consenter and remove one; make larger changes in several updates')
}

function refusal(message: string): OrderError {
  return new OrderError('ORDER_CONFIG_REFUSED', message)
}
