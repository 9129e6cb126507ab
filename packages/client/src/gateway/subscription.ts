import { backoffDelay, withJitter } from '@heddle/api/internal/concurrency/backoff'
import { sleep } from '@heddle/api/internal/concurrency/sleep'
import { systemClock } from '@heddle/api/internal/environment/clock'
import { HeddleError } from '@heddle/api/internal/model/errors'
import type { Block } from '@heddle/api/ledger'
import { chainInfo } from './channel-queries.ts'
import type { Checkpointer } from './checkpointer.ts'
import type { EventPosition, EventsCall } from './connection.ts'
import type { GatewayContext } from './context.ts'
import { GatewayError } from './errors.ts'
import { checkBlockNumber, checkNames, checkSignal } from './options.ts'
import { checkPosition, formatPosition, type Position, parsePosition, positionAfter } from './position.ts'
import { PositionReporter } from './position-reporter.ts'

/** The pause before a listener resumes. It doubles with each failure in a row. */
const INITIAL_RESUME_BACKOFF_MS = 100
const MAX_RESUME_BACKOFF_MS = 2_000

/** Options that control where an event stream starts and when it ends. */
export interface EventOptions {
  /** The first block. Ignored if there is a position. Default: the next block committed after the stream is created. */
  readonly startBlock?: number
  /**
   * The last block. The stream waits for it if necessary, and then ends. If it is stopped earlier, it fails. It needs `startBlock` or a
   * position, and reads whole blocks. Default: none.
   */
  readonly endBlock?: number
  /** Resumes after a position that an earlier stream of the same kind has given. Undefined if the application has none yet. */
  readonly after?: string | undefined
  /**
   * Called with the positions that no item carries: where the stream starts, and how far it has come while it is quiet or has yielded plain
   * blocks. The application has asked for the next item by then, so in a plain loop it has handled all earlier ones. The stream waits for
   * the callback, and ends with its error.
   */
  readonly onPosition?: (position: string) => void | Promise<void>
  /**
   * Takes the place of `after` and `onPosition`. The application saves each event in it. As long as it does, the stream saves the positions
   * in between.
   */
  readonly checkpoint?: Checkpointer
  /**
   * Called when a stream over gRPC has failed and will be opened again. `attempt` counts the failures in a row from 1. Throw to end the
   * stream with that error. Default: a process warning at the second failure in a row.
   */
  readonly onReconnecting?: (error: HeddleError, attempt: number) => void
  /** Called when a peer answers again after `onReconnecting`. */
  readonly onReconnected?: () => void
  readonly signal?: AbortSignal
}

/** One kind of event stream of a connection, with the items `T`, of which the application gets `Out`. */
export interface EventSource<T, Out> {
  /** For a stream that divides transactions into parts, a name for how it does that. */
  readonly stream?: string
  open(call: EventsCall, signal: AbortSignal): AsyncIterable<T>
  /** Returns the position at which a stream continues after an item. */
  after(item: T): EventPosition
  expand(item: T, place: Placement): readonly Out[]
}

/** Gives positions to what a source makes of an item. */
export interface Placement {
  /** Returns the position after the item. */
  end(): string
  /** Adds a position to the events or writes of one transaction, and returns those that follow the stream's start. Call it for each transaction, in order. */
  parts<P extends { readonly blockNumber: number; readonly transactionId: string }>(
    parts: readonly P[],
  ): (P & { readonly position: string })[]
}

/**
 * Follows a stream and keeps its position, so that it can resume without a gap or a repeat. A position means something only in the ledger
 * that it comes from, so the listener checks the ledger whenever it starts from a checkpoint or resumes.
 */
export class Subscription<T, Out> {
  private position: EventPosition
  /** The position within a transaction at which the application resumes, until the stream has reached it. */
  private resumed: Position | undefined
  private readonly reporter: PositionReporter
  /** The hash of the ledger's first block, once it is known. */
  private ledger: string | undefined
  /** The number of failures in a row. */
  private failures = 0

