import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { withTimeout } from '@heddle/api/internal/concurrency/with-timeout'
import { MIN_SOURCE_BYTES_PER_MS } from '@heddle/api/internal/deliver/limits'
import {
  CATCH_UP_ROUNDS,
  RECOVERY_FIRST_WARNING_MS,
  RECOVERY_MAX_EMPTY_PULLS,
  RECOVERY_PROBE_TIMEOUT_MS,
  RECOVERY_RETRY_INTERVAL_MS,
  RECOVERY_WARNING_INTERVAL_MS,
} from '@heddle/api/internal/ordering/limits'
import { OrderError } from '@heddle/api/ordering-service'
import type { Environment } from '@heddle/api/utilities'
import { sleep } from '@heddle/api/utilities'
import { type Finding, probeChain } from '../../deliver/probe-chain.ts'
import { type CatchUp, fetchBlocks } from '../catch-up.ts'
import type { OrderedChain } from '../ordered-chain.ts'
import { SourceDeadline } from '../source-deadline.ts'

export interface LongestChainDeps {
  readonly channel: string
  readonly environment: Environment
  readonly provider: IdentityProvider
  readonly store: BlockStore
  readonly chain: OrderedChain
  readonly catchUp: CatchUp
  /** Returns the channel's orderers and peers, as far as this orderer knows them. */
  readonly nodes: () => readonly string[]
  /** Returns the MSP ID of a node, if it is known. */
  readonly mspIdOf: (node: string) => string | undefined
  /**
   * Returns the names of all peers that may have the channel. Those that are not among `nodes` are asked, but not awaited. Without it, the
   * orderers run alone, as in a test of a plugin.
   */
  readonly peers?: () => readonly string[]
}

/** How far one search goes. */
export interface SearchRules {
  /** Returns the nodes that the operator has given up. */
  lost(): readonly string[]
  /** Returns whether the search may end although the nodes in its `waitingFor`, of which there may be none, have not answered. */
  isEnough(search: LongestChainSearch): boolean | Promise<boolean>
  /** Returns what an operator can do to end the search. */
  advice(search: LongestChainSearch): string
  /** Returns whether a contradiction ends the search with an error. Otherwise it is logged. */
  stopsAtContradiction(): boolean
  /** Awaited before blocks are fetched. */
  beforePull(): Promise<void>
  /** Called when the search has to wait for a node, or takes more than a few seconds. */
  onDelay(): void
}

/** One search for the longest verified chain among the orderers and peers of a channel. It follows the chain across handovers. */
export class LongestChainSearch {
  private readonly deps: LongestChainDeps
  private readonly rules: SearchRules
  /** The latest finding for each node. One that agrees is not asked again, because this chain only grows. */
  private readonly findings = new Map<string, Finding>()
  private readonly emptyPulls = new Map<string, number>()
  /** The consecutive pulls that brought no block. Each doubles the time for a source, since the only one may be a peer on a slow link. */
  private fruitlessPulls = 0

  constructor(deps: LongestChainDeps, rules: SearchRules) {
    this.deps = deps
    this.rules = rules
  }

  /** The nodes that are not lost and have not confirmed that this orderer has all their blocks. */
  get waitingFor(): readonly string[] {
    const lost = this.rules.lost()
    return this.others().filter((node) => !lost.includes(node) && !this.hasAgreed(node))
  }

  /** Returns whether a node has confirmed that this orderer has all its blocks. */
  hasAgreed(node: string): boolean {
    return this.findings.get(node)?.kind === 'agrees'
  }

  /** Returns those of some orderers that have agreed, and that do not doubt their own chains. */
  intactAmong(orderers: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    return intactNodes(
      this.deps,
      orderers.filter((node) => this.hasAgreed(node)),
      signal,
    )
  }

