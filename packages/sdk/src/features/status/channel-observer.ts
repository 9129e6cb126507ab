import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import { acceptedSigner } from '@heddle/api/internal/channel/preverify'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Environment } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { ConfigChain } from '@heddle/core/internal/channel/config/config-history'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import { certificateIn } from '../../directory/channel-nodes.ts'
import type { DirectoryNode, NetworkDirectory } from '../../directory/network-directory.ts'
import { assessChannel, believedHeight } from './assess-channel.ts'
import { ChainComparer, type ChainComparerDeps } from './chain-comparer.ts'
import type {
  ChannelObservation,
  ChannelStatus,
  GatewayObservation,
  NodeDetails,
  ObservedNode,
  StatusCaller,
} from './channel-status.ts'
import { isSilent, namesOf } from './channel-status.ts'
import { MAX_REPORTED_NAMES, OBSERVATION_LIFETIME_MS, OBSERVATION_TIMEOUT_MS, STALLED_AFTER_MS } from './limits.ts'
import { knownDetails, type NodeProgress, silenceReason } from './node-progress.ts'
import { RecentOutages } from './recent-outages.ts'

/** Returns undefined if the node does not answer before the signal aborts. */
type ProgressAsker = (
  node: DirectoryNode,
  signal: AbortSignal,
  onFailure?: (error: HeddleError) => void,
) => Promise<NodeProgress | undefined>

export interface ChannelObserverDeps extends Pick<ChainComparerDeps, 'base'> {
  readonly channel: string
  readonly self: DirectoryNode
  readonly environment: Pick<Environment, 'clock' | 'transport'>
  readonly provider: IdentityProvider
  readonly directory: NetworkDirectory
  readonly chain: ConfigChain
  readonly isSharedWithFabric: boolean
  readonly ask: ProgressAsker
  /** Called when a peer claims another commit hash than this one's. */
  onOtherCommitHash?(): void
  /** Returns what this node reports besides the end of its chain. */
  report(): Omit<NodeProgress, 'height' | 'blockHash' | 'commitHash' | 'details'> & { readonly details: NodeDetails }
  /** Only a peer has a gateway. */
  readonly gateway?: {
    observe(): Promise<GatewayObservation>
    /** Returns the chaincodes that this peer or another runs; undefined if it does not say. */
    chaincodesOf(peer: string, signal: AbortSignal): Promise<ObservedNode['chaincodes']>
    isLocal(peer: string): boolean
  }
}

export const ChannelObserverToken = coreToken<ChannelObserver>('ChannelObserver')

/** Finds out, for one peer or orderer, how the other nodes of a channel are doing and whether they have its chain. */
export class ChannelObserver {
  readonly channel: string
  readonly node: string
  private readonly deps: ChannelObserverDeps
  private readonly comparer: ChainComparer
  private readonly stopping = new AbortController()
  private running: Promise<ChannelObservation> | undefined
  /** The nodes that did not respond in the last round, and the monotonic time of that round. */
  private lastRound: { readonly silent: readonly string[]; readonly at: number } | undefined
  private readonly outages = new RecentOutages()
  /** The nodes that lack blocks, each with its height and the monotonic time since which it has had that height. */
  private lagging = new Map<string, { readonly height: number; readonly since: number }>()

  constructor(deps: ChannelObserverDeps) {
    this.deps = deps
    this.channel = deps.channel
    this.node = deps.self.name
    this.comparer = new ChainComparer({ ...deps, transport: deps.environment.transport })
  }

  /** Returns what this node tells a member of an organization. */
  async progress(callerMspId: string): Promise<NodeProgress> {
    const { lastRound } = this
    const { self, environment, provider, isSharedWithFabric } = this.deps
    const end = await this.comparer.end()
    const { details, ...report } = this.deps.report()
    const isRecent = lastRound !== undefined && environment.clock.monotonic() - lastRound.at < OBSERVATION_LIFETIME_MS
    const unreachable = isRecent && lastRound.silent.length <= MAX_REPORTED_NAMES ? lastRound.silent : undefined
    const hidden = callerMspId === self.mspId ? {} : { reason: undefined, scrubFindings: details.scrubFindings && 'damage' }
    const pluginCapability = provider.signatureFormat?.().capability
    const time = Math.floor(environment.clock.now())
    return { ...report, ...end, details: { ...details, ...hidden, unreachable, time, pluginCapability, isSharedWithFabric } }
  }

  /** Asks all nodes, for 1.2 s at most. Concurrent calls share one round, so clients cannot multiply the requests. */
  async status(caller?: StatusCaller): Promise<ChannelStatus> {
    const { clock } = this.deps.environment
    const now = clock.now()
    this.running ??= withTimeout(clock, OBSERVATION_TIMEOUT_MS, (signal) => this.observe(signal), {
      signal: this.stopping.signal,
    }).finally(() => {
      this.running = undefined
    })
    return assessChannel(await this.running, now, caller)
  }

  /** Resolves when the observer no longer reads the ledger. */
  async stop(): Promise<void> {
    this.stopping.abort()
    await this.running?.catch(() => {})
  }

