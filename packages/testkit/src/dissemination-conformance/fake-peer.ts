import type {
  BlockVerdict,
  ChannelMember,
  DeliverEndpoint,
  DirectoryEntry,
  NodeDirectory,
  PeerChannelHost,
  VerificationResult,
  VerifyBlockOptions,
} from '@heddle/api/dissemination'
import type { Signer } from '@heddle/api/identity'
import type { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import { turn } from '../wait.ts'

/** A peer's channel as a dissemination plugin sees it. It accepts blocks that extend its chain and records every result. */
export class FakePeer implements PeerChannelHost {
  readonly channel: string
  readonly mspId = 'Org1MSP'
  readonly node = 'peer0.org1'
  readonly environment: Environment
  readonly accepted: Block[]
  readonly verdicts: BlockVerdict[] = []
  private readonly startedAt: number
  /** The maximum number of concurrent `receive` calls so far. */
  maxConcurrent = 0
  /** While set, `receive` waits for this promise, which simulates backpressure. */
  gate: Promise<void> | undefined
  /** A test sets this after `leave` or `stop` has resolved. Later blocks are counted. */
  closed = false
  receivedAfterClose = 0
  private readonly list: DeliverEndpoint[]
  private openCount = 0

  constructor(environment: Environment, orderers: DeliverEndpoint[], chain: readonly Block[] = [], channel = 'trade') {
    this.environment = environment
    this.channel = channel
    this.accepted = [...chain]
    this.startedAt = chain.length
    this.list = orderers
  }

  get height(): number {
    return this.accepted.length
  }

  get committed(): number {
    return this.accepted.length
  }

  /** The channel's only member. */
  get signer(): Signer {
    return { mspId: this.mspId, identity: Buffer.from(this.node), sign: () => Uint8Array.of(1) }
  }

  get directory(): NodeDirectory {
    const entries: DirectoryEntry[] = []
    return { publish: () => {}, withdraw: () => {}, entries: () => entries, onChange: () => () => {} }
  }

  preverify(): void {}

  async verifyBlock(block: Block, { after, headerOnly = false }: VerifyBlockOptions = {}): Promise<VerificationResult> {
    const tip = after ?? this.accepted.at(-1)
    if (block.number !== (tip === undefined ? 0 : tip.number + 1)) return 'not-next'
    const linked = tip === undefined || Buffer.compare(block.header.previousHash, tip.hash()) === 0
    if (linked && (headerOnly || block.hasDataHash())) return 'good'
    this.verdicts.push('refused')
    return 'bad'
  }

  async block(number: number): Promise<Block | undefined> {
    return this.accepted[number]
  }

  reportFork(): void {
    throw new Error('no block here is signed')
  }

  member(): ChannelMember {
    return { mspId: this.mspId, id: this.node, expiresAt: Number.MAX_SAFE_INTEGER }
  }

  async verify(): Promise<boolean> {
    return true
  }

  anchorPeers(): readonly [] {
    return []
  }

  onConfig(): () => void {
    return () => {}
  }

  /** The numbers of the blocks that were received and accepted. */
  get received(): readonly number[] {
    return this.accepted.slice(this.startedAt).map(({ number }) => number)
  }

  /** The number of pending `receive` calls. */
  get open(): number {
    return this.openCount
  }

  orderers(): readonly DeliverEndpoint[] {
    return this.list
  }

  async receive(block: Block): Promise<BlockVerdict> {
    if (this.closed) this.receivedAfterClose++
    this.maxConcurrent = Math.max(this.maxConcurrent, ++this.openCount)
    try {
      const verdict = this.classify(block)
      this.verdicts.push(verdict)
      if (verdict === 'accepted') this.accepted.push(block)
      await turn()
      await this.gate
      return verdict
    } finally {
      this.openCount--
    }
  }

  private classify(block: Block): BlockVerdict {
    const tip = this.accepted.at(-1)
    if (block.number < this.height) return 'known'
    if (block.number > this.height) return 'ahead'
    const linked = tip === undefined || Buffer.compare(block.header.previousHash, tip.hash()) === 0
    return linked && block.hasDataHash() ? 'accepted' : 'refused'
  }

  async *blocks(from: number, signal: AbortSignal): AsyncGenerator<Block> {
    for (let number = from; !signal.aborted; ) {
      const block = this.accepted[number]
      if (block === undefined) await turn()
      else {
        number++
        yield block
      }
    }
  }
}
