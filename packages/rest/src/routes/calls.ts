import { type ValueView, valueView } from '@heddle/sdk/inspect'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { transactionBudget } from '../budgets.ts'
import type { CallerOf } from '../caller.ts'
import { contractMetadata } from '../contract-metadata.ts'
import { found, RestError } from '../errors.ts'
import { checkValues } from '../exact-numbers.ts'
import { hasTooManyContainers, isTooDeep, longNumbersIn, mayBeJson, parseExactly } from '../json.ts'
import {
  CHAINCODE,
  COMMIT_STATUS,
  callBody,
  FUNCTION_VIEW,
  list,
  object,
  RESULT,
  route,
  SUBMITTED,
  strict,
  TRANSACTION,
  text,
} from '../schemas.ts'
import { type Call, commitStatus, IdempotentSubmitter, submit } from '../submission.ts'

/** A chaincode's result. `json` is its parsed text, if that is JSON without inexact numbers, very deep nesting or very many objects. */
export interface ResultView extends ValueView {
  readonly json?: unknown
}

interface CallRoute {
  Params: { readonly channel: string; readonly chaincode: string; readonly function: string }
  Body: {
    readonly args?: readonly unknown[]
    readonly transient?: Readonly<Record<string, unknown>>
    readonly encoding?: 'utf8' | 'base64'
    readonly endorsingOrganizations?: readonly string[]
    readonly avoidConflicts?: boolean
    readonly asOfBlock?: number
    readonly isInit?: boolean
  }
}

const PATH = '/channels/:channel/chaincodes/:chaincode'
const FUNCTION = { ...CHAINCODE, function: text('The name of the function, or `CONTRACT:FUNCTION`.') }
const BASE64 = /^(?:[A-Za-z0-9+/_-]*)={0,2}$/

/** Calls of chaincodes. They go through the gateway as the caller's identity, so the peers apply the channel's ACLs. */
export function callRoutes(app: FastifyInstance, callerOf: CallerOf): void {
  const idempotent = new IdempotentSubmitter()
  const hold = transactionBudget()
  const preValidation = async (request: FastifyRequest) => {
    // A function without arguments needs no body.
    request.body ??= {}
    // Validation would wrap any other value in a list, and turn `null` into the argument "null".
    const { args = [], asOfBlock = 0 } = request.body as { args?: unknown; asOfBlock?: unknown }
    if (!Array.isArray(args)) throw new RestError('REST_BAD_REQUEST', 'args must be a list')
    // Validation would turn `null` into block 0.
    if (typeof asOfBlock !== 'number') throw new RestError('REST_BAD_REQUEST', 'asOfBlock must be a number')
  }
  const preHandler = (request: FastifyRequest<CallRoute>) =>
    checkValues(() => callerOf(request).gateway(), request.params, request.body)

  app.post<CallRoute>(
    `${PATH}/evaluate/:function`,
    {
      ...route('evaluate', 'Run a query', FUNCTION, object({ result: RESULT }), { body: callBody(), querystring: strict({}) }),
      preValidation,
      preHandler,
    },
    async (request) => {
      const call = callOf(request)
      const contract = callerOf(request).gateway().channel(call.channel).contract(call.chaincode)
      return { result: resultView(await contract.evaluate(call.function, call.options)) }
    },
  )

  app.post<CallRoute & { Querystring: { wait: boolean }; Headers: { 'idempotency-key'?: string } }>(
    `${PATH}/submit/:function`,
    {
      ...route('submit', 'Submit a transaction', FUNCTION, SUBMITTED, {
        body: callBody(),
        response: { 202: { description: 'Ordered, but not known to be committed.', ...SUBMITTED } },
        querystring: strict({
          wait: { type: 'boolean', default: true, description: 'If false, the answer is 202 once the transaction is ordered.' },
        }),
        headers: object({
          'idempotency-key': text('Requests of one identity with the same key commit at most once.', {
            minLength: 1,
            maxLength: 255,
          }),
        }),
      }),
      preValidation,
      preHandler,
    },
    async (request, reply) => {
      if (request.body.asOfBlock !== undefined)
        throw new RestError('REST_BAD_REQUEST', 'asOfBlock is only for a query; a transaction reads the current state')
      const caller = callerOf(request)
      const gateway = caller.gateway()
      // A held proposal must not outlast its client.
      const disconnected = new AbortController()
      reply.raw.once('close', () => reply.raw.writableEnded || disconnected.abort())
      const call = { ...callOf(request, disconnected.signal), hold: (bytes: number) => hold(caller, bytes) }
      const { wait } = request.query
      const key = request.headers['idempotency-key']
      const ledger = () => found(caller.peer?.channels.get(call.channel), `channel ${call.channel}`)
      const { result, isReplay, ...submitted } = await (key === undefined
        ? submit(gateway, call, wait)
        : idempotent.submit(gateway, ledger(), call, key, wait))
      if (isReplay === true) reply.header('idempotent-replayed', 'true')
      reply.code(submitted.blockNumber === undefined ? 202 : 200)
      return { ...submitted, result: result && resultView(result) }
    },
  )

  app.get<{ Params: { channel: string; id: string }; Querystring: { wait: boolean } }>(
    '/channels/:channel/transactions/:id/status',
    route('getCommitStatus', 'Get the commit status of a transaction', TRANSACTION, COMMIT_STATUS, {
      querystring: strict({
        wait: { type: 'boolean', default: true, description: 'Wait up to 60 s for the commit. If false, the answer may be 404.' },
      }),
    }),
    async (request) => {
      const caller = callerOf(request)
      const { channel, id } = request.params
      const { ledger } = caller.inspect(channel, 'gateway/CommitStatus')
      if (!request.query.wait) found(await ledger.transaction(id), `transaction ${id}`)
      return commitStatus(caller.gateway(), channel, id)
    },
  )

  app.get<{ Params: { channel: string; chaincode: string } }>(
    `${PATH}/functions`,
    route('listFunctions', "List the functions in a contract's metadata; empty if it has none", CHAINCODE, list(FUNCTION_VIEW)),
    async (request) => {
      const { channel, chaincode } = request.params
      return (await contractMetadata(callerOf(request).gateway(), channel, chaincode))?.functions ?? []
    },
  )
}

export function resultView(bytes: Uint8Array): ResultView {
  const view = valueView(bytes, Number.POSITIVE_INFINITY)
  if (view.text === undefined || !mayBeJson(view.text) || hasTooManyContainers(view.text)) return view
  try {
    const json = parseExactly(view.text)
    return isTooDeep(json) || longNumbersIn(json).length > 0 ? view : { ...view, json }
  } catch {
    return view
  }
}

function callOf({ params, body }: FastifyRequest<CallRoute>, signal?: AbortSignal): Omit<Call, 'hold'> {
  const { args = [], transient, encoding, ...options } = body
  const bytesOf = (value: unknown, what: string): Uint8Array => {
    if (encoding === 'base64') {
      if (typeof value === 'string' && BASE64.test(value)) return Buffer.from(value, 'base64')
      throw new RestError('REST_BAD_REQUEST', `${what} is not base64`)
    }
    return Buffer.from(typeof value === 'string' ? value : JSON.stringify(value))
  }
  const entries = Object.entries(transient ?? {}).map(([name, value]) => [name, bytesOf(value, `the transient value ${name}`)])
  return {
    ...params,
    options: {
      ...options,
      ...(signal && { signal }),
      arguments: args.map((each, i) => bytesOf(each, `argument ${i + 1}`)),
      transient: Object.fromEntries(entries),
    },
  }
}
