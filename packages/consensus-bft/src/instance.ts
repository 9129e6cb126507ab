import {
  type Agreement,
  type AgreementHost,
  type Candidate,
  type DropReason,
  sameValue,
  UNSIGNED,
  type ValueWithBatch,
} from '@heddle/consensus-kit/quorum'
import { Complaints } from './complaints.ts'
import { highestPrepared, isCertificate, isJustified } from './justification.ts'
import { BATCH_RESENDS_PER_TIMEOUT, MAX_ROUNDS_AHEAD, MAX_TIMEOUT_DOUBLINGS } from './limits.ts'
import { Tally } from './tally.ts'
import type { Batch, Certificate, Commit, Message, Prepare, Prepared, Proposal, RoundChange, Value, VoteRecord } from './types.ts'

/** The agreement on one block: an instance of QBFT. The host seals the value that it decides. */
export class Instance implements Agreement<Message> {
  round = 0
  private readonly height: number
  private readonly host: AgreementHost<Message, VoteRecord>
  private readonly firstLeader: number
  /** The justified proposal of the current round. */
  private proposal: Proposal | undefined
  /** Whether this consenter has voted for `proposal`. */
  private hasPrepared = false
  private lock: Prepared | undefined
  /** A proposal of the decided value that arrived after the decision, possibly from an earlier round. */
  private lateProposal: Proposal | undefined
  /** This consenter prepares no new value in the rounds before this one. */
  private firstTrustedRound = 0
  private readonly prepares = new Tally<Prepare>()
  private readonly commits = new Tally<Commit>()
  private readonly complaints: Complaints
  /** The latest round change of each consenter for a round that this one leads. */
  private readonly changes = new Map<number, RoundChange>()
  /** This consenter's latest signed and durable message of each type. */
  private readonly sent = new Map<Message['type'], Message>()
  /** Ticks in this round during which there was something to decide. */
  private busyTicks = 0
  private failedRounds = 0

  constructor(host: AgreementHost<Message, VoteRecord>) {
    const { committee, parent } = host
    this.host = host
    this.height = host.height
    this.firstLeader = committee.after(parent.proposer, 0)
    this.complaints = new Complaints(committee)
    this.restore(host.records)
    // If a later leader had to finish the parent, the parent's proposer has been replaced already.
    if (parent.leader !== undefined) this.skipTo(committee.distance(this.firstLeader, parent.leader))
  }

  private get leader(): number {
    return this.leaderOf(this.round)
  }

  /** Whether this consenter leads the round and is free to propose a new value. */
  get canPropose(): boolean {
    if (this.leader !== this.host.self || this.proposal !== undefined) return false
    return this.round === 0 || this.currentChanges().length >= this.host.committee.quorum
  }

  /** Whether a value is being decided. */
  get isActive(): boolean {
    return this.proposal !== undefined || this.lock !== undefined || this.host.decision !== undefined
  }

  leaderOf(round: number): number {
    return this.host.committee.after(this.firstLeader, round)
  }

  /** Returns why a message would be ignored, judging only by what does not depend on its signatures. */
  screen(from: number, message: Message): DropReason | undefined {
    const { committee, self } = this.host
    if (message.type === 'complaint') return undefined
    if (message.round > this.round + MAX_ROUNDS_AHEAD) return 'far-future'
    switch (message.type) {
      case 'proposal':
        if (from !== this.leaderOf(message.round)) return 'wrong-leader'
        if (!isJustified(message, from, committee)) return 'unjustified'
        if (this.lacksBatchOf(message.value) || message.round > this.round) return undefined
        if (message.round < this.round) return 'late'
        return this.proposal !== undefined && sameValue(this.proposal.value, message.value) ? 'duplicate' : undefined
      case 'prepare': {
        const isLocked = this.lock?.certificate.round === message.round && sameValue(this.lock.certificate.value, message.value)
        const isNeeded = message.round >= this.round && !isLocked
        return this.prepares.redundancy(from, message) ?? (isNeeded || this.prepares.conflict(from, message) ? undefined : 'late')
      }
      case 'commit':
        return this.commits.redundancy(from, message)
      case 'round-change': {
        const { round, prepared } = message
        if (this.leaderOf(round) !== self) return 'wrong-leader'
        if (round === 0 || (prepared !== undefined && !isCertificate(prepared.certificate, round, committee)))
          return 'unjustified'
        if (round < this.round || (round === this.round && this.proposal !== undefined)) return 'late'
        return round <= (this.changes.get(from)?.round ?? 0) ? 'duplicate' : undefined
      }
    }
  }

  step(from: number, message: Message): DropReason | undefined {
    const isOwn = from === this.host.self
    if (isOwn) this.sent.set(message.type, message)
    const dropped = isOwn ? undefined : this.screen(from, message)
    if (dropped !== undefined) return dropped
    const isConsistent = this.record(from, message)
    this.progress()
    return isConsistent ? undefined : 'equivocation'
  }

  propose({ value, batch }: ValueWithBatch): void {
    this.sendProposal(value, batch, undefined)
  }

