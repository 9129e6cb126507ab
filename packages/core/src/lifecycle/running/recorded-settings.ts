import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
import { type Disk, readFile } from '@heddle/api/utilities'
import type { PluginReference } from '../../config/definition.ts'
import { configuredPackageId } from '../packages/configured-package.ts'
import { LifecycleRefusal } from '../system-chaincode/refusal.ts'
import type { ChaincodeRegistry } from './chaincode-registry.ts'

export const CHAINCODE_SETTINGS_FILE = 'chaincode-settings.json'
const FORMAT = 1

/** Where a chaincode can run, from the least confined to the most. An external server has a network, and a sandbox has none. */
export const CONFINEMENTS = ['inline', 'worker', 'process', 'external', 'sandbox'] as const
export type Confinement = (typeof CONFINEMENTS)[number]

/** The settings of a configured chaincode that are not on the ledger. */
export interface LocalSettings {
  readonly source: 'module' | 'project' | 'server'
  readonly confinement: Confinement
  /** Undefined for the network's runtime. Its options are undefined if they could not be recorded. */
  readonly runtime: PluginReference<'chaincodeRuntime'> | undefined
  readonly timeout: number
  readonly indexes: readonly ChaincodeIndex[]
}

/**
 * Returns the settings with which a peer last ran each chaincode, by name, so that an upgrade can keep them after a restart.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT; DiskError
 */
export async function readSettings(disk: Disk): Promise<Map<string, LocalSettings>> {
  if (!(await disk.exists(CHAINCODE_SETTINGS_FILE))) return new Map()
  const text = (await readFile(disk, CHAINCODE_SETTINGS_FILE)).toString()
  try {
    const { format, chaincodes } = JSON.parse(text) as { format: number; chaincodes: Record<string, LocalSettings> }
    if (format === FORMAT) return new Map(Object.entries(chaincodes))
  } catch {
    // Reported below.
  }
  const message = `a peer's ${CHAINCODE_SETTINGS_FILE} is damaged or of a newer release; name the runtime of every chaincode, and delete the file`
  throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path: CHAINCODE_SETTINGS_FILE })
}

/** Records the settings of some chaincodes, and keeps those of the others. They must be JSON. */
export async function recordSettings(disk: Disk, settings: ReadonlyMap<string, LocalSettings>): Promise<void> {
  const encode = (all: Iterable<[string, LocalSettings]>): string =>
    JSON.stringify({ format: FORMAT, chaincodes: Object.fromEntries(all) }, undefined, 2)
  const recorded = await readSettings(disk)
  const text = encode([...recorded, ...settings])
  if (text !== encode(recorded)) await writeAtomic(disk, CHAINCODE_SETTINGS_FILE, Buffer.from(`${text}\n`))
}

/**
 * Refuses the approval of a package that would take a chaincode out of the sandbox. A package cannot name a runtime.
 *
 * @throws LifecycleRefusal
 */
export async function checkStaysInSandbox(
  disk: Disk,
  registry: ChaincodeRegistry,
  { name, version, packageId }: { name: string; version: string; packageId: string },
): Promise<void> {
  if (packageId === '' || packageId === configuredPackageId(name, version) || registry.modeOf(packageId) === 'sandbox') return
  const settings = (await readSettings(disk)).get(name)
  if (settings?.confinement !== 'sandbox') return
  const remedy =
    'upgrade it in the configuration, name another runtime for it there first, or first install a Node.js package under chaincodeRuntime: sandbox'
  throw new LifecycleRefusal(`chaincode ${name} has the sandbox as its runtime, and a package would run outside it; ${remedy}`)
}
