import type { ChaincodeResponse, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { copyBytes } from '@heddle/api/internal/model/byte-slab'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import { CALLER_DECORATION, calledChaincode } from '@heddle/api/internal/model/namespace'
import { sha256Hex } from '@heddle/api/internal/model/sha256'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import type { Awaitable } from '@heddle/api/utilities'
import Long from 'long'
import {
  checkSimpleBound,
  createCompositeKey,
  FIRST_SIMPLE_KEY,
  partialCompositeRange,
  splitCompositeKey,
} from './composite-key.ts'
import {
  failedQuery,
  type HistoryQueryIterator,
  historyQuery,
  type KeyChange,
  type KeyValue,
  type PageResult,
  pagedStateQuery,
  type QueryPromise,
  type StateQueryIterator,
  stateQuery,
} from './query-iterator.ts'
import { RESPONSE_CODE } from './response.ts'
import { type SignedProposalView, signedProposalView } from './signed-proposal.ts'
import { CONTEXT, type StubContext } from './stub-context.ts'
import { defineStubFields } from './stub-fields.ts'

/** The name of the metadata entry that holds a key's endorsement policy. */
const VALIDATION_PARAMETER = 'VALIDATION_PARAMETER'
const EPOCH = new Uint8Array(8)

/**
 * A chaincode's interface to its invocation and the ledger. It has the public methods of fabric-shim's ChaincodeStub,
 * so chaincode written for Fabric runs unchanged. An absent key reads as an empty Buffer. Methods that access the
 * ledger reject with a ChaincodeError; the others throw it.
 *
 * Bytes are copied in both directions, so chaincode may modify its buffers. Objects have their properties in
 * fabric-shim's order, because chaincode may write them as JSON and another endorser may run it on fabric-shim.
 */
export class ChaincodeStub {
  static readonly RESPONSE_CODE: typeof RESPONSE_CODE = RESPONSE_CODE

  /** The same as `getTxID()`. Like the other fields of fabric-shim's stub, it exists for compatibility. */
  txId: string
  /** The same as `getChannelID()`. */
  channel_id: string
  /** @internal */
  readonly [CONTEXT]: () => StubContext

  /** @param mspId the organization of the peer that runs the chaincode */
  constructor(invocation: Invocation, ledger: LedgerAccess, mspId: string) {
    const context: StubContext = { invocation, ledger, mspId }
    // V8 would allocate the function in the old generation if it were assigned directly, and the invocation would follow it there.
    const getContext = (): StubContext => context
    this[CONTEXT] = getContext
    this.txId = invocation.txId
    this.channel_id = invocation.channelId
  }

  getArgs(): string[] {
    return this.getStringArgs()
  }

  getStringArgs(): string[] {
    const context = this[CONTEXT]()
    context.args ??= context.invocation.args.map((arg) => Buffer.from(arg).toString())
    return context.args
  }

  getBufferArgs(): Buffer[] {
    const context = this[CONTEXT]()
    context.buffers ??= context.invocation.args.map((arg) => Buffer.from(arg))
    return context.buffers
  }

  /** Returns the first argument as the function name, and the rest as its parameters. */
  getFunctionAndParameters(): { fcn: string; params: string[] } {
    const [fcn = '', ...params] = this.getStringArgs()
    return { fcn, params }
  }

  getTxID(): string {
    return this[CONTEXT]().invocation.txId
  }

  getChannelID(): string {
    return this[CONTEXT]().invocation.channelId
  }

  /** Returns the MSP ID and PEM certificate of the client that created the proposal. */
  getCreator(): { mspid: string; idBytes: Uint8Array } {
    const context = this[CONTEXT]()
    if (context.creator === undefined) {
      const { mspid, idBytes } = SerializedIdentity.decode(context.invocation.creator)
      context.creator = { mspid, idBytes: Uint8Array.from(idBytes) }
    }
    return context.creator
  }

  /** Returns the MSP ID of the peer that runs the chaincode. It differs between endorsers, so do not write it to the ledger. */
  getMspID(): string {
    return this[CONTEXT]().mspId
  }

  getTransient(): Map<string, Buffer> {
    const context = this[CONTEXT]()
    context.transient ??= bufferMap(context.invocation.transient)
    return context.transient
  }

  getSignedProposal(): SignedProposalView {
    return signedProposalView(this[CONTEXT]().invocation.signedProposal)
  }

  /** Returns the time at which the client created the proposal, which is the same on every endorser. */
  getTxTimestamp(): { seconds: Long; nanos: number } {
    const { seconds, nanos } = this[CONTEXT]().invocation.timestamp
    return { nanos, seconds: Long.fromNumber(seconds, true) }
  }

  getDateTimestamp(): Date {
    const { seconds, nanos } = this[CONTEXT]().invocation.timestamp
    return new Date(seconds * 1000 + Math.floor(nanos / 1_000_000))
  }

  /** Returns the hex SHA-256 of nonce, creator and epoch, which binds a transaction to its proposal. */
  getBinding(): string {
    const { nonce, creator } = this[CONTEXT]().invocation
    return sha256Hex(nonce, creator, EPOCH)
  }

  /** Returns the data that the peer added to the invocation. */
  getDecorations(): Map<string, Buffer> {
    const decorations = bufferMap(this[CONTEXT]().invocation.decorations)
    decorations.delete(CALLER_DECORATION)
    return decorations
  }

  /**
   * Returns the name of the chaincode that has called this one directly, which is empty if that runs on another channel. Undefined if the
   * client has called it. fabric-shim has no such method.
   */
  getCallingChaincode(): string | undefined {
    const name = this[CONTEXT]().invocation.decorations.get(CALLER_DECORATION)
    return name && Buffer.from(name).toString()
  }

  getState(key: string): Promise<Buffer> {
    return readLedger(() => ledgerOf(this).getState(text(key, 'key')), buffer)
  }

  getMultipleStates(keys: string[]): Promise<Buffer[]> {
    return readLedger(() => ledgerOf(this).getStates(keyList(keys)), buffers)
  }

  /** An empty value deletes the key. */
  putState(key: string, value: Uint8Array | string): Promise<void> {
    return writeLedger(() => ledgerOf(this).putState(text(key, 'key'), bytes(value, 'value')))
  }

  deleteState(key: string): Promise<void> {
    return writeLedger(() => ledgerOf(this).deleteState(text(key, 'key')))
  }

  /**
   * Sets a key-level endorsement policy, which replaces the chaincode's. An empty or missing policy removes it. See
   * KeyEndorsementPolicy.
   */
  setStateValidationParameter(key: string, policy?: Uint8Array | null): Promise<void> {
    return writeLedger(() =>
      ledgerOf(this).putStateMetadata(text(key, 'key'), VALIDATION_PARAMETER, bytes(policy ?? '', 'policy')),
    )
  }

  /** Returns the key-level endorsement policy, or undefined if the key has none. */
  getStateValidationParameter(key: string): Promise<Uint8Array | undefined> {
    return readLedger(() => ledgerOf(this).getStateMetadata(text(key, 'key')), policyIn)
  }

  /**
   * Returns the simple keys from `startKey` inclusive to `endKey` exclusive, in byte order, with phantom protection. An
   * empty bound is open.
   */
  getStateByRange(startKey: string, endKey: string): QueryPromise<StateQueryIterator, KeyValue> {
    return simpleRange(startKey, endKey, (start, end) =>
      stateQuery(ledgerOf(this), () => ledgerOf(this).getStateByRange(start, end)),
    )
  }

  /** Returns one page of a range. Only read-only transactions may use it. */
  getStateByRangeWithPagination(
    startKey: string,
    endKey: string,
    pageSize: number,
    bookmark = '',
  ): QueryPromise<PageResult, KeyValue> {
    return simpleRange(startKey, endKey, (start, end) =>
      pagedStateQuery(ledgerOf(this), () => ledgerOf(this).getStateByRange(start, end, page(pageSize, bookmark))),
    )
  }

  /** Returns all composite keys that start with the given type and attributes. */
  getStateByPartialCompositeKey(objectType: string, attributes: string[]): QueryPromise<StateQueryIterator, KeyValue> {
    return partialRange(objectType, attributes, (start, end) =>
      stateQuery(ledgerOf(this), () => ledgerOf(this).getStateByRange(start, end)),
    )
  }

  /**
   * Like `getStateByRange`, for composite keys. Unlike a page, it lets a transaction that writes continue a scan from any key.
   * fabric-shim has no such method.
   */
  getStateByCompositeKeyRange(startKey: string, endKey: string): QueryPromise<StateQueryIterator, KeyValue> {
    return stateQuery(ledgerOf(this), () => ledgerOf(this).getStateByRange(text(startKey, 'key'), text(endKey, 'key')))
  }

  getStateByPartialCompositeKeyWithPagination(
    objectType: string,
    attributes: string[],
    pageSize: number,
    bookmark = '',
  ): QueryPromise<PageResult, KeyValue> {
    return partialRange(objectType, attributes, (start, end) =>
      pagedStateQuery(ledgerOf(this), () => ledgerOf(this).getStateByRange(start, end, page(pageSize, bookmark))),
    )
  }

  /** Runs a rich query in the state database's own language, without phantom protection. */
  getQueryResult(query: string): QueryPromise<StateQueryIterator, KeyValue> {
    return stateQuery(ledgerOf(this), () => ledgerOf(this).getQueryResult(text(query, 'query')))
  }

  getQueryResultWithPagination(query: string, pageSize: number, bookmark = ''): QueryPromise<PageResult, KeyValue> {
    return pagedStateQuery(ledgerOf(this), () => ledgerOf(this).getQueryResult(text(query, 'query'), page(pageSize, bookmark)))
  }

  /** Returns the committed modifications of a key, newest first. The result is not checked at validation. */
  getHistoryForKey(key: string): QueryPromise<HistoryQueryIterator, KeyChange> {
    return historyQuery(ledgerOf(this), () => ledgerOf(this).getHistoryForKey(text(key, 'key')))
  }

  createCompositeKey(objectType: string, attributes: readonly string[]): string {
    return createCompositeKey(objectType, attributes)
  }

  splitCompositeKey(compositeKey: string): { objectType: string | null; attributes: string[] } {
    return splitCompositeKey(compositeKey)
  }

  /**
   * Calls another chaincode. On the same channel it joins this transaction, and its endorsement policy applies to what
   * it writes. On another channel it can only read. Its events are dropped, unless it is a typed contract.
   */
  invokeChaincode(
    chaincodeName: string,
    args: readonly (string | Uint8Array)[],
    channel?: string | null,
  ): Promise<ChaincodeResponse & { payload: Buffer }> {
    return readLedger(
      () => {
        if (!Array.isArray(args)) throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'args must be an array')
        const sent = args.map((arg: string | Uint8Array) => bytes(arg, 'argument'))
        const called = calledChaincode(text(chaincodeName, 'chaincode name'))
        return ledgerOf(this).invokeChaincode(called.name, sent, text(channel || called.channel, 'channel'))
      },
      ({ status, message, payload }) => ({ status, message, payload: Buffer.from(payload) }),
    )
  }

  /** Sets the transaction's event. Only the last event of the chaincode that the client invoked is recorded. */
  setEvent(name: string, payload?: Uint8Array | string | null): void {
    if (typeof name !== 'string' || name === '') throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'an event must have a name')
    const result = ledgerOf(this).setEvent(name, bytes(payload ?? '', 'payload'))
    if (result instanceof Promise) void handled(result)
  }

  /** Returns the SHA-256 of a private value, which every peer of the channel has; empty if there is no value. */
  getPrivateDataHash(collection: string, key: string): Promise<Buffer> {
    return readLedger(() => ledgerOf(this).getPrivateDataHash(named(collection), text(key, 'key')), buffer)
  }

  /** Does nothing, because writes are always batched. It exists for compatibility. */
  startWriteBatch(): void {}

  async finishWriteBatch(): Promise<void> {}

  /**
   * Returns a value of a private data collection; empty if there is none. Rejects with PRIVATE_DATA_UNAVAILABLE if the
   * key exists but this peer does not have its value.
   */
  getPrivateData(collection: string, key: string): Promise<Buffer> {
    return readLedger(() => ledgerOf(this).getState(text(key, 'key'), named(collection)), buffer)
  }

  getMultiplePrivateData(collection: string, keys: string[]): Promise<Buffer[]> {
    return readLedger(() => ledgerOf(this).getStates(keyList(keys), named(collection)), buffers)
  }

  /** Writes a private value. The transaction contains only the hashes of key and value. An empty value deletes the key. */
  putPrivateData(collection: string, key: string, value: Uint8Array | string): Promise<void> {
    return writeLedger(() => ledgerOf(this).putState(text(key, 'key'), bytes(value, 'value'), named(collection)))
  }

  /** Deletes a private key. Peers retain its earlier values; see `purgePrivateData`. */
  deletePrivateData(collection: string, key: string): Promise<void> {
    return writeLedger(() => ledgerOf(this).deleteState(text(key, 'key'), named(collection)))
  }

  /** Deletes a private key, and erases all its earlier values from every peer. */
  purgePrivateData(collection: string, key: string): Promise<void> {
    return writeLedger(() => ledgerOf(this).purgePrivateData(named(collection), text(key, 'key')))
  }

  /** Sets the endorsement policy of a private key, which replaces the collection's. An empty or missing policy removes it. */
  setPrivateDataValidationParameter(collection: string, key: string, policy?: Uint8Array | null): Promise<void> {
    return writeLedger(() =>
      ledgerOf(this).putStateMetadata(text(key, 'key'), VALIDATION_PARAMETER, bytes(policy ?? '', 'policy'), named(collection)),
    )
  }

  /** Returns the endorsement policy of a private key, or undefined if the key has none. */
  getPrivateDataValidationParameter(collection: string, key: string): Promise<Uint8Array | undefined> {
    return readLedger(() => ledgerOf(this).getStateMetadata(text(key, 'key'), named(collection)), policyIn)
  }

  /**
   * Returns the private keys in a range whose values this peer has. Only read-only transactions may query private data.
   * As in fabric-shim, private queries resolve to an object with the property `iterator`.
   */
  getPrivateDataByRange(collection: string, startKey: string, endKey: string): QueryPromise<PageResult, KeyValue> {
    return pagedStateQuery(ledgerOf(this), () =>
      ledgerOf(this).getStateByRange(
        text(startKey || FIRST_SIMPLE_KEY, 'key'),
        text(endKey || '', 'key'),
        undefined,
        named(collection),
      ),
    )
  }

  getPrivateDataByPartialCompositeKey(
    collection: string,
    objectType: string,
    attributes: string[],
  ): QueryPromise<PageResult, KeyValue> {
    return partialRange(objectType, attributes, (start, end) => this.getPrivateDataByRange(collection, start, end))
  }

  getPrivateDataQueryResult(collection: string, query: string): QueryPromise<PageResult, KeyValue> {
    return pagedStateQuery(ledgerOf(this), () =>
      ledgerOf(this).getQueryResult(text(query, 'query'), undefined, named(collection)),
    )
  }
}

