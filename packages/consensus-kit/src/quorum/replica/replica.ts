import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { type ChannelHost, type Decided, OrderError, type Tip } from '@heddle/api/ordering-service'
import { isSeal, type SealedBlock } from '../agreement/height.ts'
import { OpenHeights } from '../agreement/open-heights.ts'
import type {
  Agreement,
  AgreementHost,
  AtHeight,
  Candidate,
  DropReason,
  Envelopes,
  Equivocation,
  Outgoing,
} from '../agreement/types.ts'
import { consenterMetadata, proposerOf } from './block-metadata.ts'
import { MessageSigner, type Parent, type ViewedBatch } from './message-signer.ts'
import type { VoteLog } from './vote-log.ts'
import type { MessageFormat } from './wire.ts'

/** How a protocol with formats of its own plugs into the host. */
export interface QuorumDriver<Message = AtHeight, VoteRecord = AtHeight> {
  /** Creates the agreement for a height. */
  open(host: AgreementHost<Message, VoteRecord>): Agreement<Message>
  readonly format: MessageFormat<Message, VoteRecord>
  /** The folder on an orderer's disk for the vote logs of all its channels. The plugin must list it in `nodeFolders`. */
  readonly folder: string
  /** The `subsystem` of the host's log lines. */
  readonly subsystem: string
  /** JSON data that the host adds to its status. */
  readonly status?: Readonly<Record<string, unknown>>
}

/** What a replica reports. The calls are synchronous, and may call the replica again. */
export interface ReplicaEvents {
  send(outgoing: Outgoing<AtHeight>): void
  /** The envelopes with these replay keys are decided, and their block is being sealed. */
  decided(keys: ReadonlySet<string>): void
  /** A block was added to the chain. The listener must call `advance` or `stop`. */
  stored(decided: Decided): void
  /** The height, the round or the right to propose may have changed. */
  changed(): void
  rejected(candidate: Candidate, error: OrderError): void
  equivocated(equivocation: Equivocation<AtHeight>): void
  failed(error: unknown): void
}

export interface ReplicaDeps {
  readonly host: ChannelHost
  readonly driver: QuorumDriver
  readonly log: VoteLog<AtHeight>
  readonly self: number
  readonly timeoutTicks: number
  readonly tickMs: number
  readonly records: readonly AtHeight[]
  readonly events: ReplicaEvents
}

/** Runs the open heights under one channel configuration, and meets the obligations of their output. */
export class Replica {
  readonly self: number
  private readonly deps: ReplicaDeps
  private readonly core: OpenHeights<AtHeight, AtHeight>
  private readonly signer: MessageSigner<AtHeight>
  private tip: Tip
  /** The decided block after the tip, if the next height is open already. */
  private unsealed: { readonly batch: Envelopes; readonly block: Parent; readonly keys: ReadonlySet<string> } | undefined
  /** Resolves when all votes so far are sent. Votes leave in the order in which they were cast. */
  private lastVote: Promise<unknown> = Promise.resolve()
  private isFlushing = false
  private isStopped = false

  constructor(deps: ReplicaDeps) {
    const { host, driver, self, timeoutTicks, tickMs, records } = deps
    this.self = self
    this.deps = deps
    this.signer = new MessageSigner(host, driver.format)
    this.tip = host.tip
    const consenters = host.config.consenters.map(({ id }) => id)
    this.core = new OpenHeights({
      self,
      consenters,
      timeoutTicks,
      tickMs,
      records,
      tip: chainEnd(host.tip),
      open: (each) => driver.open(each),
    })
  }

  get state(): Pick<
    OpenHeights<AtHeight, AtHeight>,
    'height' | 'round' | 'leader' | 'canPropose' | 'isActive' | 'reachable' | 'isReachable' | 'committee' | 'status'
  > {
    return this.core
  }

  /** The consenter that proposed the tip, and is blamed if an envelope is left out. */
  get incumbent(): number {
    return this.core.committee.after(chainEnd(this.tip).proposer, 0)
  }

  /** Repeats the votes that were restored from the log. */
  start(): void {
    this.flush()
  }

  /** Votes that are being signed or synced are still sent. */
  stop(): void {
    this.isStopped = true
  }

  screen(from: number, message: AtHeight): DropReason | undefined {
    try {
      return this.core.screen(from, message)
    } catch (error) {
      this.deps.events.failed(error)
      return 'late'
    }
  }

  /** Authenticates and handles a message that has just passed `screen`. Resolves with the reason if it was dropped. */
  async receive(from: number, message: AtHeight): Promise<DropReason | 'forged' | undefined> {
    if (!(await this.signer.isAuthentic(this.parentOf(message.height), from, message))) return 'forged'
    if (this.isStopped) return 'late'
    try {
      const dropped = this.core.step(from, message)
      this.flush()
      return dropped
    } catch (error) {
      this.deps.events.failed(error)
      return undefined
    }
  }

