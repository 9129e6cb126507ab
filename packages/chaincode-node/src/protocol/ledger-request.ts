import type { HistoryPage, LedgerAccess, QueryPage } from '@heddle/api/chaincode-runtime'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import { calledChaincode } from '@heddle/api/ledger'
import {
  ChaincodeMessage,
  ChaincodeMessageType,
  ChaincodeSpec,
  DelState,
  GetHistoryForKey,
  GetQueryResult,
  GetState,
  GetStateByRange,
  GetStateMetadata,
  GetStateMultiple,
  GetStateMultipleResult,
  KeyModification,
  KV,
  PurgePrivateState,
  PutState,
  PutStateMetadata,
  QueryMetadata,
  QueryResponse,
  QueryResponseMetadata,
  QueryStateClose,
  QueryStateNext,
  Response,
  StateMetadataResult,
  WriteBatchState,
  WriteRecord,
  WriteRecordType,
} from '@heddle/api/model'
import type { Awaitable } from '@heddle/api/utilities'
import { MAX_BATCH_RECORDS } from './limits.ts'

/** The transaction on whose behalf a ledger request is made. */
export interface RequestContext {
  readonly ledger: LedgerAccess
  readonly chaincode: string
  readonly txId: string
  readonly channelId: string
}

type Handler = (payload: Uint8Array, context: RequestContext) => Awaitable<Uint8Array>

const EMPTY = new Uint8Array(0)

/** The ledger request handlers by message type. Each maps a request payload to a response payload. */
const HANDLERS: Readonly<Record<number, Handler>> = {
  [ChaincodeMessageType.GET_STATE]: (payload, { ledger }) => {
    const { key, collection } = GetState.decode(payload)
    return andThen(ledger.getState(key, optional(collection)), (value) => value ?? EMPTY)
  },
  [ChaincodeMessageType.GET_STATE_MULTIPLE]: (payload, { ledger }) => {
    const { keys, collection } = GetStateMultiple.decode(payload)
    checkBatch(keys.length)
    return andThen(ledger.getStates(keys, optional(collection)), (values) =>
      GetStateMultipleResult.encode({ values: values.map((value) => value ?? EMPTY) }),
    )
  },
  [ChaincodeMessageType.PUT_STATE]: (payload, { ledger }) => {
    const { key, value, collection } = PutState.decode(payload)
    return andThen(ledger.putState(key, copy(value), optional(collection)), empty)
  },
  [ChaincodeMessageType.DEL_STATE]: (payload, { ledger }) => {
    const { key, collection } = DelState.decode(payload)
    return andThen(ledger.deleteState(key, optional(collection)), empty)
  },
  [ChaincodeMessageType.PURGE_PRIVATE_DATA]: (payload, { ledger }) => {
    const { key, collection } = PurgePrivateState.decode(payload)
    return andThen(ledger.purgePrivateData(required(collection), key), empty)
  },
  [ChaincodeMessageType.GET_PRIVATE_DATA_HASH]: (payload, { ledger }) => {
    const { key, collection } = GetState.decode(payload)
    return andThen(ledger.getPrivateDataHash(required(collection), key), (hash) => hash ?? EMPTY)
  },
  [ChaincodeMessageType.WRITE_BATCH_STATE]: (payload, { ledger }) => {
    const { rec } = WriteBatchState.decode(payload)
    checkBatch(rec.length)
    return writeEach(rec, 0, ledger)
  },
  [ChaincodeMessageType.GET_STATE_METADATA]: (payload, { ledger }) => {
    const { key, collection } = GetStateMetadata.decode(payload)
    return andThen(ledger.getStateMetadata(key, optional(collection)), (metadata) =>
      StateMetadataResult.encode({ entries: [...(metadata ?? [])].map(([metakey, value]) => ({ metakey, value })) }),
    )
  },
  [ChaincodeMessageType.PUT_STATE_METADATA]: (payload, { ledger }) => {
    const { key, collection, metadata } = PutStateMetadata.decode(payload)
    return andThen(
      ledger.putStateMetadata(key, metadata?.metakey ?? '', copy(metadata?.value ?? EMPTY), optional(collection)),
      empty,
    )
  },
  [ChaincodeMessageType.GET_STATE_BY_RANGE]: (payload, { ledger, chaincode }) => {
    const { startKey, endKey, collection, metadata } = GetStateByRange.decode(payload)
    return andThen(ledger.getStateByRange(startKey, endKey, pageOf(metadata), optional(collection)), (page) =>
      statePage(page, '', chaincode),
    )
  },
  [ChaincodeMessageType.GET_QUERY_RESULT]: (payload, { ledger, chaincode }) => {
    const { query, collection, metadata } = GetQueryResult.decode(payload)
    return andThen(ledger.getQueryResult(query, pageOf(metadata), optional(collection)), (page) => statePage(page, '', chaincode))
  },
  [ChaincodeMessageType.GET_HISTORY_FOR_KEY]: (payload, { ledger }) =>
    andThen(ledger.getHistoryForKey(GetHistoryForKey.decode(payload).key), (page) => historyPage(page, '')),
  [ChaincodeMessageType.QUERY_STATE_NEXT]: (payload, { ledger, chaincode }) => {
    const { id } = QueryStateNext.decode(payload)
    return andThen(ledger.queryNext(id), (page) => (isHistory(page) ? historyPage(page, id) : statePage(page, id, chaincode)))
  },
  [ChaincodeMessageType.QUERY_STATE_CLOSE]: (payload, { ledger }) => {
    const { id } = QueryStateClose.decode(payload)
    return andThen(id === '' ? undefined : ledger.queryClose(id), () => QueryResponse.encode({ id }))
  },
  [ChaincodeMessageType.INVOKE_CHAINCODE]: (payload, { ledger, txId, channelId }) => {
    const { chaincodeId, input } = ChaincodeSpec.decode(payload)
    const { name, channel } = calledChaincode(chaincodeId?.name ?? '')
    return andThen(ledger.invokeChaincode(name, input?.args ?? [], channel), (response) =>
      ChaincodeMessage.encode({
        type: ChaincodeMessageType.COMPLETED,
        payload: Response.encode(response),
        txid: txId,
        channelId,
      }),
    )
  },
}

