import type { Committee } from './committee.ts'
import { Complaints } from './complaints.ts'
import { highestPrepared, isCertificate, isJustified } from './justification.ts'
import { BATCH_RESENDS_PER_TIMEOUT, MAX_ROUNDS_AHEAD, MAX_TIMEOUT_DOUBLINGS } from './limits.ts'
import { Tally } from './tally.ts'
import {
  type Batch,
  type Certificate,
  type Commit,
  type DropReason,
  type Message,
  type Output,
  type Prepare,
  type Prepared,
  type Proposal,
  type RoundChange,
  type Seal,
  type SealedBlock,
  sameValue,
  UNSIGNED,
  type Value,
  type VoteRecord,
} from './types.ts'

export interface InstanceContext {
  readonly self: number
  readonly committee: Committee
  /** The initial round timeout, in ticks. */
  readonly timeoutTicks: number
  readonly output: Output
}

/**
 * The agreement on one block: an instance of QBFT, followed by sealing. A consenter keeps voting after it has decided,
 * until the block is in its chain, because others may need its votes to decide and it needs their seals.
 */
export class Instance {
  readonly height: number
  round = 0
  /** The decided value, its batch if this consenter has it, and the round of its commit quorum if this consenter saw one. */
  decision: { readonly value: Value; readonly round: number | undefined; batch: Batch | undefined } | undefined
  private readonly context: InstanceContext
  private readonly firstLeader: number
  /** The justified proposal of the current round. */
  private proposal: Proposal | undefined
  /** Whether this consenter has voted for `proposal`. */
  private hasPrepared = false
  private lock: Prepared | undefined
  /** This consenter prepares no new value in the rounds before this one. */
  private firstTrustedRound = 0
  private readonly prepares = new Tally<Prepare>()
  private readonly commits = new Tally<Commit>()
  private readonly seals = new Tally<Seal>()
  private readonly complaints: Complaints
  /** The latest round change of each consenter for a round that this one leads. */
  private readonly changes = new Map<number, RoundChange>()
  /** This consenter's latest signed and durable message of each type. */
  private readonly sent = new Map<Message['type'], Message>()
  private readonly accused = new Set<number>()
  /** Ticks in this round during which there was something to decide. */
  private busyTicks = 0
  private failedRounds = 0

  /** @param records what this consenter stored for this height before a restart, in order */
  constructor(context: InstanceContext, height: number, firstLeader: number, records: readonly VoteRecord[]) {
    this.context = context
    this.height = height
    this.firstLeader = firstLeader
    this.complaints = new Complaints(context.committee)
    this.restore(records)
  }

  get leader(): number {
    return this.leaderOf(this.round)
  }

  /** Whether this consenter leads the round and is free to propose a new value. */
  get canPropose(): boolean {
    if (this.leader !== this.context.self || this.proposal !== undefined || this.decision !== undefined) return false
    return this.round === 0 || this.currentChanges().length >= this.context.committee.quorum
  }

  /** Whether a value is being decided. */
  get isActive(): boolean {
    return this.proposal !== undefined || this.lock !== undefined || this.decision !== undefined
  }

  /** The block, once this consenter has its batch and a quorum of seals. */
  get sealed(): SealedBlock | undefined {
    if (this.decision?.batch === undefined) return undefined
    const { value, batch } = this.decision
    const seals = this.seals.votesFor(value).map(([consenter, { nonce, signature }]) => ({ consenter, nonce, signature }))
    return seals.length >= this.context.committee.quorum ? { height: this.height, value, batch, seals } : undefined
  }

  leaderOf(round: number): number {
    return this.context.committee.after(this.firstLeader, round)
  }

  /** Returns why a message would be ignored, judging only by what does not depend on its signatures. */
  screen(from: number, message: Message): DropReason | undefined {
    const { committee, self } = this.context
    if (message.type === 'seal') return this.seals.redundancy(from, message)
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
    const isOwn = from === this.context.self
    if (isOwn) this.sent.set(message.type, message)
    const dropped = isOwn ? undefined : this.screen(from, message)
    if (dropped !== undefined) return dropped
    const isConsistent = this.record(from, message)
    this.progress()
    return isConsistent ? undefined : 'equivocation'
  }

  propose(digest: string, isConfig: boolean, batch: Batch): void {
    if (this.canPropose) this.sendProposal({ digest, proposer: this.context.self, isConfig }, batch, undefined)
  }

  validated(proposal: Proposal, isValid: boolean): void {
    if (proposal !== this.proposal || this.hasPrepared) return
    if (isValid) this.prepare(proposal)
    else this.complain(this.round + 1)
    this.progress()
  }

  /** Asks to move on to `round`, and refuses new values until then, so that a fast leader cannot outrun the complaints. */
  skipTo(round: number): void {
    this.firstTrustedRound = Math.max(this.firstTrustedRound, round)
    this.complain(round)
    this.progress()
  }

