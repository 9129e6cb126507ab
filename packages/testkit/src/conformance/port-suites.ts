import type { BlockStore, PluginContext } from '@heddle/api/block-store'
import type { StateDB } from '@heddle/api/state-db'
import type { Plugin, PluginKind } from '@heddle/api/utilities'
import type { OrderedLogProvider } from '@heddle/consensus-kit'
import { loadPlugin } from '@heddle/sdk'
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
import { crashRules } from './crash-rules.ts'
import { checked, type Fixture, subjectOn, type Target } from './fixture.ts'
import { logDiskRules } from './log-disk-rules.ts'
import { blockProviderRules, stateProviderRules } from './provider-rules.ts'
import { service } from './service-suite.ts'
import { openStores, PEERS, type Store, type StoreKind } from './stores.ts'
import { transport } from './transport-suite.ts'

const peer = (fixture: Fixture): PluginContext => fixture.contexts('peer', PEERS)[0]!

/** Opens one store, and returns it with the function that reopens it in a new provider. */
async function reopenable<S extends Store>(fixture: Fixture, plugin: Plugin<StoreKind, never>): Promise<[S, () => Promise<S>]> {
  const context = peer(fixture)
  let [stores, close] = await openStores<S>(fixture, plugin, context)
  const reopen = async (): Promise<S> => {
    await close()
    ;[stores, close] = await openStores<S>(fixture, plugin, context)
    return stores[0]
  }
  return [stores[0], reopen]
}

/** Registers the rules that need a store's provider or its files. */
function providerSuite(
  api: TestApi,
  port: string,
  { plugin, open, module, suite }: Target<StoreKind>,
  own: Rules<Fixture>,
): void {
  const rules = { ...own, ...crashRules(plugin, module) }
  // What the plugin does not declare is in `without`, and each rule looks for its optional method itself.
  const features = () => ({
    ...Object.fromEntries(Object.values(rules).flatMap(({ needs = [] }) => needs.map((name) => [name, true]))),
    module,
  })
  registerSuite(
    api,
    { name: `${port}: ${suite.name}`, rules, create: open, dispose: (fixture) => fixture.dispose(), features },
    suite,
  )
}

function stateDb(api: TestApi, target: Target<'stateDb'>): void {
  const { plugin, open, suite } = target
  const create = () =>
    subjectOn(open, async (fixture) => {
      const [db, reopen] = await reopenable<StateDB>(fixture, plugin)
      return { db, reopen }
    })
  stateDbConformance(api, { ...suite, create })
  providerSuite(api, 'StateDBProvider', target, stateProviderRules(plugin))
}

function blockStore(api: TestApi, target: Target<'blockStore'>): void {
  const { plugin, open, suite } = target
  const create = () =>
    subjectOn(open, async (fixture) => {
      const [store, reopen] = await reopenable<BlockStore>(fixture, plugin)
      return plugin.capabilities.durable ? { store, reopen } : { store }
    })
  blockStoreConformance(api, { ...suite, create })
  providerSuite(api, 'BlockStoreProvider', target, blockProviderRules(plugin))
}

function ordering(api: TestApi, { plugin, open, nodes, suite }: Target<'ordering'>): void {
  const members = Array.from({ length: nodes }, (_, i) => `orderer${i}`)
  const create = () =>
    subjectOn(open, async (fixture) => {
      const contexts = fixture.contexts('orderer', members)
      const stops: (() => Promise<void>)[] = []
      const connect = async (node: number, network = contexts): Promise<OrderedLogProvider> => {
        const { logProvider } = await fixture.create(plugin, network[node]!)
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
      const otherNetwork = () => connect(0, fixture.contexts('orderer', members))
      return { provider: await connect(0), reopen, otherNetwork, ...(nodes > 1 && { another: () => connect(1) }) }
    })
  if (!suite.without?.includes('log')) {
    orderedLogConformance(api, { ...suite, create })
    const features = () => ({ durable: true, embedded: true })
    const name = `ordered log on the node's disk: ${suite.name}`
    registerSuite(
      api,
      { name, rules: logDiskRules(plugin), create: open, dispose: (fixture) => fixture.dispose(), features },
      suite,
    )
  }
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
      return { provider, ...x509Organizations(plugin.capabilities.keyType) }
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

/** Adds the rule of Lifecycle to the suite of a port whose own subjects are always started. */
function withLifecycle<K extends 'ordering' | 'chaincodeRuntime'>(
  role: 'peer' | 'orderer',
  register: (api: TestApi, target: Target<K>) => void,
): typeof register {
  return (api, target) => {
    const { plugin, open, suite } = target
    const rules: Rules<Fixture> = {
      'stop is idempotent and safe before start': async (fixture) => {
        const product = await fixture.create(plugin, fixture.contexts(role, [`${role}0`])[0]!)
        await product.stop()
        await product.stop()
      },
    }
    register(api, target)
    registerSuite(api, { name: `Lifecycle: ${suite.name}`, rules, create: open, dispose: (fixture) => fixture.dispose() }, suite)
  }
}

/** For each kind of plugin, the function that registers the suite of its port. */
export const PORT_SUITES: { readonly [K in PluginKind]: (api: TestApi, target: Target<K>) => void } = {
  ordering: withLifecycle('orderer', ordering),
  stateDb,
  blockStore,
  identity,
  chaincodeRuntime: withLifecycle('peer', chaincodeRuntime),
  dissemination,
  transport,
  certificateAuthority,
  service,
}
