import { BOOTSTRAP_PROBE_TIMEOUTS } from './limits.ts'
import type { NodeState } from './node-state.ts'
import type { MemberId, Message } from './types.ts'

/**
 * Distinguishes an initial member's first start from a start after disk loss, which look the same locally.
 *
 * The node does not participate until *all* other initial voters confirm that they saw this incarnation while they had
 * no history (term 0, empty log). Suppose an earlier incarnation voted for a candidate or acknowledged a leader's
 * entries. That candidate or leader (or a voter that admitted it, if it joined later) is an initial member that had
 * finished its own probe and had durable history by then. It knows the earlier incarnation or none, so its response
 * disowns this one. A quorum would not be enough: the vote may be in flight to a candidate outside that quorum.
 *
 * Incarnations are tracked only in memory. If a member with history restarts before this probe finishes, this node is disowned
 * too, which is safe: it rejoins under a new id. A finished probe is recorded as a hard state and is not repeated.
 *
 * After a majority of logs is lost, members can also bootstrap from a snapshot of their state instead of an empty log.
 */
export class BootstrapProbe {
  private readonly node: NodeState
  private readonly others: readonly MemberId[]
  /** Incarnations seen while this node had no history. */
  private readonly known = new Map<MemberId, number>()
  private readonly confirmed = new Set<MemberId>()
  sendAt = 0
  private readonly startedAt: number
  /** The position at which all initial members start. */
  private readonly start: { readonly term: number; readonly index: number }
  private readonly fingerprint: number

  constructor(node: NodeState, fingerprint: number) {
    this.node = node
    this.start = { term: node.term, index: node.log.last }
    this.fingerprint = fingerprint
    this.startedAt = node.now
    this.others = node.log.membership.voters.filter((id) => id !== node.id)
  }

  get isDone(): boolean {
    return this.confirmed.size === this.others.length
  }

  private get hasNoHistory(): boolean {
    return this.node.term === this.start.term && this.node.log.last === this.start.index
  }

  /**
   * Whether the probe has taken too long. A member that must answer may be gone permanently, so once this node hears
   * from a leader it rejoins under a new id instead, which is always safe.
   */
  get isOverdue(): boolean {
    return this.node.now - this.startedAt > BOOTSTRAP_PROBE_TIMEOUTS * this.node.options.electionTimeout
  }

  send(): void {
    const node = this.node
    this.sendAt = node.now + node.options.heartbeat
    for (const id of this.others) if (!this.confirmed.has(id)) node.send('bootstrap-probe', id, { hint: this.fingerprint })
  }

  handleRequest(message: Message): void {
    this.recordIncarnation(message)
    const node = this.node
    const context = this.known.get(message.from) ?? 0
    node.send('bootstrap-probe-result', message.from, { index: node.log.last, context, hint: this.fingerprint })
  }

  /** Handles a response. Returns true if it disowns this node. */
  handleResponse(message: Message): boolean {
    if (!this.others.includes(message.from)) return false
    this.recordIncarnation(message)
    // A member without history records the probing incarnation and echoes it, so any other value means it had history.
    if (message.context !== this.node.incarnation) return true
    if (message.hint === this.fingerprint) this.confirmed.add(message.from)
    return false
  }

  private recordIncarnation(message: Message): void {
    if (this.hasNoHistory && this.others.includes(message.from) && !this.known.has(message.from))
      this.known.set(message.from, message.incarnation)
  }
}
