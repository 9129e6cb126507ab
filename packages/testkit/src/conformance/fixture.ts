import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import type { Service } from '@heddle/api/service'
import type { Environment, Plugin, PluginContext, PluginKind, PluginKinds } from '@heddle/api/utilities'
import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { loadPlugin } from '@heddle/sdk'
import { createSignaturePool, fileDisk, InProcessHub, localNodes, memoryDisk } from '@heddle/sdk/testing'
import { type BackendHooks, boundHooks } from '../backend.ts'
import { keyedHashSigner } from '../ordering-conformance/keyed-hash-identity.ts'
import type { SuiteOptions } from '../test-api.ts'
import { watched } from '../watched.ts'

/** The options of a plugin. */
export type PluginOptions = Readonly<Record<string, unknown>>

/** The external system behind a plugin, for one test. It must start empty. The suite closes its proxy. */
export interface Backend extends BackendHooks {
  /** The plugin options that lead to this backend. They are added to the common options. */
  readonly options?: PluginOptions
  dispose?(): Promise<void> | void
}

/** Opens the fixture of one test. */
export type OpenFixture = () => Promise<Fixture>

/** A plugin with what its suites need. */
export interface Target<K extends PluginKind = PluginKind> {
  readonly plugin: Plugin<K, never>
  readonly open: OpenFixture
  /** The number of orderers. */
  readonly nodes: number
  /** The URL of the plugin's module. */
  readonly module: string | undefined
  /** Reads what a service has stored. */
  readonly contents: ((service: Service, peer: string) => unknown) | undefined
  readonly suite: SuiteOptions & { readonly name: string; readonly specimen?: ChaincodeSource }
}

/**
 * Returns a plugin whose `create` checks the metadata, options and product as a network does, but returns the product
 * itself. The host's wrapper would hide faults by retrying calls and translating errors.
 */
export function checked<K extends PluginKind>(plugin: Plugin<K, never>): Plugin<K, never> {
  return {
    ...plugin,
    async create(context, options) {
      let product: PluginKinds[K]['product'] | undefined
      const create: Plugin<K, never>['create'] = async (...args) => (product = await plugin.create(...args))
      await (await loadPlugin(plugin.provides, { use: { ...plugin, create }, options })).create(context)
      return watched(product!, 'plugin.')
    },
  }
}

/** The backend of one test, the nodes that use it, and everything that must be released afterward. */
export class Fixture {
  readonly options: PluginOptions
  /** The backend's hooks, bound to it. */
  readonly hooks: BackendHooks
  private readonly cleanups: (() => Promise<void> | void)[] = []
  private readonly hub = new InProcessHub()

  constructor(options: PluginOptions, backend: Backend = {}) {
    this.options = { ...options, ...backend.options }
    this.hooks = boundHooks(backend)
    this.defer(() => backend.dispose?.())
    this.defer(() => backend.proxy?.[Symbol.dispose]())
  }

  /** Returns the contexts of nodes in one process, each with its own disk. Using a context again simulates a restart. */
  contexts(role: 'peer' | 'orderer', names: readonly string[], given: Partial<Environment> = {}): PluginContext[] {
    const signatures = createSignaturePool({})
    this.defer(() => signatures.close())
    const sharedDisk = memoryDisk()
    const local = localNodes(
      () => names,
      async () => sharedDisk,
    )
    return names.map((node) => {
      const { identity, mspId } = keyedHashSigner('Org1MSP', role, node)
      const transport = this.hub.connect({ name: node, identity })
      const basics = { clock: systemClock, random: seededRandom(node), logger: silentLogger, metrics: noMetrics }
      const environment = { ...basics, disk: given.disk ?? fileDisk(this.folder()), transport, ...given }
      return { node, role, mspId, identity, environment, signatures, local, peers: role === 'peer' ? names : [] }
    })
  }

  /** Creates a temporary folder. */
  folder(): string {
    const folder = mkdtempSync(join(tmpdir(), 'heddle-conformance-'))
    this.defer(() => rm(folder, { recursive: true, force: true }))
    return folder
  }

  async create<K extends PluginKind>(plugin: Plugin<K, never>, context: PluginContext): Promise<PluginKinds[K]['product']> {
    return checked(plugin).create(context, this.options as never)
  }

  /** Registers a cleanup. Returns a function that runs it early; it runs only once. */
  defer(cleanup: () => Promise<void> | void): () => Promise<void> {
    let done: Promise<void> | undefined
    const once = (): Promise<void> => (done ??= (async () => cleanup())())
    this.cleanups.push(once)
    return once
  }

  /** Runs all cleanups in reverse order, and rejects with the first error. */
  readonly dispose = async (): Promise<void> => {
    const errors: unknown[] = []
    for (const cleanup of this.cleanups.splice(0).reverse()) await Promise.resolve(cleanup()).catch((error) => errors.push(error))
    if (errors.length > 0) throw errors[0]
  }
}

/** Opens a fixture and builds a subject on it. If that fails, the fixture is released. */
export async function subjectOn<S>(
  open: OpenFixture,
  build: (fixture: Fixture) => Promise<S>,
): Promise<S & BackendHooks & { dispose(): Promise<void> }> {
  const fixture = await open()
  try {
    return { ...fixture.hooks, ...(await build(fixture)), dispose: fixture.dispose }
  } catch (error) {
    await fixture.dispose().catch(() => {})
    throw error
  }
}
