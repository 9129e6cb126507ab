import { BlockRefused } from '@heddle/api/dissemination'
import { type Retrier, RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { isTransient } from '@heddle/api/internal/model/errors'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { Environment, Logger } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import type { CommitGuard } from '../../extension-points/commit-guard.ts'
import { CommitGuardToken } from '../../extension-points/commit-guard.ts'
import type { InteropRules } from '../../extension-points/interop-rules.ts'
import { InteropRulesToken } from '../../extension-points/interop-rules.ts'
import { inject, injectable } from '../../injection.ts'
import { checkJoinBlock } from '../../node/open-chain.ts'
import { type TrustedMsps, TrustedMspsToken } from '../../private-data/distribution/trusted-msps.ts'
import { type PrivateDataExchange, PrivateDataExchangeToken, type WantedWriteSet } from '../../private-data/exchange.ts'
import type { PreparedBlock } from '../../validate/block-validation.ts'
import { type BlockValidator, BlockValidatorToken } from '../../validate/block-validator.ts'
import { ValidationHalted } from '../../validate/errors.ts'
import type { ValidatedBlock } from '../../validate/validated-block.ts'
import { type PeerLedger, PeerLedgerToken } from '../peer-ledger.ts'
import type { CommitterOptions } from './commit-options.ts'
import { CommitterOptionsToken } from './commit-options.ts'
import type { Pending } from './pending-blocks.ts'

export const BlockStepsToken = coreToken<BlockSteps>('BlockSteps')

/**
 * The steps that take one accepted block to the point of its commit. An infrastructure failure marks no transaction invalid: a transient one
 * is retried, and any other is thrown.
 */
@injectable()
export class BlockSteps {
  private readonly logger: Logger
  private readonly stopping = new AbortController()

  constructor(
    @inject(PortTokens.ChannelName) private readonly channel: string,
    @inject(PortTokens.Environment) { logger }: Environment,
    @inject(BlockValidatorToken) readonly validator: BlockValidator,
    @inject(PeerLedgerToken) private readonly ledger: PeerLedger,
    @inject(CommitterOptionsToken) private readonly options: CommitterOptions,
    @inject(RetrierToken) private readonly retrier: Retrier,
    @inject(PrivateDataExchangeToken) private readonly exchange: PrivateDataExchange,
    @inject(TrustedMspsToken) private readonly trustedMsps: TrustedMsps,
    @inject(CommitGuardToken) private readonly guard: CommitGuard,
    @inject(InteropRulesToken) private readonly interop: InteropRules,
  ) {
    this.logger = logger.child({ subsystem: 'peer', channel })
  }

  /** Decodes a block, and starts verifying its signatures. */
  prepare(block: Block): PreparedBlock | Promise<PreparedBlock> {
    try {
      return this.validator.prepare(block)
    } catch (error) {
      // No block can cause this. A plugin failed, and it would fail for a block from any other source too.
      return this.retry('validation', block, error, () => this.validator.prepare(block))
    }
  }

  /** Gives each transaction its validation code. All earlier blocks must be committed. */
  async validate({ block, prepared }: Pending, config: ChannelConfig): Promise<ValidatedBlock> {
    const { validator } = this
    const context = { ...this.ledger.context(config), limits: this.interop.watch(block.number) }
    let validated: ValidatedBlock
    try {
      validated = await validator.validate(prepared, context)
    } catch (error) {
      validated = await this.retry('validation', block, error, () => validator.validate(validator.prepare(block), context))
    }
    const { flags, nextConfig } = validated
    checkJoinBlock(this.channel, this.options.joinBlock, block, flags)
    if (nextConfig !== undefined) {
      const follow = () => this.trustedMsps.follow(config, nextConfig, block, flags)
      await follow().catch((error) => this.retry('the MSP check', block, error, follow))
    }
    return validated
  }

  /** Obtains and stores the private data of a validated block. Returns undefined if it has none. `stop` cuts it short. */
  obtainPrivateData(block: Block, flags: Uint8Array): Promise<void> | undefined {
    return this.ledger.privateData.prepare(block, flags, (wanted) => this.collect(block, wanted))
  }

  /**
   * Repeats a stage that has no effect when it fails. This covers the synchronous methods of a port, which cannot be retried with backoff
   * one by one. The validator's caches hold only committed state and change only after it succeeds, so a failed attempt leaves them valid.
   */
  retry<T>(stage: string, block: Block, error: unknown, attempt: () => T | Promise<T>): Promise<T> {
    const isRetryable = (thrown: unknown): boolean =>
      !this.stopping.signal.aborted &&
      !(thrown instanceof BlockRefused) &&
      isTransient(thrown instanceof ValidationHalted ? thrown.cause : thrown)
    return this.retrier.retry(`${stage} of block ${block.number} of channel ${this.channel}`, error, attempt, { isRetryable })
  }

  /** Ends retries, and the wait for private data. */
  stop(): void {
    this.stopping.abort()
  }

  /** Missing private data never halts a channel: the ledger records the gap, and reconciliation fills it. */
  private collect(block: Block, wanted: readonly WantedWriteSet[]): Promise<readonly BlockWriteSet[]> {
    const { signal } = this.stopping
    return this.guard
      .whileWaiting(() => this.exchange.collect(block.number, wanted, signal))
      .catch((err: unknown) => {
        if (!signal.aborted)
          this.logger.warn({ err, block: block.number }, 'failed to collect private data; committing without it')
        return []
      })
  }
}
