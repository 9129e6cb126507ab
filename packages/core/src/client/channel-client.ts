import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/model'
import { KVRWSet } from '@heddle/api/model'
import type { Checkpointer } from './checkpointer.ts'
import type { ChaincodeEvent, EventPosition, EventsCall } from './connection.ts'
import type { GatewayContext } from './context.ts'
import { Contract } from './contract.ts'
import { GatewayError, refusalOf } from './errors.ts'
import { EventStream } from './event-stream.ts'
import type { KnownName, NetworkNames } from './names.ts'
import { type CallOptions, checkNames } from './options.ts'

/** Options that control where an event stream starts and when it ends. */
export interface EventOptions {
  /**
   * The first block. Ignored if the checkpoint has a position. Default: the next block committed after the stream is
   * created.
   */
  readonly startBlock?: number
  /** Resumes after this checkpoint. The application must advance the checkpoint after it processes each event. */
  readonly checkpoint?: Pick<Checkpointer, 'read'>
  readonly signal?: AbortSignal
}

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
}

/** What a library for typed contracts builds its client on. */
export interface ContractHost {
  readonly raw: Contract
  events(options?: EventOptions): AsyncIterable<ChaincodeEvent>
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
      return chaincode.createClient({
        raw: this.contract(chaincode.name),
        events: (options) => this.chaincodeEvents(chaincode.name, options),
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
   * Streams the events of a chaincode's valid transactions in ledger order. The stream ends when the loop is exited,
   * the signal is aborted, the gateway is closed or the network stops.
   *
   * @throws EventsError
   */
  chaincodeEvents<Name extends string>(
    chaincode: KnownName<Name, N['chaincode']>,
    options: EventOptions = {},
  ): AsyncIterable<ChaincodeEvent> {
    checkChaincode(chaincode)
    const call = { ...this.call(options), chaincode }
    return this.stream(options, call, (signal) => this.context.connection.chaincodeEvents(call, signal))
  }

  /** Streams blocks in order, with their validation flags. */
  blockEvents(options: EventOptions = {}): AsyncIterable<Block> {
    const call = this.call(options)
    return this.stream(options, call, (signal) => this.context.connection.blocks(call, signal))
  }

  /**
   * Streams blocks like `blockEvents`, each with the private data that a peer of the client's organization has for it. Data that
   * the peer obtains later is not sent afterward; read the block again for it.
   */
  blockAndPrivateDataEvents(options: EventOptions = {}): AsyncIterable<BlockAndPrivateData> {
    const call = this.call(options)
    const { connection } = this.context
    return this.stream(options, call, async function* (signal) {
      for await (const { block, writeSets } of connection.blocksWithWriteSets(call, signal))
        yield { block, privateData: writeSets.flatMap(writesOf) }
    })
  }

  private call(options: EventOptions): EventsCall {
    const sign = (request: Uint8Array) => this.context.signRequest(request)
    return { channel: this.name, identity: this.context.identity.identity, sign, ...position(options) }
  }

  private stream<T>(
    { signal }: EventOptions,
    { startBlock }: EventsCall,
    open: (signal: AbortSignal) => AsyncIterable<T>,
  ): AsyncIterable<T> {
    this.context.checkOpen()
    const { endSignals } = this.context
    return new EventStream(open, signal === undefined ? endSignals : [signal, ...endSignals], startBlock === undefined)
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

/** @throws GatewayError GATEWAY_BAD_ARGUMENT */
function position(options: EventOptions): EventPosition {
  checkNames('event', options, ['startBlock', 'checkpoint', 'signal'])
  const { startBlock, checkpoint } = options
  // Fabric's client takes a bigint, which would print like a valid number.
  if (startBlock !== undefined && typeof startBlock !== 'number')
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `startBlock must be of type number, not ${typeof startBlock}`)
  if (startBlock !== undefined && (!Number.isSafeInteger(startBlock) || startBlock < 0))
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `startBlock must be a block number, not ${startBlock}`)
  if (checkpoint !== undefined && typeof checkpoint.read !== 'function')
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', 'checkpoint must be created by fileCheckpointer or inMemoryCheckpointer')
  const reached = checkpoint?.read()
  if (reached?.blockNumber === undefined) return { startBlock }
  return { startBlock: reached.blockNumber, afterTransactionId: reached.transactionId }
}
