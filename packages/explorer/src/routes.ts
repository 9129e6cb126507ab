import { randomUUID } from 'node:crypto'
import { type Caller, type CallerOf, type ContractFunction, contractMetadata, openState } from '@heddle/rest'
import { type IdentityView, type InspectedLedger, identityView } from '@heddle/sdk/inspect'
import type { FastifyInstance, FastifySchema } from 'fastify'
import type { ActivityMeter } from './activity.ts'
import { search } from './search.ts'
import { ROW_QUERY, type RowQuery, readRows, type TableView, tableViews } from './tables.ts'

/** What the pages need to know about the server and the caller. */
export interface Session {
  /** The peer that answers; undefined for a ledger folder. */
  readonly node: string | undefined
  readonly mspId: string | undefined
  /** Undefined for a read-only viewer. */
  readonly identity: IdentityView | undefined
  readonly mayReadState: boolean
  /** The users that a request may choose to act as, as `ORGANIZATION/NAME`. Empty unless this is a development network. */
  readonly users: readonly {
    readonly id: string
    readonly name: string
    readonly role: string
    readonly mspId: string
    /** Whether the request acts as this user. */
    readonly isCaller: boolean
  }[]
  /** Something that the user must know about the ledger. */
  readonly warning: string | undefined
}

/** What the pages use of a contract's metadata. All of it is empty if the chaincode has none. */
export interface MetadataView {
  readonly functions: readonly ContractFunction[]
  readonly schemas: Readonly<Record<string, unknown>>
  readonly tables: readonly TableView[]
  /** Why the chaincode has given no metadata, if it has not. */
  readonly missing: string | undefined
}

/** What the pages poll to notice that they are outdated. */
export interface Pulse {
  readonly height: number
  /** Changes whenever the ledger is opened again. A development network may then have other blocks with the same numbers. */
  readonly opening: string
}

export interface RouteDeps {
  readonly callerOf: CallerOf
  readonly activity: ActivityMeter
  readonly users: (caller: Caller) => Session['users']
  readonly warning: string | undefined
}

/** Keeps a route out of the OpenAPI document. */
const HIDDEN = { hide: true } as FastifySchema

interface InChannel {
  Params: { readonly channel: string }
}

interface InChaincode {
  Params: { readonly channel: string; readonly chaincode: string }
}

/** The routes that the pages need besides those of the REST gateway. They are not a public interface. */
export function explorerRoutes(app: FastifyInstance, { callerOf, activity, users, warning }: RouteDeps): void {
  const hidden = { schema: HIDDEN }
  const openings = new WeakMap<InspectedLedger, string>()

  app.get('/session', hidden, async (request): Promise<Session> => {
    const caller = callerOf(request)
    const { peer, identity } = caller
    const shown = identity && identityView(identity.identity)
    return {
      node: peer?.node,
      mspId: peer?.mspId,
      identity: shown,
      mayReadState: caller.mayReadState(),
      users: users(caller),
      warning,
    }
  })

  app.get<InChannel>('/channels/:channel/pulse', hidden, async (request): Promise<Pulse> => {
    const { ledger } = callerOf(request).inspect(request.params.channel, 'qscc/GetChainInfo')
    if (!openings.has(ledger)) openings.set(ledger, randomUUID())
    return { height: ledger.height, opening: openings.get(ledger)! }
  })

  app.get<InChannel>('/channels/:channel/network', hidden, async (request) => {
    const caller = callerOf(request)
    const { peer } = caller
    const { channel } = request.params
    caller.inspect(channel, 'qscc/GetChainInfo')
    const status = await peer?.status(channel, { mspId: caller.identity?.mspId ?? '' })
    return { status, activity: peer && activity.of(peer, channel) }
  })

  app.get<{ Params: { channel: string; id: string } }>(
    '/channels/:channel/transactions/:id/timeline',
    hidden,
    async (request) => {
      const caller = callerOf(request)
      const { channel, id } = request.params
      caller.inspect(channel, 'qscc/GetTransactionByID')
      return { timeline: await caller.peer?.timeline(channel, id, { mspId: caller.identity?.mspId ?? '' }) }
    },
  )

  app.get<InChannel>('/channels/:channel/conflicts', hidden, async (request) =>
    callerOf(request).inspect(request.params.channel, 'qscc/GetBlockByNumber').conflicts(),
  )

  app.get<InChaincode>('/channels/:channel/chaincodes/:chaincode/metadata', hidden, async (request): Promise<MetadataView> => {
    const { channel, chaincode } = request.params
    let missing: string | undefined
    const metadata = await contractMetadata(callerOf(request).gateway(), channel, chaincode, (reason) => (missing = reason))
    const { functions = [], schemas = {}, tables = [] } = metadata ?? {}
    return { functions, schemas, tables: tableViews(tables), missing }
  })

  app.post<InChaincode & { Body: RowQuery }>(
    '/channels/:channel/chaincodes/:chaincode/tables/rows',
    { schema: { ...HIDDEN, body: ROW_QUERY } },
    async (request) => {
      const { params, body } = request
      const { ledger, namespace } = await openState(callerOf(request), params.channel, params.chaincode, body.collection)
      return readRows(ledger.state, namespace, body)
    },
  )

  const properties = { q: { type: 'string', minLength: 1, maxLength: 1024 }, before: { type: 'integer', minimum: 0 } }
  const querystring = { type: 'object', required: ['q'], properties }
  app.get<InChannel & { Querystring: { q: string; before?: number } }>(
    '/channels/:channel/search',
    { schema: { ...HIDDEN, querystring } },
    async (request) => search(callerOf(request), request.params.channel, request.query.q, request.query.before),
  )
}
