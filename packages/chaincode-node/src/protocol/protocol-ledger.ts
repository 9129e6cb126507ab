import type { ChaincodeResponse, HistoryPage, LedgerAccess, QueryPage } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import {
  ChaincodeMessage,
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
  ChaincodeMessageType as Type,
} from '@heddle/api/model'
import { MAX_BATCH_RECORDS } from './limits.ts'

type Page = { size: number; bookmark: string }

/** The ledger of one transaction, seen from the chaincode's side of Fabric's protocol. It sends one request at a time. */
export class ProtocolLedger implements LedgerAccess {
  private readonly send: (type: number, payload: Uint8Array) => void
  /** The first request has been sent. */
  private readonly requests: { type: number; payload: Uint8Array; reply: PromiseWithResolvers<Uint8Array> }[] = []
  private readonly historyCursors = new Set<string>()
  private isEnded = false
  /** The event travels with the response. */
  event: { eventName: string; payload: Uint8Array } | undefined

  /** @param send delivers a request to the peer, whose reply must be passed to `receive` */
  constructor(send: (type: number, payload: Uint8Array) => void) {
    this.send = send
  }

  /** Handles the peer's RESPONSE or ERROR. */
  receive({ type, payload }: ChaincodeMessage): void {
    const answered = this.requests.shift()
    if (type === Type.RESPONSE) answered?.reply.resolve(payload)
    else answered?.reply.reject(restoredError(Buffer.from(payload).toString()))
    const [next] = this.requests
    if (next !== undefined) this.send(next.type, next.payload)
  }

  /** Rejects further requests, and waits for those that the chaincode did not await. */
  async end(): Promise<void> {
    this.isEnded = true
    await this.requests.at(-1)?.reply.promise.catch(() => {})
  }

  async getState(key: string, collection = ''): Promise<Uint8Array | undefined> {
    return present(await this.request(Type.GET_STATE, GetState.encode({ key, collection })))
  }

  async getStates(keys: readonly string[], collection = ''): Promise<(Uint8Array | undefined)[]> {
    const replies: Promise<Uint8Array>[] = []
    for (let at = 0; at < keys.length; at += MAX_BATCH_RECORDS) {
      const batch = GetStateMultiple.encode({ keys: keys.slice(at, at + MAX_BATCH_RECORDS), collection })
      replies.push(this.request(Type.GET_STATE_MULTIPLE, batch))
    }
    return (await Promise.all(replies)).flatMap((reply) => GetStateMultipleResult.decode(reply).values.map(present))
  }

  async putState(key: string, value: Uint8Array, collection = ''): Promise<void> {
    await this.request(Type.PUT_STATE, PutState.encode({ key, value, collection }))
  }

  async deleteState(key: string, collection = ''): Promise<void> {
    await this.request(Type.DEL_STATE, DelState.encode({ key, collection }))
  }

  async getStateMetadata(key: string, collection = ''): Promise<ReadonlyMap<string, Uint8Array>> {
    const reply = await this.request(Type.GET_STATE_METADATA, GetStateMetadata.encode({ key, collection }))
    return new Map(StateMetadataResult.decode(reply).entries.map(({ metakey, value }) => [metakey, value]))
  }

  async putStateMetadata(key: string, metakey: string, value: Uint8Array, collection = ''): Promise<void> {
    await this.request(Type.PUT_STATE_METADATA, PutStateMetadata.encode({ key, collection, metadata: { metakey, value } }))
  }

  async getStateByRange(startKey: string, endKey: string, page?: Page, collection = ''): Promise<QueryPage> {
    const request = GetStateByRange.encode({ startKey, endKey, collection, metadata: pageMetadata(page) })
    return statePage(await this.request(Type.GET_STATE_BY_RANGE, request))
  }

  async getQueryResult(query: string, page?: Page, collection = ''): Promise<QueryPage> {
    const request = GetQueryResult.encode({ query, collection, metadata: pageMetadata(page) })
    return statePage(await this.request(Type.GET_QUERY_RESULT, request))
  }

  async getHistoryForKey(key: string): Promise<HistoryPage> {
    return this.historyPage(await this.request(Type.GET_HISTORY_FOR_KEY, GetHistoryForKey.encode({ key })))
  }

  async queryNext(id: string): Promise<QueryPage | HistoryPage> {
    const reply = await this.request(Type.QUERY_STATE_NEXT, QueryStateNext.encode({ id }))
    return this.historyCursors.has(id) ? this.historyPage(reply) : statePage(reply)
  }

  async queryClose(id: string): Promise<void> {
    await this.request(Type.QUERY_STATE_CLOSE, QueryStateClose.encode({ id }))
  }

  async getPrivateDataHash(collection: string, key: string): Promise<Uint8Array | undefined> {
    return present(await this.request(Type.GET_PRIVATE_DATA_HASH, GetState.encode({ key, collection })))
  }

  async purgePrivateData(collection: string, key: string): Promise<void> {
    await this.request(Type.PURGE_PRIVATE_DATA, PurgePrivateState.encode({ key, collection }))
  }

  async invokeChaincode(chaincode: string, args: readonly Uint8Array[], channel: string): Promise<ChaincodeResponse> {
    const name = channel === '' ? chaincode : `${chaincode}/${channel}`
    const reply = await this.request(Type.INVOKE_CHAINCODE, ChaincodeSpec.encode({ chaincodeId: { name }, input: { args } }))
    return Response.decode(ChaincodeMessage.decode(reply).payload)
  }

  setEvent(eventName: string, payload: Uint8Array): void {
    this.event = { eventName, payload }
  }

  private request(type: number, payload: Uint8Array): Promise<Uint8Array> {
    if (this.isEnded) throw new ChaincodeError('CHAINCODE_INVOCATION_ENDED', 'the invocation has ended')
    const reply = Promise.withResolvers<Uint8Array>()
    if (this.requests.push({ type, payload, reply }) === 1) this.send(type, payload)
    return reply.promise
  }

  private historyPage(reply: Uint8Array): HistoryPage {
    const { results, hasMore, id } = QueryResponse.decode(reply)
    if (hasMore) this.historyCursors.add(id)
    const changes = results.map(({ resultBytes }) => {
      const { timestamp, ...change } = KeyModification.decode(resultBytes)
      return { ...change, timestamp: { seconds: Number(timestamp?.seconds ?? 0), nanos: timestamp?.nanos ?? 0 } }
    })
    return { results: changes, cursor: hasMore ? id : undefined }
  }
}

function present(value: Uint8Array): Uint8Array | undefined {
  return value.length === 0 ? undefined : value
}

function pageMetadata(page: Page | undefined): Uint8Array {
  return page === undefined ? new Uint8Array(0) : QueryMetadata.encode({ pageSize: page.size, bookmark: page.bookmark })
}

function statePage(reply: Uint8Array): QueryPage {
  const { results, hasMore, id, metadata } = QueryResponse.decode(reply)
  return {
    results: results.map(({ resultBytes }) => KV.decode(resultBytes)),
    cursor: hasMore ? id : undefined,
    metadata: metadata.length === 0 ? undefined : QueryResponseMetadata.decode(metadata),
  }
}

/** Recovers the code and message from the text in which the peer reports a failed request. */
function restoredError(text: string): Error {
  const [, code, message = text] = /^\w+ failed: transaction ID: [^:]*: (?:([A-Z_]+): )?(.*)$/s.exec(text) ?? []
  return Object.assign(new Error(message), code === undefined ? {} : { code })
}