/** Returns whether a message of this type is a ledger request. */
export function isLedgerRequest(type: number): boolean {
  return HANDLERS[type] !== undefined
}

/**
 * Executes a ledger request and returns the response payload.
 *
 * @throws ChaincodeError, or DecodeError for a malformed payload
 */
export function handleLedgerRequest(type: number, payload: Uint8Array, context: RequestContext): Awaitable<Uint8Array> {
  return HANDLERS[type]!(payload, context)
}

function empty(): Uint8Array {
  return EMPTY
}

/** Copies bytes, because a view would keep the whole enclosing message in memory. */
function copy(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes)
}

/** In Fabric's messages an empty collection means the public state. */
function optional(collection: string): string | undefined {
  return collection === '' ? undefined : collection
}

function required(collection: string): string {
  if (collection === '') throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'collection must not be an empty string')
  return collection
}

function checkBatch(count: number): void {
  if (count <= MAX_BATCH_RECORDS) return
  throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `a batch of ${count} is over the limit of ${MAX_BATCH_RECORDS}`)
}

/** Applies writes in order. If one is rejected, the earlier ones remain applied, as if each had been sent separately. */
function writeEach(records: readonly WriteRecord[], from: number, ledger: LedgerAccess): Awaitable<Uint8Array> {
  for (let at = from; at < records.length; at++) {
    const written = write(records[at]!, ledger)
    if (written instanceof Promise) return written.then(() => writeEach(records, at + 1, ledger))
  }
  return EMPTY
}

function write({ type, key, value, collection, metadata }: WriteRecord, ledger: LedgerAccess): Awaitable<void> {
  switch (type) {
    case WriteRecordType.PUT_STATE:
      return ledger.putState(key, copy(value), optional(collection))
    case WriteRecordType.DEL_STATE:
      return ledger.deleteState(key, optional(collection))
    case WriteRecordType.PUT_STATE_METADATA:
      return ledger.putStateMetadata(key, metadata?.metakey ?? '', copy(metadata?.value ?? EMPTY), optional(collection))
    case WriteRecordType.PURGE_PRIVATE_DATA:
      return ledger.purgePrivateData(required(collection), key)
    default:
      throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', `unknown write type ${type}`)
  }
}

/**
 * Returns undefined for an unpaginated query, which Fabric recognizes by having no metadata, or neither page size nor
 * bookmark.
 */
function pageOf(metadata: Uint8Array): { size: number; bookmark: string } | undefined {
  if (metadata.length === 0) return undefined
  const { pageSize, bookmark } = QueryMetadata.decode(metadata)
  return pageSize === 0 && bookmark === '' ? undefined : { size: pageSize, bookmark }
}

function isHistory(page: QueryPage | HistoryPage): page is HistoryPage {
  const [first] = page.results
  return first !== undefined && 'txId' in first
}

/** @param id the ID of the query being continued */
function statePage({ results, cursor, metadata }: QueryPage, id: string, namespace: string): Uint8Array {
  return QueryResponse.encode({
    // In a chaincode process, which does not know its name on the channel, the results already have the peer's namespace.
    results: results.map((result) => ({ resultBytes: KV.encode({ namespace, ...result }) })),
    hasMore: cursor !== undefined,
    id: cursor ?? id,
    metadata: metadata === undefined ? EMPTY : QueryResponseMetadata.encode(metadata),
  })
}

function historyPage({ results, cursor }: HistoryPage, id: string): Uint8Array {
  return QueryResponse.encode({
    results: results.map((change) => ({ resultBytes: KeyModification.encode(change) })),
    hasMore: cursor !== undefined,
    id: cursor ?? id,
  })
}
