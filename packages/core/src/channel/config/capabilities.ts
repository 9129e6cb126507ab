import { ChannelError } from '@heddle/api/internal/channel/errors'

export type CapabilitySection = 'channel' | 'orderer' | 'application'

/** The capability names from Fabric's common/capabilities. */
const KNOWN: Readonly<Record<CapabilitySection, ReadonlySet<string>>> = {
  channel: new Set(['V1_1', 'V1_3', 'V1_4_2', 'V1_4_3', 'V2_0', 'V3_0']),
  orderer: new Set(['V1_1', 'V1_4_2', 'V2_0']),
  application: new Set([
    'V1_1',
    'V1_2',
    'V1_3',
    'V1_4_2',
    'V2_0',
    'V2_5',
    'V1_1_PVTDATA_EXPERIMENTAL',
    'V1_1_RESOURCETREE_EXPERIMENTAL',
  ]),
}

type Levels = Readonly<Record<CapabilitySection, readonly string[]>>

/** A new channel must enable one of these in each section. */
const CURRENT: Levels = {
  channel: ['V1_4_3', 'V2_0', 'V3_0'],
  orderer: ['V1_4_2', 'V2_0'],
  application: ['V2_0', 'V2_5'],
}

/** The levels of channels created with Fabric 1.3 and 1.4. The rules of earlier levels are not implemented. */
const LEGACY: Levels = { channel: ['V1_3', 'V1_4_2'], orderer: ['V1_1'], application: ['V1_3', 'V1_4_2'] }

/**
 * Whether a section's capabilities enable the current rules: NodeOUs with four roles for `channel`, and chaincode
 * definitions in `_lifecycle` for `application`.
 */
export function isCurrent(section: CapabilitySection, names: ReadonlySet<string>): boolean {
  return CURRENT[section].some((name) => names.has(name))
}

/** Returns the channel capabilities that Fabric does not know. In a config that has loaded, a plugin provides them. */
export function pluginCapabilities(names: ReadonlySet<string>): string[] {
  return [...names].filter((name) => !KNOWN.channel.has(name))
}

/**
 * @param provided a capability that a plugin of this node provides in the section
 * @throws ChannelError CHANNEL_UNKNOWN_CAPABILITY, CHANNEL_CAPABILITY_TOO_OLD
 */
export function checkCapabilities(section: CapabilitySection, names: ReadonlySet<string>, provided?: string): void {
  for (const name of names) {
    if (KNOWN[section].has(name) || name === provided) continue
    const remedy = section === 'channel' ? '; configure the identity plugin that provides it, or upgrade Heddle' : ''
    const message = `the channel requires the unknown ${section} capability ${name}${remedy}`
    throw new ChannelError('CHANNEL_UNKNOWN_CAPABILITY', message, { section, capability: name })
  }
  requireOneOf(section, names, [...LEGACY[section], ...CURRENT[section]])
}

/**
 * Checks the capabilities of a new channel.
 *
 * @throws ChannelError CHANNEL_CAPABILITY_TOO_OLD
 */
export function checkNewCapabilities(section: CapabilitySection, names: readonly string[]): void {
  requireOneOf(section, new Set(names), CURRENT[section])
}

function requireOneOf(section: CapabilitySection, names: ReadonlySet<string>, required: readonly string[]): void {
  if (required.some((name) => names.has(name))) return
  throw new ChannelError(
    'CHANNEL_CAPABILITY_TOO_OLD',
    `the channel has none of the ${section} capabilities ${required.join(', ')}`,
    { section, capabilities: [...names], required },
  )
}
