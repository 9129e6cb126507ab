import { KVRWSet } from '@heddle/api/internal/model/messages/kv-rwset'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/ledger'
import { type CollectionWrites, eventsIn, missingIn } from './block-contents.ts'
import { type ChaincodeEventPart, type ChaincodeWrite, type EventSplitter, writesByTransaction } from './block-writes.ts'
import { withCallerStack } from './caller-stack.ts'
import { chainInfo, type StatusOptions, transactionStatus } from './channel-queries.ts'
import type { CommitStatus } from './commit.ts'
import type { ChaincodeEvent, EventsCall } from './connection.ts'
import type { GatewayContext } from './context.ts'
import { Contract } from './contract.ts'
import { EventsError, GatewayError, refusalOf } from './errors.ts'
import { EventStream } from './event-stream.ts'
import { fetchReceipt, type ReceiptOptions } from './fetch-receipt.ts'
import type { KnownName, NetworkNames } from './names.ts'
import { type CallOptions, checkNames, checkSignal } from './options.ts'
import { positionAfter } from './position.ts'
import { type EventOptions, type EventSource, Subscription } from './subscription.ts'

/** A key that a transaction wrote or deleted in a private data collection. */
export interface PrivateDataWrite {
  /** The index of the transaction in its block. It may be invalid; see the block's validation flags. */
  readonly txNumber: number
  readonly chaincode: string
  readonly collection: string
  readonly key: string
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined
}

/** A block and its private data. */
export interface BlockAndPrivateData {
  readonly block: Block
  /** In the order of the transactions. Expired and purged keys are left out. */
  readonly privateData: readonly PrivateDataWrite[]
  /** The writes of valid transactions that `privateData` lacks in whole or in part: the client may not read them, or the peer does not have them. */
  readonly missing: readonly CollectionWrites[]
}

/** Something that a stream can resume after. */
export interface Positioned {
  readonly blockNumber: number
  readonly transactionId: string
  /** Unique, and opaque. Store it, and pass it as `after` to get what follows. */
  readonly position: string
}

/** What a library for typed contracts builds its client on. */
export interface ContractHost {
  readonly raw: Contract
  /** Streams the parts into which `split` divides each chaincode event. */
  events<T extends object>(
    options: EventOptions | undefined,
    split: (event: ChaincodeEvent) => T[],
  ): AsyncIterable<T & Positioned>
  /** Streams the writes of each block's valid transactions to the chaincode. */
  writes(
    options?: EventOptions,
  ): AsyncIterable<{ blockNumber: number; position: string; writes: (ChaincodeWrite & Positioned)[] }>
  /** Like `writes`, with the events of each transaction after its writes. */
  writesAndEvents(
    options: EventOptions | undefined,
    split: EventSplitter,
  ): AsyncIterable<{ blockNumber: number; position: string; writes: ((ChaincodeWrite | ChaincodeEventPart) & Positioned)[] }>
  /** Creates the error EVENTS_UNREADABLE. */
  unreadable(message: string, at: Positioned): EventsError
  /** Returns the message of the chaincode's response, if that is why a call failed, and the organization that reported it. */
  refusalOf(error: unknown): { readonly message: string; readonly mspId: string; readonly isOwn: boolean } | undefined
  error(code: GatewayError['code'], message: string): GatewayError
  /** Exists only for its type. */
  readonly callOptions?: CallOptions
}

/** A chaincode with a client of its own, such as the result of `defineContract`. */
export interface ContractBinding {
  readonly name: string
  createClient(host: ContractHost): unknown
}

/** The type of the client that `contract()` returns for a typed contract, as in `ClientOf<typeof marbles>`. */
export type ClientOf<B extends ContractBinding> = ReturnType<(B & { readonly host: ContractHost })['createClient']>

/** A client's view of one channel. */
export class ChannelClient<out N extends NetworkNames = NetworkNames> {
  readonly name: string
  private readonly context: GatewayContext
  private readonly contracts = new Map<string, Contract>()

  /** @internal */
  constructor(context: GatewayContext, name: string) {
    this.context = context
    this.name = name
  }

