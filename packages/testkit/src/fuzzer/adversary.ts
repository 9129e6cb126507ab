import type { Rng } from '../simulator/rng.ts'
import type { DetachedCluster } from './cluster.ts'
import { Forger, type Slot } from './forger.ts'
import { type Ballot, blockOf, keyOf, statementOf } from './schedule.ts'
import { Twins } from './twins.ts'

/** Correct consenters whom the adversary treats alike. */
type Group = readonly number[]

/** The adversary leaves a round after this many turns, or after this many in which timers have not helped. */
const MAX_TURNS = 40
const MAX_IDLE_TURNS = 6

/** The rates of one round. Extremes find more bugs than an even mix, so each round draws its own. */
interface Temper {
  /** The probability that a group hears nothing of a slot. */
  readonly deafness: number
  /** The probability that a group misses the votes of another group. */
  readonly loss: number
  /** The probability that a faulty consenter distorts a vote. */
  readonly lying: number
  /** The probability that a group times out just before it hears a slot. */
  readonly haste: number
  /** The position of the slot that is leaked, counted from the proposal. */
  readonly leak: number | undefined
}

/** What a run without an attack has shown about a protocol. It guides the adversary, and is never a reason to report anything. */
export interface Habits {
  /** The step by which the consenters have decided. */
  readonly decidingStep: string | undefined
  /** The steps in which only the leader has voted, each with the step that it has quoted. */
  readonly announcements: ReadonlyMap<string, string | undefined>
}

/** Returns what the deciding round of a run shows. */
export function habitsOf({ sent, leaders, correct, isChained }: DetachedCluster): Habits {
  if (isChained) return { decidingStep: correct.values().next().value!.decidingStep, announcements: new Map() }
  const [deciding] = sent.find(({ step }) => step === 'decision')?.proof ?? []
  const votes = sent.filter(({ step, round }) => round === deciding?.round && step !== 'proposal' && step !== 'decision')
  const alone = [...Map.groupBy(votes, ({ step }) => step).values()].filter((all) =>
    all.every(({ signer, round }) => signer === leaders.get(round)),
  )
  return { decidingStep: deciding?.step, announcements: new Map(alone.map(([vote]) => [vote!.step, vote!.proof[0]?.step])) }
}

const CALM: Temper = { deafness: 0, loss: 0, lying: 0, haste: 0, leak: undefined }

/**
 * Plays the network, the clocks and the faulty consenters of one run. It goes round by round, and decides who hears each slot,
 * which is one step of one round.
 *
 * A fork needs one certificate that some consenters do not know of, and another one for a different value. So the adversary often leaks a
 * slot to one group and cuts that group off, and it stops interfering when the others turn to a rival value. Three groups are enough to
 * tell two quorums apart, so the same moves attack any number of consenters. The probabilities were tuned on planted bugs.
 */
export class RandomAdversary {
  private readonly cluster: DetachedCluster
  private readonly rng: Rng
  private readonly forger: Forger
  private readonly twins: Twins
  /** The steps that are mostly withheld until the end, because a protocol may do nothing more once it has decided. */
  private readonly hiddenSteps: readonly (string | undefined)[]
  /** Whether the attack should end without a decision. After one, the others only have to follow it, which says little about progress. */
  private readonly seeksStall: boolean
  private readonly announcements: Habits['announcements']
  /** Whether the votes for each proposal arrive one round late. Two branches of a chain then grow in turns. */
  private readonly lags: boolean
  private readonly restarts: number
  private readonly pauses: number
  /** The keys of the votes that each correct consenter has been sent since it last started. */
  private readonly heard = new Map<number, Set<string>>()
  /** The leaked slots, whose certificates are kept from the other groups. */
  private readonly secrets = new Set<Slot>()
  private groups: Group[] = []
  /** The group that is cut off from the other correct consenters, and the number of upsets for which it stays so. */
  private outsiders: Group = []
  private exile = 0
  private round = 0
  private temper = CALM

