import type { ChainComparison } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { sleep } from '@heddle/api/utilities'
import type { ChainGuard, RecoveryStatus } from '@heddle/core/internal/extension-points/chain-guard'
import { ChainSurvey } from './chain-survey.ts'
import {
  NEW_CHANNEL_MAX_AGE_MS,
  RECOVERY_FIRST_WARNING_MS,
  RECOVERY_RETRY_INTERVAL_MS,
  RECOVERY_WARNING_INTERVAL_MS,
} from './limits.ts'
import { compareChains } from './probe-nodes.ts'
import { type EvidenceDeps, expandLost, orderingOf, otherNodes, unlistedPeers } from './recovery-evidence.ts'
import type { RecoveryOptions, RecoveryRecord } from './recovery-record.ts'
import {
  asksOthers,
  type Doubt,
  type Evidence,
  endsWithVerdict,
  type Ground,
  hasFetchedOwnBlocks,
  isIntact,
  isLossRenewed,
  isLossShown,
  isProvisional,
  NO_LOSS,
  nodesToAsk,
  nodesToConfirm,
  type Verdict,
  verdictOn,
} from './recovery-rule.ts'
import { describeWait, diverged, reportOf } from './recovery-status.ts'
import { StartWatch } from './start-watch.ts'

export interface ChannelRecoveryDeps extends EvidenceDeps, RecoveryOptions {
  /**
   * Returns the names of all peers that may have the channel. Those that are not among `nodes` are asked, but not awaited. Without it, the
   * orderers run alone, as in a test of a plugin.
   */
  readonly peers?: () => readonly string[]
}

type Claim = NonNullable<RecoveryStatus['claim']>

/** Gathers the evidence for the rule in recovery-rule.ts, and acts on its verdict. It needs no plugin for that, and follows handovers. */
export class ChannelRecovery implements ChainGuard {
  private record: RecoveryRecord | undefined
  /** Set while the rule keeps the plugin from starting. */
  private waiting: { readonly verdict: Verdict; readonly reason: string } | undefined
  /** The epoch in which the rule last said `order`. */
  private settledEpoch: number | undefined
  private ground: Ground = 'no-loss'
  /** Whether the operator has said that the channel is new to this orderer. */
  private isFounded = false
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
    return (this.record ?? this.renewedDoubt)?.isRestored === true || isLossShown(this.record?.copiedHeight, this.height)
  }

  get isCopy(): boolean {
    return this.record?.copiedHeight !== undefined && !this.record.isRestored
  }

  get wasEmpty(): boolean {
    return this.cause === 'empty' || (this.record?.wasEmpty === true && !this.isPending)
  }

  get isNew(): boolean {
    // Only a ledger that is kept between processes can have been lost, and its record says so.
    return this.wasEmpty && (this.isFounded || this.record?.wasEmpty !== true)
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
    const report = reportOf(waiting?.verdict ?? NO_LOSS)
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
    const { cause, ground } = this
    if (cause !== undefined || this.height > start)
      environment.logger.info({ block: chain.tip.number, cause, ground }, 'this orderer has the longest chain')
    if (endsWithVerdict({ cause, ordering: orderingOf(this.deps) }, this.isPending || this.wasEmpty)) await this.complete()
  }

  confirmAlone(signal: AbortSignal): Promise<void> {
    return this.settleForPlugin(signal, { ordering: { kind: 'sole' } })
  }

  async reportLoss(signal: AbortSignal): Promise<void> {
    // No earlier verdict may end this recovery.
    this.settledEpoch = undefined
    await this.completing
    await this.begin(true)
    await this.settleForPlugin(signal)
    if (!signal.aborted) this.settledEpoch = this.deps.chain.epoch.number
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
    // A copy that learns of a further handover has shown a loss.
    const isRestored = record.isRestored || this.isCopy
    const doubt = isProvisional(this.ground) ? { handover, height, wasFollower, lostBefore, isRestored } : undefined
    this.completing ??= (async () => {
      await this.deps.doubts?.write(doubt)
      await record.clear()
      this.doubt = doubt
      this.record = undefined
      this.completing = undefined
    })()
    return this.completing
  }

  private async settleForPlugin(signal: AbortSignal, known: Partial<Evidence> = {}): Promise<void> {
    const { chain, channel } = this.deps
    const { epoch } = chain
    await this.settle(signal, () => {}, known)
    if (chain.halted !== undefined) throw chain.halted
    if (chain.epoch !== epoch)
      throw new OrderError('ORDER_HANDED_OVER', `channel ${channel} has changed its consensus`, { channel })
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
    let askedTogether: readonly string[] = []
    let busyRounds = 0
    for (let askedAt = 0; !signal.aborted && chain.halted === undefined; ) {
      const { evidence, verdict } = await this.judge(survey, known)
      if (verdict.kind === 'halt') throw diverged(channel, verdict)
      const open = nodesToAsk(evidence, verdict, unlistedPeers(this.deps, survey, this.deps.peers?.()))
      const isConfirming = verdict.kind === 'order' && open.length === 0
      const nodes = isConfirming ? nodesToConfirm(evidence, verdict.ground, askedTogether, busyRounds) : open
      if (verdict.kind === 'order' && nodes.length === 0) {
        this.ground = verdict.ground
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
    if (hasFetchedOwnBlocks(this.evidence(survey))) await this.begin(true)
    const isFirstDay = environment.clock.now() - chain.epoch.time < NEW_CHANNEL_MAX_AGE_MS
    this.isFounded = (await this.record?.isFounded?.()) === true
    const importProblem = this.isImported ? await problemOf?.(imported!.source, this.height) : undefined
    const fabric = importProblem === undefined ? 'fabric-stopped' : 'fabric-active'
    const evidence: Evidence = {
      ...this.evidence(survey),
      isFirstDay,
      isCalledNew: this.isFounded,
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
    const stored = { isRestored, lost: this.record?.lost, peerHeight: this.record?.peerHeight }
    this.record = (await this.deps.recordRecovery?.(stored)) ?? { ...stored, clear: async () => {} }
  }

  private get cause(): Evidence['cause'] {
    if ((this.record ?? this.renewedDoubt) === undefined) return undefined
    if (this.record?.lost !== undefined) return 'requested'
    return this.isCopy ? 'copied' : this.isRestored ? 'restored' : 'empty'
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
