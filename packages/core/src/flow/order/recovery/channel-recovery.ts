import {
  NEW_CHANNEL_MAX_AGE_MS,
  RECOVERY_FIRST_WARNING_MS,
  RECOVERY_RETRY_INTERVAL_MS,
  RECOVERY_WARNING_INTERVAL_MS,
} from '@heddle/api/internal/ordering/limits'
import type { ChainComparison, Recovery } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { sleep } from '@heddle/api/utilities'
import { ChainSurvey } from './chain-survey.ts'
import { compareChains } from './probe-nodes.ts'
import { type EvidenceDeps, expandLost, orderingOf, otherNodes } from './recovery-evidence.ts'
import {
  asksOthers,
  type Doubt,
  type Evidence,
  isIntact,
  isLossRenewed,
  type OtherNode,
  type Verdict,
  verdictOn,
} from './recovery-rule.ts'
import { describeWait, diverged, type RecoveryStatus, reportOf } from './recovery-status.ts'
import { StartWatch } from './start-watch.ts'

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

/** Says that a chain comes from one of Fabric's orderers. */
export interface ImportRecord {
  /** That orderer's data folder. */
  readonly source: string
  /** The height at which the orderers have taken over, once they agree on it. */
  readonly height: number | undefined
  setHeight(height: number): Promise<void>
}

/** What an orderer's channel knows about recovery. */
export interface RecoveryOptions extends Pick<EvidenceDeps, 'capabilitiesOf'> {
  /** Set if the channel must be recovered before this node orders it. */
  readonly recovery?: RecoveryRecord | undefined
  /** Returns `recovery` from the orderer's disk, given whether its ledger lacks even the genesis block. */
  readonly openRecovery?: (isEmpty: boolean) => Promise<RecoveryRecord | undefined>
  /** Durably records that the orderer has found itself without blocks. Default: the record is kept in memory. */
  readonly recordRecovery?: (isRestored: boolean) => Promise<RecoveryRecord>
  /** Keeps the doubt of a provisional verdict durably, or removes it. Default: only this process remembers it. */
  readonly doubts?: { read(): Promise<Doubt | undefined>; write(doubt: Doubt | undefined): Promise<void> }
  /** What `doubts` had at the start. */
  readonly doubt?: Doubt | undefined
  readonly imported?: ImportRecord | undefined
  /** Returns the peers that are known only by their addresses, under the names that `peerAt` gives them. Default: none. */
  readonly unlistedPeers?: () => readonly string[]
  /** Restarts the orderer, since a plugin need not be able to open a channel twice. Default: the channel stays halted. */
  readonly restart?: () => void
  /** Returns why an imported chain of this height must not be continued yet. */
  readonly importProblem?: (source: string, height: number) => Promise<string | undefined>
}

export interface ChannelRecoveryDeps extends EvidenceDeps, RecoveryOptions {
  readonly isSharedWithFabric?: boolean
  /**
   * Returns the names of all peers that may have the channel. Those that are not among `nodes` are asked, but not awaited. Without it, the
   * orderers run alone, as in a test of a plugin.
   */
  readonly peers?: () => readonly string[]
}

type Claim = NonNullable<RecoveryStatus['claim']>

/** On a busy channel, every round finds a further block. After this many, the orderer no longer insists on one that does not. */
const MAX_BUSY_ROUNDS = 3

/**
 * Returns the nodes on whose word a final verdict rests, unless they have just given it together. One that agreed earlier may since have got
 * blocks from another, which has lost them before it answered.
 */
function toConfirm(
  { cause, nodes }: Evidence,
  verdict: Extract<Verdict, { kind: 'order' }>,
  askedTogether: readonly string[],
): string[] {
  const agreeing = nodes.flatMap(({ name, isGivenUp, shown }) => (shown.kind === 'agrees' && !isGivenUp ? name : []))
  const isFinal = cause !== undefined && verdict.isProvisional !== true
  return isFinal && agreeing.some((name) => !askedTogether.includes(name)) ? agreeing : []
}

