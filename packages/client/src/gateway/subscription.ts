import { backoffDelay, withJitter } from '@heddle/api/internal/concurrency/backoff'
import { sleep } from '@heddle/api/internal/concurrency/sleep'
import { systemClock } from '@heddle/api/internal/environment/clock'
import { HeddleError } from '@heddle/api/internal/model/errors'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import type { Block } from '@heddle/api/ledger'
import type { Checkpointer } from './checkpointer.ts'
import type { EventPosition, EventsCall } from './connection.ts'
import type { GatewayContext } from './context.ts'
import { EventsError, GatewayError } from './errors.ts'
import { checkNames } from './options.ts'

/** The pause before a listener resumes. It doubles with each failure in a row. */
const INITIAL_RESUME_BACKOFF_MS = 100
const MAX_RESUME_BACKOFF_MS = 2_000

/** Options that control where an event stream starts and when it ends. */
export interface EventOptions {
  /**
   * The first block. Ignored if the checkpoint has a position. Default: the next block committed after the stream is
   * created.
   */
  readonly startBlock?: number
  /** Resumes after this checkpoint. The application must advance the checkpoint after it processes each event. */
  readonly checkpoint?: Pick<Checkpointer, 'read'> & Partial<Pick<Checkpointer, 'setLedger'>>
  /**
   * Called when a stream over gRPC has failed and will be opened again. `attempt` counts the failures in a row from 1. Throw to end the
   * stream with that error. Default: a process warning at the second failure in a row.
   */
  readonly onReconnecting?: (error: HeddleError, attempt: number) => void
  /** Called when a peer answers again after `onReconnecting`. */
  readonly onReconnected?: () => void
  readonly signal?: AbortSignal
}

/** One kind of event stream of a connection. */
export interface EventSource<T> {
  open(call: EventsCall, signal: AbortSignal): AsyncIterable<T>
  /** Returns the position at which a stream continues after an item. */
  after(item: T): EventPosition
}

/**
 * Follows a stream and keeps its position, so that it can resume without a gap or a repeat. A position means something only in the ledger
 * that it comes from, so the listener checks the ledger whenever it starts from a checkpoint or resumes.
 */
export class Subscription<T> {
  private position: EventPosition
  /** The hash of the ledger's first block, once it is known. */
  private ledger: string | undefined
  /** The number of failures in a row. */
  private failures = 0

  /** @throws GatewayError GATEWAY_BAD_ARGUMENT */
  constructor(
    private readonly context: GatewayContext,
    private readonly channel: string,
    private readonly options: EventOptions,
    private readonly source: EventSource<T>,
  ) {
    checkOptions(options)
    const reached = options.checkpoint?.read()
    this.position = { startBlock: options.startBlock }
    if (reached?.blockNumber === undefined) return
    this.position = { startBlock: reached.blockNumber, afterTransactionId: reached.transactionId }
    this.ledger = reached.ledger
  }

  /** Whether the stream starts at the next block to be committed. */
  get isLive(): boolean {
    return this.position.startBlock === undefined
  }

  /** @throws EventsError */
  async *events(signal: AbortSignal): AsyncGenerator<T, void, undefined> {
    const canResume = this.context.connection.readBlock !== undefined
    if (canResume && this.isLive) {
      const newest = await this.readBlock(undefined, signal)
      if (newest !== undefined) this.position = positionAfter(newest)
    }
    while (!signal.aborted) {
      try {
        return yield* this.follow(canResume || this.options.checkpoint !== undefined, signal)
      } catch (error) {
        // Without a position, a new stream would silently skip the blocks in between.
        if (!canResume || this.isLive || !(error instanceof HeddleError) || error.duty !== 'retry') throw error
        const { onReconnecting = warn } = this.options
        onReconnecting(error, ++this.failures)
        const delay = backoffDelay(this.failures - 1, INITIAL_RESUME_BACKOFF_MS, MAX_RESUME_BACKOFF_MS)
        // The gateway's clock may be a manual one, but the connection lives in real time.
        await sleep(systemClock, withJitter(delay, this.context.random), signal, true)
      }
    }
  }

  private async *follow(needsLedger: boolean, signal: AbortSignal): AsyncGenerator<T, void, undefined> {
    // A stream without a position must open at once, or it would miss the next block.
    let isCheckDue = needsLedger && this.isLive
    if (needsLedger && !isCheckDue) await this.checkLedger(signal)
    if (signal.aborted) return
    if (this.failures > 0) this.options.onReconnected?.()
    const openedAt = systemClock.monotonic()
    try {
      for await (const item of this.source.open(this.call(this.position), signal)) {
        if (isCheckDue) await this.checkLedger(signal)
        isCheckDue = false
        this.position = this.source.after(item)
        this.failures = 0
        yield item
      }
    } finally {
      // A quiet stream that a load balancer ends from time to time is not in trouble.
      if (systemClock.monotonic() - openedAt > MAX_RESUME_BACKOFF_MS) this.failures = 0
    }
  }

