import assert from 'node:assert/strict'
import { loadPlugin } from '@heddle/core'
import type { BlockStore, OrderedLogProvider, Plugin, PluginContext, PluginKind, StateDB } from '@heddle/core/plugin'
import { longChain } from '../block-store-conformance/chain.ts'
import { blockStoreConformance } from '../block-store-conformance/suite.ts'
import { chaincodeRuntimeConformance } from '../chaincode-runtime-conformance/suite.ts'
import { disseminationConformance } from '../dissemination-conformance/suite.ts'
import { identityConformance } from '../identity-conformance/suite.ts'
import { x509Organizations } from '../identity-conformance/x509-organizations.ts'
import { orderedLogConformance } from '../ordered-log-conformance/suite.ts'
import { orderingConformance } from '../ordering-conformance/suite.ts'
import { stateDbConformance } from '../state-db-conformance/suite.ts'
import { NotTested, type Rules, registerSuite, type TestApi } from '../test-api.ts'
import { certificateAuthority } from './authority-suite.ts'
import { checked, type Fixture, subjectOn, type Target } from './fixture.ts'
import { service } from './service-suite.ts'
import { transport } from './transport-suite.ts'

const PEERS = ['peer0.org1', 'peer1.org1']
/** Names that a backend could confuse if it replaced punctuation or matched by prefix. */
const CHANNELS = ['trade', 'trade-a', 'trade.a']

const peer = (fixture: Fixture): PluginContext => fixture.contexts('peer', PEERS)[0]!

type OpenStore<S> = (fixture: Fixture, context: PluginContext, channels: readonly string[]) => Promise<[S[], () => Promise<void>]>

/** Returns a function that creates a node's provider and opens its stores. It also returns how to close them all. */
function storeOpener<S extends StateDB | BlockStore>(plugin: Plugin<'stateDb' | 'blockStore', never>): OpenStore<S> {
  return async (fixture, context, channels) => {
    const provider = await fixture.create(plugin, context)
    const stores: S[] = []
    const close = fixture.defer(async () => {
      for (const store of stores) await store.close()
      await provider.close()
    })
    for (const channel of channels) {
      const store = (await provider.open(channel)) as S
      stores.push(store)
      if ('open' in store) await store.open()
    }
    return [stores, close]
  }
}

/** Opens one store, and returns it with the function that reopens it in a new provider. */
async function reopenable<S>(fixture: Fixture, openStore: OpenStore<S>): Promise<[S, () => Promise<S>]> {
  const context = peer(fixture)
  let [stores, close] = await openStore(fixture, context, ['trade'])
  const reopen = async (): Promise<S> => {
    await close()
    ;[stores, close] = await openStore(fixture, context, ['trade'])
    return stores[0]!
  }
  return [stores[0]!, reopen]
}

/** Returns the rule that two nodes with the same options, on three channels each, have six independent stores. */
function separation<S>(
  openStore: OpenStore<S>,
  isEmpty: (store: S) => Promise<boolean>,
  write: (store: S) => unknown,
): Rules<Fixture> {
  return {
    'each node and each channel has its own store': async (fixture) => {
      for (const context of fixture.contexts('peer', PEERS)) {
        const [stores] = await openStore(fixture, context, CHANNELS)
        for (const [i, store] of stores.entries()) {
          assert.ok(await isEmpty(store), `the new store of ${context.node} for ${CHANNELS[i]} has the data of another store`)
          await write(store)
        }
      }
    },
  }
}

function providerSuite(api: TestApi, port: string, { open, suite }: Target, rules: Rules<Fixture>): void {
  registerSuite(api, { name: `${port}: ${suite.name}`, rules, create: open, dispose: (fixture) => fixture.dispose() }, suite)
}

function stateDb(api: TestApi, target: Target<'stateDb'>): void {
  const { plugin, open, suite } = target
  const openStore = storeOpener<StateDB>(plugin)
  const create = () =>
    subjectOn(open, async (fixture) => {
      const [db, reopen] = await reopenable(fixture, openStore)
      return { db, reopen }
    })
  stateDbConformance(api, { ...suite, create })
  const version = { blockNumber: 1, txNumber: 0 }
  providerSuite(api, 'StateDBProvider', target, {
    'a store has the capabilities that the plugin declares': async (fixture) => {
      const [db] = await reopenable(fixture, openStore)
      for (const name of ['durable', 'snapshot', 'richQuery'] as const)
        assert.equal(db.capabilities[name], plugin.capabilities[name], `the store and the plugin disagree on ${name}`)
    },
    ...separation(
      openStore,
      async (db) => (await db.savePoint()) === undefined && (await db.get('cc', 'k')) === undefined,
      (db) => db.commit([{ namespace: 'cc', key: 'k', value: Uint8Array.of(1), metadata: undefined, version }], version),
    ),
  })
}

