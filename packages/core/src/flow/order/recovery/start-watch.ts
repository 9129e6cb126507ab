import { RECOVERY_RETRY_INTERVAL_MS, RECOVERY_WARNING_INTERVAL_MS } from '@heddle/api/internal/ordering/limits'
import { backoffDelay, sleep } from '@heddle/api/utilities'
import { ChainSurvey, type ChainSurveyDeps } from './chain-survey.ts'
import { type Evidence, type OtherNode, type Verdict, verdictOn } from './recovery-rule.ts'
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
  verdict: Verdict = { kind: 'order' }
  private readonly survey: ChainSurvey
  private readonly tip: number
  private isAskingPeers = false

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
    const { chain, consenter } = this.deps
    if (isUnchecked) this.askPeers()
    if (consenter.generationOf?.(chain.config.ordering, chain.tip) === undefined) return
    // Each node that could show that a recovery has replaced this orderer's blocks is asked until it answers.
    const isOpen = ({ role, isOwn, shown }: OtherNode): boolean =>
      (isOwn || role !== 'peer') && (shown.kind === 'contradicts' ? !shown.isIntact : ['unasked', 'silent'].includes(shown.kind))
    void this.askWhile(({ nodes }) => nodes.filter(isOpen), RECOVERY_WARNING_INTERVAL_MS)
  }

  /** Asks for later blocks, and goes on for as long as another answer could outweigh a pruned peer. */
  askPeers(): void {
    if (this.isAskingPeers || !this.isActive || this.verdict.kind === 'wait') return
    this.isAskingPeers = true
    const select = ({ nodes, ordering }: Evidence, round: number): OtherNode[] =>
      round > 0 && this.verdict.kind !== 'ask'
        ? []
        : nodes.filter(({ role, isGivenUp }) => !isGivenUp && (role === 'peer' || ordering.kind === 'sole'))
    void this.askWhile(select, RECOVERY_RETRY_INTERVAL_MS).then(() => {
      this.isAskingPeers = false
    })
  }

  /** Asks the nodes that `select` returns, until it returns none. The pause after each round keeps a member from making this orderer probe. */
  private async askWhile(select: (evidence: Evidence, round: number) => readonly OtherNode[], maxPauseMs: number): Promise<void> {
    const { channel, environment, evidence, signal } = this.deps
    try {
      for (let round = 0; this.isActive; round++) {
        const nodes = select(evidence(this.survey), round).map(({ name }) => name)
        if (nodes.length === 0) return
        // Nothing waits for this, so a node on a slow link may take its time.
        await this.survey.probe(nodes, signal, RECOVERY_WARNING_INTERVAL_MS)
        if (this.isActive) await this.judge()
        await sleep(environment.clock, backoffDelay(round, RECOVERY_RETRY_INTERVAL_MS, maxPauseMs), signal)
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
    else if (this.verdict.kind === 'ask') this.askPeers()
    else if (this.verdict.kind === 'wait' && evidence.ordering.kind === 'sole') await onLoss()
  }
}