  /** Whether a node that the search waits for has pruned the blocks that this orderer needs next. */
  get needsPrunedBlocks(): boolean {
    return this.waitingFor.some((node) => {
      const finding = this.findings.get(node)
      return finding !== undefined && 'isPruned' in finding && finding.isPruned
    })
  }

  /** Says what the search waits for, and what to do about it. */
  get reason(): string {
    const waits = this.waitingFor.map((node) => {
      const finding = this.findings.get(node)
      if (finding?.kind === 'silent' && finding.isPruned) return `${node}, which starts at a snapshot of a later block`
      if (finding?.kind === 'silent' && finding.isDisputed) return `${node}, which claims another chain`
      if (finding?.kind !== 'ahead') return `${node}, which ${finding === undefined ? 'is being asked' : 'does not answer'}`
      return `${node}, which has block ${finding.block}${finding.isPruned ? ' but has pruned those that this orderer needs first' : ''}`
    })
    const advice = this.needsPrunedBlocks
      ? 'start a node that has the pruned blocks, or restore a newer backup'
      : this.rules.advice(this)
    return `this orderer is recovering at block ${this.deps.chain.tip.number}, and waits for ${waits.join('; ') || 'other nodes'}; ${advice}`
  }

  /**
   * Resolves when the rules are satisfied or `signal` aborts. The fetched blocks are then durable.
   *
   * @throws OrderError ORDER_CHAIN_DIVERGED
   */
  async run(signal: AbortSignal): Promise<void> {
    const timer = this.deps.environment.clock.setTimer(RECOVERY_FIRST_WARNING_MS, () => this.rules.onDelay())
    try {
      await this.search(signal)
    } finally {
      timer.cancel()
    }
  }

  private async search(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.deps.environment
    let warnAt = clock.monotonic() + RECOVERY_FIRST_WARNING_MS
    let advancedAt = clock.monotonic()
    while (!signal.aborted && this.deps.chain.halted === undefined) {
      const before = this.deps.chain.tip.number
      // A node that answers slowly on purpose can at most double the time for which the search has been stuck anyway.
      await this.ask(this.waitingFor, signal, clock.monotonic() - advancedAt)
      if (signal.aborted) return
      this.checkContradictions()
      const isOver = await this.isOver()
      if (isOver || this.waitingFor.length === 0) {
        // A node that is lost, or whose organization this chain has not admitted yet, may still have the longest chain. It is asked last
        // and once for each attempt to end, so that it can neither delay nor outvote the others.
        const rest = [...new Set([...this.others(), ...(this.deps.peers?.() ?? [])])].filter((node) =>
          isOver ? !this.findings.has(node) : !this.hasAgreed(node),
        )
        const reached = this.deps.chain.tip.number
        await this.ask(rest, signal)
        if (isOver && this.deps.chain.tip.number === reached) return
      }
      // Nodes whose blocks another has supplied meanwhile are asked again at once.
      if (this.deps.chain.tip.number > before) {
        advancedAt = clock.monotonic()
        continue
      }
      this.rules.onDelay()
      if (clock.monotonic() >= warnAt) {
        warnAt = clock.monotonic() + RECOVERY_WARNING_INTERVAL_MS
        logger.warn({ channel: this.deps.channel, nodes: this.waitingFor }, this.reason)
      }
      await sleep(clock, RECOVERY_RETRY_INTERVAL_MS, signal)
    }
  }

  private others(): readonly string[] {
    const { nodes, environment } = this.deps
    return [...new Set(nodes())].filter((node) => node !== environment.transport.self)
  }

  private async isOver(): Promise<boolean> {
    const { waitingFor } = this
    // A fetched config block may have added nodes, and a node that has proved a block must be heard out.
    if (waitingFor.some((node) => (this.findings.get(node)?.kind ?? 'ahead') === 'ahead')) return false
    return this.rules.isEnough(this)
  }

