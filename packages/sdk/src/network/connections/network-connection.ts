import type { Environment } from '@heddle/api/utilities'
import type { Scope } from '@heddle/core/internal/compose/scope'
import { NodeError } from '@heddle/core/internal/node/errors'
import { gatewayCalls } from '../../admin/chaincode/gateway-calls.ts'
import type { ChannelConnection, LifecycleCalls } from '../../admin/connection.ts'
import type { NetworkDirectory } from '../../directory/network-directory.ts'
import type { NodeRegistry } from '../hosting/node-registry.ts'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'
import type { NetworkGateways } from './network-gateways.ts'

/** A connection of a `Network` to one of its channels. */
export interface NetworkConnection extends ChannelConnection {
  /**
   * Waits until the peers that the process's clients use have committed a config block, and returns the names of the running ones that
   * are still behind after a few seconds.
   */
  waitForPeers(blockNumber: number): Promise<readonly string[]>
}

export interface ConnectionDeps {
  readonly scope: Scope
  readonly environment: Environment
  readonly nodes: NodeRegistry
  readonly directory: NetworkDirectory
  readonly organizations: OrganizationRegistry
  readonly gateways: NetworkGateways
}

/**
 * Returns the members that both kinds of connection have in common.
 *
 * @param trustsAllPeers see `gatewayCalls`
 */
export function baseConnection(
  { environment, organizations, gateways }: ConnectionDeps,
  channel: string,
  trustsAllPeers: boolean,
) {
  return {
    channel,
    clock: environment.clock,
    random: environment.random,
    closed: gateways.closed,
    lifecycle(mspId: string): LifecycleCalls {
      const { name } = [...organizations.byName.values()].find((each) => each.mspId === mspId)!
      return gatewayCalls(gateways.admin(name), channel, trustsAllPeers)
    },
  }
}

/**
 * Returns a retryable error, because stopped nodes can restart.
 *
 * @throws NetworkError NETWORK_STOPPED if the network is stopped
 */
export function noneRunning(scope: Scope, role: 'peer' | 'orderer', channel: string): NodeError {
  scope.assertOpen()
  const where = role === 'peer' ? ' in this process' : ''
  return new NodeError('NODE_STOPPED', `no ${role} of channel ${channel} is running${where}`, { channel })
}