/** Gathers the evidence for the rule in recovery-rule.ts, and acts on its verdict. It needs no plugin for that, and follows handovers. */
export class ChannelRecovery implements Recovery {
  private record: RecoveryRecord | undefined
  /** Set while the rule keeps the plugin from starting. */
  private waiting: { readonly verdict: Verdict; readonly reason: string } | undefined
  /** The epoch in which the rule last said `order`. */
  private settledEpoch: number | undefined
  private isProvisional = false
  private doubt: Doubt | undefined
  /** Any loss that this process knows of is older. */
  private readonly startedAt: number
  private completing: Promise<void> | undefined
  private watch: StartWatch | undefined
  /** By MSP ID, the greatest height that one of its peers has claimed. */
  private readonly claims = new Map<string, Claim>()

  constructor(private readonly deps: ChannelRecoveryDeps) {
    this.record = deps.recovery
    this.doubt = deps.doubt
    this.startedAt = deps.environment.clock.now()
  }

  get isPending(): boolean {
    return this.isRestored || this.record?.lost !== undefined
  }

  get isRestored(): boolean {
    return (this.record ?? this.renewedDoubt)?.isRestored === true
  }

  get wasEmpty(): boolean {
    return this.cause === 'empty'
  }

  get lost(): readonly string[] | undefined {
    return this.record?.lost && expandLost(this.deps, this.record.lost)
  }

  /** Whether `fetch` must run before a plugin starts. The rule is applied again for each plugin that takes over. */
  get isDue(): boolean {
    if (this.record === undefined && this.renewedDoubt !== undefined) return true
    if (this.settledEpoch === this.deps.chain.epoch.number) return false
    return this.isImported || asksOthers({ cause: this.cause, height: this.height, ordering: orderingOf(this.deps) })
  }

  /** Whether other orderers may rely on its height. */
  get isIntact(): boolean {
    return isIntact({ cause: this.cause, height: this.height }, this.doubt, this.isFollower)
  }

  /** Undefined unless the orderer may have lost blocks or votes. */
  get status(): RecoveryStatus | undefined {
    const { cause, record, waiting } = this
    const report = reportOf(waiting?.verdict ?? { kind: 'order' })
    const statedHeight = record?.peerHeight || undefined
    return cause && { cause, lost: record?.lost ?? [], ...report, statedHeight, claim: waiting && this.claim }
  }

  get notReadyReason(): string | undefined {
    return this.waiting?.reason ?? (this.isProvenBehind ? 'a peer has blocks that this orderer lacks' : undefined)
  }

  /** Whether the chain has not grown since the plugin started. */
  get isAtStartingTip(): boolean {
    return this.watch?.isActive === true
  }

  /** Whether a peer has proved a block that this orderer has lacked since its plugin started. The other consenters may lack it too. */
  get isProvenBehind(): boolean {
    return this.isAtStartingTip && this.watch!.verdict.kind !== 'order'
  }

  /** Takes note of a peer that says that it has `height` blocks. That proves nothing, and never stops an orderer that is ordering. */
  claimed(mspId: string, node: string, height: number): void {
    if (height <= this.height) return
    if (height > (this.claims.get(mspId)?.height ?? 0)) this.claims.set(mspId, { node, height })
    this.recheck()
  }

  /** Asks the peers for later blocks in the background, unless the chain has grown since the plugin started. */
  recheck(): void {
    this.watch?.askPeers()
  }

  /** Call it before a plugin starts, with a signal that aborts when the channel stops. */
  resume(signal: AbortSignal): void {
    const { deps } = this
    if (this.isAtStartingTip) return
    // The record ends with the recovery, but the nodes that it has given up still do not count.
    const lost = this.lost ?? []
    const evidence = (survey: ChainSurvey): Evidence => {
      const nodes = otherNodes(deps, survey, lost, deps.peers?.())
      return { ...this.evidence(survey), nodes, hasStarted: true }
    }
    this.watch = new StartWatch({ ...deps, signal, evidence, onLoss: () => this.restart() })
    if (deps.peers !== undefined) this.watch.begin(this.settledEpoch !== deps.chain.epoch.number)
  }

