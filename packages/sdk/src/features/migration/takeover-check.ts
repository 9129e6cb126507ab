import { OrderError } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'

/** An orderer's chain. In maintenance mode, remote peers get no blocks, so only orderers have the current configuration. */
export interface OrdererChainStatus {
  /** The number of blocks. It includes the block of `config`, even if that is not durable yet. */
  readonly height: number
  /** The encoded Config. */
  readonly config: Uint8Array
  /** The number of the last handover block, or 0. */
  readonly epoch: number
  /** Whether the last config block changed the consensus type. */
  readonly isJustHandedOver: boolean
  /** Why it is still recovering, or empty. After a handover it would need witnesses of the next plugin, which may not start without it. */
  readonly recovering: string
}

/** What a migration asks of one orderer about one channel. */
export interface TakeoverEndpoint {
  status(signal: AbortSignal): Promise<OrdererChainStatus>
  /**
   * Checks that the orderer could order the channel under the encoded Config `next`.
   *
   * @param preflight tries the plugin's external systems even if they have passed for this config, which may take as long as `signal` allows
   * @throws OrderError ORDER_CONFIG_REFUSED, or the error of the plugin
   */
  check(next: Uint8Array, preflight: boolean, signal: AbortSignal): Promise<void>
}

/**
 * Checks that each orderer of a target plugin could take over a channel. All must respond, because a plugin such as Raft needs all of
 * its first members in order to start.
 *
 * @param timeoutMs the time allowed for each orderer
 * @throws OrderError ORDER_CONFIG_REFUSED
 */
export async function checkTakeover(
  next: ChannelConfig,
  orderers: ReadonlyMap<string, TakeoverEndpoint>,
  { clock, timeoutMs, preflight }: { readonly clock: Clock; readonly timeoutMs: number; readonly preflight: boolean },
): Promise<void> {
  const { channel, ordering, configBytes } = next
  if (orderers.size === 0)
    throw new OrderError(
      'ORDER_CONFIG_REFUSED',
      `no orderer of channel ${channel} is configured to run ${ordering.consensusType}`,
    )
  for (const [node, endpoint] of orderers) {
    const check = (signal: AbortSignal): Promise<void> =>
      endpoint.check(configBytes, preflight, signal).catch((cause: unknown) => {
        const reason = signal.aborted ? `it was not ready within ${timeoutMs} ms (${messageOf(cause)})` : messageOf(cause)
        const text = `${node} cannot take over channel ${channel} with ${ordering.consensusType}: ${reason}`
        throw new OrderError('ORDER_CONFIG_REFUSED', text, { node }, { cause })
      })
    await withTimeout(clock, timeoutMs, check, { hold: true })
  }
}