  constructor(cluster: DetachedCluster, rng: Rng, { decidingStep, announcements }: Habits) {
    this.announcements = announcements
    this.cluster = cluster
    this.rng = rng
    this.forger = new Forger(cluster, rng, decidingStep)
    this.twins = new Twins(cluster, this.forger, rng.chance(0.15) ? cluster.setup.faulty : [])
    this.seeksStall = rng.chance(0.25)
    this.hiddenSteps = ['decision', this.seeksStall || rng.chance(0.25) ? decidingStep : undefined]
    this.restarts = rng.pick([0, 0.2, 0.4])
    this.pauses = rng.pick([0, 0, 0, 0.1])
    this.lags = cluster.isChained && rng.chance(0.15)
  }

  /**
   * @param splits whether the attack ends with the first faulty leader, which gives each group of correct consenters another proposal
   * @throws what `DetachedCluster.act` throws
   */
  play(splits: boolean): void {
    this.regroup()
    for (
      const rounds = this.seeksStall ? this.rng.int(1, 4) : this.rng.int(3, this.cluster.isChained ? 10 : 7);
      this.round < rounds;
      this.round++
    ) {
      if (splits && this.cluster.isFaulty(this.cluster.leaders.get(this.round)!)) {
        this.split()
        return
      }
      this.temper = this.drawTemper()
      this.playRound()
      this.forger.aim()
    }
    if (!this.seeksStall) this.reveal()
  }

  /** The groups have any sizes, and one may get nothing, because a protocol's thresholds are not known. */
  private split(): void {
    const { cluster, forger, rng, round } = this
    const leader = cluster.leaders.get(round)!
    const model = round === 0 ? { signer: leader, step: 'proposal', round, lockRound: undefined, proof: [] } : undefined
    const invent = (variant: number): Ballot =>
      forger.chained(model ? { ...model, value: blockOf(leader, round, variant) } : forger.invent(leader, 'proposal', round))
    const proposals = [...Array.from({ length: rng.int(2, 3) }, (_, i) => invent(i)), ...(rng.chance(0.5) ? [undefined] : [])]
    const sides = Map.groupBy(cluster.correct.keys(), () => rng.pick(proposals))
    this.groups = [...sides.values()]
    this.outsiders = []
    for (const [proposal, group] of sides) if (proposal !== undefined) this.show([proposal], group)
    // The faulty consenters may also back each side for a step or two.
    for (let steps = rng.pick([0, 0, 1, 2]); steps > 0; steps--) {
      const slot = forger.nextFresh(round)
      for (const group of this.groups) if (slot !== undefined && rng.chance(0.7)) this.tell(slot, group, 0)
    }
  }

  private drawTemper(): Temper {
    const { rng } = this
    if (this.lags && rng.chance(0.85)) return { ...CALM, leak: 1 }
    // In a late round, everything arrives just after a timeout, and so does what the outsiders know.
    if (rng.chance(this.exile > 0 ? 0.15 : 0.05)) {
      this.outsiders = []
      return { ...CALM, haste: 1 }
    }
    // After a leak, a calm round lets the others agree on another value.
    if (rng.chance(this.exile > 0 ? 0.6 : 0.15)) return CALM
    const leaks = rng.chance(this.forger.target === undefined ? 0.7 : 0.3)
    return {
      deafness: rng.pick([0, 0, 0, 0.2, 0.5]),
      loss: rng.pick([0, 0, 0.3]),
      lying: rng.pick([0, 0, 0.1, 0.5]),
      haste: rng.pick([0, 0, 0.1, 0.4]),
      leak: leaks ? rng.pick([1, 1, 2, rng.int(0, this.cluster.steps.length)]) : undefined,
    }
  }

