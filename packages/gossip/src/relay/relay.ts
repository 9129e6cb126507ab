import { Block } from '@heddle/api/ledger'
import type { Clock } from '@heddle/api/utilities'
import type { ClaimVerdict } from '../election/leadership.ts'
import { MAX_CLAIM_MESSAGE_BYTES } from '../limits/limits.ts'
import type { MessageVerdict } from '../network.ts'
import { type Signed, TopicMessage } from '../wire/messages.ts'
import { withoutPadding } from '../wire/received-block.ts'
import type { Chain, OfferResult } from './chain.ts'
import { type DirectDelivery, shortPeerId } from './direct-delivery.ts'
import { LargeFetches } from './large-fetches.ts'
import { MessageReader, type ReadMessage } from './message-reader.ts'

interface RelayLimits {
  /** The maximum size of a block that is gossiped in full. */
  readonly maxInlineBytes: number
  /** The maximum size of any block. */
  readonly maxBlockBytes: number
  /** The limits on out-of-order blocks that wait for their predecessors. */
  readonly early: number
  readonly earlyBytes: number
  /** How long an out-of-order block waits. */
  readonly earlyTimeout: number
}

export interface RelayDeps {
  readonly chain: Pick<Chain, 'next' | 'offer' | 'offerHeader'>
  readonly clock: Clock
  readonly limits: RelayLimits
  /** Validates a leadership claim. */
  readonly claim: (from: string, claim: Signed) => Promise<ClaimVerdict>
  /** Fetches an announced block, and throws on failure. */
  readonly fetch: (from: string, number: number, size: number) => Promise<Block>
  /** Called when a neighbor turns out to have the blocks up to this number. */
  readonly onSeen: (from: string, number: number) => void
  /** Called when a neighbor violates the protocol. */
  readonly onMisbehavior: (from: string, reason: string) => void
  /** Records a useless message from a neighbor. Returns false if the neighbor exceeds the rate limit for such messages. */
  readonly recordUseless: (from: string) => boolean
  /** Called for each gossiped block that was accepted. */
  readonly onAccepted: (block: Block, from: string, message: Pick<TopicMessage, 'origin' | 'sentAt'>) => void
  /** Returns the party accountable for a neighbor: the neighbor itself within this organization, otherwise its organization. */
  readonly partyOf: (peer: string) => string
  readonly isBanned: (peer: string) => boolean
  readonly reach: Pick<DirectDelivery, 'isConfirmed'>
}

interface EarlyBlock {
  readonly from: string
  readonly size: number
  readonly release: (again: boolean) => void
}

/** Decides which messages are forwarded: only verified ones, and each only once. See "Forwarding rules" in the README. */
export class Relay {
  readonly fetches: LargeFetches
  private readonly deps: RelayDeps
  private readonly early = new Map<number, EarlyBlock[]>()
  private earlyCount = 0
  private earlyBytes = 0
  private readonly reader: MessageReader

  constructor(deps: RelayDeps) {
    this.deps = deps
    this.fetches = new LargeFetches(deps.clock, deps.partyOf)
    this.reader = new MessageReader(deps.limits.maxInlineBytes)
  }

  /** Returns the message ID. */
  identify(data: Uint8Array): Uint8Array {
    return this.reader.id(data)
  }

  async validate(from: string, data: Uint8Array): Promise<MessageVerdict> {
    // The message was in flight when its sender was banned.
    if (this.deps.isBanned(from)) return 'reject'
    let read: ReadMessage
    try {
      read = this.reader.read(data)
    } catch {
      return this.reject(from, 'sent an undecodable message')
    }
    const { message, block } = read
    if (block !== undefined && message.block.length > 0)
      return this.validateBlock(from, withoutPadding(block, data), message, data)
    if (block !== undefined) return this.validateAnnouncement(from, block, message, data)
    // A padded claim is not forwarded.
    if (message.claim !== undefined)
      return data.length > MAX_CLAIM_MESSAGE_BYTES ? 'ignore' : this.validateClaim(from, message.claim)
    if (data.length === 0) return this.reject(from, 'sent an empty message')
    // This may be a message type of a later release. Peers must not be banned for it during a rolling upgrade.
    return this.deps.recordUseless(from) ? 'ignore' : this.reject(from, 'sent too many messages of an unknown type')
  }

  /** Releases the out-of-order blocks that the chain has reached. */
  onAdvanced(): void {
    const { next } = this.deps.chain
    for (const [number, waiting] of [...this.early]) {
      if (number > next) continue
      this.early.delete(number)
      for (const { release } of waiting) release(true)
    }
  }

  stop(): void {
    for (const waiting of this.early.values()) for (const { release } of waiting) release(false)
    this.early.clear()
  }

  get waiting(): number {
    return this.earlyCount
  }

  private async validateClaim(from: string, claim: Signed): Promise<MessageVerdict> {
    const verdict = await this.deps.claim(from, claim)
    if (verdict === 'reject') return this.reject(from, 'sent an invalid leadership claim')
    if (verdict !== 'useless') return verdict
    return this.deps.recordUseless(from) ? 'ignore' : this.reject(from, 'sent too many leadership claims')
  }

