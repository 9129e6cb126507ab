import { DECISION, PROPOSAL } from '../format/fields.ts'
import { type Link, valueOfLink } from '../format/links.ts'
import type { HeightMessage, VoteMessage } from '../format/messages.ts'
import type { NamedBatch } from '../format/values.ts'
import { PROMPT_EMPTY_LINKS } from '../limits.ts'
import { BatchKeeper } from '../protocol/batch-keeper.ts'
import { LinkTree, numberBefore } from '../protocol/link-tree.ts'
import { OwnVotes } from '../protocol/own-votes.ts'
import type { ChainProposal, QuorumProtocol, Value, Vote, VoteWithProof } from '../protocol/ports.ts'
import { ProtocolHost } from '../protocol/protocol-host.ts'
import { Provenance } from '../protocol/provenance.ts'
import { Repeater } from '../protocol/repeater.ts'
import { isAncestry, VoteRules } from '../protocol/vote-rules.ts'
import { type HeldVote, VoteStore } from '../protocol/vote-store.ts'
import { Finality } from './finality.ts'
import { LeaderWatch } from './leader-watch.ts'
import type { DropReason, Opening, SpanContext, TickState, Validation } from './types.ts'

/**
 * Runs one instance of a `QuorumProtocol`, as a state machine without I/O or time: it counts the votes, has proposals validated, repeats
 * messages and finds missing batches. It keeps voting after its last decision, until the last block is in the chain, because other consenters
 * may need its votes to decide and it needs their seals.
 */
export class Span {
  /** The first height. */
  readonly number: number
  readonly links: LinkTree
  readonly finality: Finality
  readonly store: VoteStore
  readonly repeater: Repeater
  readonly watch: LeaderWatch
  readonly host: ProtocolHost
  private readonly context: SpanContext
  private readonly rules: VoteRules
  private readonly provenance = new Provenance()
  private readonly batches: BatchKeeper
  private readonly own: OwnVotes
  private readonly protocol: QuorumProtocol
  /** The leaders' valid proposals, by round. */
  private readonly proposals = new Map<number, ChainProposal>()
  /** The proposals that wait for their ancestors. */
  private readonly orphans = new Set<HeldVote>()
  private lastPassed: VoteWithProof | undefined
  private isCounting = false
  /** For how long the next block has been final without joining the chain. */
  private sealingTicks = 0
  /** Whether a block has joined the chain since the last repetition. */
  private hasAdvanced = false
  private isEmptyLinkDue = false

  /** @param tip the number of the last block in the chain */
  constructor(context: SpanContext, tip: number) {
    this.number = context.height
    this.context = context
    this.watch = new LeaderWatch(context)
    this.rules = new VoteRules(context.setup.steps, context.committee)
    this.store = new VoteStore(context, () => this.round)
    this.links = new LinkTree(context, tip)
    this.batches = new BatchKeeper(context, this.links)
    this.own = new OwnVotes(context, this.batches)
    this.finality = new Finality(context, this.links, this.batches)
    const { finality, links, rules, store, own, batches, provenance, proposals } = this
    const leaderOf = (round: number): number => this.leaderOf(round)
    this.repeater = new Repeater({ context, store, own, leaderOf })
    this.host = new ProtocolHost({ context, finality, links, provenance, rules, store, own, batches, leaderOf, proposals })
    this.protocol = context.setup.join(this.host)
    this.leaderOf(this.round)
    this.call(() => this.protocol.start())
  }

  get round(): number {
    return this.host.round
  }

  get leader(): number {
    return this.leaderOf(this.round)
  }

  /** The place of the new block that this consenter waits for to propose it. */
  get opening(): Opening | undefined {
    return this.isClosed ? undefined : this.nextLink
  }

  /** Whether this consenter is to extend a chain that may get no further block. */
  private get isClosed(): boolean {
    const parent = this.host.pending?.parent
    return parent !== undefined && this.links.get(parent)?.isClosed === true
  }

  private get nextLink(): Opening | undefined {
    const { pending } = this.host
    if (pending === undefined || pending.vote.value !== undefined) return undefined
    const { parent } = pending
    // A chain that begins now could never be final beside one that is.
    const hasFinal = this.links.tip >= this.number || this.finality.final !== undefined || this.finality.isSealing
    if (parent === undefined && hasFinal) return undefined
    const after = parent === undefined ? [] : this.batches.pendingIn(parent)
    const { round: parentRound = -1, emptyLinks = 0 } = (parent && this.links.get(parent)) ?? {}
    if (after === undefined || parentRound >= this.round) return undefined
    const height = this.links.base + after.length + 1
    const needsLink = after.length > 0 && (emptyLinks < PROMPT_EMPTY_LINKS || this.isEmptyLinkDue)
    return { height, after, needsLink, parent, followsFailure: this.round > parentRound + 1 }
  }