  /** Probes nodes, and then fetches from each that is ahead. */
  private async ask(nodes: readonly string[], signal: AbortSignal, patienceMs = 0): Promise<void> {
    const findings = await probeAll(this.deps, nodes, signal, patienceMs)
    for (const [i, node] of nodes.entries()) this.record(node, findings[i]!)
    const proofs = nodes.flatMap((node, i) => {
      const finding = findings[i]!
      return finding.kind === 'ahead' ? { node, block: finding.block } : []
    })
    if (proofs.length > 0 && !signal.aborted) await this.pull(proofs, signal)
  }

  private record(node: string, finding: Finding): void {
    const known = this.findings.get(node)
    // A proof stands even if its node then fails.
    const isProved = known?.kind === 'ahead' && known.block > this.deps.chain.tip.number
    if (!isProved || finding.kind === 'ahead' || finding.kind === 'contradicts') this.findings.set(node, finding)
  }

  /** Fetches from the nodes that have proved a block. They share one round, so that a member gains no time by listing more nodes. */
  private async pull(proofs: readonly { readonly node: string; readonly block: number }[], signal: AbortSignal): Promise<void> {
    const { catchUp, chain, environment, mspIdOf } = this.deps
    await this.rules.beforePull()
    const round = catchUp.round(Math.min(this.fruitlessPulls, CATCH_UP_ROUNDS - 1))
    const start = chain.tip.number
    // Any orderer can sign a second chain for the time in which the channel tolerated only crashes, and the first one fetched is kept.
    const isForeign = (node: string): number => Number(mspIdOf(node) !== mspIdOf(environment.transport.self))
    const withheld = []
    for (const proof of proofs.toSorted((a, b) => isForeign(a.node) - isForeign(b.node))) {
      if (signal.aborted) return
      const { node, block } = proof
      const before = chain.tip.number
      const isExhausted = await catchUp.pullRest(node, round, signal)
      // If the node supplied no block, it has yet to be compared with the blocks that others supplied since its probe.
      if (isExhausted && chain.tip.number > before && chain.tip.number >= block) this.findings.set(node, { kind: 'agrees' })
      else if (!isExhausted || this.countEmptyPull(node) >= RECOVERY_MAX_EMPTY_PULLS) withheld.push(proof)
    }
    this.fruitlessPulls = chain.tip.number > start ? 0 : this.fruitlessPulls + 1
    if (withheld.length === 0) return
    // On a busy channel, a member could otherwise keep this orderer out by proving each new block and delivering none.
    const agreeing = this.others().filter((other) => this.hasAgreed(other))
    await catchUp.pullFromEach(agreeing, signal)
    for (const { node, block } of withheld) if (chain.tip.number >= block) this.findings.set(node, { kind: 'silent' })
  }

  private countEmptyPull(node: string): number {
    const count = (this.emptyPulls.get(node) ?? 0) + 1
    this.emptyPulls.set(node, count)
    return count
  }

  private checkContradictions(): void {
    const { channel, chain, environment } = this.deps
    // A Byzantine quorum that has built on a block outweighs another signature from before the migration, which one member can make.
    const settled = chain.isBft && chain.tip.number > chain.epoch.number ? chain.epoch.number : 0
    const found = this.waitingFor.flatMap((node) => {
      const finding = this.findings.get(node)
      if (finding?.kind === 'contradicts' && finding.block <= settled) {
        this.findings.set(node, { kind: 'silent', isDisputed: true })
        return []
      }
      return finding?.kind === 'contradicts' ? { node, block: finding.block } : []
    })
    if (found.length === 0) return
    const block = Math.min(...found.map((each) => each.block))
    const nodes = found.map(({ node }) => node)
    const command = `heddle channel recover --channel ${channel}`
    const message =
      `the chain of ${nodes.join(', ')} contradicts that of this orderer from block ${block} on, and both are signed; ` +
      `to continue with theirs, stop this orderer and run \`${command} --node ${environment.transport.self} --set-aside ${block}\`; ` +
      'to keep this one, stop those nodes, set their blocks aside instead, and restart this orderer; if they are not yours to stop, give them up with --lost'
    const err = new OrderError('ORDER_CHAIN_DIVERGED', message, { channel, block, nodes })
    if (this.rules.stopsAtContradiction()) throw err
    environment.logger.error({ err, channel }, 'other nodes have a different chain')
    for (const node of nodes) this.findings.set(node, { kind: 'silent' })
  }
}

