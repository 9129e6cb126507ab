import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import type { ConfigChain } from '../../channel/config/config-history.ts'
import { bftQuorum } from '../../channel/config/consenters.ts'
import { memberOf } from '../../channel/policy/signed-data.ts'
import { withTimeout } from '../../concurrency/with-timeout.ts'
import type { Environment } from '../../ports/environment.ts'
import type { IdentityProvider } from '../../ports/identity.ts'
import { coreToken } from '../../ports/tokens.ts'
import { OBSERVATION_TIMEOUT_MS, STALLED_AFTER_MS } from '../limits.ts'
import type { DirectoryNode, NetworkDirectory } from '../network-directory.ts'
import { assessChannel, believedHeight } from './assess-channel.ts'
import { ChainComparer, type ChainComparerDeps } from './chain-comparer.ts'
import type { ChannelNode, ChannelObservation, ChannelStatus } from './channel-status.ts'
import type { NodeProgress } from './node-progress.ts'

export interface ChannelObserverDeps extends Pick<ChainComparerDeps, 'base'> {
  readonly channel: string
  readonly self: DirectoryNode
  readonly environment: Pick<Environment, 'clock' | 'transport'>
  readonly provider: IdentityProvider
  readonly directory: NetworkDirectory
  readonly chain: ConfigChain
  /** Returns undefined if the node does not answer before the signal aborts. */
  ask(node: DirectoryNode, signal: AbortSignal): Promise<NodeProgress | undefined>
  /** Returns what this node reports besides the end of its chain. */
  report(): Omit<NodeProgress, 'height' | 'blockHash' | 'commitHash'>
}

export const ChannelObserverToken = coreToken<ChannelObserver>('ChannelObserver')

/** Finds out, for one peer or orderer, how the other nodes of a channel are doing and whether they have its chain. */
export class ChannelObserver {
  readonly channel: string
  readonly node: string
  private readonly deps: ChannelObserverDeps
  private readonly comparer: ChainComparer
  private readonly stopping = new AbortController()
  private running: Promise<ChannelStatus> | undefined
  /** The nodes that lack blocks, each with its height and the monotonic time since which it has had that height. */
  private lagging = new Map<string, { readonly height: number; readonly since: number }>()

  constructor(deps: ChannelObserverDeps) {
    this.deps = deps
    this.channel = deps.channel
    this.node = deps.self.name
    this.comparer = new ChainComparer({ ...deps, transport: deps.environment.transport })
  }

  /** Returns what this node tells the others. */
  async progress(): Promise<NodeProgress> {
    const { height, blockHash, commitHash } = await this.comparer.end()
    return { ...this.deps.report(), height, blockHash, commitHash }
  }

  /** Asks all nodes, which takes two seconds at most. Concurrent calls share one result, so clients cannot multiply the work. */
  status(): Promise<ChannelStatus> {
    const { clock } = this.deps.environment
    this.running ??= withTimeout(clock, OBSERVATION_TIMEOUT_MS, (signal) => this.observe(signal), {
      signal: this.stopping.signal,
    })
      .then((observation) => assessChannel(observation, clock.now()))
      .finally(() => {
        this.running = undefined
      })
    return this.running
  }

  /** Resolves when the observer no longer reads the ledger. */
  async stop(): Promise<void> {
    this.stopping.abort()
    await this.running?.catch(() => {})
  }

  private async observe(signal: AbortSignal): Promise<ChannelObservation> {
    const { channel, self, directory, chain } = this.deps
    const config = chain.config()
    const describe = nodeDescriber(directory, config)
    const end = await this.comparer.end()
    const compare = this.comparer.round(end, signal)
    // The configuration of a process may still have the nodes of an organization that the channel has removed.
    const others = [...directory.peers(channel), ...directory.orderers(channel)].filter(
      ({ name, mspId }) => name !== self.name && config.membership.mspIds.includes(mspId),
    )
    const nodes = await Promise.all(
      others.map(async (node) => {
        const progress = await this.deps.ask(node, signal)
        return { ...describe(node, progress), chain: progress && (await compare(node, progress)) }
      }),
    )
    const own: ChannelNode = { ...describe(self, { ...this.deps.report(), ...end }), chain: { result: 'same' } }
    return this.withStalls(observationOf(config, self.name, self.mspId, [own, ...nodes]))
  }

  private withStalls(observation: ChannelObservation): ChannelObservation {
    const now = this.deps.environment.clock.monotonic()
    const believed = believedHeight(observation)
    const isProvedBehind = observation.nodes.some(({ chain }) => chain?.result === 'longer')
    const before = this.lagging
    this.lagging = new Map()
    const nodes = observation.nodes.map((node) => {
      const { name, height } = node
      if (height === undefined || !(height < believed || (name === this.node && isProvedBehind))) return node
      const known = before.get(name)
      const since = known?.height === height ? known.since : now
      this.lagging.set(name, { height, since })
      return { ...node, isStalled: now - since >= STALLED_AFTER_MS }
    })
    return { ...observation, nodes }
  }
}

/** Returns a function that describes a node by what it has reported, if anything. */
export function nodeDescriber(directory: NetworkDirectory, config: ChannelConfig) {
  const consenters = directory.consenters(config)
  const isRejected = (identity: Uint8Array | undefined): boolean =>
    identity !== undefined && memberOf(config.membership, identity) === undefined
  return ({ name, mspId, role }: DirectoryNode, progress: NodeProgress | undefined): ChannelNode => ({
    name,
    mspId,
    role,
    height: progress?.height,
    isLeader: role === 'orderer' && progress?.isLeader === true,
    expiresAt: progress && memberOf(config.membership, progress.identity)?.expiresAt,
    problem: progress?.problem || undefined,
    isListedCertificateInvalid: role === 'peer' && isRejected(directory.identityOf(name, config.channel)),
    isFollower: role === 'orderer' && progress?.isFollower === true,
    isConsenter: role === 'orderer' && consenters.length > 0 ? consenters.includes(name) : undefined,
  })
}

export function observationOf(
  { channel, ordering: { quorum, consenters } }: ChannelConfig,
  observer: string | undefined,
  mspId: string,
  nodes: readonly ChannelNode[],
): ChannelObservation {
  return {
    channel,
    observer,
    mspId,
    bft: quorum > 0 ? { quorum, faults: bftQuorum(consenters.length).faults } : undefined,
    nodes,
  }
}