  /** @throws GatewayError GATEWAY_BAD_ARGUMENT */
  constructor(
    private readonly context: GatewayContext,
    private readonly channel: string,
    private readonly options: EventOptions,
    private readonly source: EventSource<T, Out>,
  ) {
    checkOptions(options)
    const after = options.checkpoint?.read().position ?? options.after
    const start: Position = after === undefined ? { startBlock: options.startBlock } : parsePosition(after)
    // Streams divide a transaction differently. Only one of chaincode events can leave out the whole transactions before it.
    const isForeign = start.stream === undefined ? source.stream?.startsWith('changes') : start.stream !== source.stream
    if (start.afterTransactionId !== undefined && isForeign)
      throw new GatewayError(
        'GATEWAY_BAD_ARGUMENT',
        `the position is from another kind of stream (${start.stream ?? 'chaincodeEvents'})`,
      )
    if (options.endBlock !== undefined && start.startBlock === undefined)
      throw new GatewayError('GATEWAY_BAD_ARGUMENT', 'endBlock needs a start; pass startBlock, which is 0 for the whole ledger')
    this.position = start
    this.ledger = start.ledger
    this.resumed = start.handled === undefined ? undefined : start
    this.reporter = new PositionReporter(options)
  }

  /** Whether the stream starts at the next block to be committed. */
  get isLive(): boolean {
    return this.position.startBlock === undefined
  }

  private get hasPassedEnd(): boolean {
    return this.position.startBlock! > (this.options.endBlock ?? Number.POSITIVE_INFINITY)
  }

