import type { Identity } from '@heddle/api'
import { OrderError } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { DeliverService, type DeliverServiceDeps } from './deliver-service.ts'

const ORDERER_READERS_POLICY = '/Channel/Orderer/Readers'

/**
 * Lets orderers fetch blocks that they have lost from a peer. Those who could get the headers from an orderer may fetch them here too, to
 * compare their chain.
 *
 * @param isMember whether a node may get the blocks from this peer in any case, and so may repair its own here
 */
export function serveBlocksToOrderers(
  transport: Transport,
  deps: Omit<DeliverServiceDeps, 'authorize' | 'notReadyReason'>,
  isMember: (identity: Identity) => boolean,
): void {
  const admit = ({ policies }: ChannelConfig, identity: Identity, isHeadersOnly: boolean): void => {
    const allowed = isHeadersOnly ? [ORDERER_READERS_POLICY, '/Channel/Readers'] : [ORDERER_READERS_POLICY]
    if (allowed.some((policy) => policies.policy(policy)?.evaluate([identity]) === true) || isMember(identity)) return
    throw new OrderError('ORDER_FORBIDDEN', `the reader (${identity.mspId}) does not satisfy ${ORDERER_READERS_POLICY}`, {
      policy: ORDERER_READERS_POLICY,
    })
  }
  const service = new DeliverService({ ...deps, authorize: admit })
  transport.onStream('deliver', deps.channel, async function* (from, seekInfo, signal) {
    for await (const block of service.forNode(from, seekInfo, signal)) yield block.encode()
  })
}

export function stopServingOrderers(transport: Transport, channel: string): void {
  transport.withdraw('deliver', channel)
}
