import { GatewayError } from '@heddle/client/internal/gateway/errors'
import type { ChannelConnection } from '../../admin/connection.ts'

/** Counts the reverts of a network, so that an operation of several steps does not continue on the reverted ledgers. */
export class Generation {
  current = 0
  private ended = new AbortController()

  /**
   * @param started the value of `current` when the operation began
   * @throws GatewayError GATEWAY_REVERTED
   */
  assertStill(started: number): void {
    if (this.current !== started) throw reverted()
  }

  /** Begins the next generation. */
  advance(): void {
    this.current++
    this.ended.abort(reverted())
    this.ended = new AbortController()
  }

  /** Returns a connection that the next revert closes. An operation opens one when it begins, and keeps it. */
  bind<C extends ChannelConnection>(connection: C): C {
    const { signal } = this.ended
    const open = (): C => {
      signal.throwIfAborted()
      return connection
    }
    return {
      ...connection,
      closed: AbortSignal.any([connection.closed, signal]),
      orderers: async (config) => open().orderers(config),
      lifecycle: (mspId) => open().lifecycle(mspId),
    }
  }
}

export function reverted(): GatewayError {
  return new GatewayError('GATEWAY_REVERTED', 'the network was reverted to a snapshot during the operation')
}
