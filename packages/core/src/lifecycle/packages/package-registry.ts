import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import { sha256Hex } from '@heddle/api/model'
import type { Logger } from '@heddle/api/utilities'
import { Mutex } from '@heddle/api/utilities'
import { LifecycleRefusal } from '../system-chaincode/refusal.ts'
import { type ChaincodePackage, codeFiles, parseChaincodePackage } from './chaincode-package.ts'
import { parseIndexFiles } from './index-files.ts'
import type { PackageStore } from './package-store.ts'

const MAX_PACKAGES = 1_000

export interface InstalledPackage {
  readonly packageId: string
  readonly label: string
  /** The lowercase package type; undefined for code that the network's configuration supplied directly. */
  readonly type: string | undefined
}

/**
 * Prepares an installed package to be run.
 *
 * @param isNew false for a package that was installed before the peer started
 * @throws LifecycleRefusal if it cannot be run
 */
export type Build = (installed: InstalledPackage, contents: ChaincodePackage, isNew: boolean) => Promise<void> | void

/** The chaincode packages of a peer by package ID, which is the label, a colon and the SHA-256 in hex. */
export class PackageRegistry {
  private readonly packages = new Map<string, InstalledPackage>()
  private readonly indexes = new Map<string, readonly ChaincodeIndex[]>()
  private readonly listeners = new Set<() => void>()
  private readonly store: PackageStore | undefined
  /** Serializes installations, because two of the same package would write the same file. */
  private readonly installMutex = new Mutex()
  private build: Build = () => {}

  /** @param store the storage for installed packages; without it none can be installed */
  constructor(store?: PackageStore) {
    this.store = store
  }

  /**
   * Loads the packages that were installed earlier. A damaged package counts as not installed, so that it can be
   * installed again.
   *
   * @param build prepares a package to be run, now and on each installation; if it throws, the package is not installed
   */
  async open(build: Build, logger: Logger): Promise<void> {
    this.build = build
    for (const hash of (await this.store?.list()) ?? []) {
      try {
        const bytes = await this.store!.get(hash)
        if (bytes === undefined) throw new LifecycleRefusal('the stored package does not match its hash')
        const contents = await parseChaincodePackage(bytes)
        const installed = packageOf(contents, hash)
        await build(installed, contents, false)
        const { indexes, problems } = parseIndexFiles(await codeFiles(contents))
        for (const problem of problems) logger.warn({ packageId: installed.packageId, problem }, 'an index is ignored')
        this.register(installed, indexes)
      } catch (err) {
        if (!(err instanceof LifecycleRefusal)) throw err
        logger.error({ hash, err }, 'an installed chaincode package cannot be used: install it again')
      }
    }
  }

  /** Registers code that was supplied directly and not as a package. */
  add(packageId: string, label: string, indexes: readonly ChaincodeIndex[] = []): void {
    this.register({ packageId, label, type: undefined }, indexes)
  }

  /** Undoes `add`. */
  remove(packageId: string): void {
    this.packages.delete(packageId)
    this.indexes.delete(packageId)
  }

  /** Calls the listener after each package that is added or installed, until the returned function is called. */
  onAdd(listener: () => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  /** Returns the indexes that a package declares, or undefined if it is not installed. */
  indexesOf(packageId: string): readonly ChaincodeIndex[] | undefined {
    return this.indexes.get(packageId)
  }

  /** Whether any package declares an index. */
  get hasIndexes(): boolean {
    return this.indexes.values().some((each) => each.length > 0)
  }

  /**
   * Installs a package in Fabric's format; resolves when it is durable.
   *
   * @throws LifecycleRefusal
   */
  install(bytes: Uint8Array): Promise<InstalledPackage> {
    return this.installMutex.run(() => this.persist(bytes))
  }

  get(packageId: string): InstalledPackage | undefined {
    return this.packages.get(packageId)
  }

  /** Returns the packages in the order of their IDs. */
  list(): InstalledPackage[] {
    return [...this.packages.values()].sort((a, b) => (a.packageId < b.packageId ? -1 : 1))
  }

  /** Returns the package as it was installed; undefined for code that was not supplied as a package. */
  async bytesOf({ packageId, type }: InstalledPackage): Promise<Uint8Array | undefined> {
    return type === undefined ? undefined : this.store?.get(packageId.slice(packageId.lastIndexOf(':') + 1))
  }

  private async persist(bytes: Uint8Array): Promise<InstalledPackage> {
    const { store } = this
    if (store === undefined) throw new LifecycleRefusal('this peer has no storage for chaincode packages')
    const contents = await parseChaincodePackage(bytes, true)
    const hash = sha256Hex(bytes)
    const packageId = `${contents.label}:${hash}`
    if (this.packages.has(packageId))
      throw new LifecycleRefusal(`chaincode already successfully installed (package ID '${packageId}')`)
    if (this.packages.size >= MAX_PACKAGES) throw new LifecycleRefusal(`more than ${MAX_PACKAGES} packages are installed`)
    const installed = packageOf(contents, hash)
    const { indexes, problems } = parseIndexFiles(await codeFiles(contents, true))
    if (problems.length > 0) throw new LifecycleRefusal(`could not install chaincode: ${problems[0]}`)
    await this.build(installed, contents, true)
    await store.put(hash, bytes)
    this.register(installed, indexes)
    return installed
  }

  private register(installed: InstalledPackage, indexes: readonly ChaincodeIndex[]): void {
    this.packages.set(installed.packageId, installed)
    this.indexes.set(installed.packageId, indexes)
    for (const listener of this.listeners) listener()
  }
}

function packageOf({ label, type }: ChaincodePackage, hash: string): InstalledPackage {
  return { packageId: `${label}:${hash}`, label, type }
}
