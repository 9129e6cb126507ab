import { consenterNode } from '@heddle/api/internal/channel/consenters'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { BatchCutter } from '@heddle/api/internal/ordering/block-cutter'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import type { OrderingLoad } from '@heddle/api/internal/ports/ordering-service'
import { EnvelopeView } from '@heddle/api/ledger'
import type {
  Batch,
  BatchDigest,
  BlockCutter,
  BlockDraft,
  BlockSignature,
  ChannelHost,
  ConfigSubmission,
  ConsenterInfo,
  Decided,
  Decision,
  OrderingConfig,
  Recovery,
  Submission,
  Tip,
} from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Environment } from '@heddle/api/utilities'
import type { CatchUp } from './catch-up.ts'
import { type VerifyBatchDeps, verifyBatch } from './verify-batch.ts'

export interface PluginHostDeps extends VerifyBatchDeps {
  readonly channel: string
  readonly load: OrderingLoad
  readonly catchUp: CatchUp
  readonly recovery: Recovery
  readonly environment: Environment
  readonly members: () => readonly string[]
  readonly identityOf: (member: string) => Uint8Array | undefined
}

/** Implements ChannelHost, which is all that an ordering plugin can access of a channel. */
export class PluginHost implements ChannelHost {
  readonly channel: string
  readonly node: string
  readonly environment: Environment
  readonly load: OrderingLoad
  private readonly deps: PluginHostDeps

  constructor(deps: PluginHostDeps) {
    this.deps = deps
    this.channel = deps.channel
    this.node = deps.environment.transport.self
    this.environment = deps.environment
    this.load = deps.load
  }

  get identity(): Uint8Array {
    return this.deps.identityOf(this.node)!
  }

  get config(): OrderingConfig {
    return this.deps.chain.config.ordering
  }

  get maxSignatureBytes(): number {
    return this.deps.chain.config.maxSignatureBytes
  }

  get tip(): Tip {
    const { tip, epoch } = this.deps.chain
    // A handover block that a BFT quorum signed holds the metadata of the previous plugin.
    const isForeign = tip.number === epoch.number && tip.consenterMetadata.length > 0
    return isForeign ? { ...tip, consenterMetadata: new Uint8Array(0) } : tip
  }

  get members(): readonly string[] {
    return this.deps.members()
  }

  get genesisNumber(): number {
    return this.deps.chain.epoch.number
  }

  get genesisHash(): Uint8Array {
    return this.deps.chain.epoch.hash
  }

  get genesisConfig(): OrderingConfig {
    return this.deps.chain.epoch.config
  }

  get recovery(): Recovery {
    return this.deps.recovery
  }

  identityOf(member: string): Uint8Array | undefined {
    return this.deps.identityOf(member)
  }

  cutter<T>(): BlockCutter<T> {
    return new BatchCutter<T>(() => this.config.batchSize)
  }

  forwarded(bytes: Uint8Array, isConfig: boolean, configSequence: number): Submission {
    const { chain, filters } = this.deps
    const envelope = new EnvelopeView(bytes)
    if (isConfig) filters.assertConfig(chain.config, envelope)
    else {
      filters.assertNormal(envelope)
      filters.assertAffordable(chain.config, envelope)
      // The other orderer has looked only in its own chain, which may be far behind. A store that cannot answer at once is not awaited.
      const txId = chain.envelopes.findKnown([replayKey(envelope)])
      if (txId instanceof Promise) void handled(txId)
      else if (txId !== undefined)
        throw new OrderError('ORDER_DUPLICATE_TRANSACTION', `transaction ${txId} is already ordered`, { txId })
    }
    return submissionOf(envelope, configSequence)
  }

  async recheck(submission: Submission): Promise<Submission> {
    const { chain, filters } = this.deps
    let config = chain.config
    if (submission.configSequence === config.sequence) return submission
    for (;;) {
      await filters.pass(config, submission.envelope, 'normal')
      if (chain.config === config) return { ...submission, configSequence: config.sequence }
      config = chain.config
    }
  }

  recheckConfig(submission: Submission): Promise<ConfigSubmission> {
    return this.deps.configs.recompute(submission.envelope)
  }

  verify(batch: Batch): Promise<readonly Submission[]> {
    return verifyBatch(this.deps, batch)
  }

  blockOf(envelope: EnvelopeView): Promise<number | undefined> {
    return this.deps.chain.blockOf(envelope)
  }

  nodeOf(consenter: ConsenterInfo): string | undefined {
    return consenterNode(consenter, this.members, (member) => this.identityOf(member))
  }

  draft(parent: Pick<Tip, 'number' | 'headerHash'>, batch: Batch | BatchDigest, consenterMetadata: Uint8Array): BlockDraft {
    return this.deps.chain.draft(parent, batch, consenterMetadata)
  }

  signBlock(draft: BlockDraft): Promise<BlockSignature> {
    const { signatures, config } = this.deps.chain
    return signatures.signBlock(config, draft)
  }

  verifyBlockSignature(draft: BlockDraft, signature: BlockSignature): Promise<boolean> {
    const { signatures, config } = this.deps.chain
    return signatures.verifyBlockSignature(config, draft, signature)
  }

  signVote(vote: Uint8Array): Promise<Uint8Array> {
    const { signatures, config } = this.deps.chain
    return signatures.signVote(config, vote)
  }

  verifyVote(consenter: number, vote: Uint8Array, signature: Uint8Array): Promise<boolean> {
    const { signatures, config } = this.deps.chain
    return signatures.verifyVote(config, consenter, vote, signature)
  }

  decide(decision: Decision): Decided {
    const { chain, recovery } = this.deps
    const decided = chain.decide(decision)
    // A plugin that has nothing of its own to recover need not know of recoveries.
    if (recovery.isPending) decided.durable.then(() => recovery.complete()).catch((error: Error) => chain.halt(error))
    return decided
  }

  pull(from: number, to: number, signal: AbortSignal): Promise<void> {
    return this.deps.catchUp.pull(from, to, signal)
  }

  async pullNewest(signal: AbortSignal, node?: string): Promise<boolean> {
    if (node === undefined) return this.deps.catchUp.pullNewest(signal)
    const before = this.tip.number
    await this.deps.catchUp.pullFromEach([node], signal)
    return this.tip.number > before
  }

  send(to: string, message: Uint8Array, urgent = false): void {
    this.environment.transport.send({ to, service: 'order', channel: this.channel, urgent }, message)
  }

  backlog(to: string): number {
    return this.environment.transport.backlog({ to, service: 'order', channel: this.channel })
  }

  halt(reason: Error): void {
    this.deps.chain.halt(reason)
  }
}

/** Returns the load of a channel as its plugin sees it. */
export function orderingLoad(
  { chain, inFlight }: Pick<PluginHostDeps, 'chain' | 'inFlight'>,
  broadcasts: () => { readonly inIngress: number } | undefined,
): OrderingLoad {
  return {
    get ingress() {
      return broadcasts()?.inIngress ?? 0
    },
    get inFlight() {
      return inFlight.count
    },
    get blocks() {
      return chain.waiting
    },
  }
}
