import { bftQuorum, consenterNode, findConsenter } from '@heddle/api/internal/channel/consenters'
import { parsePeerAt } from '@heddle/api/internal/model/address'
import {
  NEW_CHANNEL_MAX_AGE_MS,
  RECOVERY_FIRST_WARNING_MS,
  RECOVERY_RETRY_INTERVAL_MS,
  RECOVERY_WARNING_INTERVAL_MS,
} from '@heddle/api/internal/ordering/limits'
import type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
import type { Consenter, Recovery } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { sleep } from '@heddle/api/utilities'
import { haltIfAbandoned } from './abandoned-chain.ts'
import { type LongestChainDeps, LongestChainSearch, lookBeyondTip, type SearchRules } from './longest-chain.ts'

/** The durable record that an orderer may lack blocks that it once had. It lasts until the orderer's plugin has made up for that. */
export interface RecoveryRecord extends Pick<Recovery, 'isRestored' | 'lost'> {
  /** Whether the orderer has started with an empty ledger. Unlike the operator's request, that cannot be canceled. */
  readonly wasEmpty?: boolean | undefined
  /** The greatest height of any peer, according to the operator. */
  readonly peerHeight?: number | undefined
  /** Returns whether the operator has said that the channel is new. That may happen while the orderer waits. */
  isFounded?(): Promise<boolean>
  /** Removes the record durably. */
  clear(): Promise<void>
}

/** Why an orderer does not trust its own chain yet, and what it waits for. */
export interface RecoveryStatus {
  /** `requested`: an operator has run `heddle channel recover`. Otherwise the orderer was `restored`, or has started with an `empty` ledger. */
  readonly cause: 'requested' | 'restored' | 'empty'
  /** The nodes that the operator has given up. */
  readonly lost: readonly string[]
  /** The nodes that have yet to show their chains. It is empty once only the ordering plugin waits, for example for the other consenters. */
  readonly waitingFor: readonly string[]
  /** Whether the orderer has no node left to ask that could settle the matter, so that the operator must state the peers' height. */
  readonly needsHeight: boolean
  /** Whether a node is ahead, but has pruned the blocks that the orderer needs next. */
  readonly needsPrunedBlocks?: boolean | undefined
  /** The height that the operator has stated, if any. */
  readonly statedHeight?: number | undefined
  /** The greatest height beyond the orderer's own that a node has claimed without proof. */
  readonly claim?: { readonly node: string; readonly height: number } | undefined
}

type Claim = NonNullable<RecoveryStatus['claim']>

/** Says that a chain comes from one of Fabric's orderers. */
export interface ImportRecord {
  /** That orderer's data folder. */
  readonly source: string
  /** The height at which the orderers have taken over, once they agree on it. */
  readonly height: number | undefined
  setHeight(height: number): Promise<void>
}

/** What an orderer's channel knows about recovery. */
export interface RecoveryOptions {
  /** Set if the channel must be recovered before this node orders it. */
  readonly recovery?: RecoveryRecord | undefined
  /** Returns `recovery` from the orderer's disk, given whether its ledger lacks even the genesis block. */
  readonly openRecovery?: (isEmpty: boolean) => Promise<RecoveryRecord | undefined>
  /** Durably records that the orderer has found itself without blocks. Default: the record is kept in memory. */
  readonly recordRecovery?: (isRestored: boolean) => Promise<RecoveryRecord>
  readonly imported?: ImportRecord | undefined
  /** Returns the peers that are known only by their addresses, under the names that `peerAt` gives them. Default: none. */
  readonly unlistedPeers?: () => readonly string[]
  /** Restarts the orderer, since a plugin need not be able to open a channel twice. Default: the channel stays halted. */
  readonly restart?: () => void
  /** Returns why an imported chain of this height must not be continued yet. */
  readonly importProblem?: (source: string, height: number) => Promise<string | undefined>
  /** Returns the capabilities of the plugin that this node runs for a consensus type. Default: unknown. */
  readonly capabilitiesOf?: (consensusType: string) => OrderingCapabilities | undefined
}

export interface ChannelRecoveryDeps extends LongestChainDeps, RecoveryOptions {
  readonly isSharedWithFabric?: boolean
  readonly consenter: Pick<Consenter, 'isConsenter' | 'generationOf'>
  /** The SerializedIdentity of this node. */
  readonly identity: Uint8Array
  /** Returns the channel's orderers, including this one. */
  readonly members: () => readonly string[]
  readonly identityOf: (node: string) => Uint8Array | undefined
  /** Returns whether this node runs the plugin for a consensus type. */
  readonly runs: (consensusType: string) => boolean
}

