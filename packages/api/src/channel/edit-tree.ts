import { Config, type ConfigGroup, type ConfigValue } from '../model/messages/configtx.ts'
import { ConsensusType } from '../model/messages/orderer-configuration.ts'
import type { MessageType } from '../model/protobuf/message.ts'
import { ChannelError } from './errors.ts'

/** Returns a copy of the configuration, modified by `change`. */
export function editConfig(config: Config, change: (root: ConfigGroup) => void): Config {
  const copy = Config.decode(Config.encode(config))
  change(channelGroupOf(copy))
  return copy
}

/** Replaces a value of a group. A missing value is created, and `edit` receives an empty message. */
export function change<T>(group: ConfigGroup, name: string, type: MessageType<T>, edit: (current: T) => T): void {
  const current: ConfigValue = group.values.get(name) ?? { version: 0, value: new Uint8Array(0), modPolicy: ADMINS }
  group.values.set(name, { ...current, value: type.encode(edit(type.decode(current.value)) as never) })
}

/** Returns the group at a path such as `/Channel/Application`. Throws CHANNEL_BAD_DEFINITION if it does not exist. */
export function groupAt(root: ConfigGroup, path: string): ConfigGroup {
  const [, first, ...names] = path.split('/')
  let group: ConfigGroup | undefined = first === 'Channel' ? root : undefined
  for (const name of names) group = group?.groups.get(name)
  if (group === undefined) throw notFound(path)
  return group
}

export function notFound(path: string): ChannelError {
  return new ChannelError('CHANNEL_BAD_DEFINITION', `the configuration has no ${path}`, { path })
}

/**
 * Returns the root group of a configuration.
 *
 * @throws ChannelError CHANNEL_MISSING_GROUP
 */
export function channelGroupOf(config: Config): ConfigGroup {
  if (config.channelGroup === undefined) throw new ChannelError('CHANNEL_MISSING_GROUP', 'the configuration has no channel group')
  return config.channelGroup
}

export const ADMINS = 'Admins'

/** Returns a copy of the configuration with another value for `ConsensusType`. */
export function editConsensus(config: Config, edit: (current: ConsensusType) => ConsensusType): Config {
  return editConfig(config, (root) => change(groupAt(root, '/Channel/Orderer'), 'ConsensusType', ConsensusType, edit))
}