  /**
   * Fetches blocks until the rule lets the plugin start, or halts the channel.
   *
   * @param onDelay called if it has to wait for a node, or takes more than a few seconds
   */
  async fetch(signal: AbortSignal, onDelay: () => void = () => {}): Promise<void> {
    const { chain, environment, imported } = this.deps
    const start = this.height
    if (this.record === undefined && this.cause !== undefined) await this.begin(this.isRestored)
    await this.settle(signal, onDelay)
    if (signal.aborted || chain.halted !== undefined) return
    this.settledEpoch = chain.epoch.number
    if (this.isImported) await imported!.setHeight(this.height)
    if (this.height > start) environment.logger.info({ block: chain.tip.number }, 'fetched the longest chain')
    // Neither has votes to make up for. A follower has forgotten none in any later epoch, since it has the newest chain.
    if (['follower', 'log'].includes(orderingOf(this.deps).kind)) await this.complete()
  }

  async confirmAlone(signal: AbortSignal): Promise<void> {
    const { chain, channel } = this.deps
    const { epoch } = chain
    await this.settle(signal, () => {}, { ordering: { kind: 'sole' } })
    if (chain.halted !== undefined) throw chain.halted
    if (chain.epoch !== epoch)
      throw new OrderError('ORDER_HANDED_OVER', `channel ${channel} has changed its consensus`, { channel })
  }

  compareChains(among: 'orderers' | 'peers', signal: AbortSignal, retryForMs = 0): Promise<readonly ChainComparison[]> {
    const { members, peers, nodes, environment } = this.deps
    const asked = (among === 'orderers' ? members() : (peers?.() ?? [])).filter((node) => node !== environment.transport.self)
    return compareChains(this.deps, { nodes: asked, awaited: nodes() }, signal, retryForMs)
  }

  complete(): Promise<void> {
    const { record } = this
    const { number: handover } = this.deps.chain.epoch
    // A plugin that has been replaced does not speak for the next one.
    if (record === undefined || this.settledEpoch !== handover) return Promise.resolve()
    const { height, isFollower: wasFollower, startedAt: lostBefore } = this
    const doubt = this.isProvisional ? { handover, height, wasFollower, lostBefore, isRestored: record.isRestored } : undefined
    this.completing ??= (async () => {
      await this.deps.doubts?.write(doubt)
      await record.clear()
      this.doubt = doubt
      this.record = undefined
      this.completing = undefined
    })()
    return this.completing
  }

  /** Resolves when the verdict is `order`, the channel has halted, or `signal` aborts. The fetched blocks are then durable. */
  private async settle(signal: AbortSignal, onDelay: () => void, known: Partial<Evidence> = {}): Promise<void> {
    const { chain, environment } = this.deps
    const timer = environment.clock.setTimer(RECOVERY_FIRST_WARNING_MS, onDelay)
    try {
      await this.search(signal, onDelay, known)
    } catch (error) {
      if (!signal.aborted) chain.halt(error as Error)
    } finally {
      timer.cancel()
      this.waiting = undefined
    }
  }