/**
 * Keeps an orderer that may have lost blocks from deciding their numbers again. Before a plugin starts, it fetches the longest chain that
 * the channel's nodes can prove. It needs no plugin for that.
 */
export class ChannelRecovery implements Recovery {
  private record: RecoveryRecord | undefined
  private search: LongestChainSearch | undefined
  /** The epoch in which the last search ended. */
  private searchedEpoch: number | undefined
  private importReason: string | undefined
  private completing: Promise<void> | undefined
  /** By MSP ID, the greatest height that one of its peers has claimed. */
  private readonly claims = new Map<string, Claim>()
  /** The tip when the plugin started, the nodes that were given up on the way, and the signal of the channel's stop. */
  private resumed: { tip: number; lost: readonly string[]; signal: AbortSignal } | undefined
  private isRechecking = false
  /** The tip beyond which a peer has proved a block. */
  private provenBehindAt: number | undefined
  /** When the channel was founded, in milliseconds since 1970. It is read only while the chain has no other block. */
  private foundedAt = 0

  constructor(private readonly deps: ChannelRecoveryDeps) {
    this.record = deps.recovery
  }

  get isRestored(): boolean {
    return this.record?.isRestored === true
  }

  /** The record may have `@MSPID` for all nodes of an organization, since a member can list any number of nodes under any names. */
  get lost(): readonly string[] | undefined {
    const { nodes, mspIdOf } = this.deps
    const isOf = (node: string, mspId: string): boolean => mspIdOf(node) === mspId || parsePeerAt(node)?.mspId === mspId
    return this.record?.lost?.flatMap((name) =>
      name.startsWith('@') ? nodes().filter((node) => isOf(node, name.slice(1))) : name,
    )
  }

  /** Whether the plugin has to complete the recovery. */
  get isPending(): boolean {
    return this.isRestored || this.record?.lost !== undefined
  }

  /** See `OrdererChannelInfo.wasEmpty`. */
  get wasEmpty(): boolean {
    return this.record !== undefined && !this.isPending
  }

  /** Whether `fetch` must run before a plugin starts. */
  get isDue(): boolean {
    return this.isSearchDue || (this.mayHaveGoneBack && this.searchedEpoch === undefined)
  }

  /** Until Heddle has ordered a block, the operators may start Fabric's orderers again. */
  private get mayHaveGoneBack(): boolean {
    const { imported, chain, isSharedWithFabric } = this.deps
    if (imported === undefined) return false
    return imported.height === undefined ? this.isPending : isSharedWithFabric === true && chain.tip.number < imported.height
  }

  private get isSearchDue(): boolean {
    const { chain } = this.deps
    if (this.searchedEpoch !== undefined) return this.isPending && this.searchedEpoch !== chain.epoch.number
    // Nothing but the peers can tell a sole orderer that an old copy of its folder was put back.
    return this.record !== undefined || chain.tip.number === 0 || this.isSoleOrderer()
  }

  get waitingFor(): readonly string[] {
    return this.search?.waitingFor ?? []
  }

  /** Undefined unless the orderer may have lost blocks or votes. */
  get status(): RecoveryStatus | undefined {
    const { record, waitingFor, claim } = this
    if (record === undefined) return undefined
    const cause = record.lost !== undefined ? 'requested' : this.isRestored ? 'restored' : 'empty'
    const needsHeight = this.search !== undefined && this.heightProblem(this.search) !== undefined
    return {
      cause,
      lost: record.lost ?? [],
      waitingFor,
      needsHeight,
      needsPrunedBlocks: this.search?.needsPrunedBlocks,
      statedHeight: record.peerHeight || undefined,
      claim: this.search && claim,
    }
  }

  get notReadyReason(): string | undefined {
    return (
      this.search?.reason ?? this.importReason ?? (this.isProvenBehind ? 'a peer has blocks that this orderer lacks' : undefined)
    )
  }

  /**
   * Whether the chain has not grown since the plugin started. Until it does, a peer with more blocks may mean that this orderer has lost
   * them. Afterward it means only that another orderer was quicker.
   */
  get isAtStartingTip(): boolean {
    return this.resumed?.tip === this.deps.chain.tip.number
  }

