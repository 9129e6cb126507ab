import { suggestion } from '@heddle/api/internal/config/nearest'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import type { ClientIdentity } from '@heddle/client/internal/gateway/options'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { notRunning, unknownChannel } from '@heddle/core/internal/node/errors'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import type { MspChange } from '@heddle/core/internal/private-data/distribution/msp-trust'
import type { MissingPrivateData } from '@heddle/core/internal/private-data/distribution/reconciler'
import type { ChannelSnapshots } from '../../features/snapshots/channel-snapshots.ts'
import { ChannelSnapshotsToken } from '../../features/snapshots/channel-snapshots.ts'
import type { JoinBySnapshotOptions, LedgerSnapshot } from '../../features/snapshots/ledger-snapshot.ts'
import type { OrderingStatus, PeerChannelStatus } from '../../features/status/node-status.ts'
import { OrderingStatusToken, PeerChannelStatusToken } from '../../features/status/node-status.ts'
import { withHaltRemedy } from '../../features/status/remedies.ts'
import type { ScrubStatus } from '../../features/upkeep/scrub/scrubber.ts'
import { ScrubToken } from '../../features/upkeep/scrubbing.ts'
import { Discovery } from '../../nodes/api/discovery/discovery.ts'
import { OrdererApi } from '../../nodes/api/orderer-api.ts'
import { PeerApi } from '../../nodes/api/peer-api.ts'
import type { ParticipationInfo } from '../../nodes/onboarding/participation.ts'
import type { OrdererSupervisor } from '../../nodes/orderer-supervisor.ts'
import type { PeerSupervisor } from '../../nodes/peer-supervisor.ts'
import type { PeerHost } from '../../nodes/service-plugins/peer-host.ts'
import type { ServiceStatus } from '../../nodes/service-plugins/service.ts'
import type { NetworkComponents } from '../components.ts'
import { type PeerHostDeps, peerHost } from '../hosting/peer-host.ts'

export type PeerHandleDeps = Pick<NetworkComponents, 'disks' | keyof PeerHostDeps>

/** The state of a node and its channels at one moment. */
export interface NodeStatus<C> {
  readonly name: string
  readonly mspId: string
  readonly running: boolean
  /** Present while the node starts. It says what the node is doing, as in `replaying channel main: 1200 of 5000 blocks`. */
  readonly starting?: string
  /** Present while the node retries a call to a backend. It names the call and its last error. */
  readonly notReadyReason?: string
  /** The bytes that the node can still write to the file system of its ledgers, and the size of that. Absent in memory. */
  readonly freeBytes?: number
  readonly totalBytes?: number
  /** Present while the node lacks disk space. It resumes by itself when there is room. */
  readonly isDiskFull?: true
  readonly channels: readonly C[]
}

export interface PeerStatus
  extends NodeStatus<PeerChannelStatus & { readonly dissemination: Readonly<Record<string, unknown>> }> {
  readonly organization: string
  /** The service plugins. Empty while the peer is stopped. */
  readonly services: readonly ServiceStatus[]
}

/** The state of an orderer at one moment. */
export type OrdererStatus = NodeStatus<OrderingStatus>

/**
 * A peer in this process, returned by `Network.peer`. It starts and stops the peer and reads its ledgers, without
 * access control.
 *
 * The methods that read a ledger throw NodeError NODE_STOPPED while the peer is stopped, and NODE_UNKNOWN_CHANNEL if it
 * has not joined the channel.
 */
export class Peer {
  readonly name: string
  readonly organization: string
  readonly mspId: string
  private readonly deps: PeerHandleDeps
  private readonly peer: PeerSupervisor

  /** @internal */
  constructor(deps: PeerHandleDeps, peer: PeerSupervisor) {
    this.deps = deps
    this.peer = peer
    this.name = peer.name
    this.organization = peer.organization
    this.mspId = peer.mspId
  }

