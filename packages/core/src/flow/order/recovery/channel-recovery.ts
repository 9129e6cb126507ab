import { bftQuorum, consenterNode, findConsenter } from '../../../channel/config/consenters.ts'
import { sleep } from '../../../concurrency/sleep.ts'
import type { Consenter, OrderingCapabilities } from '../../../ports/ordering-service.ts'
import type { Recovery } from '../../../ports/recovery.ts'
import { OrderError } from '../errors.ts'
import { RECOVERY_FIRST_WARNING_MS, RECOVERY_RETRY_INTERVAL_MS, RECOVERY_WARNING_INTERVAL_MS } from '../limits.ts'
import { type LongestChainDeps, LongestChainSearch } from './longest-chain.ts'

/**
 * The durable record of a pending recovery. If it is neither `isRestored` nor has `lost`, an orderer with an empty ledger has begun to
 * fetch the chain, and its plugin has not started since.
 */
export interface RecoveryRecord extends Pick<Recovery, 'isRestored' | 'lost'> {
  /** The greatest height of Fabric's peers, according to the operator. */
  readonly peerHeight?: number | undefined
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
  /** The greatest height beyond the orderer's own that a node has claimed without proof. */
  readonly claim?: { readonly node: string; readonly height: number } | undefined
}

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
  /** Durably records that the orderer has found itself without blocks. Default: the record is kept in memory. */
  readonly recordRecovery?: (isRestored: boolean) => Promise<RecoveryRecord>
  readonly imported?: ImportRecord | undefined
  /** Returns why an imported chain of this height must not be continued yet. */
  readonly importProblem?: (source: string, height: number) => Promise<string | undefined>
  /** Returns the capabilities of the plugin that this node runs for a consensus type. Default: unknown. */
  readonly capabilitiesOf?: (consensusType: string) => OrderingCapabilities | undefined
}

export interface ChannelRecoveryDeps extends LongestChainDeps, RecoveryOptions {
  readonly isSharedWithFabric?: boolean
  readonly consenter: Pick<Consenter, 'isConsenter'>
  /** The SerializedIdentity of this node. */
  readonly identity: Uint8Array
  /** Returns the channel's orderers, including this one. */
  readonly members: () => readonly string[]
  readonly identityOf: (node: string) => Uint8Array | undefined
  /** Returns the MSP ID of a node, if it is known. */
  readonly mspIdOf: (node: string) => string | undefined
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
  private fabricReason: string | undefined
  private completing: Promise<void> | undefined

  constructor(private readonly deps: ChannelRecoveryDeps) {
    this.record = deps.recovery
  }

  get isRestored(): boolean {
    return this.record?.isRestored === true
  }