  private playRound(): void {
    const { cluster, rng, round, forger } = this
    /** What the leader has yet to send. */
    const duties = rng.chance(this.twins.exist ? 0.2 : 0.95) ? ['proposal', ...this.announcements.keys()] : []
    let hasStalled = false
    /** The number of slots with a value since the proposal. */
    let position: number | undefined
    this.upset()
    for (let turn = 0, idle = 0; turn < MAX_TURNS && idle < MAX_IDLE_TURNS; turn++) {
      this.disturb()
      const slot = forger.nextFresh(round)
      const leader = cluster.leaders.get(round)
      const behind = this.groups.filter((group) => group.some((id) => cluster.correct.get(id)!.round <= round))
      if (slot?.[0]?.step === 'proposal' && cluster.isFaulty(slot[0].signer)) {
        position = 1
        this.insist(() => (rng.chance(0.7) ? forger.distort(slot[0]!) : slot[0]!))
      } else if (slot !== undefined) {
        if (slot[0]!.step === 'proposal') position = 0
        this.spread(slot, position !== undefined && slot.some(({ value }) => value) && position++ === this.temper.leak)
      } else if (duties.length > 0 && leader !== undefined) {
        // A leader needs the reports of a quorum, and those of the consenters that lag may be the most useful ones.
        const lagging = this.groups.filter((group) => group.some((id) => cluster.correct.get(id)!.round < round))
        if (lagging.length > 0 && position === undefined && rng.chance(0.7)) this.bringAlong(lagging)
        else if (cluster.isFaulty(leader)) {
          position ??= 1
          this.lead(leader, duties.shift()!)
        } else {
          duties.length = 0
          // A correct leader may wait for a timer of its own before it proposes.
          if (position === undefined) this.timeOut([leader])
        }
      } else if (behind.length === 0 || (behind.length === 1 && rng.chance(behind[0] === this.outsiders ? 0.8 : 0.3))) return
      else if (!hasStalled) {
        hasStalled = true
        this.upset()
      } else if (!this.hurry(behind)) idle++
    }
  }

  /** Moves the partition and restarts consenters. That matters most when a round begins, and between its votes and its timeouts. */
  private upset(): void {
    const { rng } = this
    if (!this.lags && this.exile-- <= 0 && rng.chance(0.5)) {
      if (rng.chance(0.3)) this.regroup()
      this.outsiders = rng.chance(0.7) ? rng.pick(this.groups) : []
    }
    if (rng.chance(this.restarts)) for (const group of this.groups) if (rng.chance(0.7)) this.each(group, 'restart')
  }

  /** Does what may happen at any moment. */
  private disturb(): void {
    const { rng, groups } = this
    if (rng.chance(this.restarts / 20)) this.each(rng.pick(groups), 'restart')
    if (rng.chance(this.pauses)) this.each(rng.pick(groups), 'pause')
    else if (rng.chance(this.pauses * 5)) this.each(groups.flat(), 'resume')
    if (rng.chance(this.temper.lying / 3)) this.show([this.forger.noise(this.round)], groups.filter(() => rng.chance(0.5)).flat())
  }

  private regroup(): void {
    const ids = this.rng.shuffle([...this.cluster.correct.keys()])
    const count = this.rng.pick([3, 3, 3, 3, ids.length])
    this.groups = [...Map.groupBy(ids, (_, i) => i % count).values()]
  }

  /** Lets groups hear how the others have left the previous round, or time out in it. */
  private bringAlong(lagging: readonly Group[]): void {
    const slots = [
      ...this.forger.slotsOf(this.round - 1, this.round - 1).slice(-1),
      ...this.forger.slotsOf(this.round, this.round),
    ]
    const { outsiders } = this
    this.outsiders = []
    for (const group of lagging) {
      const behind = (): Group => group.filter((id) => this.cluster.correct.get(id)!.round < this.round)
      this.each(behind(), 'timeout')
      for (const slot of slots) if (behind().length > 0 && !this.secrets.has(slot)) this.tell(slot, group, 0)
    }
    this.outsiders = outsiders
  }

  /** Sends a faulty leader's proposal or announcement. An announcement mostly goes along with the votes that it has to quote. */
  private lead(leader: number, step: string): void {
    const { forger, rng, round } = this
    const quoted = forger.slotsOf(round, round).find(([vote]) => vote!.step === this.announcements.get(step))
    if (quoted === undefined) this.insist(() => forger.invent(leader, step, round))
    else if (rng.chance(forger.isFor(quoted) ? 0.8 : 0.1))
      this.insist(() => forger.distort(forger.announce(leader, step, quoted, rng.pick(quoted))))
    else if (quoted.every(({ value }) => value === quoted[0]!.value))
      forger.learn(forger.announce(leader, step, quoted, quoted[0]!))
    else
      for (const group of this.groups) {
        const model = quoted.find(({ signer }) => group.includes(signer)) ?? rng.pick(quoted)
        this.show([forger.announce(leader, step, quoted, model)], group)
      }
  }