  /**
   * Compares the ledger's first block with the one that the position names. That block is the same in a ledger that was restored or
   * reverted, and a pruned peer lacks it, so the last transaction or block that the listener has seen must also be there.
   *
   * @throws EventsError EVENTS_WRONG_LEDGER
   */
  private async checkLedger(signal: AbortSignal): Promise<void> {
    const { channel, position } = this
    const { startBlock, afterTransactionId, previousHash } = position
    const wrong = (why: string) => {
      const message = `cannot resume the events of ${channel} at block ${startBlock}: ${why}; connect to the right network, or remove the checkpoint`
      return new EventsError('EVENTS_WRONG_LEDGER', message, { channel, startBlock })
    }
    const first = await this.readBlock(0, signal)
    const ledger = first && Buffer.from(first.hash()).toString('hex')
    if (ledger !== undefined && ledger !== (this.ledger ?? ledger))
      throw wrong(`the position is from ledger ${this.ledger}, and this is ledger ${ledger}`)
    const block = afterTransactionId === undefined ? undefined : await this.readBlock(startBlock, signal)
    if (block?.data.every((_, i) => decoded(() => block.envelope(i).txId) !== afterTransactionId))
      throw wrong(`that block does not have transaction ${afterTransactionId}, so the position is from another ledger`)
    const previous = previousHash === undefined ? undefined : await this.readBlock(startBlock! - 1, signal)
    if (previous !== undefined && Buffer.compare(previous.hash(), previousHash!) !== 0)
      throw wrong('the block before it has changed, so the ledger was restored or replaced')
    if (ledger === undefined || signal.aborted) return
    this.ledger = ledger
    this.options.checkpoint?.setLedger?.(ledger)
  }

  /** Resolves with undefined if the block is pruned or the client may not read blocks. The stream itself may be available nevertheless. */
  private async readBlock(startBlock: number | undefined, signal: AbortSignal): Promise<Block | undefined> {
    const { connection } = this.context
    const call = this.call({ startBlock })
    if (connection.readBlock !== undefined) return connection.readBlock(call, signal)
    try {
      for await (const block of connection.blocks(call, signal)) return block
    } catch (error) {
      if (!(error instanceof HeddleError) || error.duty === 'retry') throw error
    }
    return undefined
  }

  private call(position: EventPosition): EventsCall {
    const { context, channel } = this
    return {
      ...position,
      channel,
      identity: context.identity.identity,
      sign: (request) => context.signRequest(request),
      onProgress: (startBlock, previousHash) => {
        if (startBlock > (this.position.startBlock ?? 0)) this.position = { startBlock, previousHash }
      },
    }
  }
}

export function positionAfter(block: Block): EventPosition {
  return { startBlock: block.number + 1, previousHash: block.hash() }
}

/** A single failure is routine, as when a peer restarts or a load balancer ends a quiet stream. */
function warn({ code, message }: HeddleError, attempt: number): void {
  if (attempt !== 2) return
  const text = `an event listener is reconnecting: ${message}`
  globalThis.process?.emitWarning(text, { type: 'EventsWarning', code })
}

/** @throws GatewayError GATEWAY_BAD_ARGUMENT */
function checkOptions(options: EventOptions): void {
  checkNames('event', options, ['startBlock', 'checkpoint', 'onReconnecting', 'onReconnected', 'signal'])
  const { startBlock, checkpoint } = options
  const bad = (message: string) => new GatewayError('GATEWAY_BAD_ARGUMENT', message)
  // Fabric's client takes a bigint, which would print like a valid number.
  if (startBlock !== undefined && typeof startBlock !== 'number')
    throw bad(`startBlock must be of type number, not ${typeof startBlock}`)
  if (startBlock !== undefined && (!Number.isSafeInteger(startBlock) || startBlock < 0))
    throw bad(`startBlock must be a block number, not ${startBlock}`)
  if (checkpoint !== undefined && typeof checkpoint.read !== 'function')
    throw bad('checkpoint must be created by fileCheckpointer or inMemoryCheckpointer')
  for (const name of ['onReconnecting', 'onReconnected'] as const)
    if (options[name] !== undefined && typeof options[name] !== 'function') throw bad(`${name} must be a function`)
}