  /** The values whose links or batches this consenter needs: to store a block, to propose, to vote, or to tell the protocol of a chain. */
  get missing(): Value[] {
    const { finality, host, orphans, store, links } = this
    const current = [...orphans].filter(({ round }) => round >= this.round - 1).map(({ value }) => value!)
    const wanted = [...finality.wanted, ...(finality.isComplete ? [] : host.wanted), ...current]
    const unknown = this.context.setup.isChained ? [...store.backed].map((value) => links.unknownIn(value)) : []
    return [...new Set([...wanted.map((value) => this.batches.missingIn(value)), ...unknown])].filter(
      (each) => each !== undefined,
    )
  }

  status(): Readonly<Record<string, unknown>> | undefined {
    return this.protocol.status?.()
  }

  /** Returns why `step` would ignore a message, so that the replica need not verify its signatures. The height of a seal must be open. */
  screen(from: number, message: HeightMessage): DropReason | undefined {
    if (message.type === 'seal')
      return this.finality.sealsOf(message.height)!.get(from)?.value === message.value ? 'duplicate' : undefined
    if (message.type === 'batch' && !this.missing.includes(message.value)) return 'late'
    if (message.type === 'batch') return isAncestry(message.value, message.links ?? []) ? undefined : 'unjustified'
    if (message.type !== 'vote') return undefined
    const { step, round, value, lockRound } = message
    const held = this.store.get(from, step, round)
    if (held !== undefined && held.value === value && held.lockRound === lockRound) return 'duplicate'
    const isKnownDecision = step === DECISION && (this.finality.isComplete || round <= (this.host.decidedBy?.round ?? -1))
    if (isKnownDecision || this.store.isSuperseded(from, round)) return 'late'
    if (this.rules.flawOf(message) !== undefined) return 'unjustified'
    if (!this.rules.hasRightLink(from, message, this.context.setup.isChained)) return 'unjustified'
    if (step !== PROPOSAL) return undefined
    // The protocol is not asked for the leader of a round that a faulty consenter may have invented.
    if (!this.store.isFar(round) && from !== this.leaderOf(round)) return 'wrong-leader'
    return this.rules.isInFalseName(from, message) ? 'unjustified' : undefined
  }

  /** Handles a message whose signatures are all verified. Returns why it was ignored, if it was. */
  step(from: number, message: HeightMessage): DropReason | undefined {
    const isOwn = from === this.context.self
    const dropped = isOwn ? undefined : this.screen(from, message)
    if (dropped !== undefined) return dropped
    if (message.type === 'proposal-request') return this.batches.serve(from, this.own.proposal(message.round))
    if (message.type === 'batch-request') return this.batches.serveBatch(from, message.value)
    if (message.type === 'batch') {
      this.learn(message.links)
      return this.batches.offered(from, message)
    }
    const seals = message.type === 'seal' ? this.finality.sealsOf(message.height)! : undefined
    const earlier = message.type === 'seal' ? seals!.get(from) : this.store.get(from, message.step, message.round)
    if (earlier !== undefined) {
      this.watch.accuse(from, { ...message, ...earlier } as typeof message, message)
      return 'equivocation'
    }
    if (message.type === 'seal') seals!.add(from, message)
    else this.accept(from, message)
    this.proceed()
    return undefined
  }

  /** Proposes a valid block for the `opening`. Without one, it proposes an empty link. */
  propose(block?: { readonly value: Value; readonly batch: NamedBatch }): void {
    const { self: proposer, setup } = this.context
    const { height, parent } = this.nextLink!
    const link = { parent, round: this.round, proposer, block: block?.value, number: block === undefined ? height - 1 : height }
    const value = setup.isChained ? valueOfLink(link) : block!.value
    if (setup.isChained) this.links.add([link])
    if (block !== undefined) this.batches.add(value, block.batch)
    this.isEmptyLinkDue = false
    this.host.pending = { vote: { ...this.host.pending!.vote, value }, parent }
    this.proceed()
  }

  /** @param batch undefined if the candidate is invalid */
  validated({ round, link, from }: Validation, batch: NamedBatch | undefined): void {
    if (batch !== undefined) this.batches.add(link, batch)
    if (round !== undefined && batch === undefined) this.watch.invalidRounds.add(round)
    else if (round !== undefined) this.deliver(this.store.get(from, PROPOSAL, round)!)
    this.adoptOrphans()
  }

  /** Continues after a block has joined the chain. */
  advance(tip: number): void {
    this.links.tip = tip
    this.hasAdvanced = tip >= this.number
    this.sealingTicks = 0
    this.batches.prune()
    this.adoptOrphans()
  }

  /** @param isLeaderSilent whether the leader has sent nothing for a round timeout, or has said that it stops */
  tick({ hasWork, isTransferring }: TickState, isLeaderSilent: boolean): void {
    if (this.finality.isSealing) this.sealingTicks++
    if (this.repeater.tick()) this.repeat(hasWork)
    const caresForLeader = hasWork || this.protocol.replacesIdleLeader === true
    if (caresForLeader && this.watch.mustReport(this.round, this.leader, isLeaderSilent)) {
      this.watch.reported(this.round)
      this.call(() => this.protocol.leaderFailed?.())
    }
    if (hasWork && !(isTransferring && this.watch.extend(this.round))) for (const task of this.host.dueTimers()) this.call(task)
    this.finality.tick()
  }