defineStubFields(ChaincodeStub.prototype)

function ledgerOf(stub: ChaincodeStub): LedgerAccess {
  return stub[CONTEXT]().ledger
}

function simpleRange<R>(
  startKey: string,
  endKey: string,
  open: (start: string, end: string) => QueryPromise<R, KeyValue>,
): QueryPromise<R, KeyValue> {
  const start = startKey || FIRST_SIMPLE_KEY
  const end = endKey || ''
  try {
    checkSimpleBound(start)
    checkSimpleBound(end)
  } catch (error) {
    return failedQuery(error)
  }
  return open(start, end)
}

function partialRange<R>(
  objectType: string,
  attributes: readonly string[],
  open: (start: string, end: string) => QueryPromise<R, KeyValue>,
): QueryPromise<R, KeyValue> {
  const { start, end } = partialCompositeRange(objectType, attributes)
  return open(start, end)
}

/**
 * The result of a write, as in fabric-shim. Contracts often return it, which makes its JSON their response, and that
 * must be the same on every endorser whatever its runtime.
 */
const WRITTEN = Promise.resolve(Buffer.alloc(0)) as Promise<unknown> as Promise<void>

/** Reads from the ledger and converts the result. A synchronous failure also becomes a rejection. */
function readLedger<T, R>(read: () => Awaitable<T>, convert: (answer: T) => R): Promise<R> {
  try {
    const answer = read()
    if (answer instanceof Promise) return handled(answer.then(convert))
    return Promise.resolve(convert(answer))
  } catch (error) {
    return handled(Promise.reject(error))
  }
}

