import { definePlugin, type PluginContext } from '@heddle/api/service'
import type { PluginFactory } from '@heddle/api/utilities'
import { checkServer, httpService, SERVER_OPTIONS, type ServerOptions } from '@heddle/rest'
import { serveExplorer } from './server.ts'

/** Serves the explorer on a peer. The URL is in the peer's status. */
export const explorer: PluginFactory<'service', ServerOptions> = definePlugin({
  name: '@heddle/explorer',
  provides: 'service',
  capabilities: {},
  options: SERVER_OPTIONS,
  check: checkServer,
  create: (context: PluginContext, options: ServerOptions) =>
    httpService(context, (peer, report) =>
      serveExplorer({ peer }, { ...options, base: context.base, seeded: context.seeded, report }),
    ),
})