  /** Whether a peer has proved a block that this orderer has lacked since its plugin started. The other consenters may lack it too. */
  get isProvenBehind(): boolean {
    return this.provenBehindAt === this.deps.chain.tip.number
  }

  /** Takes note of a peer that says that it has `height` blocks. That proves nothing, and never stops an orderer that is ordering. */
  claimed(mspId: string, node: string, height: number): void {
    if (height <= this.height) return
    if (height > (this.claims.get(mspId)?.height ?? 0)) this.claims.set(mspId, { node, height })
    this.recheck()
  }

  /**
   * Asks the peers for later blocks, without delaying the start. If one proves the next block, a sole orderer has lost blocks. Any other may
   * merely be catching up, so it only declines envelopes until its chain grows. A pruned peer's proof counts until another peer has no further block.
   */
  recheck(): void {
    if (this.isRechecking || !this.isAtStartingTip || this.isProvenBehind) return
    const { chain, channel, environment, restart, members } = this.deps
    const { lost, signal } = this.resumed!
    const run = async (): Promise<void> => {
      const isSole = this.isSoleOrderer()
      do {
        const ignored = [...lost, ...(isSole ? [environment.transport.self] : members())]
        const found = await lookBeyondTip(this.deps, ignored, signal)
        if (!this.isAtStartingTip || signal.aborted) return
        if (found !== 'unknown') this.provenBehindAt = found === 'end' ? undefined : chain.tip.number
        if (found === 'next') return isSole ? restore() : undefined
      } while (this.isProvenBehind)
    }
    const restore = async (): Promise<void> => {
      this.resumed = undefined
      chain.halt(
        new OrderError('ORDER_UNAVAILABLE', 'a peer has blocks that this orderer lacks; it restarts to fetch them', { channel }),
      )
      await this.begin(true)
      restart?.()
    }
    this.isRechecking = true
    run()
      .catch((err: unknown) => this.deps.environment.logger.warn({ err, channel }, 'failed to look for lost blocks'))
      .finally(() => (this.isRechecking = false))
  }

  /** Call it before the plugin starts, with a signal that aborts when the channel stops. */
  resume(signal: AbortSignal): void {
    this.resumed = { tip: this.deps.chain.tip.number, lost: this.lost ?? [], signal }
    if (this.searchedEpoch === undefined && this.deps.peers !== undefined) this.recheck()
  }

  /** Halts the channel, in the background, if a recovery turns out to have given up this orderer's last blocks. Call it once. */
  watch(signal: AbortSignal): void {
    const { channel, environment, peers } = this.deps
    if (peers === undefined) return
    haltIfAbandoned(this.deps, signal).catch((err: unknown) =>
      environment.logger.warn({ err, channel }, 'failed to compare chains'),
    )
  }

  private get height(): number {
    return this.deps.chain.tip.number + 1
  }

  private get claim(): Claim | undefined {
    const lost = this.record?.lost ?? []
    const open = [...this.claims].flatMap(([mspId, claim]) =>
      claim.height <= this.height || lost.includes(`@${mspId}`) || lost.includes(claim.node) ? [] : claim,
    )
    return open.sort((a, b) => b.height - a.height)[0]
  }

  /**
   * Fetches the longest chain. It halts the channel if verified chains contradict each other.
   *
   * @param onDelay called if it has to wait for a node, or takes more than a few seconds
   */
  async fetch(signal: AbortSignal, onDelay: () => void = () => {}): Promise<void> {
    const { chain, runs, store } = this.deps
    const start = chain.tip.number
    if (start === 0) this.foundedAt = Number((await store.get(0))!.envelope(0).channelHeader.timestamp?.seconds ?? 0) * 1000
    // A new channel, a new orderer and a lost disk look alike, until a sole orderer finds blocks that only it can have made.
    const isEnough = async (search: LongestChainSearch): Promise<boolean> => {
      const hasLostBlocks = chain.tip.number > chain.epoch.number && this.record !== undefined && this.isSoleOrderer()
      if (hasLostBlocks && !this.isPending) await this.begin(true)
      return this.hasEvidence(search, signal)
    }
    const beforePull = async (): Promise<void> => (this.record === undefined ? this.begin(false) : undefined)
    if (this.mayHaveGoneBack) await this.waitForFabric(signal, onDelay)
    if (this.isSearchDue) await this.runSearch(signal, isEnough, { beforePull, onDelay })
    // The search may have waited for hours.
    if (this.mayHaveGoneBack) await this.waitForFabric(signal, onDelay)
    if (signal.aborted || chain.halted !== undefined) return
    this.searchedEpoch = chain.epoch.number
    if (this.mayHaveGoneBack) await this.deps.imported!.setHeight(chain.tip.number + 1)
    if (chain.tip.number > start) this.deps.environment.logger.info({ block: chain.tip.number }, 'fetched the longest chain')
    // A node that only follows the newest chain has forgotten no vote in any later epoch.
    const isFollower = !runs(chain.config.ordering.consensusType)
    if (isFollower || this.capabilities?.externalLog === true) await this.complete()
  }

