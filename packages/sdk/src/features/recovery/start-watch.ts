import { backoffDelay, sleep } from '@heddle/api/utilities'
import { ChainSurvey, type ChainSurveyDeps } from './chain-survey.ts'
import { RECOVERY_RETRY_INTERVAL_MS, RECOVERY_WARNING_INTERVAL_MS } from './limits.ts'
import { type Evidence, NO_LOSS, type Verdict, verdictOn } from './recovery-rule.ts'
import { diverged } from './recovery-status.ts'

export interface StartWatchDeps extends ChainSurveyDeps {
  /** Aborts when the channel stops. */
  readonly signal: AbortSignal
  readonly evidence: (survey: ChainSurvey) => Evidence
  /** Called if a node has a block that only this orderer can have made. */
  readonly onLoss: () => Promise<void>
}

/** Applies the recovery rule in the background, from the start of a plugin until the chain grows. */
export class StartWatch {
  verdict: Verdict = NO_LOSS
  private readonly survey: ChainSurvey
  private readonly tip: number
  private readonly askedPeers = new Set<string>()
  /** When `askPeers` last did so. A member could otherwise keep this orderer probing. */
  private askedAt = -Infinity

  constructor(private readonly deps: StartWatchDeps) {
    this.survey = new ChainSurvey(deps)
    this.tip = deps.chain.tip.number
  }

  get isActive(): boolean {
    const { chain, signal } = this.deps
    return chain.tip.number === this.tip && chain.halted === undefined && !signal.aborted
  }

  /** @param isUnchecked whether the orderer has started without asking anybody */
  begin(isUnchecked: boolean): void {
    const { chain, consenter, evidence } = this.deps
    if (isUnchecked) this.askPeers()
    if (consenter.generationOf?.(chain.config.ordering, chain.tip) === undefined) return
    // Each node that could show that a recovery has replaced this orderer's blocks is asked until it answers.
    for (const { name, role, isOwn } of evidence(this.survey).nodes) {
      const isOpen = (): boolean => {
        const finding = this.survey.findings.get(name)!
        return finding.kind === 'silent' || (finding.kind === 'contradicts' && !finding.isIntact)
      }
      if (isOwn || role !== 'peer') void this.askWhile(name, isOpen, RECOVERY_WARNING_INTERVAL_MS)
    }
  }

  /** Asks for later blocks, and goes on for as long as another answer could outweigh a pruned peer. */
  askPeers(): void {
    const { clock } = this.deps.environment
    if (!this.isActive || this.verdict.kind === 'wait' || this.askedAt + RECOVERY_RETRY_INTERVAL_MS > clock.monotonic()) return
    this.askedAt = clock.monotonic()
    const { nodes, ordering } = this.deps.evidence(this.survey)
    for (const { name, role, isGivenUp } of nodes) {
      if (isGivenUp || (role !== 'peer' && ordering.kind !== 'sole') || this.askedPeers.has(name)) continue
      this.askedPeers.add(name)
      void this.askWhile(name, () => this.verdict.kind === 'ask', RECOVERY_RETRY_INTERVAL_MS).then(() =>
        this.askedPeers.delete(name),
      )
    }
  }

  /** Each node is asked on its own, so that one that trickles delays no other. Nothing waits for this, so a slow link may take its time. */
  private async askWhile(node: string, isOpen: () => boolean, maxPauseMs: number): Promise<void> {
    const { channel, environment, signal } = this.deps
    const shown = (): string => JSON.stringify({ ...this.survey.findings.get(node), first: undefined })
    try {
      for (let round = 0; this.isActive && (round === 0 || isOpen()); round++) {
        const before = shown()
        await this.survey.probe([node], signal, RECOVERY_WARNING_INTERVAL_MS)
        if (this.isActive && shown() !== before) await this.judge()
        if (isOpen()) await sleep(environment.clock, backoffDelay(round, RECOVERY_RETRY_INTERVAL_MS, maxPauseMs), signal)
      }
    } catch (err) {
      environment.logger.warn({ err, channel }, 'failed to compare chains')
    }
  }

  private async judge(): Promise<void> {
    const { chain, channel, onLoss } = this.deps
    const evidence = this.deps.evidence(this.survey)
    this.verdict = verdictOn(evidence)
    if (this.verdict.kind === 'halt') chain.halt(diverged(channel, this.verdict))
    else if (this.verdict.kind === 'wait' && evidence.ordering.kind === 'sole') await onLoss()
    else if (this.verdict.kind === 'ask') {
      // The other peers may have answered just before.
      this.askedAt = -Infinity
      this.askPeers()
    }
  }
}