  /** Returns the client of a typed contract. */
  contract<B extends ContractBinding>(contract: B & { readonly name: KnownName<B['name'], N['chaincode']> }): ClientOf<B>
  /**
   * Returns a chaincode, or with `contractName`, one of the contracts in it.
   *
   * @throws GatewayError GATEWAY_BAD_ARGUMENT
   */
  contract<Name extends string>(chaincode: KnownName<Name, N['chaincode']>, contractName?: string): Contract
  contract(chaincode: string | ContractBinding, contractName?: string): unknown {
    if (typeof chaincode === 'object' && typeof chaincode?.createClient === 'function') {
      if (contractName !== undefined)
        throw new GatewayError('GATEWAY_BAD_ARGUMENT', 'a typed contract takes no name of a contract; omit the second argument')
      return chaincode.createClient({
        raw: this.contract(chaincode.name),
        events: (options, split) => this.eventParts(chaincode.name, options, split),
        writes: (options) => this.writes(chaincode.name, options) as ReturnType<ContractHost['writes']>,
        writesAndEvents: (options, split) => this.writes(chaincode.name, options, split),
        unreadable: (message, at) => new EventsError('EVENTS_UNREADABLE', message, { ...at, channel: this.name }),
        refusalOf: (error) => refusalOf(error, this.context.identity.mspId),
        error: (code, message) => new GatewayError(code, message),
      })
    }
    checkChaincode(chaincode)
    const key = contractName === undefined ? chaincode : `${chaincode}:${contractName}`
    let contract = this.contracts.get(key)
    if (contract === undefined) {
      contract = new Contract(this.context, this.name, chaincode, contractName)
      this.contracts.set(key, contract)
    }
    return contract
  }

  /**
   * Streams the events of a chaincode's valid transactions in ledger order. The stream ends after `endBlock`, or when the loop is
   * exited, the signal is aborted, the gateway is closed or the network stops.
   *
   * @throws EventsError
   */
  chaincodeEvents<Name extends string>(
    chaincode: KnownName<Name, N['chaincode']>,
    options: EventOptions = {},
  ): AsyncIterable<ChaincodeEvent & Positioned> {
    checkChaincode(chaincode)
    return this.listen(options, {
      ...this.eventsOf(chaincode, options),
      expand: (event, place) => [{ ...event, position: place.end() }],
    })
  }

  /** Streams blocks in order, with their validation flags. */
  blockEvents(options: EventOptions = {}): AsyncIterable<Block> {
    const { connection } = this.context
    return this.listen(options, {
      open: (call, signal) => connection.blocks(call, signal),
      after: positionAfter,
      expand: (block) => [block],
    })
  }

  /**
   * Streams blocks like `blockEvents`, each with the private data that a peer of the client's organization has for it. Data that
   * the peer obtains later is not sent afterward; read the block again for it.
   */
  blockAndPrivateDataEvents(options: EventOptions = {}): AsyncIterable<BlockAndPrivateData> {
    const { connection } = this.context
    return this.listen<BlockAndPrivateData, BlockAndPrivateData>(options, {
      async *open(call, signal) {
        for await (const { block, writeSets } of connection.blocksWithWriteSets(call, signal)) {
          const privateData = writeSets.flatMap(writesOf)
          yield { block, privateData, missing: [...missingIn(block, privateData)] }
        }
      },
      after: ({ block }) => positionAfter(block),
      expand: (item) => [item],
    })
  }

  /**
   * Returns the receipt of a committed transaction: a file of about 8 KB in which a peer of each of the named organizations has signed the
   * transaction and its validation code. `verifyReceipt` of `@heddle/sdk/admin` checks it without a network.
   *
   * @throws EndorseError, with ENDORSE_REFUSED if a peer still lacks the transaction after a few seconds
   */
  receipt(transactionId: string, options: ReceiptOptions): Promise<Uint8Array> {
    return fetchReceipt(this.context, this.name, transactionId, options)
  }

