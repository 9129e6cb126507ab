// The configuration of one member of a consortium, which lists only that organization.

import { readdirSync } from 'node:fs'
import type { Problem } from '@heddle/api/internal/config/check-shape'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import type { NetworkConfig, NetworkDefinition } from '@heddle/core/internal/config/definition'

/**
 * Returns the names of the channels whose genesis blocks a data folder has.
 *
 * @throws DiskError
 */
export function joinedChannelNames(folder: string | undefined): readonly string[] {
  if (folder === undefined) return []
  const path = new DataFolder(folder).publicChannels
  try {
    return readdirSync(path)
      .flatMap((name) => /^([a-z][a-z0-9.-]*)\.block$/.exec(name)?.[1] ?? [])
      .sort()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw diskError(error, 'read', path)
  }
}

/** Returns the problems of a definition with `consortium: true`. */
export function consortiumProblems({ channels = {} }: NetworkDefinition, config: NetworkConfig): Problem[] {
  const problems: Problem[] = []
  const report = (message: string, path = ['consortium']) => problems.push({ path, message })
  const names = new Set([...config.organizations, ...config.orderers].map(({ name }) => name))
  if (names.size !== 1)
    report(`needs exactly one organization under 'organizations', 'orderers' or both, but has ${[...names].join(', ') || 'none'}`)
  if (config.folder === undefined) report('needs a data folder; set storage.folder')
  const hasNodes = config.orderers.length > 0 || config.organizations.some(({ peers }) => peers.length > 0)
  if (hasNodes && config.nodes.length === 0) report("needs the address of each node under 'nodes'")
  for (const [name, channel] of Object.entries(channels))
    for (const key of ['organizations', 'batch', 'capabilities', 'policies', 'acls', 'fork'] as const)
      if (channel?.[key] !== undefined)
        report('has no effect in a consortium, whose channels are defined by their genesis blocks', ['channels', name, key])
  return problems
}
