import type { ChannelMember, ChannelMembership, PeerChannelInfo } from '@heddle/api/dissemination'
import { BoundedMap, type Logger, type Random, type Timer } from '@heddle/api/utilities'
import { FOREIGN_CLAIMS, MAX_TRACKED_CLAIMANTS } from '../limits/limits.ts'
import { TokenBucket } from '../limits/token-bucket.ts'
import type { MessageVerdict } from '../network.ts'
import type { Signed } from '../wire/messages.ts'
import { createClaim, readClaim, signedBytes } from './claim.ts'
import { Election, type ElectionEffect, type ElectionTimes } from './election.ts'

export interface LeadershipDeps {
  readonly host: PeerChannelInfo & ChannelMembership
  readonly times: ElectionTimes
  /** The names of the static leaders, or undefined to hold elections. */
  readonly leaders: readonly string[] | undefined
  /** Whether to forward the claims of other organizations. */
  readonly forwardsForeignClaims: boolean
  readonly random: Random
  readonly logger: Logger
  readonly send: (claim: Signed) => Promise<void>
  readonly onChange: (leads: boolean) => void
}

/** `useless` is an ignored claim that counts against the neighbor that sent it. */
export type ClaimVerdict = MessageVerdict | 'useless'

/** Runs a channel's `Election` on one peer: signs, verifies and sends claims, and drives the timer. */
export class Leadership {
  private readonly deps: LeadershipDeps
  private readonly election: Election
  /** The SerializedIdentity from which this peer's election ID was derived. */
  private identity: Uint8Array
  private timer: Timer | undefined
  private claimedAt = 0
  private stopped = false
  /** The last verified claim of each peer, least recent first. */
  private readonly lastClaims = new BoundedMap<string, { readonly madeAt: number; readonly resigns: boolean }>(
    MAX_TRACKED_CLAIMANTS,
  )
  /** By MSP ID, because an organization can issue any number of certificates and chooses the times in its claims. */
  private readonly foreignClaims = new BoundedMap<string, TokenBucket>(MAX_TRACKED_CLAIMANTS)
  /** The current leader's latest signed claim. */
  private latest: { readonly signed: Signed; readonly node: string; readonly id: string } | undefined

  constructor(deps: LeadershipDeps) {
    const { host, times, leaders, random } = deps
    this.deps = deps
    const fixed = leaders === undefined || leaders.length === 0 ? undefined : leaders.includes(host.node) ? 'leader' : 'follower'
    this.identity = host.signer.identity
    this.election = new Election(ownId(host), times, random, fixed)
  }

  get leads(): boolean {
    return this.election.isLeader
  }

  get isKnown(): boolean {
    return this.election.leader !== undefined
  }

  /** The leader's latest claim, for sending to new neighbors. */
  get claim(): Signed | undefined {
    return this.latest?.signed
  }

  /** The leader's node name, if it is known. */
  get leader(): string | undefined {
    const { leader, isLeader } = this.election
    if (leader === undefined || isLeader) return isLeader ? this.deps.host.node : undefined
    return this.latest?.id === leader ? this.latest.node : leader
  }

  start(alone: boolean): void {
    this.run(this.election.start(this.now, alone))
  }

  onExplored(): void {
    this.run(this.election.onExplored(this.now))
  }

  extend(): void {
    this.run(this.election.extend(this.now))
  }

  distrust(): void {
    this.run(this.election.distrust(this.now))
  }

  stepDown(): void {
    this.run(this.election.stepDown(this.now))
  }

