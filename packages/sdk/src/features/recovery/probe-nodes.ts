import type { IdentityProvider } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { MIN_SOURCE_BYTES_PER_MS } from '@heddle/api/internal/deliver/limits'
import { RECOVERY_PROBE_TIMEOUT_MS } from '@heddle/api/internal/ordering/limits'
import type { ChainComparison } from '@heddle/api/ordering-service'
import { type Environment, sleep } from '@heddle/api/utilities'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import { type ChainProbeDeps, probeChainEnd } from '@heddle/core/internal/deliver/probe-chain'
import { tipOf } from '@heddle/core/internal/order/block-assembly'
import type { OrderedChain } from '@heddle/core/internal/order/ordered-chain'
import { SourceDeadline } from '@heddle/core/internal/order/source-deadline'
import { COMPARE_CHAINS_SILENCE_MS, COMPARE_CHAINS_TIMEOUT_MS, RECOVERY_RETRY_INTERVAL_MS } from './limits.ts'

export interface ProbeNodesDeps {
  readonly channel: string
  readonly environment: Environment
  readonly provider: IdentityProvider
  readonly store: BlockStore
  readonly chain: OrderedChain
}

/** Probes nodes together, so that they share their time: `silenceMs` without a byte, and `timeoutMs` in all. */
export function probeNodes<T>(
  deps: ProbeNodesDeps,
  nodes: readonly string[],
  probe: (deps: ChainProbeDeps, node: string, signal: AbortSignal) => Promise<T>,
  { signal, timeoutMs, silenceMs = RECOVERY_PROBE_TIMEOUT_MS, hold = false }: ProbeLimits,
): Promise<T[]> {
  const { tip, config } = deps.chain
  const { clock, transport } = deps.environment
  const ask = (node: string, bounded: AbortSignal): Promise<T> => {
    const deadline = new SourceDeadline(clock, silenceMs, { bytesPerMs: MIN_SOURCE_BYTES_PER_MS })
    deadline.startWaiting()
    const probeDeps = { ...deps, transport, tip, config, onProgress: deadline.onProgress }
    return probe(probeDeps, node, AbortSignal.any([bounded, deadline.signal])).finally(() => deadline.cancel())
  }
  const askAll = (bounded: AbortSignal) => Promise.all(nodes.map((node) => ask(node, bounded)))
  return withTimeout(clock, Math.max(silenceMs, timeoutMs), askAll, { signal, hold })
}

interface ProbeLimits {
  readonly signal: AbortSignal
  readonly timeoutMs: number
  readonly silenceMs?: number
  readonly hold?: boolean
}

/**
 * Implements `Recovery.compareChains`.
 *
 * @param awaited those of `nodes` that are asked again. The others may never join the channel.
 */
export async function compareChains(
  deps: ProbeNodesDeps,
  { nodes, awaited }: { readonly nodes: readonly string[]; readonly awaited: readonly string[] },
  signal: AbortSignal,
  retryForMs: number,
): Promise<ChainComparison[]> {
  const { clock } = deps.environment
  const limits = { signal, timeoutMs: COMPARE_CHAINS_TIMEOUT_MS, silenceMs: COMPARE_CHAINS_SILENCE_MS, hold: true }
  const until = clock.manual === true ? 0 : clock.monotonic() + retryForMs
  const found = new Map<string, ChainComparison>()
  for (let pending = nodes; ; await sleep(clock, RECOVERY_RETRY_INTERVAL_MS, signal)) {
    const ends = await probeNodes(deps, pending, probeChainEnd, limits)
    for (const [i, end] of ends.entries())
      if (end !== undefined)
        found.set(pending[i]!, { ...end, node: pending[i]!, provenTip: end.provenTip && tipOf(end.provenTip) })
    // A node that says that it is ahead may yet deliver the proof.
    pending = pending.filter((node, i) => awaited.includes(node) && (ends[i] === undefined || ends[i].last > ends[i].compared))
    const all = [...found.values()].sort((a, b) => (b.provenTip?.number ?? 0) - (a.provenTip?.number ?? 0))
    if (pending.length === 0 || all[0]?.provenTip !== undefined || signal.aborted || clock.monotonic() >= until) return all
  }
}
