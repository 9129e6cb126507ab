import { setTimeout as sleep } from 'node:timers/promises'
import { eventually, Halt } from '../support/halt.ts'
import type { traffic } from './attack.ts'
import type { FloodNetwork } from './network.ts'
import type { Plan } from './plan.ts'

const SAMPLE_INTERVAL_MS = 250
/** A flood goes on while the peaks of the nodes grow by this much within its shortest duration. */
const GROWTH_MIB = 16

/** How long a flood lasts at least, and at most while memory is growing. */
export interface Duration {
  readonly minMs: number
  readonly maxMs: number
}

export interface Result {
  /** The peak resident memory of each node. */
  readonly peaksMiB: Record<string, number>
  commits: number
  /** The longest time that the honest client needed for a commit, retries included. */
  slowestCommitMs: number
  traffic?: typeof traffic
  violation?: { readonly checker: string; readonly message: string }
}

/** Runs one flood, and checks the nodes during and after it. After a violation, the network is of no further use. */
export async function runFlood(network: FloodNetwork, plan: Plan, { minMs, maxMs }: Duration): Promise<Result> {
  const result: Result = { peaksMiB: {}, commits: 0, slowestCommitMs: 0 }
  const ended = new AbortController()
  const pause = (): Promise<void> => sleep(SAMPLE_INTERVAL_MS, undefined, { signal: ended.signal })
  let growth = { totalMiB: 0, at: 0 }

  function checkProcesses(): void {
    for (const [node, peak] of network.takePeaks()) {
      result.peaksMiB[node] = Math.max(peak, result.peaksMiB[node] ?? 0)
      if (peak > network.memoryMiB) throw new Halt('memory', `${node} has used ${peak} MiB`)
    }
    for (const node of network.processes) if (!node.isRunning) throw new Halt('crash', node.describeExit())
    const totalMiB = Object.values(result.peaksMiB).reduce((sum, peak) => sum + peak)
    if (totalMiB >= growth.totalMiB + GROWTH_MIB) growth = { totalMiB, at: performance.now() }
  }

  async function watch(): Promise<never> {
    for (; ; await pause()) checkProcesses()
  }

  /** Retries for far longer than a slow machine needs, as a client does that is told to retry later. */
  function retry(checker: string, failure: string, attempt: (signal: AbortSignal) => Promise<void>): Promise<void> {
    return eventually(checker, failure, async (signal) => (ended.signal.aborted ? undefined : attempt(signal)))
  }

  async function checkService(when: string): Promise<void> {
    const start = performance.now()
    await retry('commit', `the honest client cannot commit ${when}`, () => network.commit())
    result.commits++
    result.slowestCommitMs = Math.max(result.slowestCommitMs, Math.round(performance.now() - start))
    for (const { name } of network.processes)
      await retry('readiness', `${name} is not ready ${when}`, (signal) => network.checkReady(name, signal))
  }

  async function flood(): Promise<void> {
    const attacker = await network.flood(plan)
    const start = performance.now()
    const isOver = (): boolean => performance.now() > Math.min(start + maxMs, Math.max(start, growth.at) + minMs)
    attacker.onMessage<typeof traffic>((sent) => {
      result.traffic = sent
    })
    do {
      await pause()
      await checkService('during the flood')
      if (!attacker.isRunning) throw new Error(attacker.describeExit())
    } while (!isOver() || !result.traffic)
    await attacker.kill()
    await checkService('after the flood')
    checkProcesses()
  }

  try {
    await Promise.race([watch(), flood()])
  } catch (error) {
    result.violation = { checker: error instanceof Halt ? error.checker : 'attacker', message: (error as Error).message }
  }
  ended.abort()
  return result
}
