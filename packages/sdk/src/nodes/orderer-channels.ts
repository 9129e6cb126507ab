import { consenterKey } from '@heddle/api/internal/channel/consenters'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import { SerializedIdentity } from '@heddle/api/model'
import type { OrderingConfig } from '@heddle/api/ordering-service'
import { Mutex } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { consensusIdentity } from '@heddle/core/internal/channel/config/raft-consenters'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { notRunning, unknownChannel } from '@heddle/core/internal/node/errors'
import { nodesOnChannel } from '../config/channel-nodes.ts'
import { type LedgerNode, nodesOf } from '../directory/channel-nodes.ts'
import type { ChannelRecord } from '../directory/channel-record.ts'
import type { NetworkDirectory } from '../directory/network-directory.ts'
import { markFounded } from '../features/recovery/recovery-file.ts'
import { JoinedChannels } from './joined-channels.ts'
import { OnboardingChannels } from './onboarding/onboarding-channels.ts'
import type { OrdererComponents, ParticipationInfo } from './onboarding/participation.ts'

export interface OrdererChannelsDeps {
  readonly name: string
  readonly config: NetworkConfig
  /** Returns the consensus types for which the network has a plugin. */
  consensusTypes(): readonly string[]
  /** Returns whether this orderer is meant to run the plugin for a consensus type. */
  runs(consensusType: string): boolean
  /** Returns the names of the configured orderers. */
  orderers(): readonly string[]
  readonly channels: Map<string, ChannelRecord>
  readonly directory: NetworkDirectory
  /** Undefined while the node is stopped. */
  running(): OrdererComponents | undefined
  identityOf(node: string): Uint8Array | undefined
  /** Returns this orderer's `tlsKey`. */
  tlsKey(): string | undefined
  /** Starts to use the TLS key by which a config names this orderer, if it does. */
  adoptClusterKey(config: ChannelConfig): Promise<void>
  open(channel: string): Promise<void>
  close(channel: string): Promise<void>
}

/**
 * The channel participation of one orderer: the configured channels, plus those it has joined, minus those it has left.
 * Each change is written to the node's disk before it takes effect.
 */
export class OrdererChannels {
  private readonly deps: OrdererChannelsDeps
  private readonly mutex = new Mutex()
  private readonly leftSinceStart = new Set<string>()
  private readonly onboarding: OnboardingChannels

  constructor(deps: OrdererChannelsDeps) {
    this.deps = deps
    this.onboarding = new OnboardingChannels({
      others: (channel) => this.others(channel),
      onComplete: (channel, genesis, signal) =>
        this.unlessAborted(signal, async (components) => {
          await this.activate(components, channel, genesis)
        }),
      onRejected: (channel, signal) =>
        this.unlessAborted(signal, async (components) => {
          await new JoinedChannels(components.disk).markLeft(channel)
          await this.discard(components, channel)
        }),
    })
  }

  /**
   * Opens the channels when the node starts. The mutex delays concurrent joins and leaves, and lets an operation from
   * before the last stop finish first.
   */
  start(components: OrdererComponents): Promise<void> {
    return this.mutex.run(async () => {
      for (const channel of await this.recover(components)) await this.deps.open(channel)
    })
  }

  /** Completes interrupted leaves, resumes onboarding, and returns the channels to open. */
  private async recover(components: OrdererComponents): Promise<readonly string[]> {
    const { config, channels, name } = this.deps
    this.leftSinceStart.clear()
    const joined = new JoinedChannels(components.disk)
    const left = new Set(await joined.left())
    for (const channel of left) await this.discard(components, channel)
    const names = new Set(config.channels.map((channel) => channel.name))
    const activated = new Set((await joined.list()).map((genesis) => this.record(genesis, components)))
    for (const channel of activated) names.add(channel)
    for (const joinBlock of await joined.onboarding()) {
      const channel = joinBlock.envelope(0).channelId
      // The node already had all blocks when it stopped.
      if (activated.has(channel)) await joined.endOnboarding(channel)
      else {
        names.delete(channel)
        this.onboard(components, joinBlock)
      }
    }
    return [...names].filter((channel) => !left.has(channel) && channels.get(channel)?.orderers.has(name) === true)
  }