  get running(): boolean {
    return this.peer.node !== undefined
  }

  /** Starts a stopped peer. It reopens its ledgers and then fetches the blocks that it missed. */
  start(): Promise<void> {
    return this.peer.start()
  }

  /** Stops the peer. Its ledgers are preserved, even in an in-memory network. */
  stop(): Promise<void> {
    return this.peer.stop()
  }

  /** Returns the number of blocks that the peer has committed on a channel. */
  height(channel: string): number {
    return this.channelOf(channel).committed
  }

  /**
   * Returns Fabric's running hash over all validation codes and state updates, in hex. All peers of a channel have the
   * same hash at the same height. It is empty after the genesis block.
   */
  commitHash(channel: string): string {
    return Buffer.from(this.channelOf(channel).ledger.commitHash).toString('hex')
  }

  /** Returns a hex hash of all chaincode data without versions, for comparing networks. It reads the whole state. */
  contentHash(channel: string): Promise<string> {
    return this.channelOf(channel).ledger.contentHash()
  }

  /**
   * Returns the private data that the peer lacks in the collections of which its organization is a member; empty if it has all. The
   * peer keeps asking the other members for it.
   */
  async missingPrivateData(channel: string): Promise<readonly MissingPrivateData[]> {
    return this.channelOf(channel).privateData.missing()
  }

  /**
   * Returns the changes of members' MSPs that their own administrators did not sign; normally there are none. An identity that is valid
   * only because of such a change gets no private data from this peer.
   */
  mspChanges(channel: string): readonly MspChange[] {
    return this.channelOf(channel).privateData.trust.changes
  }

  /**
   * Accepts one of the `mspChanges` for this peer, durably. Whoever controls the new definition can then read that member's private
   * data, so confirm the change with the member first.
   *
   * @throws PrivateDataError PRIVATE_DATA_UNKNOWN_MSP_CHANGE if the channel's latest config has no MSP with this fingerprint
   */
  async acceptMspChange(channel: string, fingerprint: string): Promise<void> {
    await this.channelOf(channel).privateData.acceptMspChange(fingerprint)
  }

  /**
   * Returns a committed block with its validation codes, or undefined if `number` is at or above the height.
   *
   * @throws PrunedError
   */
  block(channel: string, number: number): Promise<Block | undefined> {
    return this.channelOf(channel).ledger.blockUnlessPruned(number)
  }

  /**
   * Yields the committed blocks from number `from` on. With a signal it follows new commits until the signal aborts;
   * without one it ends at the last block.
   */
  blocks(channel: string, from = 0, signal?: AbortSignal): AsyncIterable<Block> {
    return this.channelOf(channel).ledger.blocks(from, signal)
  }

  /** Resolves when the peer has committed `height` blocks of a channel, the peer stops, or the signal aborts. */
  reach(channel: string, height: number, signal?: AbortSignal): Promise<void> {
    return this.channelOf(channel).committer.reach(height, signal)
  }

  /**
   * Checks all of the node's files of a channel now, at full speed, and repairs what it can.
   *
   * @throws ScrubError for damage that needs a restart or an operator; NetworkError NETWORK_BAD_ARGUMENT in a network in memory
   */
  async scrub(channel: string): Promise<ScrubStatus> {
    return scrubOf(this.peer, this.channelOf(channel).channel)
  }

  /** Takes and lists snapshots of a channel's ledger, and prunes its blocks. The result is valid until the peer stops. */
  snapshots(channel: string): ChannelSnapshots {
    return this.peer.find(this.channelOf(channel).channel, ChannelSnapshotsToken)!
  }

