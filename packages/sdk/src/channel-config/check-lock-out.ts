import type { IdentityProvider } from '@heddle/api'
import { listedBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { extraSignatureBytes } from '@heddle/api/internal/model/signature-size'
import { Config, type ConfigGroup, type MSPPrincipal, MSPPrincipalClassification, SerializedIdentity } from '@heddle/api/model'
import { BLOCK_VALIDATION, canSignBlocks } from '@heddle/core/internal/channel/block/block-signers'
import { isCurrent } from '@heddle/core/internal/channel/config/capabilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { type ConfigElement, type ConfigMap, configMap } from '@heddle/core/internal/channel/config/config-map'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { isSatisfiableAlone, unsatisfiableReasons } from '@heddle/core/internal/channel/policy/satisfiability'
import { hasUnsupportedKey, memberOf } from '@heddle/core/internal/channel/policy/signed-data'
import { policyFor } from '@heddle/core/internal/channel/update/authorize-update'
import { UPDATE_OVERHEAD_BYTES } from '@heddle/core/internal/channel/update/limits'
import { organizationGroups } from '@heddle/core/internal/channel/update/organization-quota'
import { checkNewSettings } from './check-settings.ts'

/** Policies that a single signer must satisfy to broadcast or deliver. The last two apply in maintenance mode. */
const SINGLE_SIGNER_POLICIES = ['/Channel/Writers', '/Channel/Readers', '/Channel/Orderer/Writers', '/Channel/Orderer/Readers']

/** What a channel loses when its capabilities are lowered to those of Fabric 1.4. */
const DOWNGRADE_LOSSES = {
  channel: 'administrators and orderers would no longer be recognized by their certificates',
  application: 'the channel would lose its chaincodes, and none could be deployed',
} as const

/**
 * Rejects an update that would lock the members out: a policy becomes unsatisfiable because it names missing MSPs or policies, or
 * becomes satisfiable by anyone because no organization is left. Orderers accept such updates, as in Fabric, so this check is for
 * clients about to sign one. Problems that the current configuration already has are ignored.
 *
 * @param orderers the known identities of the channel's orderers
 * @throws ConfigUpdateError CONFIG_UPDATE_LOCKS_OUT
 */
export function checkLockOut(current: ChannelConfig, next: ChannelConfig, orderers: readonly Uint8Array[]): void {
  checkOrderers({ orderers, config: current }, { orderers, config: next })
  if (listsOnlyInvalidSigners(next) && !listsOnlyInvalidSigners(current))
    throw lockedOut('no one could sign blocks: every certificate in BlockValidation would be revoked or invalid', {
      policy: '/Channel/Orderer/BlockValidation',
    })
  if (!fitsUpdate(next) && fitsUpdate(current) && takesRoom(current, next)) {
    const { absoluteMaxBytes } = next.ordering.batchSize
    const needed = estimateUpdateBytes(next)
    throw lockedOut(
      `no further update would fit: absoluteMaxBytes is ${absoluteMaxBytes}, but the configuration with an update and its signatures may need ${needed}`,
      {
        absoluteMaxBytes,
        needed,
      },
    )
  }
  for (const [section, loss] of Object.entries(DOWNGRADE_LOSSES) as [keyof typeof DOWNGRADE_LOSSES, string][])
    if (!isCurrent(section, next.capabilities[section]) && isCurrent(section, current.capabilities[section]))
      throw lockedOut(`${loss}: the ${section} capabilities are those of an older release`, {
        section,
        capabilities: [...next.capabilities[section]],
      })
  for (const [mspId, reason] of next.membership.closedMsps ?? [])
    if (current.membership.closedMsps?.has(mspId) !== true)
      throw lockedOut(`${mspId} would have no members: ${reason}`, { mspId, reason })
  checkListedKeys(current, next)
  for (const [resource, policy] of next.acls)
    if (next.policies.policy(policy) === undefined && current.acls.get(resource) !== policy)
      throw lockedOut(`no one could use ${resource}: the channel does not have the policy ${policy}`, { resource, policy })
  for (const policy of SINGLE_SIGNER_POLICIES) {
    const allowsSingleSigner = ({ policies, membership }: ChannelConfig): boolean =>
      isSatisfiableAlone(policies.policy(policy)?.shape, membership.mspIds)
    if (!allowsSingleSigner(next) && allowsSingleSigner(current))
      throw lockedOut(`no one could satisfy ${policy}: it is evaluated against a single signature`, { policy })
  }
  const before = configMap(channelGroupOf(current.config))
  const untouched = untouchedOrganizations(current, next)
  for (const [key, element] of configMap(channelGroupOf(next.config))) {
    // An organization could otherwise veto the removal of any other, by naming it in a policy of its own.
    if (untouched.has(`/${[...element.path, element.name].slice(0, 3).join('/')}`)) continue
    if (element.kind === 'policy') checkPolicy(`/${[...element.path, element.name].join('/')}`, current, next)
    if (policyFor(element, next) === undefined && hadPolicy(before, key, current))
      throw lockedOut(`no one could change the ${key}: its mod_policy '${element.item.modPolicy}' does not exist`, {
        element: key,
      })
  }
}

/**
 * Runs {@link checkLockOut} and {@link checkNewSettings} on an edited configuration. An invalid one is left for the orderers to reject.
 *
 * @throws ConfigUpdateError CONFIG_UPDATE_LOCKS_OUT; ChannelError CHANNEL_BAD_DEFINITION
 */
export function checkEditedConfig(
  current: ChannelConfig,
  edited: Config,
  provider: IdentityProvider,
  orderers: readonly Uint8Array[],
): void {
  let next: ChannelConfig
  try {
    next = channelConfigFrom(current.channel, edited, provider)
  } catch {
    return
  }
  checkLockOut(current, next, orderers)
  checkNewSettings(current, next)
}

/**
 * Rejects removing the last orderer whose blocks peers accept.
 *
 * @throws ConfigUpdateError CONFIG_UPDATE_LOCKS_OUT
 */
export function checkOrdererRemovable(orderer: Uint8Array, orderers: readonly Uint8Array[], config: ChannelConfig): void {
  checkOrderers({ orderers, config }, { orderers: orderers.filter((each) => each !== orderer), config })
}

/**
 * Rejects an update that admits or strands a node with a type of key that the channel refuses. The administrators of a new organization
 * most likely have such keys too, and a majority that needs them could then change nothing.
 */
function checkListedKeys(current: ChannelConfig, next: ChannelConfig): void {
  const refusedBy = ({ organizations, membership }: ChannelConfig) =>
    [...organizations.application, ...organizations.orderer].flatMap(({ mspId, nodes }) =>
      nodes
        .filter(({ certificate }) => hasUnsupportedKey(membership, serializeIdentity(mspId, certificate)))
        .map(({ name }) => `${name} of ${mspId}`),
    )
  const refused = refusedBy(next)
  const before = new Set(refused.length === 0 ? [] : refusedBy(current))
  const node = refused.find((each) => !before.has(each))
  if (node === undefined) return
  const reason = 'Ed25519 needs the channel capability V3_0, and other types need an identity plugin for them'
  throw lockedOut(`the channel would refuse the type of key that ${node} has: ${reason}`, { node })
}

interface Ordering {
  readonly orderers: readonly Uint8Array[]
  readonly config: ChannelConfig
}

/** Skips the check if an orderer organization has no known orderers, because ordering may be moving to it. */
function checkOrderers(before: Ordering, after: Ordering): void {
  const known = new Set(before.orderers.map((each) => SerializedIdentity.decode(each).mspid))
  if (after.config.organizations.orderer.some(({ mspId }) => !known.has(mspId))) return
  if (canSignBlocks(after.config, after.orderers) || !canSignBlocks(before.config, before.orderers)) return
  const signers = after.config.ordering.quorum > 0 ? 'no quorum of orderers' : 'no orderer'
  throw lockedOut(`${signers} could sign a block that peers accept`, { policy: BLOCK_VALIDATION })
}

/**
 * Estimates the size of the next config transaction, which holds the whole configuration and the update. The update is
 * mostly one signature per organization, which is smaller than that organization's share of the configuration, unless
 * signatures are long. The submitter and the orderer sign too.
 */
export function estimateUpdateBytes({
  configBytes,
  organizations,
  maxSignatureBytes,
}: Pick<ChannelConfig, 'configBytes'> & Partial<ChannelConfig>): number {
  const signers = 2 + (organizations?.application.length ?? 0) + (organizations?.orderer.length ?? 0)
  return 2 * configBytes.length + UPDATE_OVERHEAD_BYTES + signers * extraSignatureBytes(maxSignatureBytes)
}

/** Growth within an organization's group does not count: quotas bound it, and one could otherwise block the others' revocations. */
function takesRoom(current: ChannelConfig, next: ChannelConfig): boolean {
  const groups = ({ organizations }: ChannelConfig): number => organizations.application.length + organizations.orderer.length
  return groups(next) > groups(current) || next.ordering.batchSize.absoluteMaxBytes < current.ordering.batchSize.absoluteMaxBytes
}

function untouchedOrganizations(current: ChannelConfig, next: ChannelConfig): ReadonlySet<string> {
  const before = organizationGroups(channelGroupOf(current.config))
  const encoded = (channelGroup: ConfigGroup | undefined): Uint8Array => Config.encode({ channelGroup })
  const groups = [...organizationGroups(channelGroupOf(next.config))]
  return new Set(groups.flatMap(([path, group]) => (Buffer.compare(encoded(group), encoded(before.get(path))) === 0 ? path : [])))
}

function fitsUpdate(config: ChannelConfig): boolean {
  return config.ordering.batchSize.absoluteMaxBytes >= estimateUpdateBytes(config)
}

function hadPolicy(before: ConfigMap, key: string, current: ChannelConfig): boolean {
  const element: ConfigElement | undefined = before.get(key)
  return element === undefined || policyFor(element, current) !== undefined
}

/** The caller may not know the certificates under which the orderers sign, so the list itself is checked too. */
function listsOnlyInvalidSigners({ config, membership }: ChannelConfig): boolean {
  const isInvalid = ({ principalClassification, principal }: MSPPrincipal): boolean =>
    principalClassification === MSPPrincipalClassification.IDENTITY && memberOf(membership, principal) === undefined
  return listedBlockSigners(config)?.every(isInvalid) === true
}

function checkPolicy(path: string, current: ChannelConfig, next: ChannelConfig): void {
  const before = current.policies.policy(path)?.shape
  const after = next.policies.policy(path)?.shape
  if (after === undefined) return
  const missing = unsatisfiableReasons(after, next.membership.mspIds)
  if (missing !== undefined && (before === undefined || unsatisfiableReasons(before, current.membership.mspIds) === undefined))
    throw lockedOut(`no one could satisfy the policy ${path}: ${missing.join('; ')}`, { policy: path, missing })
  if (hasNoSubPolicies(after) && before !== undefined && !hasNoSubPolicies(before))
    throw lockedOut(`anyone would satisfy the policy ${path}: it has no organizations left`, { policy: path })
}

function lockedOut(message: string, data: Readonly<Record<string, unknown>>): ConfigUpdateError {
  return new ConfigUpdateError('CONFIG_UPDATE_LOCKS_OUT', `after this update ${message}`, data)
}

const hasNoSubPolicies = (shape: PolicyShape): boolean => shape.kind === 'implicit-meta' && shape.parts.length === 0
