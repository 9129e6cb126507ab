import { definePlugin } from '@heddle/api/state-db'
import { RemoteStateDB, resolveStateServer, StateOwner, type StateServerOptions, stateServerSchema } from '@heddle/storage'

const PROTOCOLS = ['postgres:', 'postgresql:']

/** World state in PostgreSQL 13 or later, with one schema for each peer and channel. */
export const postgres = definePlugin<'stateDb', StateServerOptions>({
  name: '@heddle/statedb-postgres',
  provides: 'stateDb',
  capabilities: { ...RemoteStateDB.capabilities, snapshot: true },
  options: stateServerSchema,
  check: ({ base }, options) => void resolveStateServer(options, PROTOCOLS, base),
  async create(context, options) {
    const server = resolveStateServer(options, PROTOCOLS, context.base)
    // Only a process with a peer on PostgreSQL loads the driver.
    const { PostgresProvider } = await import('./provider.ts')
    return new PostgresProvider(server, await StateOwner.of(context, server.prefix))
  },
})

export default postgres