  /** Must be called before the node's other components stop. */
  stop(): Promise<void> {
    return this.onboarding.stop()
  }

  /** The channels that the orderer serves or is joining. */
  get names(): readonly string[] {
    const { node } = this.deps.running() ?? {}
    return node === undefined ? [] : [...new Set([...node.channelNames, ...this.onboarding.names])]
  }

  info(channel: string): ParticipationInfo {
    const components = this.running()
    const { node } = components
    const found = node.channel(channel)
    if (found === undefined) {
      const joining = this.onboarding.info(channel)
      if (joining === undefined) throw unknownChannel('orderer', this.deps.name, channel)
      return joining
    }
    const { halted, height } = found.status()
    const consensusRelation = this.relation(components, found.config.ordering)
    return { name: channel, consensusRelation, status: halted === undefined ? 'active' : 'failed', height }
  }

  /**
   * Joins a channel permanently. With a config block after the genesis block, the channel opens once the preceding
   * blocks have been fetched from the other orderers. An orderer that is not a consenter follows the chain.
   *
   * @throws ChannelError if the block is not a config block; NetworkError NETWORK_CHANNEL_KNOWN,
   * NETWORK_CHANNEL_NOT_SUITED; NodeError
   */
  join(block: Block): Promise<ParticipationInfo> {
    return this.mutex.run(async () => {
      const components = this.running()
      const { node } = components
      const config = this.check(block, components)
      const { channel } = config
      if (node.channel(channel) !== undefined || this.onboarding.info(channel)?.status === 'onboarding')
        throw new NetworkError('NETWORK_CHANNEL_KNOWN', `orderer ${this.deps.name} has joined channel ${channel} already`, {
          channel,
        })
      await this.deps.adoptClusterKey(config)
      // Clears a failed earlier attempt.
      await this.onboarding.cancel(channel)
      const genesis = await this.findGenesis(components, channel, block)
      if (block.number === 0) await markFounded(components.disk, channel)
      if (genesis !== undefined) await this.activate(components, channel, genesis)
      else {
        const joined = new JoinedChannels(components.disk)
        await joined.startOnboarding(channel, block)
        await joined.unmarkLeft(channel)
        // If the node was stopped in the meantime, its next start resumes onboarding.
        components.assertOpen()
        this.onboard(components, block)
      }
      return this.info(channel)
    })
  }

  /**
   * Leaves a channel, or cancels joining it. Its blocks are removed if the consenter can forget the channel; otherwise
   * a later join continues from them.
   *
   * @throws NodeError NODE_UNKNOWN_CHANNEL
   */
  leave(channel: string): Promise<void> {
    return this.mutex.run(async () => {
      const components = this.running()
      const { node } = components
      const isServed = node.channel(channel) !== undefined
      if (!isServed && this.onboarding.info(channel) === undefined) throw unknownChannel('orderer', this.deps.name, channel)
      await new JoinedChannels(components.disk).markLeft(channel)
      await this.onboarding.cancel(channel)
      await this.deps.close(channel)
      if (isServed) this.leftSinceStart.add(channel)
      await this.discard(components, channel)
    })
  }

  /** Records the consenters of a new channel config, which may include orderers that are new to the channel. */
  onConfig(components: OrdererComponents, config: ChannelConfig): void {
    const record = this.deps.channels.get(config.channel)
    for (const node of this.consenters(components, config)) record?.orderers.add(node)
  }

  /** Starts to fetch the blocks up to a join block, from the orderers that it names. */
  private onboard(components: OrdererComponents, joinBlock: Block): void {
    const config = this.configOf(joinBlock, components)
    this.deps.directory.follow(config, this.deps.name)
    this.onboarding.start(components, joinBlock, this.relation(components, config.ordering))
  }

