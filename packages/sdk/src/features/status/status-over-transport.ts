import type { Transport } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import type { NetworkDirectory } from '../../directory/network-directory.ts'
import { assessChannel } from './assess-channel.ts'
import { type ChannelObserver, nodeDescriber, observationOf } from './channel-observer.ts'
import { type ChannelStatus, isSilent } from './channel-status.ts'
import { OBSERVATION_TIMEOUT_MS } from './limits.ts'
import { mspIdOf, progressAsker } from './progress-over-transport.ts'

const SERVICE = 'channel-status'

/** Serves an orderer's status to the channel's members, for organizations without a peer. Returns the function that withdraws it. */
export function serveStatus(transport: Transport, observer: ChannelObserver): () => void {
  transport.onRequest(SERVICE, observer.channel, async (from) =>
    Buffer.from(JSON.stringify(await observer.status({ mspId: mspIdOf(from) }))),
  )
  return () => transport.withdraw(SERVICE, observer.channel)
}

export interface OrdererStatusRequest extends Pick<Environment, 'clock' | 'transport'> {
  readonly directory: NetworkDirectory
  readonly config: ChannelConfig
  /** The caller's organization. Only its orderers are asked for their view. */
  readonly mspId: string
}

/** Returns the view of one of the caller's orderers. If none has one, it asks each orderer for its progress, and compares no chains. */
export async function statusFromOrderers(request: OrdererStatusRequest): Promise<ChannelStatus> {
  const { clock, transport, directory, config, mspId } = request
  const { channel } = config
  const view = async (to: string, signal: AbortSignal): Promise<ChannelStatus> =>
    JSON.parse(Buffer.from(await transport.request({ to, service: SERVICE, channel }, new Uint8Array(0), signal)).toString())
  const describe = nodeDescriber({ ...request, ask: progressAsker(transport, channel) })
  const askAll = async (signal: AbortSignal): Promise<ChannelStatus> => {
    const asked = directory.orderers(channel).map(async (node) => {
      // The request for the view is sent at once, but it is not awaited if the orderer hangs.
      const own = node.mspId === mspId ? view(node.name, signal).catch(() => undefined) : undefined
      const { described } = await withTimeout(clock, OBSERVATION_TIMEOUT_MS, (soon) => describe.ask(node, soon), { signal })
      return { described, own: isSilent(described) ? undefined : await own }
    })
    const found = await Promise.any(asked.map(async (each) => (await each).own ?? Promise.reject())).catch(() => undefined)
    if (found !== undefined) return found
    const nodes = (await Promise.all(asked)).map(({ described }) => described)
    return assessChannel(observationOf(config, undefined, mspId, nodes), clock.now(), { mspId, time: clock.now() })
  }
  return withTimeout(clock, 3 * OBSERVATION_TIMEOUT_MS, askAll, { hold: true })
}
