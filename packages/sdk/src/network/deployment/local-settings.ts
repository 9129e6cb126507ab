// What an upgrade does to the settings that are not on the ledger. The peers record them, so that they also survive a restart.

import { ConfigError } from '@heddle/api/internal/config/errors'
import type { ChaincodeConfig, NetworkConfig, PluginReference } from '@heddle/core/internal/config/definition'
import {
  CONFINEMENTS,
  type Confinement,
  type LocalSettings,
  readSettings,
  recordSettings,
} from '@heddle/core/internal/lifecycle/running/recorded-settings'
import { type SettingChange, settingChange } from '../../admin/chaincode/upgrade.ts'
import { loadPlugin } from '../../compose/plugins/builtin-plugins.ts'
import { storable } from '../../compose/plugins/ordering-record.ts'
import { projectType } from '../../compose/plugins/project-type.ts'
import type { NodeDisks } from '../../nodes/node-disks.ts'

type Defaults = Pick<NetworkConfig, 'chaincodeRuntime' | 'base'>

/**
 * Returns the settings with which a configured chaincode runs.
 *
 * @throws PluginError if its runtime is not found
 */
export async function localSettingsOf(chaincode: ChaincodeConfig, defaults: Defaults): Promise<LocalSettings> {
  const { runtime, timeout, indexes } = chaincode
  return { source: sourceKind(chaincode), confinement: await confinementOf(chaincode, defaults), runtime, timeout, indexes }
}

/**
 * Gives a chaincode the current runtime, timeout and indexes unless it names its own.
 *
 * @throws ConfigError CONFIG_CONTRADICTION if another kind of code would be less confined, and no runtime is named
 */
export async function keepLocalSettings(
  named: ChaincodeConfig,
  current: LocalSettings | undefined,
  defaults: Defaults,
): Promise<{ readonly chaincode: ChaincodeConfig; readonly changes: readonly SettingChange[] }> {
  if (current === undefined) return { chaincode: named, changes: [] }
  const source = sourceKind(named)
  // Only a sandbox runs both modules and projects.
  const fits = source === current.source || (current.confinement === 'sandbox' && source !== 'server')
  const runtime = named.runtime ?? (fits ? current.runtime : undefined)
  if (runtime !== undefined && runtime.options === undefined)
    throw needsRuntime(named, `the options of its runtime ${nameOf(runtime)} were given in code and could not be recorded`)
  const chaincode = {
    ...named,
    runtime,
    timeout: named.unnamed?.includes('timeout') === true ? current.timeout : named.timeout,
    indexes: named.unnamed?.includes('indexes') === true ? current.indexes : named.indexes,
  }
  const next = await localSettingsOf(chaincode, defaults)
  const weakens = rankOf(next) < rankOf(current)
  // A server says where the code runs. With the same kind of code, only an edit of the network's runtime moves it.
  if (weakens && named.runtime === undefined && source !== 'server' && source !== current.source)
    throw needsRuntime(named, `it would move from '${current.confinement}' to '${next.confinement}', which is less confined`)
  const changes = [
    ...settingChange('runtime', runtimeText(current), runtimeText(next), weakens),
    ...settingChange('timeout', current.timeout, next.timeout, false),
    ...settingChange('indexes', JSON.stringify(current.indexes), JSON.stringify(next.indexes), false),
  ]
  return { chaincode, changes }
}

/** Returns what some peers have recorded, by chaincode. Where they differ, the most confined settings count. */
export async function recordedSettings(disks: NodeDisks, peers: Iterable<string>): Promise<ReadonlyMap<string, LocalSettings>> {
  const records = await Promise.all([...peers].map(async (peer) => [...(await readSettings(await disks.of(peer)))]))
  return mostConfined(records.flat())
}

/** Records the settings of the chaincodes that a peer runs. */
export async function recordLocalSettings(
  disks: NodeDisks,
  peer: string,
  chaincodes: readonly ChaincodeConfig[],
  defaults: Defaults,
): Promise<void> {
  const entries = chaincodes.map(async (each): Promise<[string, LocalSettings]> => {
    const settings = await localSettingsOf(each, defaults)
    const { runtime } = settings
    const options = (storable(runtime?.options) ?? undefined) as PluginReference['options']
    return [each.name, { ...settings, runtime: runtime && { use: nameOf(runtime), options } }]
  })
  await recordSettings(await disks.of(peer), mostConfined(await Promise.all(entries)))
}

function mostConfined(entries: readonly [string, LocalSettings][]): Map<string, LocalSettings> {
  return new Map(entries.toSorted(([, a], [, b]) => rankOf(a) - rankOf(b)))
}

function sourceKind({ server, project }: ChaincodeConfig): LocalSettings['source'] {
  if (server !== undefined) return 'server'
  return project === undefined ? 'module' : 'project'
}

async function confinementOf({ server, project, runtime }: ChaincodeConfig, defaults: Defaults): Promise<Confinement> {
  if (server !== undefined) return 'external'
  const { capabilities } = await loadPlugin('chaincodeRuntime', runtime ?? defaults.chaincodeRuntime, defaults.base)
  if (capabilities.sandboxed !== true) {
    if (project !== undefined || capabilities.confined === true) return 'process'
    return capabilities.isolated ? 'worker' : 'inline'
  }
  // A folder that is not a project is reported when it is loaded.
  const type = project === undefined ? 'node' : await projectType(project).catch(() => 'node')
  return type === 'node' ? 'sandbox' : 'process'
}

function rankOf({ confinement }: LocalSettings): number {
  return CONFINEMENTS.indexOf(confinement)
}

function nameOf({ use }: PluginReference<'chaincodeRuntime'>): string {
  return typeof use === 'string' ? use : use.name
}

/** Names the options without their values, which may be credentials. */
function runtimeText({ confinement, runtime }: LocalSettings): string {
  const options = Object.keys(runtime?.options ?? {}).sort()
  return options.length === 0 ? confinement : `${confinement} with the options ${options.join(', ')}`
}

function needsRuntime({ name }: ChaincodeConfig, reason: string): ConfigError {
  return new ConfigError('CONFIG_CONTRADICTION', `chaincodes.${name} must name its runtime: ${reason}`, { chaincode: name })
}