  private async search(signal: AbortSignal, onDelay: () => void, known: Partial<Evidence>): Promise<void> {
    const { chain, channel, environment } = this.deps
    const { clock, logger } = environment
    const survey = new ChainSurvey(this.deps)
    let warnAt = clock.monotonic() + RECOVERY_FIRST_WARNING_MS
    let advancedAt = clock.monotonic()
    /** The nodes of the last round, unless blocks were fetched after it. */
    let askedTogether: readonly string[] = []
    let busyRounds = 0
    for (let askedAt = 0; !signal.aborted && chain.halted === undefined; ) {
      const { evidence, verdict } = await this.judge(survey, known)
      if (verdict.kind === 'halt') throw diverged(channel, verdict)
      const open = this.toAsk(evidence, verdict, survey)
      const isConfirming = verdict.kind === 'order' && open.length === 0 && busyRounds < MAX_BUSY_ROUNDS
      const nodes = isConfirming ? toConfirm(evidence, verdict, askedTogether) : open
      if (verdict.kind === 'order' && nodes.length === 0) {
        this.isProvisional = verdict.isProvisional === true
        return this.reportOtherChains(evidence)
      }
      // Nodes are asked again at once if another has supplied blocks meanwhile.
      if (!isConfirming && evidence.height === askedAt && nodes.every((node) => survey.findings.has(node))) {
        onDelay()
        if (clock.monotonic() >= warnAt && this.waiting !== undefined) {
          warnAt = clock.monotonic() + RECOVERY_WARNING_INTERVAL_MS
          logger.warn({ channel, nodes }, this.waiting.reason)
        }
        await sleep(clock, RECOVERY_RETRY_INTERVAL_MS, signal)
      }
      askedAt = evidence.height
      // A node that answers slowly on purpose can at most double the time for which the search has been stuck anyway.
      const proofs = await survey.probe(nodes, signal, clock.monotonic() - advancedAt)
      askedTogether = proofs.length === 0 ? nodes : []
      if (proofs.length === 0 || signal.aborted) continue
      if (isConfirming) busyRounds++
      // A new orderer and a lost disk look alike. The record must be durable before the ledger stops looking empty.
      if (this.record === undefined) await this.begin(false)
      await survey.pull(proofs, signal)
      if (this.height > evidence.height) advancedAt = clock.monotonic()
    }
  }

  /** Reads the evidence that takes I/O, applies the rule, and publishes the verdict. */
  private async judge(survey: ChainSurvey, known: Partial<Evidence>): Promise<{ evidence: Evidence; verdict: Verdict }> {
    const { chain, environment, imported, importProblem: problemOf } = this.deps
    if (this.hasFetchedOwnBlocks(survey)) await this.begin(true)
    const isFirstDay = this.height === 1 && environment.clock.now() - chain.epoch.time < NEW_CHANNEL_MAX_AGE_MS
    const isCalledNew = (await this.record?.isFounded?.()) === true
    const importProblem = this.isImported ? await problemOf?.(imported!.source, this.height) : undefined
    const fabric = importProblem === undefined ? 'fabric-stopped' : 'fabric-active'
    const evidence: Evidence = {
      ...this.evidence(survey),
      isFirstDay,
      isCalledNew,
      imported: this.isImported ? fabric : undefined,
      ...known,
    }
    const verdict = verdictOn(evidence)
    if (verdict.kind === 'wait' || verdict.kind === 'ask')
      this.waiting = { verdict, reason: describeWait(verdict, evidence, survey, { claim: this.claim, importProblem }) }
    else this.waiting = { verdict, reason: 'this orderer asks the remaining nodes for their chains' }
    return { evidence, verdict }
  }

  private evidence(survey: ChainSurvey): Evidence {
    const { deps } = this
    return {
      cause: this.cause,
      height: this.height,
      ordering: orderingOf(deps),
      handover: deps.chain.epoch.number,
      needsQuorum: deps.chain.isBft,
      hasStarted: false,
      nodes: otherNodes(deps, survey, this.lost ?? []),
      peers: deps.isSharedWithFabric === true ? 'fabric' : deps.peers === undefined ? 'none' : 'heddle',
      hasClaim: this.claim !== undefined,
      statedHeight: this.record?.peerHeight || undefined,
      isCalledNew: false,
      isFirstDay: false,
      imported: undefined,
    }
  }