  private others(channel: string): readonly string[] {
    const { directory, name } = this.deps
    const all = new Set([...this.deps.orderers(), ...directory.orderers(channel).map((node) => node.name)])
    return [...all].filter((node) => node !== name)
  }

  /** Opens a channel for the first time. A failure is rolled back, or the node would repeat it at every start. */
  private async activate(components: OrdererComponents, channel: string, genesis: Block): Promise<void> {
    const joined = new JoinedChannels(components.disk)
    this.record(genesis, components)
    await joined.add(channel, genesis)
    try {
      await joined.endOnboarding(channel)
      await joined.unmarkLeft(channel)
      // The orderer may have been restarted meanwhile.
      components.assertOpen()
      await this.deps.open(channel)
    } catch (error) {
      await this.deps.close(channel)
      if (this.isConfigured(channel)) await joined.markLeft(channel)
      await joined.delete(channel)
      if (!this.leftSinceStart.has(channel)) throw error
      const message = `orderer ${this.deps.name} has left channel ${channel}, and its consensus cannot reopen a channel while running; restart the node, then join`
      throw new NetworkError('NETWORK_CHANNEL_NOT_SUITED', message, { channel }, { cause: error })
    }
  }

  /**
   * Returns the genesis block to open the channel with: the join block itself, or the first of the blocks kept from an
   * earlier membership. The node trusts those, so later blocks need only the orderers' signatures. Returns undefined if
   * onboarding is required.
   */
  private async findGenesis(components: OrdererComponents, channel: string, joinBlock: Block): Promise<Block | undefined> {
    const blocks = components.blockStores
    const joined = new JoinedChannels(components.disk)
    if (await joined.isOnboarding(channel)) {
      // The blocks of an unfinished onboarding are unverified.
      await blocks.remove?.(channel)
      await joined.endOnboarding(channel)
    }
    if (joinBlock.number === 0) return joinBlock
    const store = await blocks.open(channel)
    try {
      const known = await store.get(joinBlock.number)
      if (known === undefined || Buffer.compare(known.hash(), joinBlock.hash()) === 0) return await store.get(0)
    } finally {
      await store.close()
    }
    throw new NetworkError(
      'NETWORK_CHANNEL_KNOWN',
      `the orderer has a different block ${joinBlock.number} of channel ${channel}`,
      {
        channel,
      },
    )
  }

  private check(block: Block, components: OrdererComponents): ChannelConfig {
    const config = this.configOf(block, components)
    const { channel, ordering } = config
    if (!block.hasDataHash())
      throw new ChannelError('CHANNEL_NOT_A_CONFIG_BLOCK', 'the data hash in the header does not match the data', { channel })
    const unsuited = (reason: string): NetworkError =>
      new NetworkError('NETWORK_CHANNEL_NOT_SUITED', `orderer ${this.deps.name} cannot order channel ${channel}: ${reason}`, {
        channel,
      })
    const [type, known] = [ordering.consensusType, this.deps.consensusTypes()]
    if (!known.includes(type)) throw unsuited(`its consensus is ${type}, the orderer's ${known.join(' or ')}`)
    if (this.deps.runs(type)) components.consenter.validateMetadata(undefined, ordering)
    if (block.number === 0) return config
    const isOther = ({ role, identity }: LedgerNode): boolean =>
      role === 'orderer' && consenterKey(identity) !== consenterKey(components.signer.identity)
    if (this.deps.orderers().length === 1 && !nodesOf(this.deps.directory.withLists(config)).some(isOther))
      throw unsuited(`there is no other orderer from which to fetch the blocks before block ${block.number}`)
    if (components.blockStores.remove === undefined)
      throw unsuited('its block store cannot remove blocks that fail verification; join with the genesis block')
    return config
  }

