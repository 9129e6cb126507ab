import { type AllowedSites, foreignSite, hostsOfListener } from '@heddle/api/utilities'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { RestError } from './errors.ts'

/** The sites that may call routes which an application mounts on its own server. */
export interface MountedSites {
  /**
   * The host names under which clients reach the application, besides `localhost` and IP addresses. By default, there are no others while
   * the application listens on loopback, and any name is accepted otherwise.
   */
  readonly hosts?: readonly string[]
  /** The origins of other sites whose pages may call the routes, besides those that the application's CORS hook allows. */
  readonly origins?: readonly string[]
}

const GUARDED = Symbol('guarded')

/** Makes all routes of Heddle's own server refuse the pages of other sites. */
export function guardServer(app: FastifyInstance, hosts: readonly string[], origins: readonly string[]): void {
  app.decorate(GUARDED, true)
  app.addHook('onRequest', async (request) => checkSite(request, hosts, origins))
}

/** @throws RestError REST_BAD_ORIGIN */
function checkSite(request: FastifyRequest, hosts: AllowedSites['hosts'], origins: readonly string[]): void {
  const refusal = foreignSite(request.raw, { hosts, origins, hostSetting: 'hosts' })
  if (refusal !== undefined) throw new RestError('REST_BAD_ORIGIN', refusal)
}

/**
 * Makes the routes of a scope in an application's server refuse the pages of other sites.
 *
 * @throws RestError REST_BAD_OPTIONS
 */
export function guardMountedRoutes(app: FastifyInstance, { hosts, origins = [] }: MountedSites): void {
  if (app.hasDecorator(GUARDED)) return
  for (const [name, list = []] of Object.entries({ hosts, origins }))
    if (!Array.isArray(list) || list.some((each) => typeof each !== 'string'))
      throw new RestError('REST_BAD_OPTIONS', `${name}: expected an array of strings`)
  app.addHook('onRequest', async (request, reply) => {
    checkSite(request, hosts ?? defaultHosts(app, request), [...origins, ...allowedByCors(request, reply)])
  })
}

function defaultHosts({ server }: FastifyInstance, { socket }: FastifyRequest): AllowedSites['hosts'] {
  const bound = server.address()
  // Only a proxy reaches a Unix socket.
  if (typeof bound === 'string') return 'any'
  // An instance that does not listen gets its requests from another server, or from `inject`.
  return hostsOfListener(bound?.address ?? socket.localAddress ?? 'localhost', [])
}

/** An application that allows a site by CORS has decided to serve it. As in a browser, a wildcard does not cover requests with cookies. */
function allowedByCors({ headers: { origin, cookie } }: FastifyRequest, reply: FastifyReply): readonly string[] {
  const allowed = reply.getHeader('access-control-allow-origin')
  return origin !== undefined && (allowed === origin || (allowed === '*' && cookie === undefined)) ? [origin] : []
}
