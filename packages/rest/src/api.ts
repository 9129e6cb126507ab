import type { ClientIdentity } from '@heddle/client'
import { withRemoteParent } from '@heddle/client/protocol'
import type { PeerHost } from '@heddle/sdk'
import { context } from '@opentelemetry/api'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { shareCapacity } from './budgets.ts'
import { type Caller, type CallerOf, MemberCaller } from './caller.ts'
import { RestError } from './errors.ts'
import { parseBodiesExactly } from './exact-numbers.ts'
import { sendProblem } from './problem.ts'
import { callRoutes } from './routes/calls.ts'
import { eventRoutes } from './routes/events.ts'
import { ledgerRoutes } from './routes/ledger.ts'
import { openApiRoute } from './routes/openapi.ts'
import { stateRoutes } from './routes/state.ts'
import { guardMountedRoutes, type MountedSites } from './sites.ts'
import { type Authenticator, bearerTokens, type TokenOption } from './tokens.ts'

/** The options of {@link restApi}. Give either `tokens` or `identify`. */
export interface RestApiOptions extends MountedSites {
  /** The peer to serve: `network.peer(NAME).host`. */
  readonly peer: PeerHost
  readonly tokens?: readonly TokenOption[]
  /**
   * Returns the ledger identity of a request, from the application's own session or token, or undefined to answer 401. Return the same
   * object for the same user, so that its client is reused and its event streams are counted together.
   */
  readonly identify?: (request: FastifyRequest) => ClientIdentity | undefined | Promise<ClientIdentity | undefined>
}

/**
 * A Fastify plugin with the routes of the REST gateway: `app.register(restApi, { prefix: '/ledger', peer, tokens })`. The application is
 * responsible for TLS, the size of bodies and CORS. The routes refuse the pages of other sites.
 *
 * @throws RestError REST_BAD_OPTIONS
 */
export async function restApi(app: FastifyInstance, options: RestApiOptions): Promise<void> {
  const { peer, tokens, identify } = options
  if ((tokens === undefined) === (identify === undefined))
    throw new RestError('REST_BAD_OPTIONS', 'give either tokens or identify')
  const callers = new WeakMap<ClientIdentity, Caller>()
  const identified: Authenticator = async (request) => {
    const identity = await identify!(request)
    if (identity === undefined) throw new RestError('REST_UNAUTHENTICATED', 'the request is not authenticated')
    if (!callers.has(identity)) callers.set(identity, new MemberCaller(peer, identity))
    return callers.get(identity)!
  }
  const report = (err: unknown) => app.log.error({ err }, 'a request failed unexpectedly')
  await addRoutes(app, tokens === undefined ? identified : await bearerTokens(peer, tokens, undefined), report, options)
}

/**
 * Adds the routes to a Fastify scope of their own. All requests in the scope are authenticated, and all errors are problems.
 *
 * @param report receives unexpected errors
 * @param sites applies to an application's server. One from `startServer` has checked the site already.
 * @returns the function with which further routes of the scope find their caller
 */
export async function addRoutes(
  app: FastifyInstance,
  authenticate: Authenticator,
  report: (error: unknown) => void,
  sites: MountedSites = {},
): Promise<CallerOf> {
  guardMountedRoutes(app, sites)
  const callers = new WeakMap<FastifyRequest, Caller>()
  const callerOf: CallerOf = (request) => callers.get(request)!
  app.setErrorHandler((error, _request, reply) => sendProblem(error, reply, report))
  // The response schemas are documentation. Serializing by them would drop the fields that they leave open.
  app.setSerializerCompiler(() => (data) => JSON.stringify(data))
  parseBodiesExactly(app)
  app.addHook('onRequest', async (request, reply) => {
    reply.header('cache-control', 'no-store')
    const caller = await authenticate(request)
    callers.set(request, caller)
  })
  shareCapacity(app, callerOf)
  // An earlier hook would lose the context while the body is read.
  app.addHook('preHandler', ({ headers }, _reply, done) =>
    context.with(withRemoteParent(context.active(), headers.traceparent), done),
  )
  await openApiRoute(app, callerOf)
  callRoutes(app, callerOf)
  ledgerRoutes(app, callerOf)
  stateRoutes(app, callerOf)
  eventRoutes(app, callerOf, report)
  return callerOf
}
