import type { Block } from '@heddle/api/ledger'
import { type Clock, HeddleError, type Logger, type Random, type Timer } from '@heddle/api/utilities'
import { GossipError } from '../errors.ts'
import {
  CATCH_UP_STALL_MS,
  EVIDENCE_TIMEOUT_MS,
  MAX_ARRIVAL_WAIT_MS,
  MAX_BUFFERED_LARGE_BYTES,
  STUCK_WARNING_MS,
  VERIFY_AHEAD_BLOCKS,
} from '../limits/limits.ts'
import type { Chain } from '../relay/chain.ts'
import { sizeOf } from '../wire/received-block.ts'
import { type Pull, type PullLimits, PullPlan } from './pull-plan.ts'
import { BlockAssembler, type PulledBlocks } from './pull-protocol.ts'

export interface CatchUpDeps {
  readonly chain: Pick<Chain, 'next' | 'offer' | 'prepare'>
  readonly limits: PullLimits
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** How long to wait for gossip before pulling a block that a neighbor has, in milliseconds. */
  readonly grace: number
  /** Returns whether a block is arriving by gossip. A pull would then most likely bring a second copy over a slow link. */
  readonly isBlockArriving: () => boolean
  /** The lag, in blocks, at which the peer pulls without waiting for gossip. */
  readonly farLag: number
  /** The maximum size of a block. */
  readonly maxBlockBytes: number
  /** Returns the party accountable for a neighbor: the neighbor itself within this organization, otherwise its organization. */
  readonly partyOf: (peer: string) => string
  readonly fetch: (pull: Pull, signal: AbortSignal) => Promise<PulledBlocks>
  /** Called for each pulled block that was accepted. */
  readonly onPulled: (block: Block) => void
  /** Called when a neighbor's response violates the protocol. */
  readonly onMisbehavior: (peer: string, why: string) => void
}

/**
 * Pulls the blocks that gossip did not deliver from neighbors that advertise them. Several windows are in flight at a
 * time, and blocks reach the chain in order.
 */
export class CatchUp {
  private readonly deps: CatchUpDeps
  private readonly plan: PullPlan
  /** The buffered responses, by the number of their first block. */
  private readonly responses = new Map<number, { readonly blocks: readonly Block[]; readonly source: string }>()
  /** The incomplete blocks, by the ID of the pull for their next chunk. */
  private readonly partialBlocks = new Map<number, BlockAssembler>()
  private readonly abort = new AbortController()
  private readonly running = new Set<Promise<void>>()
  private draining: Promise<void> | undefined
  private timer: Timer | undefined
  private lastNext = -1
  private behindSince: number | undefined
  /** The monotonic time after which an arriving block no longer restarts the grace period. */
  private patientUntil = 0
  /** Like `behindSince`, but a new block does not reset it. */
  private trailingSince: number | undefined
  /** The chain height at the last check, and the time at which to warn if it has not changed. */
  private stuck = { at: -1, after: STUCK_WARNING_MS, until: 0 }
  /** The error message of the last failed pull. */
  private lastError: string | undefined
  /** The last block that a neighbor advertised and then did not have, and when that first happened. */
  private pruned = { at: -1, since: 0 }

  constructor(deps: CatchUpDeps) {
    this.deps = deps
    this.plan = new PullPlan(deps.limits, deps.random)
  }

  onHeight(peer: string, height: number): void {
    this.plan.setHeight(peer, height, this.deps.partyOf(peer))
    this.pump()
  }

  removePeer(peer: string): void {
    this.plan.removePeer(peer)
  }

  /** Fetches an announced block in chunks from the neighbor that announced it. */
  async fetchAnnounced(from: string, number: number, size: number, signal: AbortSignal): Promise<Block> {
    const assembler = new BlockAssembler(number, size)
    const { chain, clock } = this.deps
    // A block that conflicts with the chain has a deadline instead, since the chain advances without it.
    const evidenceDeadline = number < chain.next ? clock.monotonic() + EVIDENCE_TIMEOUT_MS : undefined
    for (;;) {
      const answer = await this.fetchChunk(from, number, assembler.received, signal)
      const block = answer.kind === 'part' ? assembler.add(answer.bytes, answer.total) : answer.blocks[0]
      if (block !== undefined) return block
      if (answer.kind === 'blocks') throw new GossipError('GOSSIP_REFUSED', 'the peer does not have the block that it announced')
      // A neighbor that trickles the block must not keep this peer from the next one.
      if (evidenceDeadline === undefined ? chain.next > number : clock.monotonic() > evidenceDeadline)
        throw new GossipError('GOSSIP_REFUSED', 'the block arrived from another source, or too slowly')
    }
  }