  /** @param silentTicks the number of ticks since the last message from the leader */
  tick(hasWork: boolean, silentTicks: number): void {
    const { timeoutTicks } = this.context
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
        if (commits.length >= this.context.committee.quorum) this.decide(message.value, message.round)
        return true
      }
      case 'seal':
        if (!this.count(this.seals, from, message)) return false
        // One of f + 1 seals comes from a correct consenter, which has decided.
        if (this.seals.votesFor(message.value).length > this.context.committee.faults) this.decide(message.value, undefined)
        return true
      case 'round-change':
        this.inspect(message.prepared?.certificate)
        if (this.leaderOf(message.round) === this.context.self) this.changes.set(from, message)
        this.complaints.add(from, message.round)
        return true
      case 'complaint':
        this.complaints.add(from, message.round)
        return true
    }
  }

  private recordProposal(from: number, proposal: Proposal): boolean {
    const { height, round, value, signature, certificate } = proposal
    if (this.lacksBatchOf(value)) this.decision!.batch = proposal.batch
    this.inspect(certificate)
    if (!this.recordPrepare(from, { type: 'prepare', height, round, value, signature })) return false
    // The justification shows that a quorum has entered the round.
    if (round > this.round) this.enter(round)
    if (round < this.round || this.proposal !== undefined) return true
    this.proposal = proposal
    // A certificate shows that correct consenters have validated the batch.
    if (certificate !== undefined) this.prepare(proposal)
    else if (round >= this.firstTrustedRound) this.context.output.validations.push(proposal)
    return true
  }

  private recordPrepare(from: number, prepare: Prepare): boolean {
    if (!this.count(this.prepares, from, prepare)) return false
    const leader = this.leaderOf(prepare.round)
    const rivals = this.prepares.votesFor(prepare.value, prepare.round)
    const proposed = this.prepares.conflict(leader, prepare)
    // One of f + 1 voters is correct, and voted for what the leader sent to it.
    if (proposed !== undefined && rivals.length > this.context.committee.faults)
      this.accuse(leader, [[leader, proposed], ...rivals])
    return true
  }

  private count<V extends Prepare | Commit | Seal>(tally: Tally<V>, from: number, vote: V): boolean {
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

  private accuse(consenter: number, votes: readonly [from: number, vote: Prepare | Commit | Seal][]): void {
    if (this.accused.has(consenter)) return
    this.accused.add(consenter)
    this.context.output.equivocations.push({ consenter, evidence: votes.map(([from, message]) => ({ from, message })) })
    if (consenter === this.leader) this.complain(this.round + 1)
  }

  /** Applies the rules that depend on several messages. */
  private progress(): void {
    // A leader that complains about its own round has resigned.
    if (this.complaints.roundOf(this.leader) > this.round) this.complain(this.round + 1)
    this.complain(this.complaints.supported)
    if (this.complaints.agreed > this.round) this.enter(this.complaints.agreed)
    this.proposeLockedValue()
    this.commitIfPrepared()
    if (this.decision !== undefined) this.decision.batch ??= this.batchOf(this.decision.value)
  }

  private complain(round: number): void {
    const { self, output } = this.context
    if (this.complaints.add(self, round)) output.messages.push({ message: { type: 'complaint', height: this.height, round } })
  }

  private enter(round: number): void {
    if (this.busyTicks > 0) this.failedRounds++
    this.round = round
    this.proposal = undefined
    this.hasPrepared = false
    this.busyTicks = 0
    this.complain(round)
    this.context.output.records.push({ type: 'round', height: this.height, round })
    this.sendRoundChange()
  }

  private sendRoundChange(): void {
    const { height, round } = this
    const message: RoundChange = { type: 'round-change', height, round, prepared: this.lock, signature: UNSIGNED }
    this.context.output.votes.push({ message, to: this.leader })
  }

  private currentChanges(): [number, RoundChange][] {
    return [...this.changes].filter(([, { round }]) => round === this.round)
  }

  private proposeLockedValue(): void {
    if (this.round === 0 || this.proposal !== undefined) return
    const changes = this.currentChanges()
    if (changes.length < this.context.committee.quorum) return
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
    this.context.output.records.push(proposal)
    this.sendPrepare(proposal)
  }

  private sendPrepare(proposal: Proposal): void {
    const { height, round, value } = proposal
    const { self, output } = this.context
    output.votes.push({
      message: this.leader === self ? proposal : { type: 'prepare', height, round, value, signature: UNSIGNED },
    })
  }

  private commitIfPrepared(): void {
    if (this.proposal === undefined || !this.hasPrepared || this.lock?.certificate.round === this.round) return
    const { height, round, value, batch } = this.proposal
    const { committee, output } = this.context
    const votes = this.prepares.votesFor(value, round)
    if (votes.length < committee.quorum) return
    const prepares = votes.slice(0, committee.quorum).map(([signer, { signature }]) => ({ signer, signature }))
    const certificate = { round, value, prepares }
    this.lock = { certificate, batch }
    output.records.push({ type: 'lock', height, certificate })
    output.votes.push({ message: { type: 'commit', height, round, value } })
  }

  private decide(value: Value, round: number | undefined): void {
    if (this.decision !== undefined) return
    this.decision = { value, round, batch: this.batchOf(value) }
    this.context.output.votes.push({
      message: { type: 'seal', height: this.height, value, nonce: UNSIGNED, signature: UNSIGNED },
    })
  }

  private batchOf(value: Value): Batch | undefined {
    if (this.proposal !== undefined && sameValue(this.proposal.value, value)) return this.proposal.batch
    return this.lock !== undefined && sameValue(this.lock.certificate.value, value) ? this.lock.batch : undefined
  }

  private lacksBatchOf(value: Value): boolean {
    return this.decision !== undefined && this.decision.batch === undefined && sameValue(this.decision.value, value)
  }

  /** Repeats this consenter's messages, since the network may lose them and their receivers may restart. */
  private resend(): void {
    const { self, committee, timeoutTicks, output } = this.context
    const wanted = this.complaints.roundOf(self)
    if (wanted > 0) output.messages.push({ message: { type: 'complaint', height: this.height, round: wanted } })
    // The first tick may come right after the original.
    if (this.busyTicks < 2) return
    const withBatches = this.busyTicks % Math.ceil(timeoutTicks / BATCH_RESENDS_PER_TIMEOUT) === 0
    for (const message of this.sent.values()) {
      if (message.type !== 'seal' && message.round !== this.round) continue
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
    if (this.lock?.certificate.round === round)
      this.context.output.votes.push({ message: { type: 'commit', height, round, value } })
  }
}
