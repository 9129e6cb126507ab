import { definePlugin, type PluginContext, type Service } from '@heddle/api/service'
import type { PluginFactory } from '@heddle/api/utilities'
import type { PeerServiceHost } from '@heddle/sdk'
import { addRoutes } from './api.ts'
import { RestError } from './errors.ts'
import { SERVER_OPTIONS, type ServerOptions } from './options.ts'
import { authenticatorOf, checkServer, type HttpServer, startServer } from './server.ts'

const DEFAULT_PORT = 7080

/** Serves a peer over HTTP. The URL is in the peer's status. */
export const rest: PluginFactory<'service', ServerOptions> = definePlugin({
  name: '@heddle/rest',
  provides: 'service',
  capabilities: {},
  options: SERVER_OPTIONS,
  check(context, options: ServerOptions) {
    if (options.tokens === undefined && options.anonymous === undefined)
      throw new RestError(
        'REST_BAD_OPTIONS',
        'set tokens, or for local development `anonymous: client`, to say which identity requests act as',
      )
    checkServer(context, options)
  },
  create: (context: PluginContext, options: ServerOptions) =>
    httpService(context, async (host, report) => {
      const authenticate = (await authenticatorOf(host, options, context.base))!
      return startServer(options, {
        defaultPort: DEFAULT_PORT,
        base: context.base,
        seeded: context.seeded,
        report,
        addRoutes: async (app) => app.register(async (scope) => void (await addRoutes(scope, authenticate, report))),
      })
    }),
})

/** Returns a service that runs an HTTP server for as long as its peer runs. */
export function httpService(
  { environment: { logger } }: PluginContext,
  start: (host: PeerServiceHost, report: (error: unknown) => void) => Promise<HttpServer>,
): Service {
  let server: HttpServer | undefined
  return {
    async start(host: PeerServiceHost) {
      server = await start(host, (err) => logger.error({ err, service: host.name }, 'a request failed unexpectedly'))
      logger.info({ service: host.name, url: server.url }, 'listening for HTTP requests')
    },
    stop: async () => server?.stop(),
    status: () => ({ url: server?.url }),
  }
}
