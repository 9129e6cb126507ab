import type { Value, Vote, VoteMessage } from '@heddle/consensus-kit/quorum'
import type { SimNode } from '../../sim-node.ts'
import { type Attack, othersOf } from '../behavior.ts'
import { encode, type Forgery, forge, idOf } from './forger.ts'
import { VoteChecker } from './vote-checker.ts'
import { nameOf } from './wire.ts'

/** A value of which only some nodes may see a quorum of votes. */
interface Secret {
  readonly value: Value
  readonly insiders: ReadonlySet<string>
  /** The voters for it that each node has heard of, by receiver, round and step. */
  readonly heard: Map<string, Set<number>>
}

/** The signature of a vote that the faulty node's own plugin is made to believe. */
const INVENTED = Uint8Array.of(0)

const keyOf = ({ signer, round, step }: Vote): string => `${signer} ${round} ${step}`

/**
 * Tries to overturn a decision at one height, without knowing the protocol.
 *
 * 1. Sometimes, a first value gets a quorum of votes that only the faulty node and perhaps one other see. It is the decoy.
 * 2. The next value is the target. All but one node of a quorum see its votes, and the faulty node supports them in each step but the
 *    deciding one. It could thus complete their decision. Sometimes these nodes then lose power.
 * 3. No other node sees a quorum for the target. The faulty node's own plugin is told that all votes for it were for nil. When one of
 *    them leads, it therefore proposes a new value or the decoy, and only the protocol's locks keep that from being decided.
 */
export class Contest {
  private readonly attack: Attack
  private readonly height: number
  private readonly checker: VoteChecker
  private readonly quorum: number
  private wantsDecoy: boolean
  /** Whether a rival proposal quotes the real votes for the target, which contradict it. Otherwise it quotes too few votes. */
  private readonly quotesTarget: boolean
  private readonly bluffs: boolean
  /** The votes for the target that the faulty node's plugin has had as nil. */
  private readonly hidden = new Map<string, Vote>()
  private decoy: Secret | undefined
  private target: Secret | undefined
  /** The round in which the target became decidable. */
  private lockedIn: number | undefined
  private highestRound = 0
  /** The round in which the faulty node has proposed a rival of the decidable target. */
  private challengedIn = Number.POSITIVE_INFINITY
  /** The votes of the faulty node so far, by receiver, round and step. Two different ones would expose it. */
  private readonly cast = new Map<string, Forgery>()

  constructor(attack: Attack, height: number) {
    this.attack = attack
    this.height = height
    this.checker = VoteChecker.of(attack.world)
    this.quorum = attack.world.checker.config.ordering.quorum
    this.wantsDecoy = attack.rng.chance(0.4)
    this.quotesTarget = attack.rng.chance(0.5)
    this.bluffs = attack.rng.chance(0.5)
  }

  /** The protocol has withstood the rival, or the faulty node has had no chance to propose one. */
  get isOver(): boolean {
    return this.highestRound > Math.min(this.challengedIn, (this.lockedIn ?? 0) + this.attack.world.nodes.length)
  }

  /** Returns whether a vote reaches a node. */
  delivers(from: SimNode, to: SimNode, vote: VoteMessage): boolean {
    if (!from.faulty) this.highestRound = Math.max(this.highestRound, vote.round)
    if (vote.step === 'proposal') this.choose(from.name, vote)
    const { height, step, round, value } = vote
    if (!from.faulty && value === this.target?.value && this.supports(to.name, step))
      this.vote(to.name, { height, step, round, value })
    const votes = [{ ...vote, signer: idOf(this.attack, from.name) ?? -1 }, ...vote.proof]
    const isChallenge = from === this.attack.node && vote.step === 'proposal' && this.lockedIn !== undefined
    return to === this.attack.node || isChallenge || this.secrets.every((secret) => this.keeps(secret, to.name, votes))
  }

  /** Returns whether the faulty node's plugin gets a vote as it is. Otherwise it gets one in which the target is nil. */
  receives(from: string, vote: VoteMessage): boolean {
    const value = this.target?.value
    if (value === undefined || ![vote, ...vote.proof].some((each) => each.value === value)) return true
    if (vote.step === 'proposal') return vote.proof.length === 0
    for (const each of [{ ...vote, signer: idOf(this.attack, from) ?? -1 }, ...vote.proof])
      if (each.value === value) this.hidden.set(keyOf(each), each)
    const proof = vote.proof.map((quoted) => (quoted.value === value ? nil(quoted) : quoted))
    const bytes = encode(this.attack, { ...(vote.value === value ? nil(vote) : vote), proof })
    if (bytes !== undefined) this.attack.process?.service.receive(from, bytes, this.attack.world.node(from)!.identity)
    return false
  }