  /**
   * Fetches a chunk of an announced block, sized to the measured speed of the link. After a timeout it retries with a
   * smaller chunk, provided that an earlier chunk arrived.
   */
  async fetchChunk(source: string, from: number, offset: number, signal: AbortSignal): Promise<PulledBlocks> {
    for (;;) {
      const bytes = this.plan.requestSize(source)
      const startedAt = this.now
      try {
        const response = await this.deps.fetch({ id: 0, source, from, count: 1, offset, bytes }, signal)
        this.plan.recordLatency({ source }, this.now - startedAt)
        return response
      } catch (error) {
        if (!(error instanceof HeddleError) || error.code !== 'GOSSIP_STREAM_BROKEN') throw error
        this.plan.recordLatency({ source }, undefined)
        if (offset === 0 || signal.aborted || this.plan.requestSize(source) === bytes) throw error
      }
    }
  }

  /** The number of blocks by which this peer trails its best neighbor. */
  get lag(): number {
    return Math.max(0, this.plan.bestHeight(this.now) - this.deps.chain.next)
  }

  /** Whether this peer is too far behind to wait for gossip, according to at least two neighbors (or the only one). */
  get isFarBehind(): boolean {
    const { chain, farLag } = this.deps
    return this.plan.corroboratedHeight(this.now) - chain.next > farLag
  }

  /** How long blocks that at least two neighbors (or the only one) advertise have been missing, in milliseconds. */
  get stalledForMs(): number {
    const isMissing = this.behindSince !== undefined && this.plan.corroboratedHeight(this.now) > this.deps.chain.next
    return isMissing ? this.now - this.behindSince! : 0
  }

  /** Whether a neighbor has pruned the next block, and no other has supplied it for a while. */
  get isPruned(): boolean {
    return this.pruned.at === this.deps.chain.next && this.now - this.pruned.since > CATCH_UP_STALL_MS
  }

  /** Whether any neighbor advertises the next block. Unlike `lag`, it counts those that failed to send it. */
  get isBehind(): boolean {
    return this.plan.holders(this.deps.chain.next).length > 0
  }

  /** Starts the pulls that are due. Call it whenever the chain advances. */
  pump(): void {
    if (this.abort.signal.aborted) return
    const { chain, grace, farLag } = this.deps
    const { now } = this
    const { next } = chain
    if (next !== this.lastNext) {
      this.lastNext = next
      this.behindSince = undefined
    }
    for (const from of this.responses.keys())
      if (from + this.responses.get(from)!.blocks.length <= next) this.responses.delete(from)
    const hasNext = this.responseFor(next) !== undefined
    if (hasNext) this.take()
    const best = this.plan.bestHeight(now)
    if (best <= next) {
      this.behindSince = undefined
      this.trailingSince = undefined
      const at = this.plan.wakeAt(now)
      if (at !== undefined) this.wakeIn(at - now)
      return
    }
    if (this.behindSince === undefined) [this.behindSince, this.patientUntil] = [now, now + MAX_ARRIVAL_WAIT_MS]
    this.trailingSince ??= now
    if (best - next < farLag && this.plan.busy === 0) {
      if (now - this.behindSince >= grace && now < this.patientUntil && this.deps.isBlockArriving()) this.behindSince = now
      if (now - this.behindSince < grace) {
        this.wakeIn(this.behindSince + grace - now)
        return
      }
    }
    for (const pull of this.plan.due(next, now)) this.start(pull)
    if (!hasNext) for (const pull of this.plan.backups(next, now, this.trailingSince)) this.start(pull)
    const at = this.plan.wakeAt(now)
    if (this.plan.busy === 0 && at !== undefined) this.wakeIn(at - now)
  }

  /** Logs a warning with the reason if an advertised block does not arrive. Call it periodically. */
  warnIfStuck(): void {
    const { chain, logger } = this.deps
    const { now, stuck } = this
    const peers = this.plan.holders(chain.next)
    if (chain.next !== stuck.at || peers.length === 0)
      this.stuck = { at: chain.next, after: STUCK_WARNING_MS, until: now + STUCK_WARNING_MS }
    else if (now >= stuck.until) {
      const after = 4 * stuck.after
      this.stuck = { at: chain.next, after, until: now + after }
      const fields = { block: chain.next, peers: peers.slice(0, 8), reason: this.lastError }
      logger.warn(fields, 'neighbors advertise the next block, but pulling it keeps failing')
    }
  }

  async stop(): Promise<void> {
    this.abort.abort()
    this.timer?.cancel()
    await Promise.all([...this.running])
    await this.draining
    this.responses.clear()
  }

  private get now(): number {
    return this.deps.clock.monotonic()
  }

  private wakeIn(milliseconds: number): void {
    this.timer?.cancel()
    this.timer = this.deps.clock.setTimer(Math.max(1, milliseconds), () => this.pump())
  }