  /**
   * Joins the channel of a snapshot, now and at every later start, and resolves when its state is imported. The peer then fetches only
   * the later blocks. For a channel of the configuration, see `channels.NAME.snapshots` and `Organization.addPeer`.
   *
   * @param snapshot one that a peer of this process took, or the folder of one from Heddle or Fabric
   * @throws SnapshotError, in which case nothing was stored; NetworkError NETWORK_CHANNEL_KNOWN
   */
  joinBySnapshot(snapshot: LedgerSnapshot | string, options: JoinBySnapshotOptions = {}): Promise<SnapshotInfo> {
    return this.peer.joinBySnapshot(snapshot, options)
  }

  /** Returns the folder of a channel's ledger; undefined for an in-memory network. */
  ledgerPath(channel: string): string | undefined {
    const { folder } = this.deps.disks
    return folder === undefined ? undefined : new DataFolder(folder).ledger(this.name, channel)
  }

  /** The peer's own identity. */
  get identity(): ClientIdentity {
    return this.deps.organizations.clientIdentity(this.peer.member)
  }

  /** The peer's ledgers and clients as a service plugin gets them, for serving them from the application itself. */
  get host(): PeerHost {
    return peerHost(this.deps, this.peer)
  }

  /** @internal The calls that the peer answers for remote clients. `@heddle/fabric` exposes them over gRPC. */
  get api(): PeerApi {
    const { deps, peer, name, mspId } = this
    // A starting peer serves no clients, because it would report a channel that is not open yet as not joined.
    const node = () => (peer.node?.alive === true ? peer.node : undefined)
    const channel = (wanted: string) => {
      const serving = node()
      if (serving === undefined) throw notRunning('peer', name)
      return serving.channel(wanted)
    }
    return new PeerApi({
      name,
      mspId,
      gateway: deps.gateways.retrying(deps.gateways.ofPeer(peer)),
      node,
      provider: deps.organizations.provider,
      discovery: new Discovery({
        provider: deps.organizations.provider,
        channel,
        channels: () => node()?.channelNames ?? [],
        endorsers: (channel) => deps.gateways.endorsers(channel),
        localMembership: () => peer.localMembership?.(),
        now: () => deps.environment.clock.now(),
      }),
      localMembership: () => peer.localMembership?.(),
      snapshots: {
        joinBySnapshot: (folder, options) => peer.joinBySnapshot(folder, options),
        joining: () => peer.snapshotJoins.joining,
        of: (channel) => this.snapshots(channel),
      },
      onAnnounce: (endpoint) => peer.announce(endpoint),
    })
  }

  status(): PeerStatus {
    const { name, mspId, organization, running } = this
    const { node } = this.peer
    const channels = (node?.channelNames ?? []).map((channel) => ({
      ...withHaltRemedy(name, this.peer.find(channel, PeerChannelStatusToken)!()),
      dissemination: node!.disseminationStatus(channel),
    }))
    const services = running ? this.peer.services.map((service) => service.status()) : []
    return { name, mspId, organization, running, channels, services, ...readinessOf(this.peer) }
  }

  private channelOf(name: string): PeerChannel {
    const { node } = this.peer
    if (node === undefined) throw notRunning('peer', this.name)
    const found = node.channel(name)
    if (found !== undefined) return found
    throw unknownChannel('peer', this.name, name, suggestion(name, node.channelNames))
  }
}

/**
 * An orderer in this process, returned by `Network.orderer`. It starts and stops the node and manages the channels that
 * it participates in.
 */
export class Orderer {
  readonly name: string
  readonly mspId: string
  private readonly orderer: OrdererSupervisor

  /** @internal */
  constructor(orderer: OrdererSupervisor) {
    this.orderer = orderer
    this.name = orderer.name
    this.mspId = orderer.mspId
  }

  get running(): boolean {
    return this.orderer.node !== undefined
  }

  /** Starts an orderer that was stopped or killed. It reopens its channels and rejoins consensus. */
  start(): Promise<void> {
    return this.orderer.start()
  }

  /** Stops the orderer gracefully. Its blocks are preserved, even in an in-memory network. */
  stop(): Promise<void> {
    return this.orderer.stop()
  }

