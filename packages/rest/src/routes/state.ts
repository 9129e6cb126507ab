import type { Height, KeyedValue, QueryStatistics } from '@heddle/api/state-db'
import { messageOf } from '@heddle/api/utilities'
import { HeddleError } from '@heddle/sdk'
import {
  historyPage,
  type InspectedLedger,
  LIST_VALUE_BYTES,
  listState,
  privateNamespace,
  queryState,
  type StatePage,
  timeView,
  type ValueView,
  valueView,
} from '@heddle/sdk/inspect'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Caller, CallerOf } from '../caller.ts'
import { found, RestError } from '../errors.ts'
import { CHAINCODE, CHAINCODE_NAME, count, ENTRY, HISTORY_PAGE, route, STATE_PAGE, strict, text } from '../schemas.ts'

/** A key of the state with its value. */
export interface EntryView {
  readonly key: string
  readonly value: ValueView
  /** The position of the transaction that wrote it. */
  readonly version: Height
}

/** A page of keys. Its values are cut to 1 KiB. */
export interface StatePageView {
  readonly entries: readonly EntryView[]
  readonly bookmark: string | undefined
  readonly statistics: QueryStatistics | undefined
}

/** A page of the changes of a key. A deletion has no value. */
export interface HistoryPageView {
  readonly changes: readonly {
    readonly transactionId: string
    readonly timestamp: string | undefined
    readonly value: ValueView | undefined
  }[]
  readonly bookmark: string | undefined
  /** Present if the peer lacks the blocks before this one, and therefore their changes. */
  readonly firstBlock: number | undefined
}

interface Paging {
  readonly limit?: number
  readonly bookmark?: string
}

interface StateRoute<Query> {
  Params: { readonly channel: string; readonly chaincode: string }
  Querystring: Query & { readonly collection?: string }
}

const COLLECTION = { collection: text("Read the peer's private values of this collection instead of the public state.") }
const KEY = { key: text('In a composite key, U+0000 (`%00`) precedes the object type and follows each part.') }
const PARTS = text(
  'Words that each begin a part of a composite key, in any order. A page examines at most 10,000 keys, so an empty one may have a bookmark.',
  { maxLength: 1024 },
)
const PAGING = {
  limit: count('The number of results.', { minimum: 1, maximum: 1000, default: 100 }),
  bookmark: text('From the previous page.'),
}
const OLDEST_FIRST = { type: 'boolean', default: false, description: 'Start with the first change instead of the last.' }
const PATH = '/channels/:channel/chaincodes/:chaincode'

/**
 * Returns the ledger and the namespace of a chaincode's raw state, or of one of its collections. No chaincode runs, so only administrators of
 * the peer's organization may read it.
 *
 * @throws RestError REST_BAD_REQUEST, REST_FORBIDDEN
 */
export async function openState(
  caller: Caller,
  channel: string,
  chaincode: string,
  collection: string | undefined,
): Promise<{ readonly ledger: InspectedLedger; readonly namespace: string }> {
  // The namespace of a collection would otherwise pass for the name of a chaincode.
  if (!CHAINCODE_NAME.test(chaincode)) throw new RestError('REST_BAD_REQUEST', `chaincode must match ${CHAINCODE_NAME.source}`)
  const { ledger } = caller.inspect(channel, 'qscc/GetBlockByNumber')
  if (!caller.mayReadState())
    throw new RestError(
      'REST_FORBIDDEN',
      `raw state bypasses the chaincode's access control, and needs an administrator of ${caller.peer?.mspId}`,
    )
  if (collection === undefined) return { ledger, namespace: chaincode }
  if (!(await caller.mayReadCollection(channel, chaincode, collection)))
    throw new RestError(
      'REST_FORBIDDEN',
      `only an administrator of a member organization may read collection ${collection.slice(0, 250)}, if the chaincode has one of that name`,
    )
  return { ledger, namespace: privateNamespace(chaincode, collection) }
}

export function stateRoutes(app: FastifyInstance, callerOf: CallerOf): void {
  const open = (request: FastifyRequest<StateRoute<unknown>>) =>
    openState(callerOf(request), request.params.channel, request.params.chaincode, request.query.collection)

  app.get<StateRoute<Paging & { prefix?: string; parts?: string }>>(
    `${PATH}/state`,
    route('listState', 'List keys and values in key order', CHAINCODE, STATE_PAGE, {
      querystring: strict({ prefix: text('The start of the keys.'), parts: PARTS, ...PAGING, ...COLLECTION }),
    }),
    async (request) => {
      const { ledger, namespace } = await open(request)
      return pageView(await listState(ledger.state, namespace, request.query))
    },
  )

  app.post<StateRoute<Paging> & { Body: object }>(
    `${PATH}/state/query`,
    route('queryState', 'Run a rich query', CHAINCODE, STATE_PAGE, {
      querystring: strict({ ...PAGING, ...COLLECTION }),
      body: { type: 'object', required: ['selector'], description: "A query in CouchDB's syntax." },
    }),
    async (request) => {
      const { ledger, namespace } = await open(request)
      return pageView(await queryState(ledger.state, namespace, queryText(request.body), request.query).catch(badRequest))
    },
  )

  app.get<StateRoute<{ key: string; maxBytes?: number }>>(
    `${PATH}/state/value`,
    route('getState', 'Get the value of a key', CHAINCODE, ENTRY, {
      querystring: strict({ ...KEY, maxBytes: count('Cut the value to this size. Default: the whole value.'), ...COLLECTION }, [
        'key',
      ]),
    }),
    async (request) => {
      const { ledger, namespace } = await open(request)
      const { key, maxBytes = Number.POSITIVE_INFINITY } = request.query
      const { value, version } = found(await ledger.state.get(namespace, key), `key ${JSON.stringify(key)}`)
      return entryView({ key, value, version }, maxBytes)
    },
  )

  app.get<StateRoute<Paging & { key: string; oldestFirst: boolean }>>(
    `${PATH}/state/history`,
    route('getHistory', 'List the changes of a public key', CHAINCODE, HISTORY_PAGE, {
      querystring: strict({ ...KEY, ...PAGING, oldestFirst: OLDEST_FIRST }, ['key']),
    }),
    async (request): Promise<HistoryPageView> => {
      const { ledger, namespace } = await open(request)
      const { changes, bookmark } = await historyPage(
        (options) => ledger.history(namespace, request.query.key, options),
        request.query,
      ).catch(badRequest)
      return {
        changes: changes.map(({ txId, timestamp, value, isDelete }) => ({
          transactionId: txId,
          timestamp: timeView(timestamp),
          value: isDelete ? undefined : valueView(value),
        })),
        bookmark,
        firstBlock: ledger.first || undefined,
      }
    },
  )
}

function badRequest(cause: unknown): never {
  if (!(cause instanceof HeddleError && cause.duty === 'fix-input')) throw cause
  throw new RestError('REST_BAD_REQUEST', messageOf(cause), {}, { cause })
}

function queryText(query: unknown): string {
  try {
    return JSON.stringify(query)
  } catch (cause) {
    throw new RestError('REST_BAD_REQUEST', 'the query is nested too deeply', {}, { cause })
  }
}

function pageView({ entries, bookmark, statistics }: StatePage): StatePageView {
  return { entries: entries.map((entry) => entryView(entry, LIST_VALUE_BYTES)), bookmark, statistics }
}

function entryView(
  { key, value, version: { blockNumber, txNumber } }: Omit<KeyedValue, 'metadata'>,
  maxBytes: number,
): EntryView {
  return { key, value: valueView(value, maxBytes), version: { blockNumber, txNumber } }
}
