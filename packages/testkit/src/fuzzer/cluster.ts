import type { DetachedConsenter, DetachedSeat, HeightMessage, QuorumConsenter, Value } from '@heddle/consensus-kit/quorum'
import { quorumWire, UNSIGNED } from '@heddle/consensus-kit/quorum'
import { Rng } from '../simulator/rng.ts'
import { copyOf, heal, type Transit } from './progress.ts'
import { Proposals } from './proposals.ts'
import { type Action, type Ballot, blockOf, keyOf, type Schedule, type Statement, statementOf } from './schedule.ts'

/** A vote of a correct consenter. Without `to`, it is for all. */
export interface SentVote extends Ballot {
  readonly to: number | undefined
}

/** Hears what happens in a run, in order. */
export interface Observer {
  /** @param vote the vote that the action delivers */
  acts(action: Action, vote: Ballot | undefined): void
  sends(vote: SentVote): void
  saves(consenter: number, state: unknown): void
  decides(consenter: number, value: Value): void
}

/** A violation that the fuzzer itself has noticed, as opposed to an error from the protocol or its host. */
export class Breach extends Error {
  readonly checker: string

  constructor(checker: string, message: string) {
    super(message)
    this.checker = checker
  }
}

/** Returns a vote as a message. It shares nothing with the vote, because a protocol may change what it receives. */
export function messageOf({ step, round, value, lockRound, proof, link }: Ballot, height: number): HeightMessage {
  const quotes = proof.map(({ signer, step, round, value, lockRound }) => ({
    signer,
    step,
    round,
    value,
    lockRound,
    signature: UNSIGNED,
  }))
  return {
    type: 'vote',
    height,
    step,
    round,
    value,
    lockRound,
    signature: UNSIGNED,
    proof: quotes,
    ids: [],
    ...(link && { links: [link] }),
  }
}

/** Lets time pass until the next timer of a consenter expires, if it has one. Returns the ticks that were skipped. */
export function timeOut(consenter: DetachedConsenter): number {
  const idle = Math.min(...consenter.idleTicks())
  if (idle === Number.POSITIVE_INFINITY) return 0
  consenter.skip(idle)
  consenter.tick(false)
  return idle
}

/**
 * The correct consenters of one run. They get nothing but what an action gives them. The cluster stands in for cryptography: it refuses an
 * action that needs a signature or a batch which the adversary cannot have.
 */
export class DetachedCluster {
  readonly setup: Omit<Schedule, 'actions'>
  readonly correct = new Map<number, DetachedConsenter>()
  /** The actions that have been carried out. */
  readonly actions: Action[] = []
  /** The votes of the correct consenters, in the order in which they were first sent. */
  readonly sent: SentVote[] = []
  /** The last decision of each consenter. */
  readonly decisions = new Map<number, Value>()
  readonly proposals = new Proposals()
  /** The leader of each round that a correct consenter has been in. */
  readonly leaders = new Map<number, number>()
  /** The ticks that have passed, on all clocks together. Two runs of one schedule must agree on them. */
  ticks = 0
  /** When a call of the protocol was last seen to return, by `performance.now`. */
  returnedAt = performance.now()
  /** Gets the violation of a protocol that acts while its host is not calling it. During a run, that ends the run. */
  onHalt: (error: Error) => unknown = (error) => {
    throw error
  }
  private readonly protocol: QuorumConsenter
  private readonly observer: Observer | undefined
  private readonly sentByKey = new Map<string, SentVote>()
  /** The votes of correct consenters that a faulty one has received, on their own or as quotes. */
  private readonly overheard = new Map<string, Statement>()
  /** The messages on their way. Until the network heals, there are none. */
  private inTransit: Transit[] | undefined

  constructor(protocol: QuorumConsenter, setup: Omit<Schedule, 'actions'>, observer?: Observer) {
    this.protocol = protocol
    this.setup = setup
    this.observer = observer
    for (const id of setup.consenters.filter((each) => !this.isFaulty(each)))
      this.correct.set(
        id,
        this.detach(id, (message, to) => this.send(id, message, to)),
      )
  }

  get steps(): readonly string[] {
    return this.protocol.steps
  }

  get isChained(): boolean {
    return this.protocol.isChained
  }

  /** The last height that the consenters can agree on. */
  get lastHeight(): number {
    return this.correct.values().next().value!.lastHeight
  }

  /** Creates a consenter that runs the protocol. */
  detach(self: number, send: DetachedSeat['send']): DetachedConsenter {
    const { observer } = this
    const { height, consenters, previousProposer, seed } = this.setup
    const saved = observer && ((state: unknown) => observer.saves(self, state))
    const newBlock = (round: number): Value => blockOf(self, round)
    return this.protocol.detach({
      height,
      self,
      consenters,
      previousProposer,
      random: new Rng(`${seed}/${self}`),
      newBlock,
      halt: (error) => this.onHalt(error),
      send,
      saved,
    })
  }

  start(): void {
    for (const consenter of this.correct.values()) {
      consenter.start()
      this.leaders.set(consenter.round, consenter.leader)
    }
  }