/** Writes to the ledger. A synchronous failure also becomes a rejection. */
function writeLedger(write: () => Awaitable<void>): Promise<void> {
  try {
    const written = write()
    return written instanceof Promise ? handled(written.then(() => WRITTEN)) : WRITTEN
  } catch (error) {
    return handled(Promise.reject(error))
  }
}

function buffer(value: Uint8Array | undefined): Buffer {
  return value === undefined ? Buffer.alloc(0) : Buffer.from(value)
}

function buffers(values: readonly (Uint8Array | undefined)[]): Buffer[] {
  return values.map(buffer)
}

function bufferMap(values: ReadonlyMap<string, Uint8Array>): Map<string, Buffer> {
  return new Map([...values].map(([name, value]) => [name, Buffer.from(value)]))
}

function policyIn(metadata: ReadonlyMap<string, Uint8Array> | undefined): Uint8Array | undefined {
  const policy = metadata?.get(VALIDATION_PARAMETER)
  // Not a Buffer, as in fabric-shim; otherwise `toString('hex')` would give different results on the two.
  return policy && new Uint8Array(policy)
}

function text(value: unknown, what: string): string {
  if (typeof value === 'string') return value
  throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `${what} must be a string, not ${typeof value}`)
}

function keyList(keys: unknown): string[] {
  if (Array.isArray(keys)) return keys.map((key) => text(key, 'key'))
  throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'keys must be an array of strings')
}

function named(collection: unknown): string {
  if (typeof collection === 'string' && collection !== '') return collection
  throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'collection must be a valid string')
}

function bytes(value: unknown, what: string): Uint8Array {
  if (typeof value === 'string') return Buffer.from(value)
  if (value instanceof Uint8Array) return copyBytes(value)
  throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `${what} must be bytes or a string, not ${typeof value}`)
}

function page(size: unknown, bookmark: unknown): { size: number; bookmark: string } {
  // Chaincode often passes on a string argument, and fabric-shim accepts digits as a number.
  const count = typeof size === 'string' && /^\d{1,10}$/.test(size) ? Number(size) : size
  if (typeof count !== 'number') throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'the page size must be a number')
  return { size: count, bookmark: bookmark === undefined || bookmark === null ? '' : text(bookmark, 'bookmark') }
}