  async pullLongest(signal: AbortSignal): Promise<void> {
    const { chain, channel } = this.deps
    const { epoch } = chain
    await this.runSearch(signal, (search) => this.awaited(search).length === 0)
    if (chain.halted !== undefined) throw chain.halted
    if (chain.epoch !== epoch)
      throw new OrderError('ORDER_HANDED_OVER', `channel ${channel} has changed its consensus`, { channel })
  }

  complete(): Promise<void> {
    this.completing ??= Promise.resolve(this.record?.clear()).then(() => {
      this.record = undefined
      this.completing = undefined
    })
    return this.completing
  }

  /** Waits while Fabric's orderers, which the search cannot ask, may have or make blocks that this imported orderer lacks. */
  private async waitForFabric(signal: AbortSignal, onDelay: () => void): Promise<void> {
    const { channel, environment, imported, importProblem } = this.deps
    for (let waited = 0; !signal.aborted; waited += RECOVERY_RETRY_INTERVAL_MS) {
      const problem = await importProblem?.(imported!.source, this.height)
      this.importReason = problem && `this orderer does not order yet: ${problem}`
      if (this.importReason === undefined) return
      if (waited % RECOVERY_WARNING_INTERVAL_MS === RECOVERY_FIRST_WARNING_MS)
        environment.logger.warn({ channel }, this.importReason)
      onDelay()
      await sleep(environment.clock, RECOVERY_RETRY_INTERVAL_MS, signal)
    }
  }

  private async begin(isRestored: boolean): Promise<void> {
    this.record = (await this.deps.recordRecovery?.(isRestored)) ?? { isRestored, lost: undefined, clear: async () => {} }
  }

  private async runSearch(
    signal: AbortSignal,
    isEnough: SearchRules['isEnough'],
    { beforePull = async () => {}, onDelay = () => {} } = {},
  ): Promise<void> {
    const lost = (): readonly string[] => this.lost ?? []
    // An orderer that has lost nothing keeps working, or a member could stop it with the key of a former orderer.
    const stopsAtContradiction = (): boolean => this.record !== undefined
    const advice = (search: LongestChainSearch): string => this.advice(search)
    const search = new LongestChainSearch(this.deps, { lost, isEnough, stopsAtContradiction, beforePull, onDelay, advice })
    this.search = search
    try {
      await search.run(signal)
    } catch (error) {
      if (!signal.aborted) this.deps.chain.halt(error as Error)
    } finally {
      this.search = undefined
    }
  }

  /**
   * Returns whether the orderer has reason to believe that it has every block. Silence is no such reason. It takes the operator's word that
   * the channel is new, or witnesses among the orderers, or an answer from every node.
   */
  private async hasEvidence(search: LongestChainSearch, signal: AbortSignal): Promise<boolean> {
    const { chain, members, runs } = this.deps
    const { record } = this
    const isFollower = !runs(chain.config.ordering.consensusType)
    // If the orderers that a follower knows are gone, the peers may have a handover to a plugin that it runs.
    if (record === undefined)
      return !isFollower || search.waitingFor.length === 0 || members().some((node) => search.hasAgreed(node))
    // A follower cannot begin the channel, and the orderers that agree with it may be as empty as it is.
    const isNew = this.height === 1 && !this.isPending && (await record.isFounded?.()) === true
    if (isNew && (!isFollower || search.waitingFor.length === 0)) return true
    // The plugin finds out whether the log continues these blocks. Only an empty chain fits any log.
    if (!isFollower && this.capabilities?.externalLog === true && this.height > 1) return true
    if (this.height < (record.peerHeight ?? 0)) return false
    const hasAllAnswered = this.awaited(search).length === 0
    if (hasAllAnswered && this.heightProblem(search) === undefined) return true
    // After a lost majority, and for a follower that may yet have to order, the other orderers' chains do not settle it.
    if (!hasAllAnswered && (record.lost !== undefined || (isFollower && this.isPending))) return false
    return !this.isSoleOrderer() && this.areWitnesses(await search.intactAmong(members(), signal), isFollower)
  }

