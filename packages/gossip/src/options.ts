import { openFileLimit, scaledToMemory } from '@heddle/api/utilities'
import { GossipError } from './errors.ts'
import { MAX_INLINE_BLOCK_BYTES, PULL_WINDOW_BYTES, STATE_UPDATE_DELAY_MS } from './limits/limits.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** The addresses of a node. */
export type NodeAddresses = {
  /** The multiaddrs to listen on. */
  readonly listen?: readonly string[]
  /** The multiaddrs to advertise, if they differ from the listen addresses. */
  readonly announce?: readonly string[]
}

type NeighborOptions = { readonly own?: number; readonly others?: number; readonly refresh?: number }

/**
 * The plugin's options. The README lists and explains the defaults.
 */
export type GossipOptions = NodeAddresses & {
  readonly transport?: 'tcp' | 'memory'
  readonly nodes?: Readonly<Record<string, NodeAddresses>>
  readonly bootstrap?: readonly string[]
  readonly scope?: 'organization' | 'channel'
  readonly leaders?: readonly string[]
  readonly election?: {
    readonly claimInterval?: number
    readonly leaderTimeout?: number
    readonly startupGracePeriod?: number
    readonly cooldown?: number
  }
  readonly neighbors?: NeighborOptions
  readonly mesh?: {
    readonly degree?: number
    readonly lowDegree?: number
    readonly highDegree?: number
    readonly heartbeat?: number
  }
  readonly antiEntropy?: {
    readonly interval?: number
    readonly grace?: number
    readonly parallel?: number
    readonly window?: number
  }
  readonly limits?: {
    readonly connections?: number
    readonly unauthenticated?: number
    readonly handshakesPerSecond?: number
    readonly pendingBlocks?: number
    readonly pendingBytes?: number
    readonly ban?: number
  }
}

export type ResolvedOptions = ReturnType<typeof resolveOptions>

/**
 * Applies the defaults and derives the internal limits. Times are in milliseconds.
 *
 * @param peers the names of the peers in the node's organization, if known
 * @throws GossipError GOSSIP_BAD_OPTIONS
 */
export function resolveOptions(options: GossipOptions, node: string, peers?: readonly string[]) {
  const { transport = 'tcp', nodes = {}, bootstrap = [], scope = 'organization', leaders, mesh = {}, limits = {} } = options
  const { election = {}, neighbors = {} } = options
  const own = nodes[node] ?? {}
  const listen = own.listen ?? options.listen ?? (transport === 'memory' ? undefined : ['/ip4/127.0.0.1/tcp/0'])
  const degree = mesh.degree ?? 6
  const interval = options.antiEntropy?.interval ?? 1_000
  const unresponsiveAfter = 5 * interval + 5_000
  /** Twice the message rate of an honest neighbor, which sends one heartbeat per interval and one message per state update. */
  const perSecond = Math.max(50, Math.ceil((2 * 1_000) / interval + (2 * 1_000) / STATE_UPDATE_DELAY_MS.few))
  const resolved = {
    /** Undefined selects an in-process address. */
    listen,
    announce: own.announce ?? options.announce ?? [],
    bootstrap,
    scope,
    // If no configured leader belongs to this organization, the list becomes empty and the organization elects one.
    leaders: peers === undefined ? leaders : leaders?.filter((leader) => peers.includes(leader)),
    election: {
      claimInterval: election.claimInterval ?? 1_000,
      leaderTimeout: election.leaderTimeout ?? 5_000,
      startupGracePeriod: election.startupGracePeriod ?? 3_000,
      cooldown: election.cooldown ?? 15_000,
    },
    neighbors: {
      own: neighbors.own ?? 12,
      others: neighbors.others ?? 4,
      parallel: 8,
      backoff: { min: 250, max: 30_000 },
      addresses: 1_000,
      refresh: neighbors.refresh ?? 60_000,
    },
    mesh: {
      degree,
      lowDegree: mesh.lowDegree ?? Math.max(1, Math.floor((degree * 2) / 3)),
      highDegree: mesh.highDegree ?? degree * 2,
      heartbeat: mesh.heartbeat ?? 700,
      maxMessageBytes: MAX_INLINE_BLOCK_BYTES + 64 * KIB,
      maxQueuedBytes: 24 * MIB,
    },
    antiEntropy: {
      interval,
      grace: options.antiEntropy?.grace ?? 300,
      farLag: 16,
      pulls: {
        parallel: options.antiEntropy?.parallel ?? 4,
        perSource: 2,
        blocks: options.antiEntropy?.window ?? 128,
        bytes: PULL_WINDOW_BYTES,
        windows: 8,
        backoffMs: 500,
      },
      pullTimeout: 10_000,
      serve: 32,
      /** Twice what an honest peer requests from one neighbor. */
      servePeer: 4,
    },
    connections: {
      // libp2p accepts these connections itself, so they are not in the budget of the other listeners.
      total: limits.connections ?? Math.min(300, Math.floor(openFileLimit() / 8)),
      unauthenticated: limits.unauthenticated ?? 32,
      handshakes: 32,
      perSecond: limits.handshakesPerSecond ?? 1_000_000,
      handshakeTimeout: 5_000,
      streams: 64,
      bufferedBytes: scaledToMemory(384 * MIB),
    },
    chain: {
      blocks: limits.pendingBlocks ?? 64,
      bytes: limits.pendingBytes ?? scaledToMemory(64 * MIB),
      unchecked: 64,
    },
    relay: {
      maxInlineBytes: MAX_INLINE_BLOCK_BYTES,
      maxBlockBytes: 100 * MIB,
      early: 32,
      earlyBytes: 32 * MIB,
      earlyTimeout: 2_000,
      /** Three times the state update delay of a peer with few neighbors. */
      confirmWait: 150,
    },
    link: {
      messageBytes: 64 * KIB,
      /**
       * The rate limit per neighbor. The burst covers the messages that queue up while this peer is paused, until the
       * neighbor disconnects.
       */
      burst: Math.ceil((perSecond * unresponsiveAfter) / 1_000),
      perSecond,
      /** The rate limit on duplicate and out-of-order blocks, of which honest neighbors send few. */
      uselessBurst: 500,
      uselessPerSecond: 100,
      /** The time without a message after which a neighbor is unresponsive. */
      unresponsiveAfter,
    },
    /** The lifetime of this node's binding, and the maximum that is accepted from other peers. */
    binding: { lifetime: 3_600_000, maxLifetime: 2 * 3_600_000 },
    ban: limits.ban ?? 600_000,
    deliverBackoff: { min: 50, max: 5_000 },
  }
  if (resolved.mesh.lowDegree > degree || resolved.mesh.highDegree < degree)
    throw new GossipError('GOSSIP_BAD_OPTIONS', 'mesh.degree must be between mesh.lowDegree and mesh.highDegree', {
      mesh: resolved.mesh,
    })
  if (resolved.election.leaderTimeout < 2 * resolved.election.claimInterval)
    throw new GossipError('GOSSIP_BAD_OPTIONS', 'election.leaderTimeout must be at least twice election.claimInterval', {
      election: resolved.election,
    })
  return resolved
}