  validated(candidate: Candidate, isValid: boolean): void {
    if (candidate !== this.proposal || this.hasPrepared) return
    if (isValid) this.prepare(this.proposal)
    else this.complain(this.round + 1)
    this.progress()
  }

  batchOf(value: Value): Batch | undefined {
    const proposal = [this.proposal, this.lateProposal].find((each) => each !== undefined && sameValue(each.value, value))
    return (
      proposal?.batch ?? (this.lock !== undefined && sameValue(this.lock.certificate.value, value) ? this.lock.batch : undefined)
    )
  }

  oppose(censor: number): void {
    if (censor === this.firstLeader) this.skipTo(1)
  }

  accused(consenter: number): void {
    if (consenter === this.leader) this.complain(this.round + 1)
  }

  resign(): void {
    if (this.leader === this.host.self) this.skipTo(this.round + 1)
  }

  /** Asks to move on to `round`, and refuses new values until then, so that a fast leader cannot outrun the complaints. */
  private skipTo(round: number): void {
    this.firstTrustedRound = Math.max(this.firstTrustedRound, round)
    this.complain(round)
    this.progress()
  }

  tick(hasWork: boolean, silentTicks: number): void {
    const { timeoutTicks } = this.host
    this.busyTicks = hasWork || this.isActive ? this.busyTicks + 1 : 0
    this.resend()
    const timeout = timeoutTicks * 2 ** Math.min(this.failedRounds, MAX_TIMEOUT_DOUBLINGS)
    if (Math.max(this.busyTicks, silentTicks) > timeout) this.complain(this.round + 1)
    this.progress()
  }

  /** Stores a message that passed `screen`. Returns false if it contradicts an earlier message of its sender. */
  private record(from: number, message: Message): boolean {
    switch (message.type) {
      case 'proposal':
        return this.recordProposal(from, message)
      case 'prepare':
        return this.recordPrepare(from, message)
      case 'commit': {
        if (!this.count(this.commits, from, message)) return false
        const commits = this.commits.votesFor(message.value, message.round)
        if (commits.length >= this.host.committee.quorum) this.host.decide(message.value, message.round)
        return true
      }
      case 'round-change':
        this.inspect(message.prepared?.certificate)
        if (this.leaderOf(message.round) === this.host.self) this.changes.set(from, message)
        this.complaints.add(from, message.round)
        return true
      case 'complaint':
        this.complaints.add(from, message.round)
        return true
    }
  }

  private recordProposal(from: number, proposal: Proposal): boolean {
    const { height, round, value, signature, certificate } = proposal
    if (this.lacksBatchOf(value)) this.lateProposal = proposal
    this.inspect(certificate)
    if (!this.recordPrepare(from, { type: 'prepare', height, round, value, signature })) return false
    // The justification shows that a quorum has entered the round.
    if (round > this.round) this.enter(round)
    if (round < this.round || this.proposal !== undefined) return true
    this.proposal = proposal
    // A certificate shows that correct consenters have validated the batch.
    if (certificate !== undefined) this.prepare(proposal)
    else if (round >= this.firstTrustedRound) this.host.output.validations.push(proposal)
    return true
  }

  private recordPrepare(from: number, prepare: Prepare): boolean {
    if (!this.count(this.prepares, from, prepare)) return false
    const leader = this.leaderOf(prepare.round)
    const rivals = this.prepares.votesFor(prepare.value, prepare.round)
    const proposed = this.prepares.conflict(leader, prepare)
    // One of f + 1 voters is correct, and voted for what the leader sent to it.
    if (proposed !== undefined && rivals.length > this.host.committee.faults) this.accuse(leader, [[leader, proposed], ...rivals])
    return true
  }

  private count<V extends Prepare | Commit>(tally: Tally<V>, from: number, vote: V): boolean {
    const earlier = tally.conflict(from, vote)
    if (earlier === undefined) tally.add(from, vote)
    else
      this.accuse(from, [
        [from, earlier],
        [from, vote],
      ])
    return earlier === undefined
  }

  /** Looks for votes in a certificate that contradict what their signers sent to this consenter. */
  private inspect(certificate: Certificate | undefined): void {
    if (certificate === undefined) return
    const { round, value, prepares } = certificate
    for (const { signer, signature } of prepares) {
      const quoted: Prepare = { type: 'prepare', height: this.height, round, value, signature }
      const earlier = this.prepares.conflict(signer, quoted)
      if (earlier !== undefined)
        this.accuse(signer, [
          [signer, earlier],
          [signer, quoted],
        ])
    }
  }

  private accuse(consenter: number, votes: readonly [from: number, vote: Prepare | Commit][]): void {
    const evidence = votes.map(([from, message]) => ({ from, message }))
    this.host.accuse(consenter, evidence)
  }

  /** Applies the rules that depend on several messages. */
  private progress(): void {
    // A leader that complains about its own round has resigned.
    if (this.complaints.roundOf(this.leader) > this.round) this.complain(this.round + 1)
    this.complain(this.complaints.supported)
    if (this.complaints.agreed > this.round) this.enter(this.complaints.agreed)
    this.proposeLockedValue()
    this.commitIfPrepared()
  }

