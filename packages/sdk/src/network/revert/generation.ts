import { GatewayError } from '@heddle/client/internal/gateway/errors'

/** Counts the reverts of a network, so that an operation of several steps does not continue on the reverted ledgers. */
export class Generation {
  current = 0

  /**
   * @param started the value of `current` when the operation began
   * @throws GatewayError GATEWAY_REVERTED
   */
  assertStill(started: number): void {
    if (this.current !== started) throw reverted()
  }
}

export function reverted(): GatewayError {
  return new GatewayError('GATEWAY_REVERTED', 'the network was reverted to a snapshot during the operation')
}