  propose(viewed: ViewedBatch): void {
    const { batch, digest } = this.signer.prepareBatch(this.parentOf(this.core.height), viewed)
    this.core.propose(digest, viewed.isConfig, batch)
    this.flush()
  }

  heard(from: number): void {
    this.core.heard(from)
  }

  /** @param isCensored whether the incumbent has left out an envelope for too long */
  tick(hasWork: boolean, isCensored: boolean): void {
    this.core.suspect(isCensored ? this.incumbent : undefined)
    this.core.tick(hasWork)
    this.flush()
  }

  resign(): void {
    this.core.resign()
    this.flush()
  }

  /** Continues after a block that is not a config block. */
  advance(tip: Tip): void {
    this.tip = tip
    this.unsealed = undefined
    this.core.advance(chainEnd(tip))
    this.flush()
  }

  private parentOf(height: number): Parent {
    const parent = height === this.tip.number + 1 ? this.tip : this.unsealed?.block
    if (parent?.number !== height - 1) throw new Error(`height ${height} is not open after block ${this.tip.number}`)
    return parent
  }

  private flush(): void {
    if (this.isFlushing || this.isStopped) return
    this.isFlushing = true
    try {
      while (!this.isStopped) {
        this.noteUnsealed()
        this.handleOutput()
        const { sealed } = this.core
        if (sealed === undefined) break
        this.store(sealed)
      }
    } catch (error) {
      this.deps.events.failed(error)
    } finally {
      this.isFlushing = false
    }
    if (!this.isStopped) this.deps.events.changed()
  }

  private noteUnsealed(): void {
    const { unsealed } = this.core
    if (unsealed === undefined || unsealed.batch === this.unsealed?.batch) return
    const { header, headerHash } = this.signer.draft(this.tip, unsealed.value)
    const keys = new Set(this.signer.viewed(unsealed.batch, false).envelopes.map(replayKey))
    this.unsealed = { batch: unsealed.batch, block: { number: header.number, headerHash }, keys }
    this.deps.events.decided(keys)
  }

  private handleOutput(): void {
    const { log, events } = this.deps
    const { records, votes, messages, validations, equivocations } = this.core.takeOutput()
    const durable = log.append(records)
    if (records.length > 0) durable.catch(events.failed)
    for (const vote of votes) {
      // Signing overlaps the sync. The signature does not leave this node before both are done.
      const signed = this.signer.sign(this.parentOf(vote.message.height), vote.message)
      // A seal depends on no record, unless the protocol has recorded its decision.
      const isFree = isSeal(vote.message) && records.length === 0
      const ready = isFree ? signed : Promise.all([signed, durable, this.lastVote]).then(([message]) => message)
      const sent = ready.then((message) => this.cast({ ...vote, message }))
      sent.catch(events.failed)
      if (!isFree) this.lastVote = sent
    }
    for (const outgoing of messages) events.send(outgoing)
    for (const proposal of validations) this.validate(proposal).catch(events.failed)
    for (const equivocation of equivocations) events.equivocated(equivocation)
  }

  private cast(vote: Outgoing<AtHeight>): void {
    this.deps.events.send(vote)
    if (this.isStopped) return
    this.core.step(this.self, vote.message)
    this.flush()
  }

  private async validate(proposal: Candidate): Promise<void> {
    const { host, events } = this.deps
    // The host knows only the chain, which the parent may join at any time during the check.
    const parentKeys = proposal.height > this.tip.number + 1 ? this.unsealed?.keys : undefined
    let rejection: OrderError | undefined
    try {
      const submissions = await host.verify(this.signer.viewed(proposal.batch, proposal.value.isConfig))
      if (parentKeys !== undefined && submissions.some(({ envelope }) => parentKeys.has(replayKey(envelope))))
        rejection = new OrderError('ORDER_DUPLICATE_TRANSACTION', 'the batch repeats a transaction of the previous block')
    } catch (cause) {
      // Whatever a faulty leader's batch causes must not stop this node.
      rejection = cause instanceof OrderError ? cause : new OrderError('ORDER_UNAVAILABLE', String(cause), {}, { cause })
    }
    if (this.isStopped || proposal.height <= this.tip.number) return
    if (rejection !== undefined) events.rejected(proposal, rejection)
    this.core.validated(proposal, rejection === undefined)
    this.flush()
  }

  private store({ height, value, batch, seals }: SealedBlock): void {
    const decided = this.deps.host.decide({
      number: height,
      batch: this.signer.viewed(batch, value.isConfig),
      consenterMetadata: consenterMetadata(value.proposer),
      signatures: seals,
    })
    this.deps.events.stored(decided)
  }
}

function chainEnd(tip: Tip) {
  return { number: tip.number, proposer: proposerOf(tip.consenterMetadata) }
}
