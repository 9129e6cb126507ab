import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { Config, type ConfigGroup, defaultDecodeLimits } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { configMap } from '@heddle/core/internal/channel/config/config-map'
import { MAX_NEW_ELEMENTS, MAX_ORGANIZATION_BYTES } from '@heddle/core/internal/channel/update/limits'
import { checkQuotas } from '@heddle/core/internal/channel/update/organization-quota'

/**
 * Decodes a configuration that another node proposes for a handover. No policy has authorized it, so it must not cost more to load
 * than one member's update. It therefore gets the channel's current organizations, of which a handover changes only the endpoints.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED; ChannelError; DecodeError
 */
export function decodeProposedConfig(current: ChannelConfig, encoded: Uint8Array): Config {
  const root = channelGroupOf(current.config)
  const config = Config.decode(encoded, { ...defaultDecodeLimits, maxElements: configMap(root).size + MAX_NEW_ELEMENTS })
  const proposed = channelGroupOf(config)
  const found = sharedBytes(proposed)
  const limit = sharedBytes(root) + MAX_ORGANIZATION_BYTES
  if (found > limit) {
    const message = `the configuration has ${found} bytes apart from its organizations; the maximum is ${limit}`
    throw new OrderError('ORDER_CONFIG_REFUSED', message, { found, limit })
  }
  const channelGroup = mapGroups(proposed, (section, name) =>
    mapGroups({ ...section, groups: root.groups.get(name)?.groups ?? new Map() }, (organization, member) => {
      const endpoints = section.groups.get(member)?.values.get('Endpoints')
      return endpoints === undefined
        ? organization
        : { ...organization, values: new Map(organization.values).set('Endpoints', endpoints) }
    }),
  )
  checkQuotas(current, channelGroup)
  return { ...config, channelGroup }
}

function sharedBytes(root: ConfigGroup): number {
  return Config.encode({ channelGroup: mapGroups(root, (section) => ({ ...section, groups: new Map() })) }).length
}

function mapGroups(group: ConfigGroup, map: (child: ConfigGroup, name: string) => ConfigGroup): ConfigGroup {
  return { ...group, groups: new Map([...group.groups].map(([name, child]) => [name, map(child, name)])) }
}
