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
  async create(context, options) {
    // With TLS options, a plain URL is a mistake that would expose the password.
    const server = resolveStateServer(options, options.tls ? ['https:'] : ['http:', 'https:'], context.base)
    return new CouchProvider(new CouchClient(server), await StateOwner.of(context, server.prefix))
  },
})

export default couchdb