  /**
   * Returns the nodes of the verdict, and those that may have become witnesses since they agreed. A node that is given
   * up, or whose organization this chain has not admitted yet, may still have the longest chain. It is asked last, and only once if the
   * rule is satisfied, so that it can neither delay nor outvote the others.
   */
  private toAsk(evidence: Evidence, verdict: Exclude<Verdict, { kind: 'halt' }>, { findings }: ChainSurvey): readonly string[] {
    if (!asksOthers(evidence) || evidence.imported === 'fabric-active') return []
    const all = [...new Set([...evidence.nodes.map(({ name }) => name), ...(this.deps.peers?.() ?? [])])]
    if (verdict.kind === 'order') return all.filter((node) => !findings.has(node))
    const mayVouchLater = ({ shown }: OtherNode): boolean =>
      shown.kind === 'agrees' && (!shown.isIntact || shown.last <= evidence.handover)
    const recovering = evidence.nodes.filter(mayVouchLater).map(({ name }) => name)
    const open = verdict.nodes.length > 0 ? verdict.nodes : all.filter((node) => findings.get(node)?.kind !== 'agrees')
    return [...open, ...recovering]
  }

  /** Whether a sole orderer that seemed new has fetched all that is proved, and found blocks that only it can have made. */
  private hasFetchedOwnBlocks(survey: ChainSurvey): boolean {
    const { cause, ordering, nodes } = this.evidence(survey)
    const isFetching = nodes.some(({ shown }) => shown.kind === 'unasked' || shown.kind === 'ahead')
    return (
      cause === 'empty' && ordering.kind === 'sole' && !isFetching && this.deps.chain.tip.number > this.deps.chain.epoch.number
    )
  }

  private reportOtherChains({ nodes }: Evidence): void {
    const { channel, environment } = this.deps
    const others = nodes.flatMap(({ name, isGivenUp, shown }) => (shown.kind === 'contradicts' && !isGivenUp ? name : []))
    if (others.length > 0) environment.logger.error({ channel, nodes: others }, 'other nodes have a different chain')
  }

  private async restart(): Promise<void> {
    const { chain, channel, restart } = this.deps
    const message = 'a peer has blocks that this orderer lacks; it restarts to fetch them'
    chain.halt(new OrderError('ORDER_UNAVAILABLE', message, { channel }))
    await this.begin(true)
    restart?.()
  }

  private async begin(isRestored: boolean): Promise<void> {
    this.record = (await this.deps.recordRecovery?.(isRestored)) ?? { isRestored, lost: undefined, clear: async () => {} }
  }

  private get cause(): Evidence['cause'] {
    if ((this.record ?? this.renewedDoubt) === undefined) return undefined
    return this.record?.lost !== undefined ? 'requested' : this.isRestored ? 'restored' : 'empty'
  }

  private get renewedDoubt(): Doubt | undefined {
    const { chain, environment } = this.deps
    return isLossRenewed(this.doubt, chain.epoch, this.isFollower, environment.clock.now()) ? this.doubt : undefined
  }

  private get isFollower(): boolean {
    return !this.deps.runs(this.deps.chain.config.ordering.consensusType)
  }

  private get height(): number {
    return this.deps.chain.tip.number + 1
  }

  /** Whether the chain is as it was imported. Until Heddle has ordered a block, the operators may start Fabric's orderers again. */
  private get isImported(): boolean {
    const { imported, isSharedWithFabric } = this.deps
    if (imported === undefined) return false
    return imported.height === undefined ? this.isPending : isSharedWithFabric === true && this.height <= imported.height
  }

  private get claim(): Claim | undefined {
    const lost = this.record?.lost ?? []
    const open = [...this.claims].flatMap(([mspId, claim]) =>
      claim.height <= this.height || lost.includes(`@${mspId}`) || lost.includes(claim.node) ? [] : claim,
    )
    return open.sort((a, b) => b.height - a.height)[0]
  }
}
