import { type Link, quorumWire, type Value } from '@heddle/consensus-kit/quorum'
import { quorumOf } from '../simulator/byzantine/plan.ts'
import type { Rng } from '../simulator/rng.ts'
import type { DetachedCluster } from './cluster.ts'
import { type Ballot, blockOf, keyOf, type Statement, statementOf } from './schedule.ts'

/** The votes in one step of one round. A twin's votes are among them, as models for forgeries. */
export type Slot = (Ballot & { readonly to?: number | undefined })[]

/** Rounds that no correct consenter reaches, up to the highest that a host accepts. */
const FAR_ROUNDS = [20, 1_000, 2 ** 32 - 1]
/** A host drops a vote that quotes more. */
const MAX_QUOTES_PER_CONSENTER = 3

/** Makes up the votes of faulty consenters from the votes so far, without knowing what a step means. */
export class Forger {
  /** A vote for a value that is decided, or looks as if it could be. It guides the attack, and is never a reason to report anything. */
  target: Statement | undefined
  private readonly cluster: DetachedCluster
  private readonly rng: Rng
  private readonly decidingStep: string | undefined
  private readonly slots = new Map<string, Slot>()
  /** The slots with votes that `nextFresh` has not returned yet. */
  private readonly fresh = new Set<Slot>()
  private readonly values = new Set<Value | undefined>([undefined])
  /** The number of the cluster's votes that are in `slots`. */
  private learned = 0

  constructor(cluster: DetachedCluster, rng: Rng, decidingStep: string | undefined) {
    this.cluster = cluster
    this.rng = rng
    this.decidingStep = decidingStep
  }

  learn(vote: Slot[number]): void {
    const key = `${vote.round} ${vote.step}`
    const slot = this.slots.get(key) ?? []
    if (slot.some(({ signer }) => signer === vote.signer)) return
    slot.push(vote)
    this.slots.set(key, slot)
    this.fresh.add(slot)
    this.values.add(vote.value)
  }

  /** Returns the next slot up to a round that has new votes. */
  nextFresh(round: number): Slot | undefined {
    this.catchUp()
    const slot = this.fresh.values().find(([vote]) => vote!.round <= round)
    if (slot !== undefined) this.fresh.delete(slot)
    return slot
  }

  /** Chooses the target: the first decision, or else the latest certificate in the deciding step. */
  aim(): void {
    const isDeciding = ([vote]: Statement[]): boolean => vote!.step === this.decidingStep && vote!.value !== undefined
    this.target = this.decision() ?? this.certificates().findLast(isDeciding)?.[0]
  }

  /**
   * Turns a forged proposal into one of a chained protocol. Where a protocol for one block proposes a value again, a chain extends it, and a
   * new value begins a new chain.
   */
  chained(vote: Ballot): Ballot {
    const { cluster, rng } = this
    const { signer: proposer, step, round, value } = vote
    if (!cluster.isChained || step !== 'proposal') return vote
    // Only the forger knows the link of a twin's proposal.
    const named = vote.link && quorumWire.valueOfLink(vote.link) === value ? vote.link : cluster.proposals.linkOf(value)
    if (named?.round === round && named.proposer === proposer && rng.chance(0.7))
      return { ...vote, link: named, invented: undefined }
    const parent = named !== undefined && named.round >= round ? named.parent : named && value
    if (round === 0 || !rng.chance(0.15)) {
      const link = this.linkOn(parent, proposer, round)
      return { ...vote, value: quorumWire.valueOfLink(link), link, invented: undefined }
    }
    // Nobody has voted for this parent, which claims the place of a real link.
    const real = cluster.proposals.linkOf(this.target?.value)
    const place = real !== undefined && real.round < round && rng.chance(0.5) ? real : { parent: real?.parent, round: round - 1 }
    const invented = this.linkOn(place.parent, proposer, place.round)
    const link = this.linkOn(quorumWire.valueOfLink(invented), proposer, round, invented)
    return { ...vote, value: quorumWire.valueOfLink(link), link, invented }
  }

  /** Returns whether the votes of a slot are for the target. */
  isFor(slot: Slot): boolean {
    return this.target !== undefined && slot.every(({ value }) => this.carriesTarget(value))
  }

  /** Returns whether more than f correct consenters vote against the target, in a later round. */
  isRival(slot: Slot): boolean {
    const { target, cluster } = this
    if (target === undefined || slot[0]!.round <= target.round) return false
    const against = slot.filter(
      ({ signer, value = target.value }) => cluster.proposals.conflict(value, target.value) && !cluster.isFaulty(signer),
    )
    return against.length > cluster.setup.faulty.length
  }

  /** Returns the slots of the rounds from `first` to `last`, in the order in which they were opened. */
  slotsOf(first: number, last: number): Slot[] {
    return [...this.slots.values()].filter(([vote]) => vote!.round >= first && vote!.round <= last)
  }