  /** Returns the nodes that have not answered, and for which the operator does not answer either. */
  private awaited({ waitingFor }: LongestChainSearch): readonly string[] {
    const hasWord = (this.record?.peerHeight ?? 0) > 0 || this.mayHaveGoneBack
    return hasWord ? waitingFor.filter((node) => this.deps.members().includes(node)) : waitingFor
  }

  /** Returns why only the operator can say how long the chain is. Undefined if no word is needed, or if a node may yet make it so. */
  private heightProblem(search: LongestChainSearch): string | undefined {
    const { members, nodes, peers, isSharedWithFabric, environment } = this.deps
    const { claim, height } = this
    const { waitingFor } = search
    const stated = this.record?.peerHeight ?? 0
    if (waitingFor.some((node) => members().includes(node))) return undefined
    if (stated > 0) return height < stated ? `it was told that a peer has ${stated} blocks` : undefined
    if (claim !== undefined) return `${claim.node} claims to have ${claim.height} blocks, but has not proved it`
    if (this.mayHaveGoneBack) return undefined
    if (isSharedWithFabric === true && (height > 1 || waitingFor.length > 0)) return "it cannot ask Fabric's peers for blocks"
    const hasHeard = peers === undefined || nodes().some((node) => !members().includes(node) && search.hasAgreed(node))
    if (waitingFor.length > 0) return undefined
    if (!hasHeard) return 'it has heard from no peer'
    // A member that was admitted later may have the chain, and cannot connect to an orderer that has only the genesis block.
    const mayBeNew = !this.isPending && environment.clock.now() - this.foundedAt < NEW_CHANNEL_MAX_AGE_MS
    return height > 1 || mayBeNew || peers === undefined ? undefined : 'the nodes that it knows are as empty as it is'
  }

  /** Only a view of all nodes can tell a loss from a partition, so this leaves the commands to `heddle status`. */
  private advice(search: LongestChainSearch): string {
    const problem = this.record && this.heightProblem(search)
    const task = problem === undefined ? 'start them' : `${problem}, so an operator must state the greatest height of any peer`
    return `${task}; \`heddle status --channel ${this.deps.channel}\` shows how to continue`
  }

  /**
   * Returns whether some orderers, which have lost nothing and have no further block, show that this one has caught up. Under crash fault
   * tolerance one consenter does, because the plugin hears the others before this one votes. Under BFT, a correct one must be among them.
   */
  private areWitnesses(intact: readonly string[], isFollower: boolean): boolean {
    const { chain, identity, identityOf } = this.deps
    const { ordering } = chain.config
    if (isFollower) return intact.length > 0
    if (!chain.isBft) return intact.some((node) => this.mayDecide(node))
    const { consenters, quorum } = ordering
    const others = consenters.filter((each) => each !== findConsenter(ordering, identity))
    const heard = others.filter((each) => consenterNode(each, intact, identityOf) !== undefined).length
    const { faults } = bftQuorum(consenters.length)
    // A quorum of q consenters sealed the last block that a restored one knew of, and at least q − 1 − f of the others in it are correct.
    // To hear from one of these, it needs answers from all other consenters but q − 2 − f.
    return this.isRestored ? others.length - heard <= quorum - 2 - faults : heard > faults
  }

  private mayDecide(node: string): boolean {
    const { chain, consenter, identityOf } = this.deps
    const known = identityOf(node)
    return known === undefined || consenter.isConsenter(chain.config.ordering, known)
  }

  private get capabilities(): OrderingCapabilities | undefined {
    return this.deps.capabilitiesOf?.(this.deps.chain.config.ordering.consensusType)
  }

  /** Returns whether this orderer alone decides the blocks, so that only the peers can have those that it has lost. */
  private isSoleOrderer(): boolean {
    const { chain, runs, consenter, members, identity, environment } = this.deps
    const { ordering } = chain.config
    if (!runs(ordering.consensusType) || this.capabilities?.externalLog === true) return false
    if (this.capabilities?.faultModel === 'none') return true
    return (
      consenter.isConsenter(ordering, identity) &&
      !members().some((node) => node !== environment.transport.self && this.mayDecide(node))
    )
  }
}