  private start(pull: Pull): void {
    const run = this.run(pull).finally(() => {
      this.running.delete(run)
      this.partialBlocks.delete(pull.id)
      this.pump()
    })
    this.running.add(run)
  }

  private async run(pull: Pull): Promise<void> {
    const { fetch, logger, onMisbehavior } = this.deps
    const startedAt = this.now
    try {
      const response = await fetch(pull, this.abort.signal)
      if (this.abort.signal.aborted) return
      this.plan.recordLatency(pull, response.kind === 'blocks' && response.broken === true ? undefined : this.now - startedAt)
      if (this.isSuperseded(pull, response)) return this.plan.cancel(pull)
      const blocks = response.kind === 'blocks' ? response.blocks : this.addChunk(pull, response.bytes, response.total)
      if (blocks === undefined) return
      this.plan.recordResponse(pull, blocks.length)
      // Back off from this neighbor, since another may be faster.
      if (blocks.length === 0 || (response.kind === 'blocks' && response.broken === true)) this.plan.recordFailure(pull, this.now)
      if (blocks.length === 0) return
      this.responses.set(pull.from, { blocks, source: pull.source })
      this.take()
    } catch (error) {
      this.plan.recordFailure(pull, this.now)
      if (this.abort.signal.aborted) return
      const code = error instanceof HeddleError ? error.code : undefined
      if (code !== 'GOSSIP_REFUSED') this.plan.recordLatency(pull, undefined)
      const { next } = this.deps.chain
      if (error instanceof HeddleError && error.data.isNotStored === true && pull.from <= next && this.pruned.at !== next)
        this.pruned = { at: next, since: this.now }
      this.lastError = (error as Error).message
      logger.debug({ peer: pull.source, from: pull.from, count: pull.count, err: error }, 'failed to pull blocks from neighbor')
      if (code === 'GOSSIP_BAD_MESSAGE') onMisbehavior(pull.source, (error as Error).message)
    }
  }

  /** Returns whether the blocks of a response have arrived from another source. */
  private isSuperseded({ from }: Pull, response: PulledBlocks): boolean {
    const count = response.kind === 'part' ? 1 : response.blocks.length
    return count > 0 && (from + count <= this.deps.chain.next || count <= (this.responses.get(from)?.blocks.length ?? 0))
  }

  /** Returns the block if it is complete. Otherwise requests the next chunk or postpones the block. */
  private addChunk(pull: Pull, bytes: Uint8Array, total: number): readonly Block[] | undefined {
    if (pull.from !== this.deps.chain.next && this.largeBytes + bytes.length > MAX_BUFFERED_LARGE_BYTES) {
      this.plan.postpone(pull)
      return undefined
    }
    const assembler = this.partialBlocks.get(pull.id) ?? new BlockAssembler(pull.from, this.deps.maxBlockBytes)
    this.partialBlocks.delete(pull.id)
    const block = assembler.add(bytes, total)
    if (block !== undefined) return [block]
    const following = this.plan.requestNextChunk(pull, assembler.received)
    this.partialBlocks.set(following.id, assembler)
    this.start(following)
    return undefined
  }

  private get largeBytes(): number {
    let bytes = 0
    for (const { received } of this.partialBlocks.values()) bytes += received
    for (const { blocks } of this.responses.values()) if (blocks.length === 1) bytes += sizeOf(blocks[0]!)
    return bytes
  }

  private take(): void {
    this.draining ??= this.drainResponses().finally(() => {
      this.draining = undefined
      this.pump()
    })
  }

  private async drainResponses(): Promise<void> {
    const { chain, onMisbehavior } = this.deps
    for (let found = this.responseFor(chain.next); found !== undefined; found = this.responseFor(chain.next)) {
      const { from, blocks, source } = found
      const at = chain.next - from
      const block = blocks[at]!
      for (let ahead = at + 1; ahead <= at + VERIFY_AHEAD_BLOCKS && ahead < blocks.length; ahead++)
        chain.prepare(blocks[ahead]!, blocks[ahead - 1]!)
      const result = await chain.offer(block, source, true)
      if (result === 'stopped' || result === 'forked') this.abort.abort()
      if (this.abort.signal.aborted) return
      if (result === 'accepted') this.deps.onPulled(block)
      if (result !== 'refused') continue
      // One forged block discredits this neighbor's later responses too.
      this.plan.discardFrom(from)
      this.plan.removePeer(source)
      for (const start of this.responses.keys()) if (start >= from) this.responses.delete(start)
      onMisbehavior(source, 'sent a forged block in a pull response')
    }
  }

  private responseFor(number: number): { from: number; blocks: readonly Block[]; source: string } | undefined {
    for (const [from, { blocks, source }] of this.responses)
      if (from <= number && number < from + blocks.length) return { from, blocks, source }
    return undefined
  }
}