  private async observe(signal: AbortSignal): Promise<ChannelObservation> {
    const { channel, self, directory, chain, gateway, ask, environment, isSharedWithFabric } = this.deps
    const config = chain.config()
    const describe = nodeDescriber({ ...environment, directory, config, mspId: self.mspId, ask })
    const end = await this.comparer.end()
    const compare = this.comparer.round(end, signal)
    // A read of the state waits for as long as the database is down.
    const aborted = new Promise<undefined>((resolve) =>
      signal.aborted ? resolve(undefined) : signal.addEventListener('abort', () => resolve(undefined)),
    )
    const inTime = <T>(read: Promise<T> | undefined) =>
      Promise.race([read, aborted]).catch((error: unknown) => (error instanceof HeddleError ? undefined : Promise.reject(error)))
    const chaincodesOf = ({ name, role }: DirectoryNode) =>
      inTime(role === 'peer' ? gateway?.chaincodesOf(name, signal) : undefined)
    // The configuration of a process may still have the nodes of an organization that the channel has removed.
    const others = [...directory.peers(channel), ...directory.orderers(channel)].filter(
      ({ name, mspId }) => name !== self.name && config.membership.mspIds.includes(mspId),
    )
    const observeOther = async (node: DirectoryNode): Promise<ObservedNode> => {
      const { progress, described } = await describe.ask(node, signal)
      if (progress === undefined) return described
      const [agreement, chaincodes] = await Promise.all([compare(node, progress), chaincodesOf(node)])
      if (agreement?.result === 'other-commit') this.deps.onOtherCommitHash?.()
      return { ...described, chain: agreement, chaincodes, isLocal: gateway?.isLocal(node.name) === true }
    }
    const [nodes, observed, chaincodes] = await Promise.all([
      Promise.all(others.map(observeOther)),
      inTime(gateway?.observe()),
      chaincodesOf(self),
    ])
    this.lastRound = { silent: namesOf(nodes.filter(isSilent)), at: environment.clock.monotonic() }
    const described = describe.of(self, { ...(await this.progress(self.mspId)), ...end })
    const own: ObservedNode = { ...described, chain: { result: 'same' }, chaincodes, isLocal: true }
    const observation = observationOf(config, self.name, self.mspId, [own, ...this.outages.discount(nodes, this.lastRound.at)])
    return this.withStalls({ ...observation, isSharedWithFabric, gateway: observed })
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

interface DescriberDeps extends Pick<Environment, 'clock'> {
  readonly directory: NetworkDirectory
  readonly config: ChannelConfig
  /** The organization whose nodes may explain themselves in their own words. */
  readonly mspId: string
  readonly ask: ProgressAsker
}

/** Returns functions that describe a node by what it has just reported, if anything, and that ask it for that report. */
export function nodeDescriber({ directory, config, clock, mspId: own, ask }: DescriberDeps) {
  const { channel, membership } = config
  const consenters = directory.consenters(config)
  const nodes = [...directory.peers(channel), ...directory.orderers(channel)]
  const known = new Set(nodes.flatMap(({ name, mspId }) => [name, `@${mspId}`]))
  const members = Object.values(config.organizations).flat()
  const organizations = new Set(members.flatMap(({ name, mspId }) => [name, mspId, mspId.replace(/MSP$/, '')]))
  const of = ({ name, mspId, role }: DirectoryNode, progress: NodeProgress | undefined): ObservedNode => {
    const accepted = (serialized: Uint8Array | undefined) => {
      const identity = serialized && acceptedSigner(membership, serialized)
      return identity?.mspId === mspId ? identity : undefined
    }
    const listed = role === 'peer' ? directory.identityOf(name, channel) : undefined
    const identity = accepted(progress?.identity)
    return {
      ...(progress?.details && knownDetails(progress.details, mspId === own, known)),
      name,
      mspId,
      role,
      height: progress?.height,
      isLeader: role === 'orderer' && progress?.isLeader === true,
      identity: role === 'peer' ? (identity ?? accepted(listed)) : undefined,
      expiresAt: identity?.expiresAt,
      validFrom: identity && certificateIn(progress!.identity)?.notBefore,
      clockOffset: progress?.details && progress.details.time - Math.floor(clock.now()),
      problem: progress?.problem || undefined,
      isNameAmbiguous: organizations.has(name),
      isCertificateInvalid: role === 'peer' && Boolean(progress?.identity.length) && identity === undefined,
      isListedCertificateInvalid: listed !== undefined && accepted(listed) === undefined,
      isFollower: role === 'orderer' && progress?.isFollower === true,
      isConsenter: role === 'orderer' && consenters.length > 0 ? consenters.includes(name) : undefined,
    }
  }
  return {
    of,
    async ask(node: DirectoryNode, signal: AbortSignal) {
      let reason: string | undefined
      const progress = await ask(node, signal, (error) => {
        reason = silenceReason(error)
      })
      return { progress, described: { reason, ...of(node, progress) } }
    },
  }
}

export function observationOf(
  { channel, organizations, ordering: { quorum, consenters } }: ChannelConfig,
  observer: string | undefined,
  mspId: string,
  nodes: readonly ObservedNode[],
): ChannelObservation {
  return {
    channel,
    observer,
    mspId,
    bft: quorum > 0 ? { quorum, faults: bftQuorum(consenters.length).faults } : undefined,
    nodes,
    members: organizations.application.map((each) => each.mspId),
  }
}
