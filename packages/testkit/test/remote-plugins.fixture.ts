import type { StateDB } from '@heddle/api/state-db'
import { errorFamily, type Plugin, type PluginKind, type PluginKinds, seededRandom } from '@heddle/api/utilities'
import { definePlugin, orderingFromLog } from '@heddle/consensus-kit'
import { loadPlugin } from '@heddle/sdk'
import { BlockFileStore, MemoryStateDB, memoryDisk } from '@heddle/sdk/testing'
import { type Backend, MemoryLogs } from '../src/index.ts'
import { like } from './collect.fixture.ts'

const RemoteError = errorFamily('RemoteError', { REMOTE_DOWN: { duty: 'retry', meaning: 'The server is unreachable.' } })

/** Stands for the external system of a plugin. It loses nothing in a crash. */
export class Server implements Backend {
  readonly disk = memoryDisk()
  readonly states = new Map<string, StateDB>()
  readonly logs = new MemoryLogs(seededRandom('server'))
  isDown = false
  hasCrashed = false

  crash(): void {
    this.hasCrashed = true
  }

  disconnect(): () => void {
    this.isDown = true
    return () => {
      this.isDown = false
    }
  }

  trim(log: string): void {
    this.logs.truncate(log, 1)
  }

  /** Makes the named methods of an object reject during an outage. */
  remote<T extends object>(target: T, ...methods: (keyof T)[]): T {
    const guarded =
      (name: keyof T) =>
      async (...args: unknown[]) => {
        if (this.isDown) throw new RemoteError('REMOTE_DOWN', 'the server is unreachable')
        return (target[name] as (...args: unknown[]) => unknown)(...args)
      }
    return like(target, Object.fromEntries(methods.map((name) => [name, guarded(name)])) as Partial<T>)
  }
}

export type Product<K extends PluginKind> = PluginKinds[K]['product']
export type AnyPlugin<K extends PluginKind> = Plugin<K, never>

/** Returns a plugin whose product has some members replaced. */
export function changed<K extends PluginKind>(
  plugin: AnyPlugin<K>,
  change: (good: Product<K>) => Partial<Product<K>>,
): AnyPlugin<K> {
  return {
    ...plugin,
    async create(context, options) {
      const good = await plugin.create(context, options)
      return like(good, change(good))
    },
  }
}

export const builtIn = async <K extends PluginKind>(kind: K, use: string): Promise<AnyPlugin<K>> =>
  (await loadPlugin(kind, { use, options: {} })).plugin

const STATE_CAPABILITIES = { durable: true, snapshot: true, richQuery: true }

/** Returns a correct state database plugin. `server` returns the server of the current test. */
export const remoteState = (server: () => Server): AnyPlugin<'stateDb'> =>
  definePlugin({
    name: 'remote-state',
    provides: 'stateDb',
    capabilities: STATE_CAPABILITIES,
    create: ({ node }) => ({
      async open(channel) {
        const { states } = server()
        const name = `${node}/${channel}`
        const db = states.get(name) ?? new MemoryStateDB()
        states.set(name, db)
        // A client has read the whole batch before its server applies any of it.
        const commit: StateDB['commit'] = (writes, at) =>
          db.commit(
            writes.map((write) => ({ ...write })),
            { ...at },
          )
        const kept = like(db, { capabilities: STATE_CAPABILITIES, commit, close: async () => {} })
        return server().remote(kept, 'get', 'getMany', 'savePoint', 'snapshot', 'commit')
      },
      close: async () => {},
    }),
  })

/** Returns a correct block store plugin. */
export const remoteBlocks = (server: () => Server): AnyPlugin<'blockStore'> =>
  definePlugin({
    name: 'remote-blocks',
    provides: 'blockStore',
    capabilities: { durable: true },
    create: ({ node, environment: { random, logger } }) => ({
      async open(channel) {
        const store = await BlockFileStore.open({ disk: server().disk, folder: `${node}/${channel}`, random, logger })
        return server().remote(store, 'get', 'transaction', 'knownTransactions')
      },
      close: async () => {},
    }),
  })

type Log = Awaited<ReturnType<ReturnType<MemoryLogs['provider']>['open']>>

/** Returns an ordering plugin on a log. It is correct unless `change` replaces members of the log. */
export const remoteLog = (server: () => Server, change: (good: Log) => Partial<Log> = () => ({})): AnyPlugin<'ordering'> =>
  definePlugin({
    name: 'remote-log',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: false, nodes: { min: 1 } },
    create() {
      const provider = server().logs.provider()
      const open: typeof provider.open = async (...args) => {
        const log = server().remote(await provider.open(...args), 'append')
        return like(log, change(log))
      }
      return orderingFromLog({ provider: like(provider, { open }) })
    },
  })
