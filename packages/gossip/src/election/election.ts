import { BoundedMap, type Random, withJitter } from '@heddle/api/utilities'
import { MAX_TRACKED_CLAIMANTS, MAX_TRANSFER_EXTENSION } from '../limits/limits.ts'

/** Election times, in milliseconds. */
export interface ElectionTimes {
  /** The interval between a leader's claims. */
  readonly claimInterval: number
  /** The time without a claim after which the leader is replaced. */
  readonly leaderTimeout: number
  /** The maximum time for which a starting peer looks for a leader. */
  readonly startupGracePeriod: number
  /** The time for which a leader that stepped down or was distrusted stays out of elections. */
  readonly cooldown: number
}

/** A peer's claim to leadership, or its resignation. */
export interface Claim {
  readonly peer: string
  /** Increases with each claim of a peer. */
  readonly madeAt: number
  readonly resigns: boolean
}

/** An action for the caller to perform. */
export type ElectionEffect = { readonly do: 'claim' | 'resign' } | { readonly do: 'lead' | 'follow' }

type Role =
  | { readonly is: 'waiting'; readonly until: number; readonly isLate?: boolean }
  | { readonly is: 'following'; readonly leader: string; readonly claimedAt: number; readonly until: number }
  | { readonly is: 'leading'; readonly nextClaim: number }

/**
 * One peer's view of its organization's leader election. It is a pure state machine; the caller supplies the time and
 * the random numbers.
 *
 * A leader keeps its role by repeating its claim. A follower that receives no claim for `leaderTimeout` waits a random
 * delay and then claims leadership. When two leaders learn of each other, the one with the smaller ID stays. Until then
 * both pull from the orderers, which only costs bandwidth. `madeAt` must increase, so that replayed claims cannot keep
 * a dead leader alive.
 *
 * Times are in milliseconds on a monotonic clock.
 */
export class Election {
  /** The ID that other peers compare. It changes when the peer's certificate is renewed. */
  self: string
  private readonly times: ElectionTimes
  private readonly random: Random
  private readonly fixed: 'leader' | 'follower' | undefined
  private role: Role | undefined
  /** The `madeAt` of each peer's last claim, least recent first. */
  private readonly lastClaims = new BoundedMap<string, number>(MAX_TRACKED_CLAIMANTS)
  /** Leaders that failed to deliver blocks, with the time until which their claims are ignored. */
  private readonly distrusted = new BoundedMap<string, number>(MAX_TRACKED_CLAIMANTS)
  /** A claim that was received before `start`. */
  private earlyClaim: Claim | undefined
  private cooldownUntil = Number.NEGATIVE_INFINITY

  /** @param fixed this peer's role, if leaders are configured statically instead of elected */
  constructor(self: string, times: ElectionTimes, random: Random, fixed?: 'leader' | 'follower') {
    this.self = self
    this.times = times
    this.random = random
    this.fixed = fixed
  }

  get isLeader(): boolean {
    return this.role?.is === 'leading'
  }

  /** The leader's ID, if this peer knows it. */
  get leader(): string | undefined {
    if (this.role?.is === 'leading') return this.self
    return this.role?.is === 'following' ? this.role.leader : undefined
  }

  /** @param alone whether no other peer of the organization is known, in which case there is no need to wait */
  start(now: number, alone: boolean): ElectionEffect[] {
    if (this.fixed === 'leader') {
      // A static leader sends no claims.
      this.role = { is: 'leading', nextClaim: Number.POSITIVE_INFINITY }
      return [{ do: 'lead' }]
    }
    this.role = { is: 'waiting', until: alone ? now : now + withJitter(this.times.startupGracePeriod, this.random) }
    const { earlyClaim } = this
    this.earlyClaim = undefined
    if (earlyClaim !== undefined) this.onClaim(earlyClaim, now)
    return this.tick(now)
  }

  /** Shortens the startup wait once every reachable peer of the organization has been contacted and has reported its leader. */
  onExplored(now: number): ElectionEffect[] {
    const { role } = this
    if (role?.is === 'waiting' && this.fixed === undefined && this.cooldownUntil <= now)
      this.role = {
        is: 'waiting',
        until: Math.min(role.until, now + this.times.claimInterval * (0.1 + this.random.float() / 10)),
      }
    return []
  }