  /**
   * Returns the status of a transaction, or undefined if the peer has not committed it. In that case it may still be on its way.
   *
   * @throws CommitStatusError; GatewayError TRANSACTION_ALREADY_COMMITTED if the peer joined by a later snapshot
   */
  transactionStatus(transactionId: string, options: StatusOptions & { readonly wait: true }): Promise<CommitStatus>
  transactionStatus(transactionId: string, options?: StatusOptions): Promise<CommitStatus | undefined>
  transactionStatus(transactionId: string, options: StatusOptions = {}): Promise<CommitStatus | undefined> {
    return withCallerStack(transactionStatus(this.context, this.name, transactionId, options))
  }

  /**
   * Returns the number of blocks that the peer has committed. The newest one has the number `height - 1`.
   *
   * @throws EvaluateError
   */
  async height(options: Pick<CallOptions, 'signal'> = {}): Promise<number> {
    checkNames('height', options, ['signal'])
    checkSignal(options.signal)
    return Number((await chainInfo({ context: this.context, channel: this.name, signal: options.signal })).height)
  }

  private eventsOf(chaincode: string, { endBlock }: EventOptions): Pick<EventSource<ChaincodeEvent, never>, 'open' | 'after'> {
    return {
      open: (call, signal) =>
        endBlock === undefined
          ? this.context.connection.chaincodeEvents({ ...call, chaincode }, signal)
          : this.eventsUntil(endBlock, chaincode, call, signal),
      after: ({ blockNumber, transactionId }) => ({ startBlock: blockNumber, afterTransactionId: transactionId }),
    }
  }

  /** Reads the events out of the blocks. A peer's stream of events is silent about a block that has none, so it would not show the end. */
  private async *eventsUntil(endBlock: number, chaincode: string, call: EventsCall, signal: AbortSignal) {
    for await (const block of this.context.connection.blocks({ ...call, afterTransactionId: undefined }, signal)) {
      yield* eventsIn(block, chaincode, call.afterTransactionId)
      call.onProgress?.(block.number + 1, block.hash())
      if (block.number >= endBlock) return
    }
  }

  private eventParts<T extends object>(chaincode: string, options: EventOptions = {}, split: (event: ChaincodeEvent) => T[]) {
    return this.listen<ChaincodeEvent, T & Positioned>(options, {
      ...this.eventsOf(chaincode, options),
      stream: `events/${chaincode}`,
      expand(event, place) {
        const { blockNumber, transactionId } = event
        return place.parts(split(event).map((part) => ({ ...part, blockNumber, transactionId })))
      },
    })
  }

  private writes(
    chaincode: string,
    options: EventOptions = {},
    split?: EventSplitter,
  ): ReturnType<ContractHost['writesAndEvents']> {
    return this.listen(options, {
      stream: `changes/${chaincode}`,
      open: (call, signal) => this.context.connection.blocks(call, signal),
      after: positionAfter,
      expand(block, place) {
        const writes = [...writesByTransaction(block, chaincode, split)].flatMap(place.parts)
        return [{ blockNumber: block.number, position: place.end(), writes }]
      },
    })
  }

  private listen<T, Out>(options: EventOptions, source: EventSource<T, Out>): AsyncIterable<Out> {
    const subscription = new Subscription(this.context, this.name, options, source)
    this.context.checkOpen()
    const { endSignals } = this.context
    const signals = options.signal === undefined ? endSignals : [options.signal, ...endSignals]
    return new EventStream((signal) => subscription.events(signal), signals, subscription.isLive)
  }
}

function writesOf({ txNumber, namespace: chaincode, collection, rwset }: BlockWriteSet): PrivateDataWrite[] {
  // The application gets copies, because a peer in this process may still use the bytes.
  return KVRWSet.decode(new Uint8Array(rwset)).writes.map(({ key, isDelete, value }) => ({
    txNumber,
    chaincode,
    collection,
    key,
    value: isDelete ? undefined : value,
  }))
}

/** @throws GatewayError GATEWAY_BAD_ARGUMENT */
function checkChaincode(name: unknown): asserts name is string {
  if (typeof name !== 'string')
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `the chaincode's name must be a string, not ${typeof name}`)
}
