import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import type { Service } from '@heddle/api/service'
import type { Plugin, PluginKind } from '@heddle/api/utilities'
import { withinLimits } from '../ordering-conformance/suite.ts'
import { type Feature, registerSuite, reportNotTested, type SuiteOptions, type TestApi } from '../test-api.ts'
import { type Backend, Fixture, type PluginOptions, subjectOn, type Target } from './fixture.ts'
import { networkRules } from './network-rules.ts'
import { PORT_SUITES } from './port-suites.ts'
import { TestNetwork } from './test-network.ts'

/** The options of {@link conformance}. `describe` and `it` come from the test runner, and default to those of node:test. */
export interface ConformanceOptions extends Partial<TestApi>, SuiteOptions {
  /** The plugin's options. */
  readonly options?: PluginOptions
  /** Provides an empty backend for one test: the options that lead to it, and hooks that inject faults. */
  backend?(): Promise<Backend> | Backend
  /** For an ordering plugin, the number of orderers. Default: three (four if Byzantine), within the plugin's limits. */
  readonly nodes?: number
  /**
   * For an embedded store, the URL of the module whose default export is the plugin. A child process then loads it, with the options as
   * JSON, and is killed while it writes.
   */
  readonly module?: string | URL
  /** For a transport, a message size in bytes that exceeds its limit. Without it, the limit is not tested. */
  readonly tooLarge?: number
  /** For a chaincode runtime of another language, the specimen chaincode in that language. The network rules run only if it is a `module`. */
  readonly specimen?: ChaincodeSource
  /** For a service, returns or resolves with what it has stored on a peer, as plain data that depends only on the blocks. */
  readonly contents?: (service: Service, peer: string) => unknown
}

/**
 * Registers all conformance tests of a plugin: the rules of its port, and then a real network with a config update, a
 * revocation and a restart. Each rule is one test. A rule that does not apply or cannot be tested is skipped with the reason.
 *
 * @example
 * conformance(plugin, { describe, it, backend: async () => ({ options: { url: await createDatabase() } }) })
 *
 * @throws TypeError if the first argument is not a plugin, or if a skip matches no rule
 */
export function conformance(
  subject: Plugin<PluginKind, never> | { readonly use: Plugin<PluginKind, never>; readonly options?: object },
  options: ConformanceOptions = {},
): void {
  const { use: plugin, options: chosen = {} } = subject != null && 'use' in subject ? subject : { use: subject }
  if (typeof plugin?.create !== 'function' || !Object.hasOwn(PORT_SUITES, plugin.provides) || plugin.capabilities == null)
    throw new TypeError('conformance requires a plugin: the result of definePlugin')
  const target: Target = {
    plugin,
    open: async () => new Fixture({ ...chosen, ...options.options }, await options.backend?.()),
    nodes: is(plugin, 'ordering') ? (options.nodes ?? defaultNodes(plugin)) : 1,
    module: options.module?.toString(),
    contents: options.contents,
    suite: {
      ...options,
      name: plugin.name,
      skips: [],
      without: [...(options.without ?? []), ...missingFeatures(plugin, options)],
    },
  }
  const runner = options.it === undefined ? process.getBuiltinModule('node:test') : options
  const register = (api: TestApi): void => {
    PORT_SUITES[plugin.provides](api, target as never)
    networkSuite(api, target)
  }
  const { skips = [] } = options
  const titles = ruleTitles(register)
  for (const { test } of skips) if (!titles.has(test)) throw new TypeError(`${plugin.name}: cannot skip unknown test "${test}"`)
  register(withSkips(runner as TestApi, skips))
}

function is<K extends PluginKind>(plugin: Plugin<PluginKind, never>, kind: K): plugin is Plugin<K, never> {
  return plugin.provides === kind
}

function defaultNodes({ capabilities }: Plugin<'ordering', never>): number {
  return withinLimits(capabilities.faultModel === 'byzantine' ? 4 : 3, capabilities)
}

/** Returns the features that are known to be missing before any test runs. */
function missingFeatures(
  plugin: Plugin<PluginKind, never>,
  { backend, module, contents, strict }: ConformanceOptions,
): Feature[] {
  const missing: Feature[] = []
  if (!strict && backend === undefined) missing.push('proxy', 'crash', 'disconnect', 'trim')
  if (!strict && module === undefined) missing.push('module')
  if (!strict && contents === undefined) missing.push('contents')
  if (is(plugin, 'stateDb')) {
    missing.push(...(['snapshot', 'durable', 'richQuery', 'checksums'] as const).filter((name) => !plugin.capabilities[name]))
    if (plugin.capabilities.remote) missing.push('embedded')
  }
  if (is(plugin, 'blockStore') && !plugin.capabilities.durable) missing.push('durable', 'restart')
  if (is(plugin, 'blockStore') && !plugin.capabilities.checksums) missing.push('checksums')
  // Several orderers cannot share a log on the disk of one.
  if (is(plugin, 'ordering') && plugin.capabilities.nodes.max !== 1) missing.push('embedded')
  if (is(plugin, 'identity') && !plugin.capabilities.externalKeys) missing.push('externalKeys')
  return missing
}

function networkSuite(api: TestApi, { plugin, open, nodes, suite }: Target): void {
  const inMemory = is(plugin, 'blockStore') && !plugin.capabilities.durable
  const start = async (fixture: Fixture) => ({ test: await TestNetwork.start(fixture, plugin, nodes, inMemory, suite.specimen) })
  registerSuite<TestNetwork>(
    api,
    {
      name: `network: ${suite.name}`,
      rules: networkRules,
      create: async () => (await subjectOn(open, start)).test,
      dispose: ({ fixture }) => fixture.dispose(),
      features: ({ fixture }) => ({ ...fixture.hooks, restart: true, durable: true }),
    },
    // A peer rebuilds a state database that is not durable from its blocks.
    { ...suite, without: (suite.without ?? []).filter((feature) => feature !== 'durable' || !is(plugin, 'stateDb')) },
  )
}

/** Returns the titles of the rules that `register` would run or skip. */
function ruleTitles(register: (api: TestApi) => void): Set<string> {
  const titles = new Set<string>()
  const add = (title: string): void => void titles.add(title.split(' (not tested: ')[0]!)
  register({ describe: (_name, body) => body(), it: Object.assign(add, { skip: add }) })
  return titles
}

/** Applies skips across suites, each of which would reject the titles of the others. */
function withSkips({ describe, it }: TestApi, skips: NonNullable<SuiteOptions['skips']>): TestApi {
  const filtered: TestApi['it'] = (title, ...rest) => {
    const skip = skips.find(({ test }) => test === title)
    if (skip === undefined) it(title, ...rest)
    else reportNotTested({ describe, it }, title, skip.reason)
  }
  return { describe, it: it.skip === undefined ? filtered : Object.assign(filtered, { skip: it.skip }) }
}
