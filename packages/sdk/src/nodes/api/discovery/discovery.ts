import type { Identity, IdentityProvider } from '@heddle/api'
import type { Membership, SignedData } from '@heddle/api/identity'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import type { ChaincodeInterest } from '@heddle/api/model'
import { MSPConfig, MSPRoleType } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { signerOf } from '@heddle/core/internal/endorse/access-control'
import { EndorserError } from '@heddle/core/internal/endorse/errors'
import type { EndorserEndpoint } from '@heddle/core/internal/node/directory'
import { NodeError } from '@heddle/core/internal/node/errors'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { type EndorsementDescriptor, endorsersFor, type KnownPeer, peersFor } from './endorsers.ts'

const WRITERS = '/Channel/Application/Writers'

/** An organization of a channel, with its MSP and the addresses of any ordering nodes. */
export interface DiscoveredOrganization {
  readonly mspId: string
  /** A serialized msp.FabricMSPConfig. */
  readonly msp: Uint8Array
  /** The `host:port` of each ordering node, or undefined if this is not an orderer organization. */
  readonly orderers: readonly string[] | undefined
}

/** The dependencies of {@link Discovery}. @internal */
export interface DiscoveryDeps {
  readonly provider: IdentityProvider
  /**
   * Returns undefined if the peer has not joined the channel.
   *
   * @throws NodeError NODE_STOPPED
   */
  readonly channel: (name: string) => PeerChannel | undefined
  readonly channels: () => readonly string[]
  /** Returns the local and remote peers of a channel. */
  readonly endorsers: (channel: string) => readonly EndorserEndpoint[]
  /** Returns the MSP of the peer's organization, or undefined while the peer is stopped. */
  readonly localMembership: () => Membership | undefined
  /** Returns the time in milliseconds since the epoch. */
  readonly now: () => number
}

/**
 * The transport-independent discovery service of one peer. It reports channel members, channel configs and endorsement
 * plans.
 */
export class Discovery {
  private readonly deps: DiscoveryDeps

  /** @internal */
  constructor(deps: DiscoveryDeps) {
    this.deps = deps
  }

  /**
   * Checks that the signer may use discovery, and returns it. A channel query requires a writer of the channel. A local query, which
   * has an empty channel name, requires an administrator of the peer's organization.
   *
   * @throws NodeError NODE_UNKNOWN_CHANNEL, EndorserError, IdentityError
   */
  async authorize(channel: string, request: SignedData): Promise<Identity> {
    const { provider, now, localMembership } = this.deps
    const config = channel === '' ? undefined : this.channelOf(channel).config
    const membership = config?.membership ?? localMembership()
    if (membership === undefined) throw unknown(channel)
    const caller = await signerOf(request, membership, provider, now())
    const { mspId } = caller
    const allowed =
      config === undefined
        ? membership.mspIds.some((own) => membership.satisfies(caller, rolePrincipal(own, MSPRoleType.ADMIN)))
        : config.policies.policy(WRITERS)?.evaluate([caller]) === true
    if (!allowed)
      throw new EndorserError('ENDORSER_ACCESS_DENIED', `${mspId} is not authorized to use discovery`, { mspId, channel })
    return caller
  }

  /**
   * Returns the MSPs and orderer endpoints in a channel's config.
   *
   * @throws NodeError NODE_UNKNOWN_CHANNEL
   */
  config(channel: string): readonly DiscoveredOrganization[] {
    const { config } = this.channelOf(channel)
    const found = new Map<string, DiscoveredOrganization>()
    const { orderer } = config.organizations
    const own = orderer.some(({ endpoints }) => endpoints.length > 0)
    for (const { name, mspId, endpoints } of orderer)
      found.set(mspId, { mspId, msp: mspOf(config, 'Orderer', name), orderers: own ? endpoints : config.ordererAddresses })
    for (const { name, mspId } of config.organizations.application)
      if (!found.has(mspId)) found.set(mspId, { mspId, msp: mspOf(config, 'Application', name), orderers: undefined })
    return [...found.values()]
  }

  /**
   * Returns the reachable peers of a channel, limited to those that can serve the interest if one is given. With an
   * empty channel name, returns the peers of all channels.
   *
   * @throws NodeError NODE_UNKNOWN_CHANNEL, NODE_DISCOVERY_FAILED
   */
  async peers(channel: string, interest?: ChaincodeInterest): Promise<readonly KnownPeer[]> {
    if (channel !== '') return peersFor(interest, await this.search(channel))
    const known = new Map<string, KnownPeer>()
    for (const name of this.deps.channels())
      for (const peer of (await this.search(name)).peers) known.set(`${peer.identity.mspId} ${peer.identity.id}`, peer)
    return [...known.values()]
  }

  /** @throws NodeError NODE_UNKNOWN_CHANNEL, NODE_DISCOVERY_FAILED */
  async endorsers(channel: string, interest: ChaincodeInterest): Promise<EndorsementDescriptor> {
    return endorsersFor(interest, await this.search(channel))
  }

  private async search(channel: string) {
    const { config, ledger } = this.channelOf(channel)
    const live = this.deps.endorsers(channel).filter(({ alive }) => alive)
    const peers = await Promise.all(
      live.map(async (endpoint): Promise<KnownPeer | undefined> => {
        const identity = memberOrNone(endpoint.identity, config.membership)
        const state = identity === undefined ? undefined : await endpoint.state()
        return identity === undefined || state === undefined ? undefined : { identity, state }
      }),
    )
    return { config, state: ledger.state, peers: peers.filter((peer) => peer !== undefined) }
  }

  private channelOf(name: string): PeerChannel {
    const found = this.deps.channel(name)
    if (found === undefined) throw unknown(name)
    return found
  }
}

/** Returns undefined for an identity that is revoked, not in the channel or too expensive to check. Its endorsement would be useless. */
function memberOrNone(serialized: Uint8Array, membership: Membership): Identity | undefined {
  try {
    membership.screen?.(serialized, 'ledger')
    return membership.identity(serialized)
  } catch {
    return undefined
  }
}

function mspOf({ config }: ChannelConfig, section: string, name: string): Uint8Array {
  const value = config.channelGroup?.groups.get(section)?.groups.get(name)?.values.get('MSP')?.value
  return value === undefined ? new Uint8Array(0) : MSPConfig.decode(value).config
}

function unknown(channel: string): NodeError {
  const name = channel.slice(0, 250)
  return new NodeError('NODE_UNKNOWN_CHANNEL', `the peer has not joined channel '${name}'`, { channel: name })
}
