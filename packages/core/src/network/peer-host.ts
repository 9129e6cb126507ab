import { withLabels } from '../adapters/environment/metrics.ts'
import { memberOf } from '../channel/policy/signed-data.ts'
import type { PeerSupervisor } from '../compose/nodes/peer-supervisor.ts'
import { serializeIdentity } from '../model/messages/identities.ts'
import { MSPRoleType, rolePrincipal } from '../model/messages/msp-principal.ts'
import type { EndorserEndpoint } from '../node/directory.ts'
import type { ChannelNode, LocalUser, PeerHost } from '../node/peer/service-plugins/peer-host.ts'
import { statedIdentity } from '../node/peer-state.ts'
import { type OrdererProgress, ordererProgress } from '../node/rpc/orderer-over-transport.ts'
import type { Environment } from '../ports/environment.ts'
import type { ChannelRegistry } from './channel-registry.ts'
import { nodeDescriber } from './describe-node.ts'
import type { NetworkGateways } from './network-gateways.ts'
import type { NodeRegistry } from './node-registry.ts'
import type { OrganizationRegistry } from './organization-registry.ts'

export interface PeerHostDeps {
  readonly environment: Environment
  readonly nodes: NodeRegistry
  readonly channels: ChannelRegistry
  readonly organizations: OrganizationRegistry
  readonly gateways: NetworkGateways
}

/** Returns the host of a peer, which stays valid across its restarts. */
export function peerHost(deps: PeerHostDeps, peer: PeerSupervisor): PeerHost {
  const { environment, organizations, gateways } = deps
  const { name: node, mspId } = peer
  return {
    node,
    mspId,
    environment: {
      clock: environment.clock,
      logger: environment.logger.child({ node }),
      metrics: withLabels(environment.metrics, { node }),
    },
    get channels() {
      const running = peer.node
      return new Map(running?.channelNames.map((name) => [name, running.channel(name)!.ledger]))
    },
    gateway: gateways.ofPeer(peer),
    connect: (identity) => gateways.connect(identity, {}),
    users: () => localUsers(organizations),
    isAdministrator(serialized) {
      const membership = peer.localMembership?.()
      const identity = membership && memberOf(membership, serialized)
      if (identity === undefined || identity.expiresAt <= environment.clock.now()) return false
      return membership!.satisfies(identity, rolePrincipal(mspId, MSPRoleType.ADMIN))
    },
    mspIdsOf: (certificate) => mspIdsOf(organizations, certificate),
    nodes: (channel) => channelNodes(deps, peer, channel),
  }
}

function mspIdsOf({ byName, provider }: OrganizationRegistry, certificate: string): readonly string[] {
  return [...byName.values()].flatMap((organization) => {
    const { mspId } = organization
    const membership = provider.createMembership([organization.mspConfig()])
    return memberOf(membership, serializeIdentity(mspId, certificate)) === undefined ? [] : mspId
  })
}

function localUsers(organizations: OrganizationRegistry): readonly LocalUser[] {
  return organizations.configs.flatMap(({ name: organization }) =>
    organizations.get(organization).all.flatMap((member) => {
      const { name, role, privateKey } = member
      if ((role !== 'admin' && role !== 'client') || privateKey === '') return []
      return { name, organization, role, ...organizations.clientIdentity(member) }
    }),
  )
}

async function peerProgress(endpoint: EndorserEndpoint): Promise<Partial<OrdererProgress> | undefined> {
  const state = await endpoint.state()
  return state && { height: state.height, identity: statedIdentity(state) ?? new Uint8Array(0), problem: state.problem ?? '' }
}

function channelNodes(
  { nodes, channels, gateways, environment }: PeerHostDeps,
  peer: PeerSupervisor,
  channel: string,
): Promise<ChannelNode[]> {
  const record = channels.records.get(channel)
  const { transport } = peer
  const remote = transport && gateways.remoteNodes(() => transport)
  const describe = nodeDescriber(environment.clock, () => peer.channel(channel)?.config.membership)
  const localOrderers = [...nodes.orderers.values()].filter((each) => record?.orderers.has(each.name) || each.host(channel))
  return Promise.all([
    ...gateways.endorsers(channel).map((endpoint) => describe('peer', endpoint, () => peerProgress(endpoint))),
    ...nodes.stoppedPeers(channel, record?.peers ?? []).map((stopped) => describe('peer', stopped, () => undefined)),
    ...localOrderers.map((orderer) => {
      const host = orderer.host(channel)
      return describe(
        'orderer',
        { node: orderer.name, mspId: orderer.mspId },
        () => host && ordererProgress(host, orderer.member.identity),
      )
    }),
    ...(remote?.orderers(channel) ?? []).map((orderer) => describe('orderer', orderer, (signal) => orderer.progress(signal))),
  ])
}
