import { ChannelError } from '@heddle/api/internal/channel/errors'
import { MAX_CONFIG_GROUP_DEPTH } from '@heddle/api/internal/model/protocol-limits'
import type { ConfigGroup, ConfigPolicy, ConfigValue, Long } from '@heddle/api/model'
import { isElementName } from './names.ts'

/** Name of the root group. */
export const ROOT = 'Channel'

/** An element of the config tree, with its path. */
export type ConfigElement = {
  readonly name: string
  /** Names of the enclosing groups, starting at the root. Empty for the root group. */
  readonly path: readonly string[]
} & (
  | { readonly kind: 'group'; readonly item: ConfigGroup }
  | { readonly kind: 'value'; readonly item: ConfigValue }
  | { readonly kind: 'policy'; readonly item: ConfigPolicy }
)

/** All elements of a config tree by key: `value /Channel/Orderer/BatchSize`. */
export type ConfigMap = ReadonlyMap<string, ConfigElement>

function elementKey(kind: ConfigElement['kind'], path: readonly string[], name: string): string {
  return `${kind} /${[...path, name].join('/')}`
}

/**
 * Flattens a config tree into a map, which is empty if there is no tree.
 *
 * The tree may come from any client. Each key repeats the names of all enclosing groups, so without limits a small
 * message could produce gigabytes of keys.
 *
 * @param limit maximum number of elements, for a tree other than the channel's own
 * @throws ChannelError CHANNEL_BAD_NAME, CHANNEL_TOO_LARGE
 */
export function configMap(root: ConfigGroup | undefined, limit = Number.POSITIVE_INFINITY): Map<string, ConfigElement> {
  const map = new Map<string, ConfigElement>()
  if (root !== undefined) addGroup(map, limit, [], ROOT, root)
  return map
}

function addGroup(
  map: Map<string, ConfigElement>,
  limit: number,
  path: readonly string[],
  name: string,
  group: ConfigGroup,
): void {
  if (path.length >= MAX_CONFIG_GROUP_DEPTH) throw tooLarge(`groups are nested more than ${MAX_CONFIG_GROUP_DEPTH} deep`)
  add(map, limit, { kind: 'group', name, path, item: group })
  const inside = [...path, name]
  for (const [key, item] of group.groups) addGroup(map, limit, inside, key, item)
  for (const [key, item] of group.values) add(map, limit, { kind: 'value', name: key, path: inside, item })
  for (const [key, item] of group.policies) add(map, limit, { kind: 'policy', name: key, path: inside, item })
}

function add(map: Map<string, ConfigElement>, limit: number, element: ConfigElement): void {
  const { kind, path, name } = element
  if (!isElementName(name)) {
    throw new ChannelError('CHANNEL_BAD_NAME', `illegal name of a ${kind} in /${path.join('/')}: '${name.slice(0, 300)}'`, {
      name,
      path,
    })
  }
  if (map.size >= limit) throw tooLarge(`it has more than ${limit} elements`)
  map.set(elementKey(kind, path, name), element)
}

function tooLarge(reason: string): ChannelError {
  return new ChannelError('CHANNEL_TOO_LARGE', `the channel configuration is too large: ${reason}`)
}

const ORDERER_CAPABILITIES = elementKey('value', [ROOT, 'Orderer'], 'Capabilities')

/**
 * Rebuilds the tree from a map. Each group contains the members that its own element lists, and unlisted elements are
 * dropped. Returns undefined if a group lists an element that the map lacks.
 *
 * If the ordering service has capabilities, an empty mod_policy becomes `Admins`. Fabric does this to repair channels
 * from its first versions (common/configtx/configmap.go), and every node must compute the same result.
 */
export function configTree(map: ConfigMap): ConfigGroup | undefined {
  return new TreeBuilder(map).group([], ROOT)
}

class TreeBuilder {
  private readonly map: ConfigMap
  private readonly repairs: boolean

  constructor(map: ConfigMap) {
    this.map = map
    this.repairs = map.has(ORDERER_CAPABILITIES)
  }

  group(path: readonly string[], name: string): ConfigGroup | undefined {
    const element = this.map.get(elementKey('group', path, name))
    if (element?.kind !== 'group') return undefined
    const inside = [...path, name]
    const tree: ConfigGroup = {
      version: element.item.version,
      groups: new Map(),
      values: new Map(),
      policies: new Map(),
      modPolicy: this.modPolicy(element.item),
    }
    for (const key of element.item.groups.keys()) {
      const group = this.group(inside, key)
      if (group === undefined) return undefined
      tree.groups.set(key, group)
    }
    for (const key of element.item.values.keys()) {
      const value = this.map.get(elementKey('value', inside, key))
      if (value?.kind !== 'value') return undefined
      tree.values.set(key, { ...value.item, modPolicy: this.modPolicy(value.item) })
    }
    for (const key of element.item.policies.keys()) {
      const policy = this.map.get(elementKey('policy', inside, key))
      if (policy?.kind !== 'policy') return undefined
      tree.policies.set(key, { ...policy.item, modPolicy: this.modPolicy(policy.item) })
    }
    return tree
  }

  private modPolicy(item: { readonly modPolicy: string }): string {
    return item.modPolicy === '' && this.repairs ? 'Admins' : item.modPolicy
  }
}

/** Returns the next version or sequence number. */
export function nextVersion(version: Long): Long {
  return version === Number.MAX_SAFE_INTEGER ? BigInt(version) + 1n : typeof version === 'bigint' ? version + 1n : version + 1
}
