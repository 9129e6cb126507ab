// The record of a data folder's ordering plugins. It has two files, because options may contain credentials, whereas `public/` is
// copied to every machine.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DataFolder, ORDERING_OPTIONS_FILE } from '@heddle/api/internal/files/data-folder'
import { listFolder } from '@heddle/api/internal/files/list-folder'
import type { PluginReference } from '@heddle/core/internal/config/definition'
import { isReadOnly } from '@heddle/storage/internal/disk/private-folder'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { readJson } from '../../pki/optional-file.ts'
import type { OrderingSetup } from './ordering-setup.ts'

type RecordedSetup = Omit<OrderingSetup, 'reference'> & { readonly use: string }
type RecordedOptions = Readonly<Record<string, PluginReference['options'] | null>>

/**
 * Returns the recorded setups. The options of one are undefined if this machine has never run it or they could not be stored.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT, DiskError
 */
export async function readSetups(folder: string): Promise<readonly OrderingSetup[]> {
  const setups = (await readJson<{ setups: RecordedSetup[] }>(new DataFolder(folder).orderingRecord))?.setups ?? []
  // On a machine that several users share, the options may belong to another user's orderer.
  const read = (path: string) => readJson<RecordedOptions>(path).catch(() => undefined)
  const options = (await read(await optionsPath(folder))) ?? (await read(new DataFolder(folder).orderingOptions))
  return setups.map(({ use, ...setup }) => ({
    ...setup,
    reference: { use, options: withCurrentKeys(options?.[setup.consensusType]) },
  }))
}

const RENAMED_PACE: Readonly<Record<string, string>> = { crowd: 'loadThreshold', quiet: 'idleTimeout', longest: 'maxDelay' }
const RENAMED_FOUNDING: Readonly<Record<string, string>> = { survey: 'probe', blocks: 'probe', assured: 'trust' }

/**
 * Release 0.3 accepted other names for some options, and recorded them as they were given. An operator renames them in network.yaml, but
 * the options of a plugin that a channel is migrating from are only in the record. Another plugin may have an option of the same name,
 * so the value must match too.
 */
function withCurrentKeys(recorded: RecordedOptions[string] | undefined): PluginReference['options'] | undefined {
  if (recorded === undefined || recorded === null) return undefined
  const options: Record<string, unknown> = { ...recorded }
  const pace = Object.entries(options.pace ?? {})
  if (typeof options.pace === 'object' && pace.every(([key]) => key in RENAMED_PACE)) {
    options.batching = Object.fromEntries(pace.map(([key, value]) => [RENAMED_PACE[key], value]))
    delete options.pace
  }
  const { founding, ...rest } = options
  if (typeof founding === 'string' && founding in RENAMED_FOUNDING) return { ...rest, bootstrap: RENAMED_FOUNDING[founding] }
  return options.bootstrap === 'blocks' ? { ...options, bootstrap: 'probe' } : options
}

/** Records the setups and their options. */
export async function writeSetups(folder: string, setups: readonly OrderingSetup[]): Promise<void> {
  await writeOptions(folder, setups)
  const recorded = setups.map(
    ({ reference: { use }, ...setup }): RecordedSetup => ({ ...setup, use: typeof use === 'string' ? use : use.name }),
  )
  await writeJson(new DataFolder(folder).orderingRecord, { setups: recorded })
}

/** Records the options on this machine. */
export async function writeOptions(folder: string, setups: readonly OrderingSetup[]): Promise<void> {
  const options = setups.map(({ consensusType, reference }) => [consensusType, storable(reference.options)])
  await writeJson(await optionsPath(folder), Object.fromEntries(options), 0o600)
}

/** In a container, only the folder of its one node may be writable. */
async function optionsPath(folder: string): Promise<string> {
  const data = new DataFolder(folder)
  const nodes = (await isReadOnly(folder)) ? await listFolder(data.nodes).catch(() => []) : []
  for (const node of nodes) if (!(await isReadOnly(data.node(node)))) return join(data.node(node), ORDERING_OPTIONS_FILE)
  return data.orderingOptions
}

/** Options that were given in code may hold functions or connections. A plugin must not start with part of its options. */
export function storable(options: unknown): unknown {
  const isJson = (value: unknown, depth: number): boolean => {
    if (typeof value !== 'object' || value === null) return !['function', 'symbol', 'bigint'].includes(typeof value)
    const isPlain = Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value))
    return isPlain && depth > 0 && Object.values(value).every((each) => isJson(each, depth - 1))
  }
  return options !== undefined && isJson(options, 16) ? options : null
}

async function writeJson(path: string, value: unknown, mode?: number): Promise<void> {
  const text = `${JSON.stringify(value, undefined, 2)}\n`
  if ((await readFile(path, 'utf8').catch(() => undefined)) !== text) await writeFileAtomic(path, text, mode)
}
