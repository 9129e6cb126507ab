import type { Identity, IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { Membership, SignedData } from '@heddle/api/identity'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/ledger'
import type { ProposalResponse } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { GatewayConnection } from '@heddle/client/internal/gateway/connection'
import { seenIn } from '@heddle/client/internal/protocol/seen'
import { transactionVerifier } from '@heddle/core/internal/channel/policy/transaction-signatures'
import { DeliverService } from '@heddle/core/internal/deliver/deliver-service'
import { checkAccess, checkPeerAccess, signerOf, validMember } from '@heddle/core/internal/endorse/access-control'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { checkSeen } from '@heddle/core/internal/gateway/check-position'
import { notRunning, unknownChannel } from '@heddle/core/internal/node/errors'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import type { PeerNode } from '@heddle/core/internal/node/peer/peer-node'
import type { PublicEndpoint } from '@heddle/core/internal/node/peer-state'
import type { ChannelSnapshots } from '../../features/snapshots/channel-snapshots.ts'
import type { JoinBySnapshotOptions, SnapshotProgress } from '../../features/snapshots/ledger-snapshot.ts'
import type { Discovery } from './discovery/discovery.ts'

/** The ACL resources that protect reading from a channel. */
export type ReadResource = 'event/Block' | 'event/FilteredBlock' | 'gateway/CommitStatus' | 'gateway/ChaincodeEvents'

/** What an administrator of a peer's organization may do with its snapshots. */
export interface SnapshotAdministration {
  /** Joins the channel of the snapshot in a folder. */
  joinBySnapshot(folder: string, options: JoinBySnapshotOptions): Promise<SnapshotInfo>
  /** Returns the join by snapshot that is in progress. */
  joining(): { readonly folder: string; readonly progress: SnapshotProgress | undefined } | undefined
  /** @throws NodeError NODE_UNKNOWN_CHANNEL */
  of(channel: string): ChannelSnapshots
}

/** The calls that a peer answers for remote clients, independent of the wire protocol. Requests are serialized and signed. */
export class PeerApi {
  readonly name: string
  readonly mspId: string
  /** The five calls of Fabric's Gateway service. It prefers this peer. */
  readonly gateway: GatewayConnection
  /** Fabric's discovery service: channel membership and endorsement plans. */
  readonly discovery: Discovery
  private readonly node: () => PeerNode | undefined
  private readonly provider: IdentityProvider
  private readonly localMembership: () => Membership | undefined
  private readonly snapshotAdministration: SnapshotAdministration
  private readonly onAnnounce: (endpoint: PublicEndpoint) => void

  /** @internal */
  constructor(deps: {
    name: string
    mspId: string
    gateway: GatewayConnection
    /** Undefined while the peer is stopped. */
    node: () => PeerNode | undefined
    provider: IdentityProvider
    discovery: Discovery
    localMembership: () => Membership | undefined
    snapshots: SnapshotAdministration
    onAnnounce: (endpoint: PublicEndpoint) => void
  }) {
    this.name = deps.name
    this.mspId = deps.mspId
    this.gateway = deps.gateway
    this.node = deps.node
    this.provider = deps.provider
    this.discovery = deps.discovery
    this.localMembership = deps.localMembership
    this.snapshotAdministration = deps.snapshots
    this.onAnnounce = deps.onAnnounce
  }

  /** The channels that the peer has joined. */
  get channels(): readonly string[] {
    return this.node()?.channelNames ?? []
  }

  /** Publishes the endpoint at which this peer serves clients, through the discovery service of every peer. */
  announce(endpoint: PublicEndpoint): void {
    this.onAnnounce(endpoint)
  }

  /**
   * Simulates and endorses a serialized protos.SignedProposal.
   * @param call if its signal aborts while the proposal waits for a turn, the proposal is dropped with the signal's reason
   * @throws EndorserError before any chaincode runs, NodeError NODE_STOPPED
   */
  async endorse(signedProposal: Uint8Array, call?: { readonly signal: AbortSignal }): Promise<ProposalResponse> {
    return this.running().endorse(signedProposal, call)
  }

  /**
   * Returns the signer of a proposal, if that is a valid member of the channel.
   * It grants no access; a server uses it to charge its limits.
   */
  async signer(channel: string, request: SignedData): Promise<Identity | undefined> {
    try {
      const { config, environment } = this.channelOf(channel)
      return await signerOf(request, config.membership, transactionVerifier(this.provider, config), environment.clock.now())
    } catch (error) {
      if (error instanceof HeddleError) return undefined
      throw error
    }
  }

  /**
   * Checks that a request is signed by a valid channel member whom the resource's ACL admits, and returns the signer.
   *
   * @throws NodeError NODE_UNKNOWN_CHANNEL, NODE_CATCHING_UP, EndorserError, IdentityError
   */
  authorize(resource: ReadResource, channel: string, request: SignedData): Promise<Identity> {
    return this.admit(resource, channel, (membership, now) => signerOf(request, membership, this.provider, now))
  }

  /**
   * Like `authorize`, for a caller that has proved earlier that it holds the key of a serialized identity.
   *
   * @throws as `authorize`, so also if the certificate has expired or been revoked since
   */
  authorizeProven(resource: ReadResource, channel: string, identity: Uint8Array): Promise<Identity> {
    return this.admit(resource, channel, async (membership, now) => {
      await membership.preverify?.(identity, 'request')
      return validMember(identity, membership, now)
    })
  }

  /**
   * Yields the committed blocks that a signed DELIVER_SEEK_INFO envelope requests, for as long as the signer may read
   * them.
   *
   * @param onAuthorized called with the signer's identity once it is authorized
   * @throws OrderError (at the first read) ORDER_FORBIDDEN, ORDER_BLOCK_NOT_FOUND, ...; NodeError NODE_UNKNOWN_CHANNEL,
   * NODE_CATCHING_UP
   */
  deliver(
    resource: 'event/Block' | 'event/FilteredBlock',
    channel: string,
    envelope: Uint8Array,
    signal: AbortSignal,
    onAuthorized?: (reader: Identity) => void,
  ): AsyncGenerator<Block, void, undefined> {
    const found = this.channelOf(channel)
    const service = new DeliverService({
      channel,
      chain: found.committer,
      provider: this.provider,
      clock: found.environment.clock,
      authorize: (config, identity) => checkAccess(resource, config, identity),
      beforeFirstBlock: async () => {
        const seen = decoded(() => seenIn(envelope))
        if (seen !== undefined) await checkSeen(found, seen, signal)
      },
    })
    return retryableUntilMember(found, service.forClient(envelope, signal, onAuthorized))
  }

  /**
   * Yields, as one item, the private write sets of a committed block that a reader may see, for DeliverWithPrivateData. They count
   * against the reader's share of memory until the iteration goes on or the signal aborts.
   *
   * @param reader the identity that `deliver` authorized
   * @throws NodeError NODE_STOPPED, NODE_UNKNOWN_CHANNEL
   */
  privateData(
    channel: string,
    blockNumber: number,
    reader: Identity,
    signal: AbortSignal,
  ): AsyncIterable<readonly BlockWriteSet[]> {
    return this.channelOf(channel).privateData.stream(blockNumber, reader, signal)
  }

  /**
   * Checks that a request is signed by an administrator of the peer's own organization, and returns the peer's snapshots.
   *
   * @param now milliseconds since the Unix epoch
   * @throws EndorserError, IdentityError, NodeError NODE_STOPPED
   */
  async snapshots(request: SignedData, now: number): Promise<SnapshotAdministration> {
    this.running()
    const membership = this.localMembership()!
    checkPeerAccess('snapshot/submitrequest', membership, this.mspId, await signerOf(request, membership, this.provider, now))
    const snapshots = this.snapshotAdministration
    return { ...snapshots, of: (name) => snapshots.of(this.channelOf(name).channel) }
  }

  private async admit(
    resource: ReadResource,
    channel: string,
    authenticate: (membership: Membership, now: number) => Promise<Identity>,
  ): Promise<Identity> {
    const found = this.channelOf(channel)
    const { config, environment } = found
    try {
      const caller = await authenticate(config.membership, environment.clock.now())
      checkAccess(resource, config, caller)
      return caller
    } catch (error) {
      throw found.notYetMember ?? error
    }
  }

  private running(): PeerNode {
    const node = this.node()
    if (node === undefined) throw notRunning('peer', this.name)
    return node
  }

  private channelOf(name: string): PeerChannel {
    const found = this.running().channel(name)
    if (found !== undefined) return found
    throw unknownChannel('peer', this.name, name)
  }
}

/** Turns ORDER_FORBIDDEN into a retryable error while the peer has not yet committed the block that admits its organization. */
async function* retryableUntilMember(
  peer: PeerChannel,
  blocks: AsyncGenerator<Block, void, undefined>,
): AsyncGenerator<Block, void, undefined> {
  try {
    yield* blocks
  } catch (error) {
    throw (error instanceof OrderError && error.code === 'ORDER_FORBIDDEN' && peer.notYetMember) || error
  }
}
