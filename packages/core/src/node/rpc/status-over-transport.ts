import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { withTimeout } from '../../concurrency/with-timeout.ts'
import type { Environment } from '../../ports/environment.ts'
import type { Transport } from '../../ports/transport.ts'
import { OBSERVATION_TIMEOUT_MS } from '../limits.ts'
import type { NetworkDirectory } from '../network-directory.ts'
import { assessChannel } from '../status/assess-channel.ts'
import { type ChannelObserver, nodeDescriber, observationOf } from '../status/channel-observer.ts'
import type { ChannelStatus } from '../status/channel-status.ts'
import { progressAsker } from './progress-over-transport.ts'

const SERVICE = 'channel-status'

/** Serves an orderer's status to the channel's members, for organizations without a peer. Returns the function that withdraws it. */
export function serveStatus(transport: Transport, observer: ChannelObserver): () => void {
  transport.onRequest(SERVICE, observer.channel, async () => Buffer.from(JSON.stringify(await observer.status())))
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
  const orderers = directory.orderers(channel)
  const view = async (to: string, signal: AbortSignal): Promise<ChannelStatus> =>
    JSON.parse(Buffer.from(await transport.request({ to, service: SERVICE, channel }, new Uint8Array(0), signal)).toString())
  const own = orderers.filter((each) => each.mspId === mspId)
  const found = await withTimeout(
    clock,
    2 * OBSERVATION_TIMEOUT_MS,
    (signal) => Promise.any(own.map(({ name }) => view(name, signal))).catch(() => undefined),
    { hold: true },
  )
  if (found !== undefined) return found
  const describe = nodeDescriber(directory, config)
  const ask = progressAsker(transport, channel)
  const askAll = (signal: AbortSignal) => Promise.all(orderers.map(async (node) => describe(node, await ask(node, signal))))
  const nodes = await withTimeout(clock, OBSERVATION_TIMEOUT_MS, askAll, { hold: true })
  return assessChannel(observationOf(config, undefined, mspId, nodes), clock.now())
}
