import type { ChaincodeInstance, ChaincodeRuntime } from '@heddle/api'
import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { PluginKinds } from '@heddle/api/utilities'
import { awaitAll } from '../../concurrency/await-all.ts'
import type { ChaincodeConfig, ChaincodeMode, PluginReference } from '../../config/definition.ts'
import { notRunning } from '../../node/errors.ts'

type RuntimeReference = PluginReference<'chaincodeRuntime'>
type Capabilities = PluginKinds['chaincodeRuntime']['capabilities']

/** The plugin mechanism, as far as loading chaincode needs it. */
export interface ChaincodePlugins {
  /** Returns the indexes of a configured chaincode. */
  indexesOf(chaincode: ChaincodeConfig): Promise<readonly ChaincodeIndex[]>
  /** The capabilities of the default runtime. */
  readonly capabilities: Capabilities
  readonly allowed: readonly ChaincodeMode[]
  /** The runtime plugin for chaincode that runs as a server. */
  readonly external: RuntimeReference
  /** The runtime plugin for projects and installed packages. */
  readonly processes: RuntimeReference
  find(reference: RuntimeReference): Promise<{ readonly capabilities: Capabilities; create(): Promise<ChaincodeRuntime> }>
  /** Finds the code of a configured chaincode. */
  sourceOf(chaincode: ChaincodeConfig): Promise<ChaincodeSource>
  /** Returns the URL of the main module of a Node.js project, or of the contract that it declares under `name`. */
  mainModuleOf(folder: string, name?: string): Promise<string>
  load(runtime: ChaincodeRuntime, name: string, source: ChaincodeSource): Promise<ChaincodeInstance>
  /** Calls `load` with the URL of a copy of a module, which this process has not loaded yet. */
  loadCopy(url: string, version: string, load: (url: string) => Promise<ChaincodeInstance>): Promise<ChaincodeInstance>
}

export const ChaincodePluginsToken = coreToken<ChaincodePlugins>('ChaincodePlugins')

const MODE_PHRASES: Readonly<Record<ChaincodeMode, string>> = {
  module: "in the peer's own process",
  process: 'in a child process',
  sandbox: 'in a sandbox',
  external: 'as an external server',
}

/** Chooses the runtime for each chaincode of a peer, enforces `allowedChaincode`, and owns all runtimes but the default one. */
export class ChaincodeRuntimes {
  private readonly node: string
  private readonly defaultRuntime: ChaincodeRuntime
  private readonly plugins: ChaincodePlugins
  private readonly started: ChaincodeRuntime[] = []
  /** The runtimes that are created on first use and then serve all chaincodes of their kind. */
  private readonly shared = new Map<RuntimeReference, Promise<ChaincodeRuntime>>()
  private isStopped = false

  constructor(node: string, defaultRuntime: ChaincodeRuntime, plugins: ChaincodePlugins) {
    this.node = node
    this.defaultRuntime = defaultRuntime
    this.plugins = plugins
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await awaitAll(this.started.splice(0).map(async (runtime) => runtime.stop()))
  }

  /**
   * Returns where a chaincode would run.
   *
   * @throws ChaincodeError CHAINCODE_LOAD_FAILED if the operator does not allow that
   */
  allowedMode(
    name: string,
    source: ChaincodeSource,
    { sandboxed = false, confined = false } = this.plugins.capabilities,
  ): ChaincodeMode {
    let mode: ChaincodeMode = sandboxed ? 'sandbox' : 'module'
    if (source.kind === 'server') mode = 'external'
    else if (needsBuild(source) && !(sandboxed && source.type === 'node')) mode = 'process'
    const { allowed } = this.plugins
    // A confined module is both, so that a list can allow it and still exclude the peer's own process.
    if (mode === 'module' && confined && !allowed.includes(mode)) mode = 'process'
    if (allowed.includes(mode)) return mode
    const message = `chaincode ${name} would run ${MODE_PHRASES[mode]}, but ${this.node} is restricted by allowedChaincode: [${allowed.join(', ')}]`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name, mode })
  }

  /** @param chosen the runtime that the chaincode's own configuration names */
  async load(name: string, source: ChaincodeSource, chosen?: RuntimeReference): Promise<ChaincodeInstance> {
    const { plugins } = this
    const plugin = chosen && (await plugins.find(chosen))
    const mode = this.allowedMode(name, source, plugin?.capabilities)
    let runtime = this.defaultRuntime
    if (plugin !== undefined) runtime = await this.start(plugin.create())
    else if (mode === 'external') runtime = await this.sharedRuntime(plugins.external)
    else if (mode === 'process' && needsBuild(source)) runtime = await this.sharedRuntime(plugins.processes)
    return mode === 'sandbox' && needsBuild(source)
      ? this.buildAndLoad(runtime, name, source)
      : plugins.load(runtime, name, source)
  }

  private async buildAndLoad(sandbox: ChaincodeRuntime, name: string, source: ChaincodeSource): Promise<ChaincodeInstance> {
    const { plugins } = this
    const processes = await this.sharedRuntime(plugins.processes)
    if (processes.build === undefined) {
      const message = `chaincode ${name} must be built for the sandbox, which the runtime ${processes.name} cannot do`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name })
    }
    const build = await processes.build(name, source)
    try {
      const url = await plugins.mainModuleOf(build.folder, source.kind === 'project' ? name : undefined)
      // A sandbox has no access to files, so it has read all that it needs when `load` returns.
      return await plugins.load(sandbox, name, { kind: 'module', url })
    } finally {
      await build.release()
    }
  }

  private sharedRuntime(reference: RuntimeReference): Promise<ChaincodeRuntime> {
    let runtime = this.shared.get(reference)
    if (runtime === undefined) {
      runtime = this.plugins.find(reference).then((plugin) => this.start(plugin.create()))
      this.shared.set(reference, runtime)
      // A failure is not cached: its cause may be gone by the next call.
      runtime.catch(() => this.shared.delete(reference))
    }
    return runtime
  }

  private async start(creating: Promise<ChaincodeRuntime>): Promise<ChaincodeRuntime> {
    const runtime = await creating
    this.started.push(runtime)
    if (!this.isStopped) await runtime.start()
    if (!this.isStopped) return runtime
    await runtime.stop()
    throw notRunning('peer', this.node)
  }
}

function needsBuild(source: ChaincodeSource): source is ChaincodeSource & { readonly kind: 'project' | 'package' } {
  return source.kind === 'project' || source.kind === 'package'
}
