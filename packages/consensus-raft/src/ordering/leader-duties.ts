import type { Timers } from '@heddle/api/utilities'
import type { BatchProposal, ChannelHost, ConfigSubmission, OrderingConfig } from '@heddle/consensus-kit'
import type { Replica } from '../driver/replica.ts'
import { LEARNER_MAX_LAG_ENTRIES } from '../limits.ts'
import type { ConsenterSet } from '../membership/consenters.ts'
import { assertQuorumRemains, membershipChange, targetOf } from '../membership/membership-change.ts'
import { encodeBatch, encodeConfig } from './entry-payload.ts'

export interface LeaderDutiesDeps {
  readonly host: ChannelHost
  readonly id: number
  readonly replica: Replica
  readonly timers: Timers
  readonly consenters: () => ConsenterSet
  readonly heartbeat: number
  readonly electionTimeout: number
  /** Whether a member has sent a message recently. */
  readonly isAlive: (member: number) => boolean
}

const NO_BYTES = new Uint8Array(0)

/** The leader's use of the log: proposes batches and config entries, vets membership changes and promotes learners. */
export class LeaderDuties {
  private readonly deps: LeaderDutiesDeps
  /** Since when a membership change has been waiting for the remaining voters to respond. */
  private quorumWaitSince: number | undefined

  constructor(deps: LeaderDutiesDeps) {
    this.deps = deps
  }

  /** Returns the index of the new entry, or undefined if the log takes none now. */
  propose({ envelopes, config }: BatchProposal): number | undefined {
    const result =
      config === undefined
        ? this.deps.replica.propose([encodeBatch(envelopes.map(({ bytes }) => bytes))])
        : this.proposeConfig(envelopes[0]!.bytes, config.next)
    return result?.accepted === true ? result.index : undefined
  }

  /**
   * Decides whether a config update may be proposed now. If it removes this leader or rotates its certificate,
   * leadership is transferred first.
   *
   * @throws OrderError ORDER_CONFIG_REFUSED if the change would lose the quorum
   */
  admitConfig({ next, isForced = false }: ConfigSubmission): 'now' | 'later' {
    const { replica, id, consenters, isAlive } = this.deps
    const change = membershipChange(consenters(), next)
    if (change.added === 0 && change.removed === 0 && change.rotated === 0) return 'now'
    const { membership } = replica.status
    if (membership.outgoing.length > 0) return 'later'
    try {
      // The host has checked this too, but cannot know which consenters are still learners.
      assertQuorumRemains(membership, change, (member) => isForced || member === id || isAlive(member))
      this.quorumWaitSince = undefined
    } catch (error) {
      // After this process was paused, all other members briefly appear to be down.
      const now = this.deps.host.environment.clock.monotonic()
      this.quorumWaitSince ??= now
      if (now - this.quorumWaitSince < this.deps.electionTimeout) return 'later'
      this.quorumWaitSince = undefined
      throw error
    }
    if ((change.removed === id || change.rotated === id) && membership.voters.length > 1) {
      replica.transfer()
      return 'later'
    }
    return 'now'
  }

  /** Promotes learners that have caught up, checking once per heartbeat while there are any. */
  watchLearners(): void {
    const { timers, host, heartbeat, replica, consenters } = this.deps
    const { role, membership, peers, lastIndex } = replica.status
    if (role !== 'leader' || membership.learners.length === 0) return
    timers.set('learners', host.environment.clock.monotonic() + heartbeat, () => this.watchLearners())
    if (membership.outgoing.length > 0) return
    const ready = peers.find(
      ({ id, active, state, match }) =>
        active &&
        state === 'replicate' &&
        lastIndex - match <= LEARNER_MAX_LAG_ENTRIES &&
        membership.learners.includes(id) &&
        consenters().ids.ids.includes(id),
    )
    if (ready === undefined) return
    const target = { voters: [...membership.voters, ready.id], learners: membership.learners.filter((id) => id !== ready.id) }
    const result = replica.proposeConfig(NO_BYTES, target)
    if (result?.accepted === true) host.environment.logger.info({ consenter: ready.id }, 'promoting a caught-up learner to voter')
  }

  private proposeConfig(envelope: Uint8Array, next: OrderingConfig) {
    const { replica, consenters } = this.deps
    const change = membershipChange(consenters(), next)
    return replica.proposeConfig(encodeConfig({ envelope, consenters: change.ids }), targetOf(replica.status.membership, change))
  }
}
