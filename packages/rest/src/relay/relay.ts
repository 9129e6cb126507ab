import { inspect } from 'node:util'
import { writeLogLine } from '@heddle/api/utilities'
import type { ConnectOptions } from '@heddle/client'
import { connectionTo, type RemoteTarget } from '@heddle/client/host'
import { type PeerHost } from '@heddle/sdk'
import type { FastifyInstance } from 'fastify'
import { RestError } from '../errors.ts'
import type { ServerOptions } from '../options.ts'
import { type HttpServer, startServer } from '../server.ts'
import { guardMountedRoutes, type MountedSites } from '../sites.ts'
import { RelayPolicy, type Served } from './policy.ts'
import { relayRoutes, type Upstream } from './routes.ts'

/** The options of {@link relay}. */
export interface RelayOptions extends Served, MountedSites {
  /** A peer in this process (`network.peer(NAME).host`), or any remote target of `connect`: Heddle's or Fabric's peers, with failover. */
  readonly peer: PeerHost | RemoteTarget
  /** For a remote target, the options of `connect` that select and reach its peers. The relay has no ledger identity. */
  readonly connectOptions?: Pick<ConnectOptions, 'organization' | 'peer' | 'trustedPeers' | 'clientTls' | 'session'>
}

const DEFAULT_PORT = 7090

/**
 * A Fastify plugin that passes the signed requests of `connect({ relay })` to a peer: `app.register(relay, { prefix: '/ledger', ... })`. It
 * holds no user's key, and the peer authenticates each request. The application is responsible for TLS, the size of bodies and CORS.
 *
 * @throws RestError REST_BAD_OPTIONS; ConnectError
 */
export async function relay(app: FastifyInstance, options: RelayOptions): Promise<void> {
  await addRelay(app, options, (err) => app.log.error({ err }, 'a request failed unexpectedly'))
}

/**
 * Runs a {@link relay} on a server of its own, by default on the first free port of 127.0.0.1 from 7090 on. Any other host needs `tls` or
 * `proxy`, because requests may carry transient data. Pages of other sites must be listed in `origins`.
 *
 * @throws RestError REST_BAD_OPTIONS, REST_LISTEN_FAILED; ConnectError
 */
export function serveRelay(options: RelayOptions & Omit<ServerOptions, 'tokens' | 'anonymous'>): Promise<HttpServer> {
  const report = (error: unknown): void => writeLogLine(inspect(error))
  return startServer(options, {
    defaultPort: DEFAULT_PORT,
    hasSignedRequests: true,
    report,
    addRoutes: async (app) => app.register((scope) => addRelay(scope, options, report)),
  })
}

async function addRelay(app: FastifyInstance, options: RelayOptions, report: (error: unknown) => void): Promise<void> {
  guardMountedRoutes(app, options)
  const policy = new RelayPolicy(options)
  relayRoutes(app, await upstreamOf(app, options), policy, report)
}

async function upstreamOf(app: FastifyInstance, { peer, connectOptions = {} }: RelayOptions): Promise<Upstream> {
  if (peer === undefined) throw new RestError('REST_BAD_OPTIONS', 'peer: expected the host of a peer, or a target of connect')
  if (typeof peer === 'object' && 'gateway' in peer) return { connection: peer.gateway, peer }
  const connection = await connectionTo(peer, connectOptions)
  app.addHook('onClose', async () => connection.gatewayClosed?.())
  return { connection, peer: undefined }
}