  /**
   * Simulates a crash. The orderer stops without notifying other nodes, transferring leadership or writing anything
   * more to disk. Broadcasts in flight have an unknown outcome. `start` restarts it.
   */
  kill(): Promise<void> {
    return this.orderer.kill()
  }

  /** Returns the number of durable blocks of a channel; undefined if the orderer is stopped or does not serve the channel. */
  height(channel: string): number | undefined {
    return this.orderer.host(channel)?.height
  }

  /**
   * Checks all of the node's files of a channel now, at full speed, and repairs what it can.
   *
   * @throws ScrubError for damage that needs a restart or an operator; NetworkError NETWORK_BAD_ARGUMENT in a network in memory
   */
  scrub(channel: string): Promise<ScrubStatus> {
    return scrubOf(this.orderer.host(channel) && this.orderer, channel)
  }

  /** The names of the channels that the orderer serves or is joining; empty while it is stopped. */
  get channels(): readonly string[] {
    return this.orderer.participation.names
  }

  /**
   * Returns the orderer's role and status on a channel.
   *
   * @throws NodeError NODE_STOPPED, NODE_UNKNOWN_CHANNEL
   */
  participation(channel: string): ParticipationInfo {
    return this.orderer.participation.info(channel)
  }

  /**
   * Joins a channel, like Fabric's `osnadmin channel join`. The membership survives restarts. An orderer that is not
   * among the channel's consenters follows the chain until a config update adds it. Peers join separately.
   *
   * @param block the genesis block or a later config block. With a later one, the status is `onboarding` until the
   * preceding blocks have been fetched from the other orderers.
   * @throws ChannelError if the block is not a config block
   * @throws NetworkError NETWORK_CHANNEL_KNOWN, NETWORK_CHANNEL_NOT_SUITED, NETWORK_BAD_ARGUMENT; NodeError
   * NODE_STOPPED
   */
  async join(block: Block): Promise<ParticipationInfo> {
    // Passing the raw bytes of a block file is a likely mistake.
    if (typeof block?.envelope !== 'function')
      throw new NetworkError(
        'NETWORK_BAD_ARGUMENT',
        'join requires a Block; decode bytes with Block.decode from @heddle/api/model',
      )
    return this.orderer.participation.join(block)
  }

  /**
   * Leaves a channel, or cancels joining it. The orderer deletes its blocks of the channel, unless its consensus could
   * not safely restart without them; in that case a later `join` continues from them.
   *
   * @throws NodeError NODE_STOPPED, NODE_UNKNOWN_CHANNEL
   */
  leave(channel: string): Promise<void> {
    return this.orderer.participation.leave(channel)
  }

  /** @internal The calls that the orderer answers for remote clients. `@heddle/fabric` exposes them over gRPC. */
  get api(): OrdererApi {
    return new OrdererApi(this.name, this.mspId, () => this.orderer.node)
  }

  status(): OrdererStatus {
    const { name, mspId, running } = this
    const { node } = this.orderer
    return {
      name,
      mspId,
      running,
      ...readinessOf(this.orderer),
      channels: (node?.channelNames ?? []).map((channel) =>
        withHaltRemedy(name, this.orderer.find(channel, OrderingStatusToken)!()),
      ),
    }
  }
}

function readinessOf({ starting, notReadyReason, disk }: PeerSupervisor | OrdererSupervisor) {
  return {
    ...(starting !== undefined && { starting }),
    ...(notReadyReason !== undefined && { notReadyReason }),
    ...disk.status,
  }
}

async function scrubOf(node: PeerSupervisor | OrdererSupervisor | undefined, channel: string): Promise<ScrubStatus> {
  const scrubber = node?.find(channel, ScrubToken)?.scrubber
  if (scrubber !== undefined) return scrubber.scrub()
  throw new NetworkError('NETWORK_BAD_ARGUMENT', `the node does not serve channel ${channel} from a disk`, { channel })
}