  /**
   * Offers forged votes until one has an effect. A host keeps only the first vote in a slot, but forgets it in a restart. Shrinking
   * removes the attempts that have failed.
   */
  private insist(forge: () => Ballot): void {
    const { sent } = this.cluster
    const attempts = this.forger.target === undefined ? 1 : this.rng.pick([1, 6, 6])
    for (let attempt = 0; attempt < attempts; attempt++) {
      if (attempt > 0) this.each(this.groups.flat(), 'restart')
      const before = sent.length
      this.offer(forge)
      if (sent.length > before) return
    }
  }

  /** Offers one forged vote to all groups, or two that contradict each other. */
  private offer(forge: () => Ballot): void {
    const { rng } = this
    const votes = Array.from({ length: rng.pick([1, 1, 2]) }, () => this.forger.chained(forge()))
    for (const group of this.groups) {
      if (rng.chance(this.temper.haste)) this.timeOut(group)
      if (!rng.chance(group === this.outsiders ? 0.5 : this.temper.loss)) this.show([rng.pick(votes)], group)
    }
  }

  /** Decides who hears a slot that has new votes. */
  private spread(slot: Slot, isLeak: boolean): void {
    const { rng } = this
    if (this.lags && isLeak) {
      const late = [...this.secrets]
      this.secrets.clear()
      this.secrets.add(slot)
      this.outsiders = []
      for (const each of late) for (const group of this.groups) this.tell(each, group, 0)
    } else if (this.forger.isRival(slot) && rng.chance(0.9)) {
      this.temper = CALM
      // A rival chain needs several rounds to overtake the one that the outsiders know.
      if (this.cluster.isChained && this.outsiders.length > 0 && rng.chance(0.7)) this.exile = 6
      else this.outsiders = []
    } else if (isLeak) this.leak(slot, rng.pick([[], ...this.groups]))
    if (this.secrets.has(slot) || (this.hiddenSteps.includes(slot[0]!.step) && rng.chance(0.8))) return
    for (const group of this.groups) {
      if (rng.chance(this.temper.haste)) this.timeOut(group)
      if (!rng.chance(this.temper.deafness)) this.tell(slot, group, this.temper.loss)
    }
    this.twins.hear(rng.shuffle(slot).filter(() => !rng.chance(this.temper.loss)))
  }

  /** Lets at most one group hear a slot. Whoever knows of it is mostly cut off, so that the others go on without that knowledge. */
  private leak(slot: Slot, group: Group): void {
    const { rng } = this
    this.tell(slot, group, 0)
    this.secrets.add(slot)
    const sender = this.groups.find((each) => slot.length === 1 && each.includes(slot[0]!.signer))
    if (rng.chance(0.8)) this.outsiders = sender ?? group
    this.exile = rng.pick([0, 3, 3, 4])
  }

  /** Lets a group hear the votes of a slot. The faulty consenters mostly echo the listeners, which completes the certificates of every side. */
  private tell(slot: Slot, group: Group, loss: number): void {
    const { cluster, rng, forger } = this
    const isCut = (from: Group): boolean => from !== group && [from, group].includes(this.outsiders)
    const senders = this.groups.filter((from) => !isCut(from) && !rng.chance(loss)).flat()
    if (this.seeksStall && this.hiddenSteps.includes(slot[0]!.step) && rng.chance(0.9)) {
      this.tellInconclusively(slot, group)
      return
    }
    const model = (rng.chance(0.7) && slot.find(({ signer }) => group.includes(signer))) || rng.pick(slot)
    // Votes that went to a faulty consenter alone reach the others only if it quotes them.
    let told = forger.echo(cluster.setup.faulty[0]!, {
      ...model,
      proof: [...model.proof, ...slot.filter(({ to }) => to !== undefined)],
    })
    if (rng.chance(this.temper.lying)) told = forger.distort(told)
    const forged =
      model.step === 'proposal' || rng.chance(loss) ? [] : cluster.setup.faulty.map((signer) => ({ ...told, signer }))
    this.show(rng.shuffle([...slot.filter(({ signer }) => senders.includes(signer)), ...forged]), group)
  }

