import { BlockRefused } from '@heddle/api/dissemination'
import { CATCH_UP_ROUNDS } from '@heddle/api/internal/ordering/limits'
import type { Block } from '@heddle/api/ledger'
import type { Consenter } from '@heddle/api/ordering-service'
import { checkBlockSignatures } from '@heddle/core/internal/channel/block/block-acceptance'
import { type Finding, probeChain } from '@heddle/core/internal/deliver/probe-chain'
import { tipOf } from '@heddle/core/internal/order/block-assembly'
import type { CatchUp } from '@heddle/core/internal/order/catch-up'
import { RECOVERY_MAX_EMPTY_PULLS } from './limits.ts'
import { type ProbeNodesDeps, probeNodes } from './probe-nodes.ts'

export interface ChainSurveyDeps extends ProbeNodesDeps {
  readonly catchUp: CatchUp
  readonly consenter: Pick<Consenter, 'generationOf'>
  /** Returns the MSP ID of a node, if it is known. */
  readonly mspIdOf: (node: string) => string | undefined
}

/** What other nodes have shown of their chains. It gathers that evidence and fetches blocks, and judges nothing. */
export class ChainSurvey {
  readonly findings = new Map<string, Finding & { readonly isReplacement?: boolean }>()
  private readonly emptyPulls = new Map<string, number>()
  /** The consecutive pulls that brought no block. Each doubles the time for a source, since the only one may be a peer on a slow link. */
  private fruitlessPulls = 0

  constructor(private readonly deps: ChainSurveyDeps) {}

  /**
   * Probes nodes together, and returns those that have just proved a later block.
   *
   * @param timeoutMs the time for a node whose answer keeps arriving. A config block comes whole, and can take minutes on a slow link.
   */
  async probe(nodes: readonly string[], signal: AbortSignal, timeoutMs: number): Promise<Proof[]> {
    const findings = await probeNodes(this.deps, nodes, probeChain, { signal, timeoutMs })
    const proofs: Proof[] = []
    for (const [i, node] of nodes.entries()) {
      const [known, found] = [this.findings.get(node), findings[i]!]
      if (found.kind === 'ahead') proofs.push({ node, block: found.block })
      // The latest answer counts, except that a proof outlasts silence, and a proof that was linked to this chain also a denial.
      const isProved = known?.kind === 'ahead' && known.block > this.deps.chain.tip.number
      const stands = isProved && (found.kind === 'silent' || (!known.isPruned && (found.kind !== 'ahead' || found.isPruned)))
      if (found.kind === 'contradicts') this.findings.set(node, { ...found, isReplacement: await this.replaces(found.first) })
      else if (!stands) this.findings.set(node, found)
    }
    return proofs
  }

  /** Fetches from the nodes that have proved a block. They share one round, so that a member gains no time by listing more nodes. */
  async pull(proofs: readonly Proof[], signal: AbortSignal): Promise<void> {
    const { catchUp, chain, environment, mspIdOf } = this.deps
    const round = catchUp.round(Math.min(this.fruitlessPulls, CATCH_UP_ROUNDS - 1))
    const start = chain.tip.number
    // Any orderer can sign a second chain for the time in which the channel tolerated only crashes, and the first one fetched is kept.
    const isForeign = (node: string): number => Number(mspIdOf(node) !== mspIdOf(environment.transport.self))
    const withheld = []
    for (const proof of proofs.toSorted((a, b) => isForeign(a.node) - isForeign(b.node))) {
      if (signal.aborted) return
      const { node, block } = proof
      const before = chain.tip.number
      const end = await catchUp.pullRest(node, round, signal)
      // If the node supplied no block, it has yet to be compared with the blocks that others supplied since its probe.
      if (end && chain.tip.number > before && chain.tip.number >= block)
        this.findings.set(node, { kind: 'agrees', ...end, last: chain.tip.number })
      else if (end === undefined || this.countEmptyPull(node) >= RECOVERY_MAX_EMPTY_PULLS) withheld.push(proof)
    }
    this.fruitlessPulls = chain.tip.number > start ? 0 : this.fruitlessPulls + 1
    if (withheld.length === 0) return
    // On a busy channel, a member could otherwise keep this orderer out by proving each new block and delivering none.
    const agreeing = [...this.findings].flatMap(([node, { kind }]) => (kind === 'agrees' ? node : []))
    await catchUp.pullFromEach(agreeing, signal)
    for (const { node, block } of withheld) if (chain.tip.number >= block) this.findings.set(node, { kind: 'silent' })
  }

  private countEmptyPull(node: string): number {
    const count = (this.emptyPulls.get(node) ?? 0) + 1
    this.emptyPulls.set(node, count)
    return count
  }

  /**
   * Returns whether the first block in which another chain differs comes from a later recovery than this orderer's tip. Unlike that chain's
   * tip, it is in this orderer's format and has a signature that it can check, whatever the channel has become since.
   */
  private async replaces(theirs: Block | undefined): Promise<boolean> {
    const { chain, consenter, provider } = this.deps
    const { config, epoch, tip } = chain
    const own = consenter.generationOf?.(config.ordering, tip)
    if (theirs === undefined || own === undefined || theirs.number <= epoch.number) return false
    try {
      // The probe has checked the signature under the config of that time, but a key that was revoked since must not stop this orderer.
      const verified = await checkBlockSignatures(theirs, config, provider)
      return (consenter.generationOf!(config.ordering, tipOf(verified)) ?? 0) > own
    } catch (error) {
      if (error instanceof BlockRefused) return false
      throw error
    }
  }
}

interface Proof {
  readonly node: string
  readonly block: number
}
