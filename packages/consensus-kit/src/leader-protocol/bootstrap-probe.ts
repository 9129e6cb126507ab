import type { LeaderPipeline, LeaderTiming } from '../leader/driver.ts'
import type { ProbeResponse, ProtocolMessage } from './protocol-messages.ts'
import type { BootstrapResult, Incarnation } from './protocol-store.ts'

export interface BootstrapProbeDeps {
  readonly pipeline: LeaderPipeline
  readonly timing: LeaderTiming
  readonly own: Incarnation
  /** The other members that the channel config lists. */
  readonly others: readonly string[]
  readonly send: (to: string, message: ProtocolMessage) => void
}

/**
 * Finds out whether a node without a state is new or has lost it, which its own disk cannot tell.
 *
 * Each state file has a random id. The members start once each has heard from all others, and record the ids that they have heard. A node
 * whose id is not the recorded one has therefore lost a file. After a recovery all survivors have new files, and start as new members do.
 */
export class BootstrapProbe {
  readonly outcome: Promise<BootstrapResult>
  /** Whether a member has reported that it runs without this node. */
  isExcluded = false
  private readonly deps: BootstrapProbeDeps
  private readonly decided = Promise.withResolvers<BootstrapResult>()
  private readonly ids = new Map<string, number>()
  private lastBlock = 0
  /** Counted in polls, so that a pause of this process does not pass for silence of the others. */
  private waitedMs = 0

  constructor(deps: BootstrapProbeDeps) {
    this.deps = deps
    this.outcome = this.decided.promise
    this.poll()
  }

  get waitingFor(): readonly string[] {
    const { others, own } = this.deps
    return others.filter((name) => !own.excluded.includes(name) && !this.ids.has(name))
  }

  handle(from: string, { requester, id, isBootstrapped, knowsRequester, block, excluded }: ProbeResponse): void {
    const { own, pipeline } = this.deps
    if (requester !== own.id) return
    if (isBootstrapped && excluded.includes(pipeline.host.node)) {
      // It keeps probing, so that a later recovery can take it back.
      this.isExcluded = true
      this.waitedMs = 0
      pipeline.follower.follow()
      return
    }
    if (isBootstrapped && !knowsRequester) this.decide({ ids: {}, isLost: true, excluded, block })
    // Survivors that disagree on which members are lost could form two majorities.
    if (excluded.join() !== own.excluded.join() || own.excluded.includes(from)) return
    this.ids.set(from, id)
    this.lastBlock = Math.max(this.lastBlock, block)
    this.evaluate()
  }

  private poll(): void {
    const { pipeline, timing, own, others, send } = this.deps
    pipeline.timers.set('bootstrap probe', pipeline.host.environment.clock.monotonic() + timing.heartbeat, () => {
      this.waitedMs += timing.heartbeat
      this.poll()
    })
    for (const name of others) send(name, { kind: 'probe-request', id: own.id })
    this.evaluate()
  }

  private evaluate(): void {
    const { pipeline, timing, own } = this.deps
    // Members that are believed to be lost get time to show that they still run.
    if (this.waitingFor.length > 0 || (own.excluded.length > 0 && this.waitedMs < timing.electionTimeout)) return
    // No member remembers a vote, so each must have every block that one of them has.
    const block = pipeline.host.tip.number
    if (block >= this.lastBlock) this.decide({ ids: Object.fromEntries(this.ids), isLost: false, excluded: own.excluded, block })
    else void pipeline.follower.tryPull(this.lastBlock)
  }

  private decide(admitted: BootstrapResult): void {
    this.deps.pipeline.timers.cancel('bootstrap probe')
    this.decided.resolve(admitted)
  }
}
