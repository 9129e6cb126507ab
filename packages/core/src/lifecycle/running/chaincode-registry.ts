import type { ChaincodeInstance } from '@heddle/api'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ChaincodeMode } from '../../config/definition.ts'
import type { RunningDefinition } from '../../endorse/endorser-channel.ts'
import { configuredPackageId, packageLabel } from '../packages/configured-package.ts'
import { PackageRegistry } from '../packages/package-registry.ts'
import type { PackageStore } from '../packages/package-store.ts'

/** What a configured chaincode keeps when an installed package replaces its code. */
export interface KeptSettings {
  readonly indexes: readonly ChaincodeIndex[]
  /** Applies the chaincode's timeout. */
  limited(instance: ChaincodeInstance): ChaincodeInstance
}

/** The chaincodes of one peer: configured ones by name and version, and installed packages by ID. */
export class ChaincodeRegistry {
  readonly packages: PackageRegistry
  private readonly loaded = new Map<string, ChaincodeInstance>()
  private readonly byPackage = new Map<string, ChaincodeInstance>()
  private readonly modes = new Map<string, ChaincodeMode>()
  private readonly kept = new Map<string, KeptSettings>()

  constructor(store?: PackageStore) {
    this.packages = new PackageRegistry(store)
  }

  add(name: string, version: string, instance: ChaincodeInstance, indexes: readonly ChaincodeIndex[] = []): void {
    const packageId = configuredPackageId(name, version)
    this.loaded.set(`${name}\u0000${version}`, instance)
    this.byPackage.set(packageId, instance)
    this.packages.add(packageId, packageLabel(name, version), indexes)
  }

  /** Undoes `add`, and closes the instance. */
  async remove(name: string, version: string): Promise<void> {
    const packageId = configuredPackageId(name, version)
    const instance = this.byPackage.get(packageId)
    this.loaded.delete(`${name}\u0000${version}`)
    this.byPackage.delete(packageId)
    this.packages.remove(packageId)
    await instance?.close()
  }

  /** Replaces the instance of a version. Returns the previous instance, which the caller must close. */
  replace(name: string, version: string, instance: ChaincodeInstance): ChaincodeInstance {
    const key = `${name}\u0000${version}`
    const old = this.loaded.get(key)!
    this.loaded.set(key, instance)
    this.byPackage.set(configuredPackageId(name, version), instance)
    return old
  }

  /** Registers the code of an installed package. */
  addPackage(packageId: string, instance: ChaincodeInstance, mode: ChaincodeMode): void {
    this.byPackage.set(packageId, instance)
    this.modes.set(packageId, mode)
  }

  /** Returns the code of an installed package, or configured code by its package ID. */
  ofPackage(packageId: string): ChaincodeInstance | undefined {
    return this.byPackage.get(packageId)
  }

  /** Returns where an installed package runs. */
  modeOf(packageId: string): ChaincodeMode | undefined {
    return this.modes.get(packageId)
  }

  keep(name: string, settings: KeptSettings): void {
    this.kept.set(name, settings)
  }

  has(name: string, version: string): boolean {
    return this.loaded.has(`${name}\u0000${version}`)
  }

  /** Returns the code of the package that the organization approved, or else the configured code of that version. */
  find({ name, version, packageId }: Pick<RunningDefinition, 'name' | 'version' | 'packageId'>): ChaincodeInstance | undefined {
    const approved = packageId === undefined ? undefined : this.byPackage.get(packageId)
    if (approved === undefined) return this.loaded.get(`${name}\u0000${version}`)
    return this.keptFor(name, packageId)?.limited(approved) ?? approved
  }

  /** Returns the indexes of the code that {@link find} returns. */
  indexesOf({ name, version, packageId }: RunningDefinition): readonly ChaincodeIndex[] | undefined {
    const own = this.packages.indexesOf(packageId ?? '') ?? this.packages.indexesOf(configuredPackageId(name, version))
    return own?.length === 0 ? (this.keptFor(name, packageId)?.indexes ?? own) : own
  }

  private keptFor(name: string, packageId = ''): KeptSettings | undefined {
    return this.modes.has(packageId) ? this.kept.get(name) : undefined
  }

  async close(): Promise<void> {
    await Promise.all([...new Set([...this.loaded.values(), ...this.byPackage.values()])].map((instance) => instance.close()))
    this.loaded.clear()
    this.byPackage.clear()
  }
}

export const ChaincodeRegistryToken = coreToken<ChaincodeRegistry>('ChaincodeRegistry')