  private async validateBlock(from: string, block: Block, message: TopicMessage, data: Uint8Array): Promise<MessageVerdict> {
    const { chain, reach } = this.deps
    // The whole message is held until its verdict.
    const { length } = data
    const result = await this.inOrder(from, block.number, length, () => chain.offer(block, from))
    const verdict = this.verdictFor(from, result, block, message)
    if (verdict !== 'accept' || message.origin !== from) return verdict
    return (await reach.isConfirmed(from, block.number, length, message.reached)) ? 'ignore' : 'accept'
  }

  /**
   * Validates the header of a large block, then fetches the block from the announcing neighbor. Only then is the
   * announcement forwarded.
   */
  private async validateAnnouncement(
    from: string,
    header: Block,
    message: TopicMessage,
    data: Uint8Array,
  ): Promise<MessageVerdict> {
    const { chain, limits } = this.deps
    if (header.data.length > 0 || message.size <= limits.maxInlineBytes || message.size > limits.maxBlockBytes)
      return this.reject(from, `sent an invalid announcement of a ${message.size}-byte block`)
    const result = await this.inOrder(from, header.number, data.length, async () => {
      // Only a validly signed header can make this peer fetch a large block.
      for (;;) {
        const headerResult = await chain.offerHeader(header)
        if (headerResult !== 'wanted') return headerResult
        const isEvidence = header.number < chain.next
        const blocker = this.fetches.blockedBy(from, isEvidence)
        if (blocker === undefined)
          return this.fetches.run(from, isEvidence, message.size, () => this.fetchAndOffer(from, header, message))
        if (!(await this.fetches.wait(from, blocker))) return 'full'
      }
    })
    return this.verdictFor(from, result, undefined, message)
  }

  private async fetchAndOffer(from: string, header: Block, message: TopicMessage): Promise<OfferResult> {
    const { chain, fetch, onAccepted } = this.deps
    let block: Block
    try {
      block = await fetch(from, header.number, message.size)
    } catch {
      return 'full'
    }
    if (block.number !== header.number || Buffer.compare(block.hash(), header.hash()) !== 0) return 'refused'
    const result = await chain.offer(block, from)
    if (result === 'accepted') onAccepted(block, from, message)
    return result
  }

  /** Holds a block that arrived slightly out of order until its predecessors are accepted, so that it can still be forwarded. */
  private async inOrder(from: string, number: number, size: number, take: () => Promise<OfferResult>): Promise<OfferResult> {
    const { chain, limits, onSeen } = this.deps
    if (number > chain.next) {
      onSeen(from, number)
      if (number > chain.next + limits.early || !(await this.waitForPredecessors(from, number, size))) return 'ahead'
    }
    return take()
  }

  /** Resolves with true if the chain reaches the block in time. */
  private waitForPredecessors(from: string, number: number, size: number): Promise<boolean> {
    const { limits, clock } = this.deps
    if (this.earlyCount >= limits.early || this.earlyBytes + size > limits.earlyBytes) return Promise.resolve(false)
    return new Promise((resolve) => {
      const waiting = this.early.get(number) ?? []
      this.early.set(number, waiting)
      this.earlyCount++
      this.earlyBytes += size
      const entry: EarlyBlock = {
        from,
        size,
        release: (again) => {
          timer.cancel()
          this.earlyCount--
          this.earlyBytes -= size
          resolve(again)
        },
      }
      const timer = clock.setTimer(limits.earlyTimeout, () => {
        const still = waiting.indexOf(entry)
        if (still < 0) return
        waiting.splice(still, 1)
        if (waiting.length === 0) this.early.delete(number)
        entry.release(false)
      })
      waiting.push(entry)
    })
  }

  private verdictFor(from: string, result: OfferResult, block: Block | undefined, message: TopicMessage): MessageVerdict {
    switch (result) {
      case 'accepted':
        if (block !== undefined) this.deps.onAccepted(block, from, message)
        return 'accept'
      case 'refused':
        return this.reject(from, 'sent a forged block')
      case 'known':
      case 'ahead':
        if (!this.deps.recordUseless(from)) return this.reject(from, 'sent too many duplicate or out-of-order blocks')
        return 'ignore'
      case 'forked':
      case 'full':
      case 'stopped':
        return 'ignore'
    }
  }

  private reject(from: string, reason: string): 'reject' {
    this.deps.onMisbehavior(from, reason)
    return 'reject'
  }
}

/** Encodes a block for the topic: in full, or as its header and signatures if it is larger than `maxInlineBytes`. */
export function blockMessage(
  block: Block,
  maxInlineBytes: number,
  origin: string,
  sentAt: number,
  reach: readonly string[] = [],
): Uint8Array {
  const bytes = block.encode()
  if (bytes.length <= maxInlineBytes)
    return TopicMessage.encode({ block: bytes, origin, sentAt, reached: reach.map(shortPeerId) })
  const announced = Block.of(block.header, [], block.metadata).encode()
  return TopicMessage.encode({ announced, size: bytes.length, origin, sentAt })
}

export function claimMessage(claim: Signed): Uint8Array {
  return TopicMessage.encode({ claim })
}