function blockStore(api: TestApi, target: Target<'blockStore'>): void {
  const { plugin, open, suite } = target
  const openStore = storeOpener<BlockStore>(plugin)
  const create = () =>
    subjectOn(open, async (fixture) => {
      const [store, reopen] = await reopenable(fixture, openStore)
      return plugin.capabilities.durable ? { store, reopen } : { store }
    })
  blockStoreConformance(api, { ...suite, create })
  const isEmpty = async (store: BlockStore) => store.height === 0 && (await store.transaction('tx-0-0')) === undefined
  providerSuite(
    api,
    'BlockStoreProvider',
    target,
    separation(openStore, isEmpty, (store) => store.appendAll(longChain(2))),
  )
}

function ordering(api: TestApi, { plugin, open, nodes, suite }: Target<'ordering'>): void {
  const members = Array.from({ length: nodes }, (_, i) => `orderer${i}`)
  const create = () =>
    subjectOn(open, async (fixture) => {
      const contexts = fixture.contexts('orderer', members)
      const stops: (() => Promise<void>)[] = []
      const connect = async (node: number): Promise<OrderedLogProvider> => {
        const { logProvider } = await fixture.create(plugin, contexts[node]!)
        if (logProvider === undefined) throw NotTested.without('log')
        const opened: { stop(): Promise<void> }[] = []
        const stop = async (): Promise<void> => {
          for (const each of [...opened, logProvider]) await each.stop()
        }
        stops.push(fixture.defer(stop))
        return {
          start: () => logProvider.start(),
          stop,
          async open(name, about) {
            const log = await logProvider.open(name, { ...about, channel: name, members })
            opened.push(log)
            return log
          },
        }
      }
      const reopen = async (): Promise<OrderedLogProvider> => {
        for (const stop of stops) await stop()
        return connect(0)
      }
      return { provider: await connect(0), reopen, ...(nodes > 1 && { another: () => connect(1) }) }
    })
  if (!suite.without?.includes('log')) orderedLogConformance(api, { ...suite, create })
  // `genesisMetadata` must get the defaults of the options schema too.
  const prepare = () =>
    subjectOn(open, async ({ options }) => ({ options: (await loadPlugin('ordering', { use: plugin, options })).options }))
  orderingConformance(api, { ...suite, plugin: checked(plugin), nodes, prepare })
}

function identity(api: TestApi, { plugin, open, suite }: Target<'identity'>): void {
  const create = () =>
    subjectOn(open, async (fixture) => {
      const provider = await fixture.create(plugin, peer(fixture))
      fixture.defer(() => provider.close())
      return { provider, ...x509Organizations() }
    })
  identityConformance(api, { ...suite, verifies: plugin.capabilities.verifies, create })
}

function chaincodeRuntime(api: TestApi, { plugin, open, suite }: Target<'chaincodeRuntime'>): void {
  const create = () =>
    subjectOn(open, async (fixture) => {
      const runtime = await fixture.create(plugin, peer(fixture))
      fixture.defer(() => runtime.stop())
      return { runtime }
    })
  chaincodeRuntimeConformance(api, { ...suite, isolated: plugin.capabilities.isolated, create })
}

function dissemination(api: TestApi, { plugin, open, suite }: Target<'dissemination'>): void {
  disseminationConformance(api, {
    ...suite,
    create: ({ clock, logger, random }) =>
      subjectOn(open, async (fixture) => {
        const created = await fixture.create(plugin, fixture.contexts('peer', PEERS.slice(0, 1), { clock, logger, random })[0]!)
        fixture.defer(() => created.stop())
        return { dissemination: created }
      }),
  })
}

/** For each kind of plugin, the function that registers the suite of its port. */
export const PORT_SUITES: { readonly [K in PluginKind]: (api: TestApi, target: Target<K>) => void } = {
  ordering,
  stateDb,
  blockStore,
  identity,
  chaincodeRuntime,
  dissemination,
  transport,
  certificateAuthority,
  service,
}
