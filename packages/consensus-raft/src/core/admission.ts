import { BootstrapProbe } from './bootstrap-probe.ts'
import { RaftOptionsError } from './errors.ts'
import type { NodeState } from './node-state.ts'
import { RestartProbe } from './restart-probe.ts'
import type { DropReason, MemberId, Message, MessageType, Restored } from './types.ts'

const PROBE_TYPES: ReadonlySet<MessageType> = new Set<MessageType>([
  'bootstrap-probe',
  'bootstrap-probe-result',
  'restart-probe',
  'restart-probe-result',
])

export const isProbe = ({ type }: Message): boolean => PROBE_TYPES.has(type)

/**
 * Decides whether this member may participate. An initial member without a log runs a {@link BootstrapProbe} first, and
 * a restarted member runs a {@link RestartProbe}. The outcome `disowned` means that this id was used before with a log
 * that is now lost.
 */
export class Admission {
  private readonly node: NodeState
  private readonly isUrgent: boolean
  private readonly bootstrapProbe: BootstrapProbe | undefined
  /** Set until the other members have reported what this node may have lost. */
  private restartProbe: RestartProbe | undefined

  /** @throws RaftOptionsError */
  constructor(node: NodeState, restored: Restored) {
    this.node = node
    this.isUrgent = restored.isUrgent === true
    const isNew = restored.hardState === undefined && node.log.last === (restored.snapshot?.index ?? 0)
    if (
      restored.bootstrap === 'probe' &&
      (isNew || restored.fingerprint !== undefined || (node.term === 0 && node.log.last === 0))
    ) {
      if (!node.log.mayVote(node.id)) throw new RaftOptionsError('only an initial voter can run a bootstrap probe')
      // Created even if this node's own probe is finished: other members may still be probing and need its answers.
      this.bootstrapProbe = new BootstrapProbe(node, restored.fingerprint ?? 0)
      if (restored.hardState === undefined && !this.bootstrapProbe.isDone) node.silent = 'survey'
    }
    if (restored.restarted !== true || node.silent !== 'no') return
    const probe = new RestartProbe(node)
    if (probe.isDone) return
    this.restartProbe = probe
    node.silent = 'returning'
  }

  /** When `tick` is next due, in core time. */
  get deadline(): number {
    if (this.node.silent === 'survey') return this.bootstrapProbe!.sendAt
    return this.restartProbe?.sendAt ?? Number.POSITIVE_INFINITY
  }

  tick(): void {
    const node = this.node
    if (node.silent === 'survey') {
      if (node.clock.isDue(this.bootstrapProbe!.sendAt)) this.bootstrapProbe!.send()
      return
    }
    const probe = this.restartProbe
    if (probe === undefined || !node.clock.isDue(probe.sendAt)) return
    if (!probe.mustWait && node.silent === 'returning') node.silent = 'no'
    if (!probe.isDone) {
      probe.send()
      return
    }
    node.clearReportedEnd()
    this.restartProbe = undefined
  }

  /**
   * Handles a probe request or response.
   *
   * @param onRestart notifies this node's leader role of a restarted member; returns that member's match index, or 0
   */
  handle(message: Message, onRestart: (id: MemberId) => number): DropReason | 'disowned' | undefined {
    const node = this.node
    const { type, from } = message
    switch (type) {
      case 'bootstrap-probe':
        if (this.bootstrapProbe !== undefined) this.bootstrapProbe.handleRequest(message)
        else node.send('bootstrap-probe-result', from, { index: node.log.last })
        return undefined
      case 'bootstrap-probe-result':
        return this.handleBootstrapResponse(message)
      case 'restart-probe':
        // A node that may have lost its own disk cannot answer reliably.
        if (node.silent === 'survey') return 'silent'
        node.send('restart-probe-result', from, {
          index: onRestart(from),
          commit: Math.max(node.log.commit, node.knownCommit),
          hint: node.log.last,
          logTerm: node.log.lastTerm,
        })
        return undefined
      default:
        return this.handleRestartResponse(message)
    }
  }

  /** Whether the bootstrap probe has waited too long for a member. The node can still join under a new id. */
  get isOverdue(): boolean {
    return this.node.silent === 'survey' && this.bootstrapProbe!.isOverdue
  }

  private handleBootstrapResponse(message: Message): DropReason | 'disowned' | undefined {
    const node = this.node
    const probe = this.bootstrapProbe
    if (probe === undefined || node.silent !== 'survey') return 'unexpected'
    if (probe.handleResponse(message)) return 'disowned'
    if (!probe.isDone) return undefined
    node.silent = 'no'
    // Persisting a hard state records that the bootstrap probe is finished.
    node.outbox.rewriteHardState()
    node.restartElectionTimer()
    // The other members finish within a heartbeat of this one.
    if (this.isUrgent) node.expediteElection(2 * node.options.heartbeat)
    return undefined
  }

  private handleRestartResponse(message: Message): DropReason | 'disowned' | undefined {
    const node = this.node
    const probe = this.restartProbe
    if (probe === undefined) return 'unexpected'
    if (!probe.handleResponse(message)) return 'disowned'
    if (!probe.mustWait && node.silent === 'returning') node.silent = 'no'
    return undefined
  }
}
