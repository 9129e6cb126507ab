import type { ChaincodeInstance, ChaincodeRuntime } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { Environment, Timer } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { DEFAULTS } from '../../config/defaults.ts'
import type { ChaincodeConfig, ChaincodeMode } from '../../config/definition.ts'
import type { ChaincodePackage } from '../packages/chaincode-package.ts'
import type { InstalledPackage } from '../packages/package-registry.ts'
import type { ChaincodePreloader } from './chaincode-preloader.ts'
import type { ChaincodeRegistry } from './chaincode-registry.ts'
import { type ChaincodePlugins, ChaincodeRuntimes } from './chaincode-runtimes.ts'
import { buildError, InstalledChaincode, packageSource, storedFiles } from './installed-chaincode.ts'
import { type LocalSettings, readSettings } from './recorded-settings.ts'
import { withTimeLimit } from './time-limit.ts'

export interface ChaincodeLoaderDeps {
  readonly node: string
  readonly environment: Environment
  /** The default runtime. The caller starts and stops it. */
  readonly runtime: ChaincodeRuntime
  readonly registry: ChaincodeRegistry
  readonly preloader: ChaincodePreloader
  readonly plugins: ChaincodePlugins
}

/** Loads configured chaincodes and installed packages into their runtimes, and adds them to the peer's registry. */
export class ChaincodeLoader {
  private readonly deps: ChaincodeLoaderDeps
  private readonly runtimes: ChaincodeRuntimes
  /** Each timer closes a replaced version. */
  private readonly retiring = new Set<Timer>()

  constructor(deps: ChaincodeLoaderDeps) {
    this.deps = deps
    this.runtimes = new ChaincodeRuntimes(deps.node, deps.runtime, deps.plugins)
  }

  /** Registers the packages that were installed before the peer started. */
  async start(): Promise<void> {
    const { registry, environment } = this.deps
    for (const [name, settings] of await readSettings(environment.disk)) this.keep(name, settings)
    await registry.packages.open((installed, contents, isNew) => this.build(installed, contents, isNew), environment.logger)
  }

  async stop(): Promise<void> {
    for (const timer of this.retiring) timer.cancel()
    await this.runtimes.stop()
  }

  /** Loads a configured chaincode, unless its version is loaded already. */
  async load(chaincode: ChaincodeConfig): Promise<void> {
    const { registry } = this.deps
    const { name, version } = chaincode
    if (registry.has(name, version)) return
    const indexes = await this.deps.plugins.indexesOf(chaincode)
    registry.add(name, version, await this.instantiate(chaincode), indexes)
    this.keep(name, chaincode)
  }

  /** Forgets a version that no organization has approved, so that other code can have that version. */
  unload({ name, version }: ChaincodeConfig): Promise<void> {
    return this.deps.registry.remove(name, version)
  }

  /**
   * Closes a version that no channel uses any more, once invocations in flight have had time to finish. If the version is invoked
   * later, for example by its package ID, it is loaded again.
   */
  retire(chaincode: ChaincodeConfig): void {
    const { registry, environment } = this.deps
    const { name, version, timeout } = chaincode
    if (!registry.has(name, version)) return
    const old = registry.replace(name, version, new InstalledChaincode(() => this.instantiate(chaincode)))
    const timer = environment.clock.setTimer(timeout, () => {
      this.retiring.delete(timer)
      old
        .close()
        .catch((err: unknown) => environment.logger.warn({ err, chaincode: name, version }, 'failed to close replaced chaincode'))
    })
    this.retiring.add(timer)
  }

  /**
   * Loads a chaincode without registering it. The caller closes it.
   *
   * @param isFresh whether to read a module's files again, although this process has loaded them
   */
  async instantiate(chaincode: ChaincodeConfig, isFresh = false): Promise<ChaincodeInstance> {
    const { name, timeout } = chaincode
    const source = await this.deps.plugins.sourceOf(chaincode)
    const load = async (code: typeof source) =>
      this.limited(await this.runtimes.load(name, code, chaincode.runtime), name, timeout)
    if (!isFresh || source.kind !== 'module') return load(source)
    return this.deps.plugins.loadCopy(source.url, chaincode.version, (url) => load({ ...source, url }))
  }

  private limited(instance: ChaincodeInstance, name: string, timeout: number): ChaincodeInstance {
    // The endorser enforces the longest timeout of all chaincodes.
    return timeout < DEFAULTS['chaincodes.timeout'].value
      ? withTimeLimit(instance, name, timeout, this.deps.environment.clock)
      : instance
  }

  private keep(name: string, { indexes, timeout }: Pick<LocalSettings, 'indexes' | 'timeout'>): void {
    const wrapped = new WeakMap<ChaincodeInstance, ChaincodeInstance>()
    const limited = (instance: ChaincodeInstance): ChaincodeInstance =>
      wrapped.get(instance) ?? wrapped.set(instance, this.limited(instance, name, timeout)).get(instance)!
    this.deps.registry.keep(name, { indexes, limited })
  }

  /**
   * Registers an installed package, whose code is loaded on first use. A new package is built and started once, so that one
   * that cannot run is refused before a definition depends on it.
   *
   * @throws LifecycleRefusal
   */
  private async build(installed: InstalledPackage, contents: ChaincodePackage, isNew: boolean): Promise<void> {
    const { node, registry, preloader } = this.deps
    const { packageId, label } = installed
    const source = await packageSource(packageId, contents, node)
    let mode: ChaincodeMode
    try {
      mode = this.runtimes.allowedMode(label, source)
      // A server needs the package ID in order to start, so it cannot be running yet.
      if (isNew && source.kind === 'package') await (await this.runtimes.load(packageId, source)).close()
    } catch (error) {
      throw error instanceof HeddleError ? buildError(messageOf(error)) : error
    }
    // The code may be large, so it is read from the store again if it has to be built again.
    const stored = source.kind === 'package' ? { ...source, files: storedFiles(registry.packages, installed) } : source
    const chaincode = new InstalledChaincode(this.runtimes.load.bind(this.runtimes, packageId, stored))
    registry.addPackage(packageId, chaincode, mode)
    preloader.add(packageId, chaincode)
  }
}