  private complain(round: number): void {
    const { self, output } = this.host
    if (this.complaints.add(self, round)) output.messages.push({ message: { type: 'complaint', height: this.height, round } })
  }

  private enter(round: number): void {
    if (this.busyTicks > 0) this.failedRounds++
    this.round = round
    this.proposal = undefined
    this.hasPrepared = false
    this.busyTicks = 0
    this.complain(round)
    this.host.output.records.push({ type: 'round', height: this.height, round })
    this.sendRoundChange()
  }

  private sendRoundChange(): void {
    const { height, round } = this
    const message: RoundChange = { type: 'round-change', height, round, prepared: this.lock, signature: UNSIGNED }
    this.host.output.votes.push({ message, to: this.leader })
  }

  private currentChanges(): [number, RoundChange][] {
    return [...this.changes].filter(([, { round }]) => round === this.round)
  }

  private proposeLockedValue(): void {
    if (this.round === 0 || this.proposal !== undefined) return
    const changes = this.currentChanges()
    if (changes.length < this.host.committee.quorum) return
    const highest = highestPrepared(changes.map(([, change]) => change))
    if (highest !== undefined) this.sendProposal(highest.certificate.value, highest.batch, highest.certificate)
  }

  private sendProposal(value: Value, batch: Batch, certificate: Certificate | undefined): void {
    const reports = this.currentChanges().map(([signer, { prepared, signature }]) => {
      const lock = prepared && { round: prepared.certificate.round, value: prepared.certificate.value }
      return { signer, lock, signature }
    })
    const { height, round } = this
    this.proposal = { type: 'proposal', height, round, value, batch, reports, certificate, signature: UNSIGNED }
    this.prepare(this.proposal)
  }

  private prepare(proposal: Proposal): void {
    this.hasPrepared = true
    this.host.output.records.push(proposal)
    this.sendPrepare(proposal)
  }

  private sendPrepare(proposal: Proposal): void {
    const { height, round, value } = proposal
    const { self, output } = this.host
    output.votes.push({
      message: this.leader === self ? proposal : { type: 'prepare', height, round, value, signature: UNSIGNED },
    })
  }

  private commitIfPrepared(): void {
    if (this.proposal === undefined || !this.hasPrepared || this.lock?.certificate.round === this.round) return
    const { height, round, value, batch } = this.proposal
    const { committee, output } = this.host
    const votes = this.prepares.votesFor(value, round)
    if (votes.length < committee.quorum) return
    const prepares = votes.slice(0, committee.quorum).map(([signer, { signature }]) => ({ signer, signature }))
    const certificate = { round, value, prepares }
    this.lock = { certificate, batch }
    output.records.push({ type: 'lock', height, certificate })
    output.votes.push({ message: { type: 'commit', height, round, value } })
  }

  private lacksBatchOf(value: Value): boolean {
    const { decision } = this.host
    return decision !== undefined && decision.batch === undefined && sameValue(decision.value, value)
  }

  /** Repeats this consenter's messages, since the network may lose them and their receivers may restart. */
  private resend(): void {
    const { self, committee, timeoutTicks, output } = this.host
    const wanted = this.complaints.roundOf(self)
    if (wanted > 0) output.messages.push({ message: { type: 'complaint', height: this.height, round: wanted } })
    // The first tick may come right after the original.
    if (this.busyTicks < 2) return
    const withBatches = this.busyTicks % Math.ceil(timeoutTicks / BATCH_RESENDS_PER_TIMEOUT) === 0
    for (const message of this.sent.values()) {
      if (message.round !== this.round) continue
      if (message.type === 'round-change') {
        const isDue = this.proposal === undefined && (withBatches || message.prepared === undefined)
        if (isDue && this.leader !== self) output.messages.push({ message, to: this.leader })
      } else if (message.type === 'proposal') {
        const { height, round, value, signature } = message
        output.messages.push({ message: { type: 'prepare', height, round, value, signature } })
        const missing = committee.ids.filter((id) => withBatches && this.prepares.get(id)?.round !== round)
        for (const to of missing) output.messages.push({ message, to })
      } else output.messages.push({ message })
    }
  }

  /** Rebuilds the state from the vote log, and repeats the votes of the last round, which may not have been sent. */
  private restore(records: readonly VoteRecord[]): void {
    for (const record of records) {
      if (record.type === 'lock') this.lock = { certificate: record.certificate, batch: this.proposal!.batch }
      else {
        this.round = record.round
        this.proposal = record.type === 'proposal' ? record : undefined
      }
    }
    this.complain(this.round)
    if (this.proposal === undefined) {
      if (this.round > 0) this.sendRoundChange()
      return
    }
    const { height, round, value } = this.proposal
    this.hasPrepared = true
    this.sendPrepare(this.proposal)
    if (this.lock?.certificate.round === round) this.host.output.votes.push({ message: { type: 'commit', height, round, value } })
  }
}