  /** @throws EventsError */
  async *events(ended: AbortSignal): AsyncGenerator<Out, void, undefined> {
    const signal = AbortSignal.any([ended, this.reporter.signal])
    const canResume = this.context.connection.readBlock !== undefined
    if (canResume && this.isLive) {
      const newest = await this.readBlock(undefined, signal)
      this.position = newest === undefined ? await this.chainEnd(signal) : positionAfter(newest)
    }
    while (!signal.aborted) {
      try {
        yield* this.follow(signal)
        break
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
    await this.reporter.settle()
    if (this.options.endBlock === undefined || this.hasPassedEnd) return
    // A part of the blocks must not pass for all of them. An application that has left its loop sees no error.
    this.options.signal?.throwIfAborted()
    this.context.checkOpen()
  }

  private async *follow(signal: AbortSignal): AsyncGenerator<Out, void, undefined> {
    let checking: Promise<void> | undefined
    const check = (): Promise<void> => (checking ??= this.checkLedger(signal))
    const report = (position = this.position) => this.reporter.report(() => check().then(() => this.format(position)))
    // A stream without a position must open at once, or it would miss the next block.
    if (!this.isLive) await check()
    if (signal.aborted || this.hasPassedEnd) return
    if (!this.isLive) report()
    if (this.failures > 0) this.options.onReconnected?.()
    const onProgress = (startBlock: number, previousHash?: Uint8Array): void => {
      const addsHash = startBlock === this.position.startBlock && previousHash !== undefined && this.seen === undefined
      if (startBlock <= (this.position.startBlock ?? 0) && !addsHash) return
      this.position = { startBlock, previousHash }
      report()
    }
    // A peer can only leave out whole transactions, so the listener reads the block from its start.
    const from = this.resumed === undefined ? this.position : { startBlock: this.position.startBlock }
    const openedAt = systemClock.monotonic()
    try {
      for await (const item of this.source.open({ ...this.call(from), seen: this.seen, onProgress }, signal)) {
        await check()
        await this.reporter.settle()
        const after = this.source.after(item)
        const outputs = this.source.expand(item, this.placement(after))
        // An item before the start of the stream does not move it back.
        if (this.resumed === undefined || after.startBlock! > this.resumed.startBlock!) this.position = after
        this.failures = 0
        for (const output of outputs) {
          const { position } = output as { position?: string }
          if (position !== undefined) this.reporter.gave(position)
          yield output
          if (position === undefined) report()
        }
        if (this.hasPassedEnd) return
      }
    } finally {
      // A quiet stream that a load balancer ends from time to time is not in trouble.
      if (systemClock.monotonic() - openedAt > MAX_RESUME_BACKOFF_MS) this.failures = 0
    }
  }

  private placement(end: EventPosition): Placement {
    return {
      end: () => this.format(end),
      parts: (parts) =>
        parts
          .map((part, i) => {
            const { blockNumber: startBlock, transactionId: afterTransactionId } = part
            const at = { startBlock, afterTransactionId, handled: i + 1, stream: this.source.stream, ledger: this.ledger }
            return Object.assign(part, { position: formatPosition(at) })
          })
          .slice(parts[0] && this.handledOf(parts[0])),
    }
  }

  /** Returns how many parts of a transaction lie before the start of the stream. */
  private handledOf({ blockNumber, transactionId }: { blockNumber: number; transactionId: string }): number {
    const { resumed } = this
    if (resumed === undefined || blockNumber !== resumed.startBlock) return 0
    if (transactionId !== resumed.afterTransactionId) return Number.POSITIVE_INFINITY
    this.resumed = undefined
    return resumed.handled!
  }

  private format(position: Position): string {
    return formatPosition({ ...position, ledger: this.ledger })
  }

  /** Returns the position for the peer to check, if it shows that the listener has seen a block. A bare `startBlock` may lie in the future. */
  private get seen(): string | undefined {
    const { afterTransactionId, previousHash } = this.position
    return (afterTransactionId ?? previousHash) && this.format(this.position)
  }

  /**
   * Fabric's peers and older ones ignore `seen`, so the listener checks its position itself too.
   *
   * @throws EventsError EVENTS_WRONG_LEDGER
   */
  private async checkLedger(signal: AbortSignal): Promise<void> {
    const { channel, position, ledger, seen } = this
    const read = (number: number) => this.readBlock(number, signal, number === 0 ? undefined : seen)
    const found = await checkPosition(channel, { ...position, ledger }, read)
    this.ledger ??= found
  }

  /** A peer that has only a snapshot has no newest block, but knows its hash. The position is empty if the client may not ask. */
  private async chainEnd(signal: AbortSignal): Promise<Position> {
    const { context, channel } = this
    if (context.connection.isRelayed === true) return {}
    try {
      const { height, currentBlockHash } = await chainInfo({ context, channel, signal })
      return { startBlock: Number(height), previousHash: currentBlockHash.length === 32 ? currentBlockHash : undefined }
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      return {}
    }
  }

  /** Resolves with undefined if the block is pruned or the client may not read blocks. The stream itself may be available nevertheless. */
  private async readBlock(startBlock: number | undefined, signal: AbortSignal, seen?: string): Promise<Block | undefined> {
    const { connection } = this.context
    const call = { ...this.call({ startBlock }), seen }
    if (connection.readBlock !== undefined) return connection.readBlock(call, signal)
    try {
      for await (const block of connection.blocks(call, signal)) return block
    } catch (error) {
      if (!(error instanceof HeddleError) || error.duty === 'retry' || error.code === 'EVENTS_WRONG_LEDGER') throw error
    }
    return undefined
  }

  private call({ startBlock, afterTransactionId }: EventPosition): EventsCall {
    const { context, channel } = this
    return {
      startBlock,
      afterTransactionId,
      channel,
      identity: context.identity.identity,
      sign: (request) => context.signRequest(request),
    }
  }
}

/** A single failure is routine, as when a peer restarts or a load balancer ends a quiet stream. */
function warn({ code, message }: HeddleError, attempt: number): void {
  if (attempt !== 2) return
  const text = `an event listener is reconnecting: ${message}`
  globalThis.process?.emitWarning?.(text, { type: 'EventsWarning', code })
}

/** @throws GatewayError GATEWAY_BAD_ARGUMENT */
function checkOptions(options: EventOptions): void {
  checkNames('event', options, [
    'startBlock',
    'endBlock',
    'after',
    'onPosition',
    'checkpoint',
    'onReconnecting',
    'onReconnected',
    'signal',
  ])
  const { checkpoint } = options
  const bad = (message: string) => new GatewayError('GATEWAY_BAD_ARGUMENT', message)
  checkBlockNumber('startBlock', options.startBlock)
  checkBlockNumber('endBlock', options.endBlock)
  checkSignal(options.signal)
  if (checkpoint !== undefined) {
    const saved = typeof checkpoint?.read === 'function' ? checkpoint.read() : undefined
    if (typeof saved !== 'object' || saved === null || typeof checkpoint.checkpointChaincodeEvent !== 'function')
      throw bad('checkpoint must be created by fileCheckpointer or inMemoryCheckpointer')
    // A listener that ignored a saved block number would start at the newest block, and so skip events.
    if (saved.position === undefined && 'blockNumber' in saved && saved.blockNumber !== undefined)
      throw bad('checkpoint must save the position of an event, not its block number')
  }
  for (const name of ['onPosition', 'onReconnecting', 'onReconnected'] as const)
    if (options[name] !== undefined && typeof options[name] !== 'function') throw bad(`${name} must be a function`)
}