  /** Returns each group of equal votes that is a certificate once the faulty consenters join it. */
  certificates(): Statement[][] {
    const { consenters, faulty } = this.cluster.setup
    this.catchUp()
    return [...this.slots.values()].flatMap((slot) => {
      const votes = slot.filter(({ signer, step }) => !faulty.includes(signer) && step !== 'decision')
      const groups = Map.groupBy(votes, ({ value }) => value).values()
      const like = groups.find(({ length }) => length + faulty.length >= quorumOf(consenters.length))
      return like === undefined ? [] : [this.withFaulty(like)]
    })
  }

  /** Returns a faulty consenter's copy of a vote. */
  echo(signer: number, { step, round, value, lockRound, proof }: Ballot): Ballot {
    return { signer, step, round, value, lockRound, proof: this.quotable(proof, round) }
  }

  /** Returns a vote in which one or two things are changed. */
  distort(vote: Ballot): Ballot {
    const { rng, cluster } = this
    const { signer, round, proof } = vote
    const changes: (() => Partial<Ballot>)[] = [
      () => ({ value: this.anyValue(signer, round) }),
      () => ({ value: blockOf(signer, round, rng.int(1, 2)), lockRound: rng.chance(0.5) ? undefined : vote.lockRound }),
      () => ({ lockRound: this.anyRound(round) }),
      () => ({ proof: proof.filter(() => rng.chance(0.7)) }),
      () => ({ proof: proof.map((quote) => (cluster.isFaulty(quote.signer) ? this.misstate(quote) : quote)) }),
      () => {
        const backing = this.anyCertificate(round)
        return { value: backing[0]?.value, lockRound: backing[0]?.round, proof: this.quotable([...backing, ...proof], round) }
      },
    ]
    const changed = { ...vote, ...rng.pick(changes)() }
    return rng.chance(0.3) ? this.distort(changed) : changed
  }

  /**
   * Returns a vote that makes a case for a value, mostly for a rival of the target. It may claim a certificate for that value, or bluff with
   * one for another value, and it quotes the reports that suit it best.
   */
  invent(signer: number, step: string, round: number): Ballot {
    const { rng } = this
    const isBluff = rng.chance(0.25)
    const backing = isBluff || rng.chance(0.55) ? this.anyCertificate(round, isBluff || rng.chance(0.15)) : []
    const rivals = [...this.values].filter((each) => each !== undefined && !this.carriesTarget(each))
    const unbacked = (rng.chance(0.4) && this.anyOf(rivals)) || blockOf(signer, round, rng.int(0, 2))
    const value = isBluff ? unbacked : (backing[0]?.value ?? unbacked)
    const lockRound = rng.chance(backing.length > 0 ? 0.6 : 0.4) ? backing[0]?.round : this.anyRound(round)
    // A host accepts another consenter's value only with votes for it.
    const support = backing[0]?.value === value ? backing : [...this.anyVotesFor(value, round), ...backing]
    const reports = rng.chance(0.85) ? this.reportsFor(round, value, lockRound) : []
    return { signer, step, round, value, lockRound, proof: this.quotable([...support, ...reports], round) }
  }

  /** Returns the announcement of a faulty leader that quotes the votes for one value in a slot, however few they are. */
  announce(signer: number, step: string, slot: Slot, { round, value, lockRound }: Statement): Ballot {
    const proof = this.quotable(this.withFaulty(slot.filter((vote) => vote.value === value)), round)
    return { signer, step, round, value, lockRound, proof }
  }

  /** Returns a vote of any step, for this round, a neighboring one or a far one. */
  noise(round: number): Ballot {
    const { rng, cluster } = this
    const vote = this.invent(
      rng.pick(cluster.setup.faulty),
      rng.pick(cluster.steps),
      Math.max(0, round + rng.pick([0, 0, 0, -1, 1])),
    )
    return { ...vote, ...(rng.chance(0.2) && { value: undefined }), ...(rng.chance(0.1) && { round: rng.pick(FAR_ROUNDS) }) }
  }

  /** Returns the votes that a vote of a round may quote, of which the faulty consenters have the signatures. */
  quotable(votes: readonly Statement[], round: number): Statement[] {
    const { cluster } = this
    const keys = new Set<string>()
    const isAllowed = (vote: Statement): boolean =>
      vote.round <= round && cluster.steps.includes(vote.step) && cluster.canQuote(vote) && keys.size < keys.add(keyOf(vote)).size
    return votes
      .filter(isAllowed)
      .slice(0, MAX_QUOTES_PER_CONSENTER * cluster.setup.consenters.length)
      .map(statementOf)
  }