  /** Lets a group hear a quorum of a slot that is no certificate. A protocol may wait for that before it starts a timer. */
  private tellInconclusively(slot: Slot, group: Group): void {
    // A split may leave all consenters in one group.
    const others = this.groups.filter((each) => each !== group)
    const senders = others.length === 0 ? group : [...group, ...this.rng.pick(others)]
    const nil = this.cluster.setup.faulty.map((signer) => ({ ...statementOf(slot[0]!), signer, value: undefined, proof: [] }))
    if (slot.length > 1 && slot[0]!.step !== 'decision')
      this.show([...slot.filter(({ signer }) => senders.includes(signer)), ...nil], group)
  }

  /** Fires timers where the round has not ended, or lets a slot arrive late. Returns whether timers were enough. */
  private hurry(behind: readonly Group[]): boolean {
    const { rng, round } = this
    const before = this.cluster.actions.length
    for (const group of behind) if (rng.chance(0.8)) this.timeOut(group)
    this.twins.timeOut(round)
    if (this.cluster.actions.length > before && rng.chance(0.8)) return true
    const slots = this.forger.slotsOf(rng.chance(0.8) ? round : 0, round).filter(([vote]) => vote!.step !== 'decision')
    const slot = slots.length === 0 || rng.chance(0.6) ? slots.at(-1) : rng.pick(slots)
    for (const group of behind) {
      if (slot === undefined || rng.chance(0.2)) continue
      if (this.secrets.has(slot) && rng.chance(0.9)) this.tellInconclusively(slot, group)
      else this.tell(slot, group, 0)
    }
    return false
  }

  private timeOut(group: Group): void {
    const behind = group.filter((id) => this.cluster.correct.get(id)!.round <= this.round)
    this.each(behind, this.rng.chance(0.1) ? 'suspect' : 'timeout')
    // A protocol may remember only in memory that it has given up.
    if (this.rng.chance(this.restarts / 3)) this.each(behind, 'restart')
  }

  /** Shows each value's certificates to another consenter, which turns decisions that were only possible into real ones. */
  private reveal(): void {
    const { cluster, forger, rng } = this
    const all = forger.certificates()
    const { proposals, decisions } = cluster
    const values = [...new Set(all.map(([vote]) => vote!.value).filter((value) => value !== undefined))]
    const tips = values.filter((value) => !values.some((other) => other !== value && proposals.extends(other, value)))
    if (tips.length < 2) return
    const hidden = rng.shuffle(tips.filter((value) => ![...decisions.values()].includes(value)))
    const listeners = rng
      .shuffle([...cluster.correct.keys()])
      .sort((a, b) => +cluster.decisions.has(a) - +cluster.decisions.has(b))
    for (const [i, value] of hidden.slice(0, listeners.length).entries())
      for (const votes of all.filter(([vote]) => proposals.extends(value, vote!.value ?? value))) {
        // Quotes count even if their signers have told this consenter something else.
        const carrier = forger.echo(cluster.setup.faulty[0]!, { ...votes[0]!, step: 'decision', proof: votes })
        this.show([...votes.map((vote) => ({ ...statementOf(vote), proof: [] })), carrier], [listeners[i]!])
      }
  }

  private show(votes: readonly Ballot[], listeners: Group): void {
    const { cluster } = this
    for (const at of listeners) {
      const heard = this.heard.get(at) ?? new Set()
      this.heard.set(at, heard)
      for (const vote of votes) {
        // A second vote in a slot exposes its signer, whose new proposals the host then refuses. That is seldom worth it.
        if (heard.size === heard.add(keyOf(vote)).size && !this.rng.chance(this.temper.lying / 10)) continue
        const { signer, step, round } = vote
        cluster.act(cluster.isFaulty(signer) ? { type: 'forge', at, vote } : { type: 'deliver', at, signer, step, round })
      }
    }
  }

  private each(group: Group, type: 'timeout' | 'suspect' | 'restart' | 'pause' | 'resume'): void {
    for (const at of group) {
      if (type === 'restart') this.heard.delete(at)
      this.cluster.act({ type, at })
    }
  }
}