  isFaulty(id: number): boolean {
    return this.setup.faulty.includes(id)
  }

  /** Returns whether the faulty consenters have the signature of a vote. */
  canQuote(vote: Statement): boolean {
    if (this.isFaulty(vote.signer)) return true
    const original = this.overheard.get(keyOf(vote))
    return original !== undefined && original.value === vote.value && original.lockRound === vote.lockRound
  }

  /**
   * Carries out an action, unless it is impossible.
   *
   * @throws Breach, or the error that halts a consenter
   */
  act(action: Action): void {
    if (action.type === 'heal') this.heal(action)
    else this.actOn(action)
    this.returnedAt = performance.now()
  }

  private actOn(action: Action & { at: number }): void {
    const consenter = this.correct.get(action.at)
    const vote = action.type === 'deliver' ? this.sentByKey.get(keyOf(action)) : action.type === 'forge' ? action.vote : undefined
    if (consenter === undefined || !this.isPossible(action, consenter, vote)) return
    this.actions.push(action)
    this.observer?.acts(action, vote)
    if (vote?.step === 'proposal') this.proposals.add(vote.value!, vote.link)
    if (vote?.step === 'proposal' && vote.invented !== undefined) this.proposals.add(vote.link!.parent!, vote.invented)
    if (vote !== undefined) consenter.receive(vote.signer, messageOf(vote, this.setup.height))
    else if (action.type === 'restart') consenter.start()
    else if (action.type === 'suspect') consenter.tick(true)
    else if (action.type === 'timeout') this.ticks += timeOut(consenter)
    else consenter.setPaused(action.type === 'pause')
    this.proposals.supply(consenter, this.setup.faulty[0]!, this.setup.height)
    this.watchChains()
    this.leaders.set(consenter.round, consenter.leader)
  }

  private isPossible(
    { type, at }: Action & { at: number },
    consenter: DetachedConsenter,
    vote: Ballot | SentVote | undefined,
  ): boolean {
    if (type === 'timeout') return consenter.idleTicks().length > 0
    if (type === 'suspect') return consenter.leader !== at
    if (type === 'deliver') return vote !== undefined && vote.signer !== at && ((vote as SentVote).to ?? at) === at
    if (type !== 'forge') return true
    const { signer, step, value, proof, link, invented } = vote!
    if (!this.isFaulty(signer) || !proof.every((quote) => this.canQuote(quote))) return false
    // The host drops a vote that is not well formed. A proposal also needs a batch, which the adversary must have seen or built.
    if (step !== 'proposal') return true
    if (this.isChained) return this.proposals.canBuild(value, link, invented)
    return value !== undefined && (this.proposals.has(value) || this.isFaulty(quorumWire.fromValue(value).proposer))
  }

  private heal(action: Action & { type: 'heal' }): void {
    this.actions.push(action)
    this.observer?.acts(action, undefined)
    const late = action.isLossy ? [] : this.sent
    this.inTransit = late.map((vote) => ({ from: vote.signer, to: vote.to, message: messageOf(vote, this.setup.height) }))
    const { ticks, stall } = heal(this, this.inTransit, () => {
      this.watchChains()
      this.returnedAt = performance.now()
    })
    this.ticks += ticks
    this.inTransit = undefined
    if (stall !== undefined) throw new Breach('progress', stall)
  }

  private send(from: number, message: HeightMessage, to: number | undefined): void {
    this.inTransit?.push({ from, to, message: copyOf(message) })
    if (message.type === 'seal' && !this.isChained) this.decide(from, message.value)
    if (message.type !== 'vote') return
    const { step, round, value, lockRound } = message
    const key = keyOf({ signer: from, step, round })
    if (this.sentByKey.has(key)) return
    const link = message.links?.[0]
    const vote = { signer: from, step, round, value, lockRound, proof: message.proof.map(statementOf), to, ...(link && { link }) }
    this.sent.push(vote)
    this.sentByKey.set(key, vote)
    this.observer?.sends(vote)
    if (step === 'proposal') this.proposals.add(value!, link)
    if (to === undefined || this.isFaulty(to)) for (const each of [vote, ...vote.proof]) this.overheard.set(keyOf(each), each)
  }

  /** Seals would show a fork of chains only in the two lowest blocks, so their decisions count at once. */
  private watchChains(): void {
    for (const [id, { final }] of this.isChained ? this.correct : [])
      if (final !== undefined && !this.proposals.extends(this.decisions.get(id), final)) this.decide(id, final)
  }

  /** A decision for one block counts once the consenter has signed it. A crash can undo it until then. */
  private decide(consenter: number, value: Value): void {
    if (this.decisions.get(consenter) === value) return
    this.observer?.decides(consenter, value)
    for (const [other, decided] of this.decisions)
      if (this.proposals.conflict(decided, value))
        throw new Breach('one decision', `consenter ${consenter} decides ${value}, but consenter ${other} has decided ${decided}`)
    this.decisions.set(consenter, value)
  }
}