  /** Validates a claim that a neighbor sent, and applies it to the election. */
  async validate(signed: Signed, sender?: Pick<ChannelMember, 'id' | 'mspId'>): Promise<ClaimVerdict> {
    const { host, forwardsForeignClaims } = this.deps
    let statement: ReturnType<typeof readClaim>
    let member: ChannelMember
    try {
      statement = readClaim(signed, host.channel, host.environment.clock.now())
      member = host.member(statement.identity)
    } catch (error) {
      const { code } = error as { code?: string }
      if (code === 'GOSSIP_BAD_MESSAGE') return 'reject'
      // A signer can time its claims to become stale on the way. Few come from a certificate that was revoked on the way.
      return code === 'GOSSIP_REFUSED' ? 'ignore' : 'useless'
    }
    const isOwn = member.mspId === host.mspId
    if (!isOwn && !forwardsForeignClaims) return 'useless'
    // A signer can give two peers claims that each accepts and the other ignores, so it alone answers for them.
    const ignored = (isOwn ? sender?.id === member.id : sender?.mspId === member.mspId) ? 'useless' : 'ignore'
    const { madeAt, resigns, node } = statement
    const { id } = member
    if (!this.isDue(id, madeAt, resigns)) return ignored
    if (!(await host.verify(statement.identity, signedBytes(signed.statement), signed.signature))) return 'reject'
    // The same claim may have arrived from another neighbor during verification.
    if (!this.isDue(id, madeAt, resigns)) return ignored
    this.lastClaims.set(id, { madeAt, resigns })
    if (!isOwn && !this.mayForward(member.mspId)) return ignored
    if (!isOwn || this.stopped) return 'accept'
    this.refreshIdentity()
    this.run(this.election.onClaim({ peer: id, madeAt, resigns }, this.now))
    if (this.election.leader === id && !this.leads) this.latest = { signed, node, id }
    return 'accept'
  }

  /** Stops the election. A leader first sends its resignation, so that followers need not wait for the timeout. */
  async stop(): Promise<void> {
    this.stopped = true
    this.timer?.cancel()
    const effects = this.election.stop()
    if (effects.some((effect) => effect.do === 'resign')) await this.sendClaim(true)
  }

  /** Rate-limits the claims of each peer, so that none can have claims verified and forwarded as fast as it can sign them. */
  private isDue(id: string, madeAt: number, resigns: boolean): boolean {
    const last = this.lastClaims.get(id)
    if (last === undefined) return true
    if (resigns) return !last.resigns && madeAt > last.madeAt
    return madeAt >= last.madeAt + this.deps.times.claimInterval / 4
  }

  private mayForward(mspId: string): boolean {
    const bucket = this.foreignClaims.get(mspId) ?? new TokenBucket(FOREIGN_CLAIMS.burst, FOREIGN_CLAIMS.perSecond, this.now)
    this.foreignClaims.set(mspId, bucket)
    return bucket.take(this.now)
  }

  private get now(): number {
    return this.deps.host.environment.clock.monotonic()
  }

  private run(effects: readonly ElectionEffect[]): void {
    if (this.stopped) return
    const { host, logger, onChange } = this.deps
    for (const effect of effects) {
      if (effect.do === 'claim' || effect.do === 'resign') void this.sendClaim(effect.do === 'resign')
      else {
        logger.info({ node: host.node }, effect.do === 'lead' ? 'became the leader of the organization' : 'became a follower')
        onChange(effect.do === 'lead')
      }
    }
    this.timer?.cancel()
    const at = this.election.wakeAt
    if (at === undefined || at === Number.POSITIVE_INFINITY) return
    this.timer = host.environment.clock.setTimer(Math.max(0, at - this.now), () => this.run(this.election.tick(this.now)))
  }

  /** Updates the election ID if the certificate was renewed. */
  private refreshIdentity(): void {
    const { host } = this.deps
    if (host.signer.identity === this.identity) return
    this.identity = host.signer.identity
    this.election.self = ownId(host)
  }

  private async sendClaim(resigns: boolean): Promise<void> {
    const { host, logger, send, times } = this.deps
    this.refreshIdentity()
    // If the clock was set back, continue from the last claim, in steps large enough to pass the rate limit (see
    // `isDue`).
    const spacing = Math.ceil(times.claimInterval / 2)
    this.claimedAt = Math.max(this.claimedAt + spacing, Math.floor(host.environment.clock.now()))
    try {
      const signed = await createClaim(host.signer, host.channel, { node: host.node, madeAt: this.claimedAt, resigns })
      if (resigns) this.latest = undefined
      else this.latest = { signed, node: host.node, id: this.election.self }
      await send(signed)
    } catch (err) {
      logger.error({ err }, 'failed to send leadership claim')
    }
  }
}

/** Returns this peer's election ID. It derives from the certificate, so that no peer can claim leadership in another's name. */
function ownId(host: ChannelMembership): string {
  try {
    return host.member(host.signer.identity).id
  } catch {
    // The certificate is expired or revoked. Other peers ignore its claims, but an orderer that accepts it still
    // delivers blocks.
    return Buffer.from(host.signer.identity).toString('hex')
  }
}