  /** Must be called no later than `wakeAt`. */
  tick(now: number): ElectionEffect[] {
    const { role } = this
    if (role === undefined || this.fixed !== undefined) return []
    if (role.is === 'leading') {
      if (now < role.nextClaim) return []
      this.role = { is: 'leading', nextClaim: now + this.times.claimInterval }
      return [{ do: 'claim' }]
    }
    if (now < role.until) return []
    if (now - role.until > this.times.claimInterval && !(role.is === 'waiting' && role.isLate === true)) {
      // This process was paused, so the leader's claims may have arrived and still be unread.
      this.role = { is: 'waiting', until: now + this.times.claimInterval * (1 + this.random.float()), isLate: true }
      return []
    }
    if (role.is === 'following') {
      // Other followers time out as well. A random delay lets the first one's claim reach the rest.
      this.role = { is: 'waiting', until: now + this.random.float() * this.times.claimInterval }
      return []
    }
    return this.lead(now)
  }

  onClaim({ peer, madeAt, resigns }: Claim, now: number): ElectionEffect[] {
    const { role } = this
    if (peer === this.self || this.fixed !== undefined) return []
    if (role === undefined) {
      // A neighbor's claim can arrive before `start`.
      this.earlyClaim = { peer, madeAt, resigns }
      return []
    }
    if (madeAt <= (this.lastClaims.get(peer) ?? Number.NEGATIVE_INFINITY)) return []
    this.lastClaims.set(peer, madeAt)
    if (resigns) {
      if (role.is !== 'following' || role.leader !== peer) return []
      this.role = { is: 'waiting', until: this.notBefore(now + this.random.float() * this.times.startupGracePeriod) }
      return []
    }
    if ((this.distrusted.get(peer) ?? Number.NEGATIVE_INFINITY) > now) return []
    if (role.is === 'leading') {
      if (this.self < peer) return []
      return [...this.follow(peer, now), { do: 'follow' }]
    }
    // Keep the current leader, unless the claimant has a smaller ID.
    if (role.is === 'following' && role.leader < peer && now < role.until) return []
    return this.follow(peer, now)
  }

  /** Restarts the leader's timeout, up to a bound, because its claims may be waiting behind a block on a slow link. */
  extend(now: number): ElectionEffect[] {
    const { role, times } = this
    if (role?.is === 'following' && now - role.claimedAt < MAX_TRANSFER_EXTENSION * times.leaderTimeout)
      this.role = { ...role, until: this.notBefore(now + times.leaderTimeout) }
    return []
  }

  /** Stops following a leader that sends claims but no blocks. This peer takes over unless another does. */
  distrust(now: number): ElectionEffect[] {
    const { role } = this
    if (role?.is !== 'following' || this.fixed !== undefined) return []
    this.distrusted.set(role.leader, now + this.times.cooldown)
    this.role = { is: 'waiting', until: now + this.random.float() * this.times.claimInterval }
    return []
  }

  /** Resigns because this peer cannot deliver blocks. It becomes a candidate again after the cooldown. */
  stepDown(now: number): ElectionEffect[] {
    if (this.role?.is !== 'leading' || this.fixed !== undefined) return []
    this.cooldownUntil = now + this.times.cooldown
    this.role = { is: 'waiting', until: this.cooldownUntil }
    return [{ do: 'resign' }, { do: 'follow' }]
  }

  stop(): ElectionEffect[] {
    const wasLeading = this.role?.is === 'leading'
    this.role = undefined
    return wasLeading ? [{ do: 'resign' }, { do: 'follow' }] : []
  }

  /** The next time at which `tick` has work to do, or undefined if there is none. */
  get wakeAt(): number | undefined {
    if (this.role === undefined || this.fixed !== undefined) return undefined
    return this.role.is === 'leading' ? this.role.nextClaim : this.role.until
  }

  private lead(now: number): ElectionEffect[] {
    this.role = { is: 'leading', nextClaim: now + this.times.claimInterval }
    return [{ do: 'lead' }, { do: 'claim' }]
  }

  private follow(leader: string, now: number): ElectionEffect[] {
    this.role = { is: 'following', leader, claimedAt: now, until: this.notBefore(now + this.times.leaderTimeout) }
    return []
  }

  private notBefore(time: number): number {
    return Math.max(time, this.cooldownUntil)
  }
}