  /** Adds the same vote by each faulty consenter to some equal votes. */
  withFaulty(votes: readonly Statement[]): Statement[] {
    return votes.length === 0 ? [] : [...votes, ...this.cluster.setup.faulty.map((signer) => ({ ...votes[0]!, signer }))]
  }

  private linkOn(
    parent: Value | undefined,
    proposer: number,
    round: number,
    known = this.cluster.proposals.linkOf(parent),
  ): Link {
    const before = known?.number ?? this.cluster.setup.height - 1
    const block = before < this.cluster.lastHeight ? blockOf(proposer, round, this.rng.int(0, 3)) : undefined
    return { parent, round, proposer, block, number: block === undefined ? before : before + 1 }
  }

  /** Returns a vote for the first decided value or, in a chain, for the last one. */
  private decision(): Statement | undefined {
    const { sent, decisions, isChained } = this.cluster
    if (!isChained) return sent.find(({ step }) => step === 'decision')
    const decided = new Set<Value | undefined>(decisions.values())
    return sent.findLast(({ value }) => decided.has(value))
  }

  private carriesTarget(value: Value | undefined): boolean {
    return this.cluster.proposals.extends(value, this.target?.value)
  }

  private catchUp(): void {
    while (this.learned < this.cluster.sent.length) this.learn(this.cluster.sent[this.learned++]!)
  }

  /**
   * Selects votes with which consenters have entered a round or left the one before. It leaves out those that speak most for the target,
   * stops at a threshold that a protocol might use, and adds reports of the faulty consenters that claim nothing or back the value.
   */
  private reportsFor(round: number, value: Value, lockRound: number | undefined): Statement[] {
    const { rng } = this
    const { consenters, faulty } = this.cluster.setup
    const [quorum, faults] = [quorumOf(consenters.length), faulty.length]
    const count = rng.pick([quorum, quorum, quorum, quorum, quorum, quorum - 1, 2 * faults + 1, faults + 1, 3, consenters.length])
    const claim = rng.pick([{}, { value, lockRound }, { value, lockRound }, { value, lockRound: this.anyRound(round) }])
    const from = rng.chance(0.1) ? rng.int(0, round) : round
    const own = this.slotsOf(from, from)
    // A vote with which a consenter gives up on a round is mostly for nil.
    const previous = this.slotsOf(from - 1, from - 1)
    const last = previous.findLast((slot) => slot.some((vote) => vote.value === undefined)) ?? previous.at(-1)
    const before = last !== undefined && (own.length === 0 || rng.chance(0.5)) ? [last] : []
    const slots = rng.chance(0.9) ? [...own, ...before] : before
    const costOf = (vote: Statement): number =>
      vote.value === value ? -2 : (vote.lockRound ?? -1) + Number(vote.value !== undefined)
    return slots.flatMap((slot) => {
      const honest = rng.shuffle(slot.filter(({ signer }) => !faulty.includes(signer))).sort((a, b) => costOf(a) - costOf(b))
      const { step, round: of } = slot[0]!
      const lies = faulty.map((signer) => ({ signer, step, round: of, value: undefined, lockRound: undefined, ...claim }))
      return [...lies.filter((lie) => (lie.lockRound ?? 0) <= of), ...honest.slice(0, count - faults)]
    })
  }

  private anyVotesFor(value: Value | undefined, round: number): Statement[] {
    const groups = this.slotsOf(0, round).map((slot) => slot.filter((vote) => vote.value === value && vote.step !== 'proposal'))
    return this.withFaulty(this.anyOf(groups.filter(({ length }) => length > 0)) ?? [])
  }

  private misstate(vote: Statement): Statement {
    const value = this.rng.chance(0.5) ? vote.value : this.anyValue(vote.signer, vote.round)
    return { ...statementOf(vote), value, lockRound: this.anyRound(vote.round) }
  }

  /** Only a value other than the target can cause a fork, so it is preferred. */
  private anyCertificate(round: number, mayBeTarget = this.rng.chance(0.2)): Statement[] {
    const suits = ({ value, round: of }: Statement) =>
      value !== undefined && of <= round && (mayBeTarget || !this.carriesTarget(value))
    const all = this.certificates().filter(([vote]) => suits(vote!))
    return (this.rng.chance(0.3) ? all.at(-1) : this.anyOf(all)) ?? []
  }

  private anyValue(signer: number, round: number): Value | undefined {
    return this.rng.pick([blockOf(signer, round), ...this.values])
  }

  private anyRound(limit: number): number | undefined {
    return this.rng.pick([undefined, undefined, this.rng.int(0, limit), Math.max(0, limit - 1), limit])
  }

  private anyOf<T>(list: readonly T[]): T | undefined {
    return list.length === 0 ? undefined : this.rng.pick(list)
  }
}