  /** The record may have `@MSPID` for all nodes of an organization, since a member can list any number of nodes under any names. */
  get lost(): readonly string[] | undefined {
    const { nodes, mspIdOf } = this.deps
    return this.record?.lost?.flatMap((name) =>
      name.startsWith('@') ? nodes().filter((node) => `@${mspIdOf(node)}` === name) : name,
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
    if (this.record === undefined) return undefined
    const cause = this.record.lost !== undefined ? 'requested' : this.isRestored ? 'restored' : 'empty'
    return { cause, lost: this.record.lost ?? [], waitingFor: this.waitingFor, needsHeight: false }
  }

  get notReadyReason(): string | undefined {
    return this.search?.reason ?? this.fabricReason
  }

  /**
   * Fetches the longest chain. It halts the channel if verified chains contradict each other.
   *
   * @param onDelay called if it has to wait for a node, or takes more than a few seconds
   */
  async fetch(signal: AbortSignal, onDelay: () => void = () => {}): Promise<void> {
    const { chain, runs } = this.deps
    const start = chain.tip.number
    // A new channel, a new orderer and a lost disk look alike, until a sole orderer finds blocks that only it can have made.
    const isEnough = async (silent: readonly string[]): Promise<boolean> => {
      const hasLostBlocks = chain.tip.number > chain.epoch.number && this.record !== undefined && this.isSoleOrderer()
      if (hasLostBlocks && !this.isPending) await this.begin(true)
      return this.mayEndWithout(silent)
    }
    const beforePull = async (): Promise<void> => (this.record === undefined ? this.begin(false) : undefined)
    const involvesFabric = this.deps.isSharedWithFabric === true || this.mayHaveGoneBack
    if (involvesFabric) await this.waitForFabric(signal, onDelay)
    if (this.isSearchDue) await this.runSearch(signal, isEnough, { beforePull, onDelay })
    // The search may have waited for hours.
    if (involvesFabric) await this.waitForFabric(signal, onDelay, this.record?.peerHeight)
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
    await this.runSearch(signal, (silent) => silent.length === 0)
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

  /** Waits while Fabric's nodes, which the search cannot ask, may have or make blocks that this orderer lacks. */
  private async waitForFabric(signal: AbortSignal, onDelay: () => void, peerHeight = 0): Promise<void> {
    const { channel, environment } = this.deps
    for (let waited = 0; !signal.aborted; waited += RECOVERY_RETRY_INTERVAL_MS) {
      const problem = await this.fabricProblem(peerHeight)
      this.fabricReason = problem && `this orderer does not order yet: ${problem}`
      if (this.fabricReason === undefined) return
      if (waited % RECOVERY_WARNING_INTERVAL_MS === RECOVERY_FIRST_WARNING_MS)
        environment.logger.warn({ channel }, this.fabricReason)
      onDelay()
      await sleep(environment.clock, RECOVERY_RETRY_INTERVAL_MS, signal)
    }
  }

  private async fabricProblem(peerHeight: number): Promise<string | undefined> {
    const { chain, channel, imported, importProblem } = this.deps
    const height = chain.tip.number + 1
    if (height < peerHeight)
      return `it has ${height} blocks, but a peer has ${peerHeight}; stop it, and import that peer's blocks`
    if (this.mayHaveGoneBack) return importProblem?.(imported!.source, height)
    // Raft itself asks for the command if a majority was restored, whereas BFT would continue.
    const mayContinue = this.isSoleOrderer() || chain.config.ordering.consenters.length > 0
    if (!this.isRestored || this.record?.lost !== undefined || !mayContinue) return undefined
    return `it was restored, and can ask only the peers that the channel lists for later blocks; stop it, and run \`heddle channel recover --channel ${channel}\``
  }

  private async begin(isRestored: boolean): Promise<void> {
    this.record = (await this.deps.recordRecovery?.(isRestored)) ?? { isRestored, lost: undefined, clear: async () => {} }
  }

  private async runSearch(
    signal: AbortSignal,
    isEnough: (silent: readonly string[]) => boolean | Promise<boolean>,
    { beforePull = async () => {}, onDelay = () => {} } = {},
  ): Promise<void> {
    const lost = (): readonly string[] => this.lost ?? []
    // An orderer that has lost nothing keeps working, or a member could stop it with the key of a former orderer.
    const stopsAtContradiction = (): boolean => this.record !== undefined
    const search = new LongestChainSearch(this.deps, { lost, isEnough, stopsAtContradiction, beforePull, onDelay })
    this.search = search
    try {
      await search.run(signal)
    } catch (error) {
      if (!signal.aborted) this.deps.chain.halt(error as Error)
    } finally {
      this.search = undefined
    }
  }

  private mayEndWithout(silent: readonly string[]): boolean {
    const { chain, members, runs, environment } = this.deps
    if (silent.length === 0) return true
    // Without the plugin, this node follows the other orderers. If they are gone or were restored too, the peers may have a handover to a plugin that it runs.
    if (!runs(chain.config.ordering.consensusType))
      return !this.isPending && members().some((node) => node !== environment.transport.self && !silent.includes(node))
    if (!this.isPending || this.capabilities?.externalLog === true) return true
    if (this.record?.lost !== undefined || this.isSoleOrderer()) return false
    // Under crash fault tolerance, the other consenters have every decided block, and the plugin must hear from them.
    return !chain.isBft || this.hasWitness(silent)
  }

  /**
   * A quorum of q consenters sealed the last block that this one knew of, and at least q − 1 − f of the others in it are correct. To
   * hear from one of these, it needs answers from all other consenters but q − 2 − f.
   */
  private hasWitness(silent: readonly string[]): boolean {
    const { chain, identity, members, identityOf } = this.deps
    const { ordering } = chain.config
    const self = findConsenter(ordering, identity)
    const unheard = ordering.consenters.filter((each) => {
      const node = consenterNode(each, members(), identityOf)
      return each !== self && (node === undefined || silent.includes(node))
    })
    return unheard.length <= ordering.quorum - 2 - bftQuorum(ordering.consenters.length).faults
  }

  private get capabilities(): OrderingCapabilities | undefined {
    return this.deps.capabilitiesOf?.(this.deps.chain.config.ordering.consensusType)
  }

  /** Returns whether this orderer alone decides the blocks, so that only the peers can have those that it has lost. */
  private isSoleOrderer(): boolean {
    const { chain, runs, consenter, members, identity, identityOf, environment } = this.deps
    const { ordering } = chain.config
    if (!runs(ordering.consensusType) || this.capabilities?.externalLog === true) return false
    if (this.capabilities?.faultModel === 'none') return true
    const mayDecide = (node: string): boolean => {
      const known = identityOf(node)
      return known === undefined || consenter.isConsenter(ordering, known)
    }
    return (
      consenter.isConsenter(ordering, identity) &&
      !members().some((node) => node !== environment.transport.self && mayDecide(node))
    )
  }
}