  /** Returns, for each call of the protocol that time will cause if the leader stays audible, the ticks that can pass before it. */
  idleTicks(): number[] {
    return [...this.host.timerTicks(), ...(this.watch.mustReport(this.round, this.leader, false) ? [0] : [])]
  }

  /** Lets idle ticks pass at once. */
  skip(ticks: number): void {
    this.repeater.skip(ticks)
    if (this.finality.isSealing) this.sealingTicks += ticks
    this.host.skip(ticks)
  }

  private leaderOf(round: number): number {
    const leader = this.protocol.leaderOf(round)
    if (!this.context.committee.has(leader))
      this.host.refuse(
        'well-formed',
        `leaderOf(${round}) returns ${leader}, which is not among ${this.host.consenters.join(', ')}`,
      )
    return leader
  }

  private accept(signer: number, message: VoteMessage): void {
    const { type: _, height: __, ...vote } = message
    if (signer === this.context.self) this.own.signed(message)
    const hasRaised = this.store.add({ ...vote, signer })
    // The vote has to wait, but the protocol looks at `roundOf` only when it gets one.
    if (hasRaised && this.store.isFar(vote.round) && this.lastPassed !== undefined) this.pass(this.lastPassed)
  }

  /** Tells the protocol of a vote that has been counted. A proposal is validated first. */
  private announce(vote: HeldVote, quoted: readonly Vote[]): void {
    const { signer, step, round } = vote
    for (const each of [vote, ...vote.proof]) this.provenance.addVote(each)
    for (const each of quoted) this.pass({ ...each, proof: [] })
    if (this.rules.isDeclared(step)) this.pass(withoutContent(vote))
    if (step !== PROPOSAL) return
    if (signer !== this.leaderOf(round)) {
      this.store.discard(vote)
      return
    }
    const isRefused = signer !== this.context.self && this.watch.distrusts(signer) && this.rules.isNew(vote)
    if (!isRefused) this.orphans.add(vote)
    this.learn(vote.links)
  }

  /** Adds links, and does what has waited for them. */
  private learn(links: readonly Link[] = []): void {
    const known = this.context.setup.isChained ? this.links.add(links.filter(({ round }) => !this.store.isFar(round))) : []
    this.host.settleDecisions()
    for (const vote of known.flatMap((value) => this.store.samplesFor(value)))
      if (this.rules.isDeclared(vote.step)) this.pass({ ...vote, proof: [] })
    this.adoptOrphans()
  }

  /** Delivers or validates the proposals whose ancestors are valid, and forgets those that the chain has passed. */
  private adoptOrphans(): void {
    const { links, batches, orphans } = this
    for (const held of orphans) {
      const branch = links.get(held.value!)
      if (branch === undefined) continue
      if (numberBefore(branch) < links.base) orphans.delete(held)
      else if (batches.pendingIn(branch.value) !== undefined && orphans.delete(held)) this.deliver(held)
      else if (batches.missingIn(branch.value) === branch.value && orphans.delete(held))
        batches.validate(branch.value, held.round, held.ids, held.signer)
    }
    this.proceed()
  }

  private deliver(held: HeldVote): void {
    const parent = held.links?.[0]?.parent
    const proposal = { ...withoutContent(held), ...(held.links && { parent }) } as ChainProposal
    this.provenance.addValue(parent)
    this.proposals.set(proposal.round, proposal)
    this.pass(proposal)
  }

  private pass(vote: VoteWithProof): void {
    this.lastPassed = vote
    this.call(() => this.protocol.receive(vote))
  }

  /** Calls the protocol, and then does what has become possible. */
  private call(task: () => unknown): void {
    this.host.allow(task)
    this.proceed()
  }

  private proceed(): void {
    this.finality.proceed()
    const { pending } = this.host
    if (pending?.vote.value !== undefined && this.batches.pendingIn(pending.vote.value) !== undefined) {
      this.host.pending = undefined
      this.own.cast(pending.vote)
    } else if (this.isClosed && this.nextLink?.needsLink) this.propose()
    if (this.isCounting) return
    this.isCounting = true
    for (let next = this.store.countNext(); next !== undefined; next = this.store.countNext())
      this.announce(next.vote, next.quoted)
    this.isCounting = false
  }

  private repeat(hasWork: boolean): void {
    const { finality, links, hasAdvanced } = this
    const isUrgent = hasWork || finality.isSealing
    // A chain that has come to rest after a block has nothing to repeat until more envelopes arrive.
    const isResting = !isUrgent && links.tip >= this.number && this.protocol.replacesIdleLeader !== true
    this.hasAdvanced = false
    if (!hasAdvanced && !isResting) {
      this.repeater.repeat(this.round, hasWork, isUrgent)
      // A certificate from all to all costs far more than the votes did, so the seals get a whole period first.
      if (this.sealingTicks >= this.repeater.periodTicks) this.host.passOnDecision()
    }
    this.batches.nextPeriod(this.missing)
    this.isEmptyLinkDue = isUrgent && this.host.pending !== undefined
    this.proceed()
  }
}

function withoutContent({ ids: _, links: __, ...vote }: HeldVote): VoteWithProof {
  return vote
}