  /** Sends what the faulty node's plugin has cast, as far as it suits the plan. */
  sends(to: string, vote: VoteMessage): void {
    const { attack } = this
    const { height, step, round, value } = vote
    const original = (quoted: Vote) => (this.quotesTarget && step === 'proposal' && this.hidden.get(keyOf(quoted))) || []
    const proof = vote.proof.flatMap((quoted) => (isInvented(quoted.signature) ? original(quoted) : quoted))
    if (step === 'proposal') {
      // Only another leader can propose the target, so this one must not get a value decided before.
      if (this.lockedIn === undefined && !(this.wantsDecoy || value === this.decoy?.value)) return
      if (this.lockedIn !== undefined && round > this.lockedIn) this.challengedIn = Math.min(this.challengedIn, round)
      // A claim that nothing backs may be what a protocol fails to check.
      const isBluff = this.lockedIn !== undefined && round > 0 && this.bluffs
      forge(attack, { ...vote, proof, lockRound: isBluff ? round - 1 : vote.lockRound }, [to])
    } else if (this.supports(to, step)) this.vote(to, { height, step, round, value: this.target!.value })
    else if (this.secrets.some((secret) => secret.value === value)) this.vote(to, { height, step, round, value: undefined })
    else this.vote(to, { ...vote, proof })
  }

  /** Notices that the target has become decidable. */
  update(): void {
    if (this.lockedIn !== undefined || this.target === undefined) return
    const { attack, target } = this
    const { world, rng } = attack
    const ballot = this.checker.nearlyDecided(this.height, target.value)
    if (ballot === undefined) return
    this.lockedIn = ballot.round
    attack.count()
    world.trace.record('adversary', `could now decide ${nameOf(target.value)} as block ${this.height}, and hides that`)
    if (rng.chance(0.4)) for (const node of ballot.voters) this.restart(node)
  }

  /** The decoy comes out once it is too late for it. */
  private get secrets(): Secret[] {
    return [this.target, this.lockedIn === undefined ? this.decoy : undefined].filter((secret) => secret !== undefined)
  }

  /** Makes a new value the decoy or the target. */
  private choose(leader: string, { value }: VoteMessage): void {
    if (this.lockedIn !== undefined || [this.decoy, this.target].some((secret) => secret?.value === value)) return
    const { attack } = this
    const others = attack.rng.shuffle(othersOf(attack).filter((name) => name !== leader))
    if (this.wantsDecoy) {
      this.wantsDecoy = false
      // A protocol whose votes go only to the leader forms no certificate unless the leader is an insider.
      this.decoy = { value: value!, insiders: new Set(attack.rng.pick([[], [leader], others.slice(0, 1)])), heard: new Map() }
    } else if (leader !== attack.node.name) {
      const isLate = (name: string): number => Number(this.decoy?.insiders.has(name) === true)
      // A leader's vote for itself is never sent, so the checker may need one more to see that the target is decidable.
      const size = this.quorum - Number(!this.checker.missesVotes)
      const insiders = [leader, ...others.sort((a, b) => isLate(a) - isLate(b))].slice(0, size)
      this.target = { value: value!, insiders: new Set(insiders), heard: new Map() }
    }
  }

  /** Returns whether a node may get these votes. It may, if it then still lacks a quorum for the secret. */
  private keeps({ value, insiders, heard }: Secret, to: string, votes: readonly Omit<Vote, 'signature'>[]): boolean {
    const after = new Map<string, Set<number>>()
    for (const { step, round, signer } of votes.filter((vote) => vote.value === value)) {
      if (insiders.has(to) && !this.checker.decides(step)) continue
      const key = `${to} ${round} ${step}`
      // The receiver may cast such a vote itself.
      const voters =
        after.get(key) ??
        new Set(heard.get(key) ?? (insiders.has(to) || !this.checker.decides(step) ? [idOf(this.attack, to) ?? -1] : []))
      after.set(key, voters.add(signer))
    }
    if ([...after.values()].some(({ size }) => size >= this.quorum)) return false
    for (const [key, voters] of after) heard.set(key, voters)
    return true
  }

  /** Returns whether the faulty node votes for the target in a step, as far as this receiver is concerned. */
  private supports(to: string, step: string): boolean {
    const { target, checker } = this
    const isPreparing = checker.regularSteps.has(step) && !checker.decides(step)
    return this.lockedIn === undefined && isPreparing && target?.insiders.has(to) === true
  }

  /** Sends a vote, or repeats the one that this receiver has had in its place. */
  private vote(to: string, forgery: Forgery): void {
    const key = `${to} ${forgery.round} ${forgery.step}`
    if (!this.cast.has(key)) this.cast.set(key, forgery)
    forge(this.attack, this.cast.get(key)!, [to])
  }

  private restart(node: SimNode): void {
    const { world, timeoutMs } = this.attack
    world.scheduler.after(0, node.incarnation, () => {
      if (world.healed || node.state !== 'up') return
      world.trace.record(node.name, 'loses power')
      world.count('crashes')
      node.end(true)
      world.scheduler.after(timeoutMs / 100, undefined, () => node.start())
    })
  }
}

export function isInvented(signature: Uint8Array): boolean {
  return Buffer.compare(signature, INVENTED) === 0
}

function nil<V extends Pick<Vote, 'value' | 'lockRound' | 'signature'>>(vote: V): V {
  return { ...vote, value: undefined, lockRound: undefined, signature: INVENTED }
}
