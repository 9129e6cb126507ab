import type { Identity, IdentityProvider } from '@heddle/api'
import type { SignedData } from '@heddle/api/identity'
import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { MAX_CONFIG_UPDATE_ELEMENTS } from '@heddle/api/internal/model/protocol-limits'
import type { ConfigSignature, ConfigUpdate, ConfigUpdateEnvelope } from '@heddle/api/model'
import { SignatureHeader } from '@heddle/api/model'
import type { ChannelConfig } from '../config/channel-config.ts'
import { type ConfigElement, type ConfigMap, configMap, nextVersion } from '../config/config-map.ts'
import { isElementName } from '../config/names.ts'
import type { Policy } from '../policy/policy.ts'
import { LazySignedData, verifiedIdentities } from '../policy/signed-data.ts'

/**
 * Authorizes an update and applies it to the current configuration (Fabric: common/configtx/update.go). Each changed
 * element must increment its version by one, and the signatures must satisfy its current mod_policy. A new element
 * starts at version 0 and changes its parent group.
 *
 * @returns the current elements, those that the update changes, and the members whose signatures verify
 * @throws ConfigUpdateError; ChannelError CHANNEL_BAD_NAME, CHANNEL_TOO_LARGE
 */
export async function authorizeUpdate(
  current: ChannelConfig,
  update: ConfigUpdate,
  envelope: ConfigUpdateEnvelope,
  provider: IdentityProvider,
): Promise<{ readonly elements: ConfigMap; readonly changes: ConfigMap; readonly signers: readonly Identity[] }> {
  // Versions are checked before signatures, so that a stale update costs no cryptography.
  const { elements, changes } = changesOf(current, update)
  const signers = await verifiedIdentities(current.membership, provider, signedData(envelope))
  for (const key of changes.keys()) checkAuthorized(key, elements.get(key), signers, current)
  return { elements, changes, signers }
}

/** Returns the current elements and those that an update writes, after checking its versions. Throws as {@link authorizeUpdate}. */
export function changesOf(
  current: ChannelConfig,
  update: ConfigUpdate,
): { readonly elements: ConfigMap; readonly changes: ConfigMap } {
  if (update.channelId !== current.channel) {
    throw new ConfigUpdateError(
      'CONFIG_UPDATE_WRONG_CHANNEL',
      `the update is for channel '${update.channelId}', this is '${current.channel}'`,
      {
        channel: current.channel,
        found: update.channelId,
      },
    )
  }
  const elements = configMap(channelGroupOf(current.config))
  const limit = Math.max(MAX_CONFIG_UPDATE_ELEMENTS, 2 * elements.size)
  const readSet = configMap(update.readSet, limit)
  checkReadSet(readSet, elements)
  const writeSet = configMap(update.writeSet, limit)
  const changes = changedElements(readSet, writeSet)
  if (changes.size === 0) throw new ConfigUpdateError('CONFIG_UPDATE_NO_CHANGE', 'the update changes nothing')
  for (const [key, change] of changes) checkVersion(key, change, elements.get(key))
  return { elements, changes }
}

function checkReadSet(readSet: ConfigMap, current: ConfigMap): void {
  for (const [key, { item }] of readSet) {
    const now = current.get(key)?.item.version
    if (now === item.version) continue
    const message =
      now === undefined ? `${key} was read and does not exist` : `${key} was read at version ${item.version} and is at ${now}`
    const isAhead = now !== undefined && item.version > now
    throw new ConfigUpdateError('CONFIG_UPDATE_STALE', message, {
      element: key,
      read: `${item.version}`,
      current: `${now}`,
      isAhead,
    })
  }
}

/** Returns the elements of the write set that are absent from the read set or have a different version there. */
function changedElements(readSet: ConfigMap, writeSet: ConfigMap): Map<string, ConfigElement> {
  const changes = new Map<string, ConfigElement>()
  for (const [key, element] of writeSet) {
    if (readSet.get(key)?.item.version !== element.item.version) changes.set(key, element)
  }
  return changes
}

function checkVersion(key: string, change: ConfigElement, current: ConfigElement | undefined): void {
  if (!isModPolicy(change.item.modPolicy)) {
    throw new ConfigUpdateError(
      'CONFIG_UPDATE_BAD_MOD_POLICY',
      `${key} has the illegal mod_policy '${change.item.modPolicy.slice(0, 300)}'`,
      { element: key },
    )
  }
  const expected = current === undefined ? 0 : nextVersion(current.item.version)
  if (change.item.version === expected) return
  throw new ConfigUpdateError(
    'CONFIG_UPDATE_STALE',
    `${key} is written at version ${change.item.version}, the next is ${expected}`,
    {
      element: key,
      written: `${change.item.version}`,
      expected: `${expected}`,
      isAhead: change.item.version > expected,
    },
  )
}

function isModPolicy(path: string): boolean {
  return path !== '' && (path.startsWith('/') ? path.slice(1) : path).split('/').every(isElementName)
}

function checkAuthorized(
  key: string,
  current: ConfigElement | undefined,
  signers: readonly Identity[],
  channel: ChannelConfig,
): void {
  // A new element has no mod_policy yet. The policy of its parent group, whose version changes, applies instead.
  if (current === undefined) return
  const { modPolicy } = current.item
  const policy = policyFor(current, channel)
  if (policy === undefined) {
    throw new ConfigUpdateError('CONFIG_UPDATE_NO_POLICY', `${key} has the mod_policy '${modPolicy}', which does not exist`, {
      element: key,
      policy: modPolicy,
    })
  }
  if (policy.evaluate(signers)) return
  throw new ConfigUpdateError(
    'CONFIG_UPDATE_NOT_AUTHORIZED',
    `the signatures do not satisfy '${modPolicy}', the mod_policy of ${key}`,
    {
      element: key,
      policy: modPolicy,
      signers: signers.map(({ mspId }) => mspId),
    },
  )
}

/** Returns an element's mod_policy. A relative path starts at the enclosing group or, for a group, at the group itself. */
export function policyFor(element: ConfigElement, channel: ChannelConfig): Policy | undefined {
  const { modPolicy } = element.item
  if (modPolicy.startsWith('/')) return channel.policies.policy(modPolicy)
  return channel.policies.manager(groupOf(element).slice(1))?.policy(modPolicy)
}

/** Returns the absolute path of an element's mod_policy. */
export function policyPathOf(element: ConfigElement): string {
  const { modPolicy } = element.item
  return modPolicy.startsWith('/') ? modPolicy : `/${[...groupOf(element), modPolicy].join('/')}`
}

function groupOf({ kind, path, name }: ConfigElement): readonly string[] {
  return kind === 'group' ? [...path, name] : path
}

export function signedData({ configUpdate, signatures }: ConfigUpdateEnvelope): SignedData[] {
  return signatures.map(
    ({ signatureHeader, signature }: ConfigSignature) =>
      new LazySignedData([signatureHeader, configUpdate], SignatureHeader.decode(signatureHeader).creator, signature),
  )
}