  /**
   * Registers a channel with the nodes of this process.
   *
   * @throws NetworkError NETWORK_CHANNEL_KNOWN
   */
  private record(genesis: Block, components: OrdererComponents): string {
    const { channels, name } = this.deps
    const config = this.configOf(genesis, components)
    const { channel } = config
    const found = channels.get(channel)
    if (found?.genesis !== undefined && Buffer.compare(found.genesis.hash(), genesis.hash()) !== 0)
      throw new NetworkError('NETWORK_CHANNEL_KNOWN', `channel ${channel} has a different genesis block`, { channel })
    const orderers = new Set(this.consenters(components, config))
    const record = found ?? { name: channel, genesis, peers: new Set<string>(), orderers }
    record.genesis = genesis
    record.orderers.add(name)
    channels.set(channel, record)
    this.deps.directory.follow(config)
    return channel
  }

  /** Returns the configured orderers that are consenters in a channel config. Where that cannot be told, the configuration decides. */
  private consenters({ consenter }: OrdererComponents, { channel, ordering }: ChannelConfig): readonly string[] {
    const chosen = nodesOnChannel(this.deps.config, channel).orderers.flatMap(({ nodes }) => nodes)
    const hasConsenters = !consenter.isConsenter(ordering, EMPTY_IDENTITY)
    return this.deps.orderers().filter((node) => {
      const identity = this.deps.identityOf(node)
      return hasConsenters && identity !== undefined ? consenter.isConsenter(ordering, identity) : chosen.includes(node)
    })
  }

  private relation(components: OrdererComponents, ordering: OrderingConfig): ParticipationInfo['consensusRelation'] {
    const { consenter } = components
    if (!this.deps.runs(ordering.consensusType)) return 'follower'
    if (consenter.isConsenter(ordering, EMPTY_IDENTITY)) return 'other'
    const identity = consensusIdentity(ordering, components.signer.identity, this.deps.tlsKey())
    return consenter.isConsenter(ordering, identity) ? 'consenter' : 'follower'
  }

  private configOf(block: Block, components: OrdererComponents): ChannelConfig {
    return channelConfigFromBlock(block, components.provider)
  }

  private isConfigured(channel: string): boolean {
    return this.deps.config.channels.some(({ name }) => name === channel)
  }

  private async discard(components: OrdererComponents, channel: string): Promise<void> {
    const { consenter } = components
    const blocks = components.blockStores
    const joined = new JoinedChannels(components.disk)
    if (await joined.isOnboarding(channel)) {
      // The consenter has not seen these blocks.
      await blocks.remove?.(channel)
      await joined.endOnboarding(channel)
    } else if (consenter.forget !== undefined && blocks.remove !== undefined) {
      await consenter.forget(channel)
      await blocks.remove(channel)
    }
    await joined.delete(channel)
    this.deps.directory.unfollow(channel, this.deps.name)
    // A configured channel keeps the marker, or the next start would reopen it.
    if (!this.isConfigured(channel)) await joined.unmarkLeft(channel)
  }

  /**
   * Runs a task under the mutex. If the signal aborts while the task is queued, this resolves immediately: a stop must
   * not wait for a mutex holder that may be waiting for the stop.
   */
  private async unlessAborted(signal: AbortSignal, task: (components: OrdererComponents) => Promise<void>): Promise<void> {
    if (signal.aborted) return
    const decided = Promise.withResolvers<void>()
    signal.addEventListener('abort', () => decided.resolve(), { once: true })
    let hasStarted = false
    const queued = this.mutex.run(async () => {
      const components = this.deps.running()
      hasStarted = components !== undefined && !signal.aborted
      decided.resolve()
      if (components !== undefined && hasStarted) await task(components)
    })
    await decided.promise
    if (hasStarted) await queued
  }

  private running() {
    const found = this.deps.running()
    if (found !== undefined) return found
    throw notRunning('orderer', this.deps.name)
  }
}

/** A consensus that accepts even this identity as a consenter has no consenter set. */
const EMPTY_IDENTITY = SerializedIdentity.encode({ mspid: '', idBytes: new Uint8Array(0) })
