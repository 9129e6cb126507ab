import type { DeliverEndpoint } from '@heddle/api/dissemination'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Clock } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import type { DirectoryPeer, EndorserEndpoint } from '@heddle/core/internal/node/directory'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import type { OrdererSupervisor } from '../../nodes/orderer-supervisor.ts'
import type { PeerSupervisor } from '../../nodes/peer-supervisor.ts'
import { ORDERER_RECOVERY_TIMEOUT_MS } from '../limits.ts'

/** The nodes of this process by name. Each call checks which of them are running. */
export class NodeRegistry {
  readonly peers = new Map<string, PeerSupervisor>()
  readonly orderers = new Map<string, OrdererSupervisor>()
  /** The results of `channelPeers`, by organization and channel. */
  private readonly peerCache = new Map<string, Map<string | undefined, readonly PeerChannel[]>>()

  endorsers(channel: string): readonly EndorserEndpoint[] {
    const found: EndorserEndpoint[] = []
    for (const { node } of this.peers.values())
      if (node?.channel(channel) !== undefined) found.push(node.endorserEndpoint(channel))
    return found
  }

  /** Returns the peers among `joined` that belong to this process but do not serve the channel now. */
  stoppedPeers(channel: string, joined: Iterable<string>): readonly DirectoryPeer[] {
    return [...joined].flatMap((node) => {
      const peer = this.peers.get(node)
      if (peer === undefined || peer.node?.channel(channel) !== undefined) return []
      return { node, mspId: peer.mspId, identity: peer.member.identity }
    })
  }

  broadcasters(channel: string): readonly BroadcastEndpoint[] {
    const found: BroadcastEndpoint[] = []
    for (const { node } of this.orderers.values())
      if (node?.channel(channel) !== undefined) found.push(node.broadcastEndpoint(channel))
    return found
  }

  deliverers(channel: string): readonly DeliverEndpoint[] {
    const found: DeliverEndpoint[] = []
    for (const { node } of this.orderers.values())
      if (node?.channel(channel) !== undefined) found.push(node.deliverEndpoint(channel))
    return found
  }

  /** Returns the newest channel config that any node here has. Other nodes may have been down during an update. */
  latestConfig(channel: string): ChannelConfig | undefined {
    let latest: ChannelConfig | undefined
    const consider = (config: ChannelConfig | undefined): void => {
      if (config !== undefined && (latest === undefined || config.sequence > latest.sequence)) latest = config
    }
    for (const peer of this.channelPeers(channel)) consider(peer.config)
    for (const orderer of this.orderers.values()) consider(orderer.host(channel)?.config)
    return latest
  }

  /**
   * Waits until the peers have committed all blocks that the orderers have. This process must run all orderers.
   *
   * @throws NetworkError NETWORK_ORDERERS_BEHIND
   */
  async waitForCatchUp(channel: string, clock: Clock): Promise<void> {
    const hosts = [...this.orderers.values()].flatMap((orderer) => orderer.host(channel) ?? [])
    const ordererHeight = (): number => Math.max(0, ...hosts.map(({ height }) => height))
    if (hosts.length > 0 && clock.manual !== true) await this.checkOrderers(channel, ordererHeight, clock)
    const height = ordererHeight()
    await Promise.all(this.channelPeers(channel).map((peer) => peer.committer.reach(height)))
  }

  /**
   * Peers get their blocks from the orderers. If no orderer has as many, the orderers' data was lost or restored from
   * an older backup, and new blocks would form a fork that no peer accepts.
   */
  private async checkOrderers(channel: string, ordererHeight: () => number, clock: Clock): Promise<void> {
    const committed = Math.max(0, ...this.channelPeers(channel).map(({ committer }) => committer.accepted))
    let height = ordererHeight()
    for (let since = clock.monotonic(); height < committed; ) {
      await new Promise<void>((resolve) => clock.setTimer(50, resolve, true))
      const now = ordererHeight()
      // Orderers that derive blocks from a log may still be rebuilding them.
      if (now > height) since = clock.monotonic()
      else if (clock.monotonic() - since > ORDERER_RECOVERY_TIMEOUT_MS) {
        const nodes = [...this.orderers.values()].flatMap((each) => (each.host(channel) ? ` --node ${each.name}` : [])).join('')
        const message = `channel ${channel}: the peers have ${committed} blocks, the orderers ${now}; run \`heddle channel recover --channel ${channel}${nodes}\`, after which the orderers fetch the missing blocks from the peers; if their plugin keeps a log elsewhere, as Kafka does, replace that log as its documentation says`
        throw new NetworkError('NETWORK_ORDERERS_BEHIND', message, { channel, peers: committed, orderers: now })
      }
      height = now
    }
  }

  /** Returns the channel on each running peer where it has not halted, with the peers of `mspId` first. */
  channelPeers(channel: string, mspId?: string): readonly PeerChannel[] {
    // This is called several times for each transaction, and the previous result is almost always still valid.
    const known = this.peerCache.get(channel)?.get(mspId)
    if (known !== undefined && this.isCacheValid(known, channel)) return known
    const own: PeerChannel[] = []
    const others: PeerChannel[] = []
    for (const peer of this.peers.values()) {
      const found = servedChannel(peer, channel)
      if (found?.running === true) (found.mspId === mspId ? own : others).push(found)
    }
    const found = own.length === 0 ? others : [...own, ...others]
    this.peerCache.set(channel, (this.peerCache.get(channel) ?? new Map()).set(mspId, found))
    return found
  }

  private isCacheValid(known: readonly PeerChannel[], channel: string): boolean {
    let running = 0
    for (const peer of this.peers.values()) {
      const found = servedChannel(peer, channel)
      if (found?.running !== true) continue
      if (!known.includes(found)) return false
      running++
    }
    return running === known.length
  }

  /** Returns the channel on those running peers where it has halted. */
  haltedPeers(channel: string): readonly PeerChannel[] {
    return [...this.peers.values()].flatMap((peer) => servedChannel(peer, channel) ?? []).filter(({ running }) => !running)
  }
}

/** Returns the channel on a running peer, even if it has halted. */
function servedChannel({ node }: PeerSupervisor, channel: string): PeerChannel | undefined {
  return node?.alive === true ? node.channel(channel) : undefined
}