/**
 * Asks the nodes that are not among `ignored` whether the chain goes on after the tip:
 * - `next`: one proves the next block.
 * - `end`: otherwise, one has no further block.
 * - `later`: otherwise, one proves a later block, and has pruned those that would link it to this chain. It may be of an abandoned chain.
 * - `unknown`: none says anything.
 */
export async function lookBeyondTip(
  deps: LongestChainDeps,
  ignored: readonly string[],
  signal: AbortSignal,
): Promise<'next' | 'end' | 'later' | 'unknown'> {
  const { chain, nodes, peers, environment } = deps
  const next = chain.tip.number + 1
  const asked = [...new Set([...nodes(), ...(peers?.() ?? [])])].filter((node) => !ignored.includes(node))
  const findings = await probeAll(deps, asked, signal)
  if (findings.some((finding) => finding.kind === 'ahead' && finding.block === next)) return 'next'
  // A member could otherwise keep this orderer probing.
  await sleep(environment.clock, RECOVERY_RETRY_INTERVAL_MS, signal)
  if (findings.some(({ kind }) => kind === 'agrees')) return 'end'
  return findings.some(({ kind }) => kind === 'ahead') ? 'later' : 'unknown'
}

/**
 * Probes nodes together, so that the silent ones share a timeout.
 *
 * @param patienceMs the time for a node whose answer keeps arriving. A config block comes whole, and can take minutes on a slow link.
 */
export function probeAll(
  deps: LongestChainDeps,
  nodes: readonly string[],
  signal: AbortSignal,
  patienceMs = 0,
): Promise<Finding[]> {
  const { chain, environment } = deps
  const ask = (node: string, bounded: AbortSignal): Promise<Finding> => {
    const deadline = new SourceDeadline(environment.clock, RECOVERY_PROBE_TIMEOUT_MS, { bytesPerMs: MIN_SOURCE_BYTES_PER_MS })
    const probe = {
      ...deps,
      transport: environment.transport,
      tip: chain.tip,
      config: chain.config,
      onProgress: deadline.onProgress,
    }
    deadline.startWaiting()
    return probeChain(probe, node, AbortSignal.any([bounded, deadline.signal])).finally(() => deadline.cancel())
  }
  const askAll = (bounded: AbortSignal) => Promise.all(nodes.map((node) => ask(node, bounded)))
  return withTimeout(environment.clock, Math.max(RECOVERY_PROBE_TIMEOUT_MS, patienceMs), askAll, { signal })
}

/** Returns those of some nodes that answer, and do not doubt their own chains. */
export async function intactNodes(deps: LongestChainDeps, nodes: readonly string[], signal: AbortSignal): Promise<string[]> {
  const { channel, environment } = deps
  const beyond = { channel, from: Number.MAX_SAFE_INTEGER, to: Number.MAX_SAFE_INTEGER }
  const ask = async (node: string, bounded: AbortSignal): Promise<string[]> => {
    try {
      for await (const _ of fetchBlocks(environment.transport, node, beyond, bounded)) break
    } catch (error) {
      if (error instanceof HeddleError && error.code === 'ORDER_BLOCK_NOT_FOUND' && error.data.isRecovering !== true)
        return [node]
    }
    return []
  }
  const askAll = (bounded: AbortSignal) => Promise.all(nodes.map((node) => ask(node, bounded)))
  return (await withTimeout(environment.clock, RECOVERY_PROBE_TIMEOUT_MS, askAll, { signal })).flat()
}
