import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { MSPRoleType } from '@heddle/api/model'
import { withLabels } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import { memberOf } from '@heddle/core/internal/channel/policy/signed-data'
import { signerOf } from '@heddle/core/internal/endorse/access-control'
import { NodeError } from '@heddle/core/internal/node/errors'
import type { PeerSupervisor } from '../../nodes/peer-supervisor.ts'
import type { LocalUser, PeerHost } from '../../nodes/service-plugins/peer-host.ts'
import { LOCAL_RULES } from '../../pki/identities.ts'
import type { NetworkGateways } from '../connections/network-gateways.ts'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'

export interface PeerHostDeps {
  readonly environment: Environment
  readonly organizations: OrganizationRegistry
  readonly gateways: NetworkGateways
}

/** Returns the host of a peer, which stays valid across its restarts. */
export function peerHost(deps: PeerHostDeps, peer: PeerSupervisor): PeerHost {
  const { environment, organizations, gateways } = deps
  const { name: node, mspId } = peer
  const served = (channel: string) => {
    const found = peer.channel(channel)
    if (found === undefined) throw new NodeError('NODE_STOPPED', `${node} does not serve channel ${channel} now`, { node })
    return found
  }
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
    async authenticate(channel, request) {
      return signerOf(request, served(channel).config.membership, organizations.provider, environment.clock.now())
    },
    signer: (identity, privateKey) => organizations.provider.signer(identity, privateKey),
    users: () => localUsers(organizations),
    isAdministrator(serialized) {
      const membership = peer.localMembership?.()
      const identity = membership && memberOf(membership, serialized)
      if (identity === undefined || identity.expiresAt <= environment.clock.now()) return false
      return membership!.satisfies(identity, rolePrincipal(mspId, MSPRoleType.ADMIN))
    },
    mspIdsOf: (certificate) => mspIdsOf(organizations, certificate),
    status: (channel, caller) => peer.status(channel, caller),
    nodes: async (channel) => (await peer.status(channel)).nodes,
    timeline: async (channel, transactionId, caller) => served(channel).steps.timeline(transactionId, caller?.mspId ?? mspId),
  }
}

function mspIdsOf({ byName, provider }: OrganizationRegistry, certificate: string): readonly string[] {
  return [...byName.values()].flatMap((organization) => {
    const { mspId } = organization
    const membership = provider.createMembership([organization.mspConfig()], LOCAL_RULES)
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
