import { definePlugin } from '@heddle/api/state-db'
import { RemoteStateDB, resolveStateServer, StateOwner, type StateServerOptions, stateServerSchema } from '@heddle/storage'
import { CouchClient } from './client.ts'
import { CouchProvider } from './provider.ts'

/** World state in Apache CouchDB 3, with one database for each peer and channel. */
export const couchdb = definePlugin<'stateDb', StateServerOptions>({
  name: '@heddle/statedb-couchdb',
  provides: 'stateDb',
  capabilities: RemoteStateDB.capabilities,
  options: stateServerSchema,
  check: ({ base }, options) => void serverOf(options, base),
  async create(context, options) {
    const server = serverOf(options, context.base)
    return new CouchProvider(new CouchClient(server), await StateOwner.of(context, server.prefix))
  },
})

export default couchdb

function serverOf(options: StateServerOptions, base: string | undefined) {
  // With TLS options, a plain URL is a mistake that would expose the password.
  return resolveStateServer(options, options.tls ? ['https:'] : ['http:', 'https:'], base)
}
