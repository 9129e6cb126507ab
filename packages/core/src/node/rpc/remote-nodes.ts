import type { ClientIdentity, UserIdentity } from '../../client/options.ts'
import type { OrganizationIdentities } from '../../pki/identities.ts'
import type { Clock } from '../../ports/clock.ts'
import type { DeliverEndpoint } from '../../ports/dissemination.ts'
import type { Transport } from '../../ports/transport.ts'
import type { ChannelRecord } from '../channel-record.ts'
import type { BroadcastEndpoint, EndorserEndpoint } from '../directory.ts'
import type { ClientTransports } from './client-transports.ts'
import { RemoteEndorser } from './endorser-over-transport.ts'
import { RemoteOrderer } from './orderer-over-transport.ts'
import { RemoteGateway } from './remote-gateway.ts'
import type { ConfiguredNode } from './tcp-wire.ts'

/** Returns a connection to the gateway service of remote peers, which prefers the peers of the client's organization. */
export function remoteGateway(
  identity: ClientIdentity,
  clients: ClientTransports,
  deps: Pick<RemoteNodesDeps, 'nodes' | 'channels' | 'clock'>,
): RemoteGateway {
  const { nodes, channels, clock } = deps
  return new RemoteGateway({
    mspId: identity.mspId,
    transport: async () => clients.of(identity as UserIdentity),
    channels: () => [...channels.keys()],
    peers: (channel) => {
      const all = [...(channels.get(channel)?.peers ?? [])].flatMap((name) => nodes.get(name) ?? [])
      const isOwn = ({ mspId }: ConfiguredNode): boolean => mspId === identity.mspId
      const sorted = [...all.filter(isOwn), ...all.filter((node) => !isOwn(node))]
      return sorted.map(({ name, mspId }) => ({ node: name, mspId }))
    },
    clock,
  })
}

export interface RemoteNodesDeps {
  readonly nodes: ReadonlyMap<string, ConfiguredNode>
  /** Returns whether a node runs in this process, where it is called directly. */
  readonly isLocal: (name: string) => boolean
  readonly channels: ReadonlyMap<string, ChannelRecord>
  readonly organizations: ReadonlyMap<string, OrganizationIdentities>
  readonly clock: Clock
}

/** The endpoints of nodes in other processes, reached over the transport of a local node or client. */
export class RemoteNodes {
  private readonly deps: RemoteNodesDeps
  private readonly via: () => Transport
  private readonly endpoints = new Map<string, RemoteOrderer | RemoteEndorser>()

  constructor(deps: RemoteNodesDeps, via: () => Transport) {
    this.deps = deps
    this.via = via
  }

  endorsers(channel: string): readonly EndorserEndpoint[] {
    const record = this.deps.channels.get(channel)
    return this.names(record?.members ?? record?.peers).map((node) => this.endorser(node, channel))
  }

  broadcasters(channel: string): readonly BroadcastEndpoint[] {
    return this.orderers(channel)
  }

  deliverers(channel: string): readonly DeliverEndpoint[] {
    return this.orderers(channel)
  }

  orderers(channel: string): readonly RemoteOrderer[] {
    return this.names(this.deps.channels.get(channel)?.orderers).map((node) => this.orderer(node, channel))
  }

  private names(names: Iterable<string> = []): ConfiguredNode[] {
    const { nodes, isLocal } = this.deps
    return [...names].filter((name) => !isLocal(name)).flatMap((name) => nodes.get(name) ?? [])
  }

  private orderer({ name, mspId }: ConfiguredNode, channel: string): RemoteOrderer {
    const { clock } = this.deps
    return this.cached(
      `orderer ${name} ${channel}`,
      () => new RemoteOrderer({ node: name, mspId, channel, via: this.via, clock }),
    )
  }

  private endorser({ name, mspId }: ConfiguredNode, channel: string): RemoteEndorser {
    const { clock, organizations } = this.deps
    return this.cached(`peer ${name} ${channel}`, () => {
      const member = [...organizations.values()].find((each) => each.mspId === mspId)?.find(name)
      const identity = member?.identity ?? new Uint8Array(0)
      return new RemoteEndorser({ node: name, mspId, identity, channel, via: this.via, clock })
    })
  }

  private cached<T extends RemoteOrderer | RemoteEndorser>(key: string, create: () => T): T {
    let endpoints = this.endpoints.get(key)
    if (endpoints === undefined) {
      endpoints = create()
      this.endpoints.set(key, endpoints)
    }
    return endpoints as T
  }
}
