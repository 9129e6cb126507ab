// What an upgrade does to the definition on the ledger: it changes the settings that it names, and keeps the others.

import type { StaticCollectionConfig } from '@heddle/api/model'
import { ApplicationPolicy, decoded } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { parseApplicationPolicy } from '@heddle/core/internal/channel/policy/application-policy'
import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { policyText } from '@heddle/core/internal/channel/policy/policy-text'
import type { CollectionDefinition } from '@heddle/core/internal/config/collection-definition'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import { implies } from '../../channel-config/implication.ts'
import { collectionConfigs } from '../../config/collections.ts'

/** The settings of a chaincode that are on the ledger. */
export interface LedgerSettings {
  readonly version: string
  readonly endorsementPlugin: string
  readonly validationPlugin: string
  /** The serialized endorsement policy. */
  readonly validationParameter: Uint8Array
  readonly initRequired: boolean
  readonly collections: readonly StaticCollectionConfig[]
}

/** The settings that a deployment names. */
export interface NamedSettings {
  readonly version?: string | undefined
  readonly endorsement?: string | undefined
  readonly initRequired?: boolean | undefined
  readonly collections?: readonly CollectionDefinition[] | undefined
}

/** A setting that an upgrade changes. */
export interface SettingChange {
  /** Its name as in network.yaml, such as `endorsement` or `collections.prices.memberOnlyRead`. */
  readonly setting: string
  readonly from: string
  readonly to: string
  /** Whether the change weakens a protection. A new policy counts as weaker unless it is shown not to be. */
  readonly weakens: boolean
}

/**
 * Applies the named settings to the current ones, or to the defaults for a first deployment.
 *
 * @throws PolicyError
 */
export function upgradedSettings(named: NamedSettings, current: LedgerSettings | undefined): LedgerSettings {
  const keptPolicy = named.endorsement === undefined ? current?.validationParameter : undefined
  return {
    version: named.version ?? current?.version ?? DEFAULTS['chaincodes.version'].value,
    endorsementPlugin: current?.endorsementPlugin ?? 'escc',
    validationPlugin: current?.validationPlugin ?? 'vscc',
    validationParameter: keptPolicy ?? ApplicationPolicy.encode(parseApplicationPolicy(named.endorsement)),
    initRequired: named.initRequired ?? current?.initRequired ?? DEFAULTS['chaincodes.initRequired'].value,
    collections: collectionConfigs(named.collections ?? [], current?.collections),
  }
}

/**
 * Lists what an upgrade changes.
 *
 * @param channel resolves references to the channel's policies, in order to compare them
 */
export function settingChanges(
  before: LedgerSettings,
  after: LedgerSettings,
  channel?: Pick<ChannelConfig, 'policies'>,
): SettingChange[] {
  const [oldPolicy, newPolicy] = [before, after].map((each) => decoded(() => ApplicationPolicy.decode(each.validationParameter)))
  const policyChange = (setting: string, from: Policy, to: Policy, inherited?: { from: Policy; to: Policy }): SettingChange[] => {
    const [fromShape, toShape] = [from ?? inherited?.from, to ?? inherited?.to].map((each) => shapeOf(each, channel))
    const isWeaker = () => fromShape === undefined || toShape === undefined || !implies(toShape, fromShape)
    return settingChange(setting, policyText(from), policyText(to), false).map((each) => ({ ...each, weakens: isWeaker() }))
  }
  const collectionChanges = (to: StaticCollectionConfig): SettingChange[] => {
    const from = before.collections.find(({ name }) => name === to.name)
    const at = `collections.${to.name}`
    if (from === undefined) return settingChange(at, 'none', policyText(to.memberOrgsPolicy), false)
    return [
      ...policyChange(`${at}.policy`, from.memberOrgsPolicy, to.memberOrgsPolicy),
      ...policyChange(`${at}.endorsementPolicy`, from.endorsementPolicy, to.endorsementPolicy, {
        from: oldPolicy,
        to: newPolicy,
      }),
      ...settingChange(`${at}.memberOnlyRead`, from.memberOnlyRead, to.memberOnlyRead, from.memberOnlyRead),
      ...settingChange(`${at}.memberOnlyWrite`, from.memberOnlyWrite, to.memberOnlyWrite, from.memberOnlyWrite),
      ...settingChange(
        `${at}.requiredPeerCount`,
        from.requiredPeerCount,
        to.requiredPeerCount,
        to.requiredPeerCount < from.requiredPeerCount,
      ),
      ...settingChange(`${at}.maxPeerCount`, from.maximumPeerCount, to.maximumPeerCount, false),
      ...settingChange(`${at}.blockToLive`, from.blockToLive, to.blockToLive, false),
    ]
  }
  return [
    ...settingChange('version', before.version, after.version, false),
    ...policyChange('endorsement', oldPolicy, newPolicy),
    ...settingChange('initRequired', before.initRequired, after.initRequired, before.initRequired),
    ...after.collections.flatMap(collectionChanges),
  ]
}

/** Returns the change of one setting, or nothing if both values have the same text. */
export function settingChange(setting: string, from: unknown, to: unknown, weakens: boolean): SettingChange[] {
  return String(from) === String(to) ? [] : [{ setting, from: String(from), to: String(to), weakens }]
}

/** Formats a change as one line. */
export function describeChange({ setting, from, to, weakens }: SettingChange): string {
  return `${setting}: ${from} -> ${to}${weakens ? ' (weakens a protection)' : ''}`
}

type Policy = Partial<ApplicationPolicy> | undefined

function shapeOf(policy: Policy, channel: Pick<ChannelConfig, 'policies'> | undefined): PolicyShape | undefined {
  if (policy?.signaturePolicy !== undefined) return { kind: 'signature', envelope: policy.signaturePolicy }
  const path = policy?.channelConfigPolicyReference
  return path === undefined ? undefined : channel?.policies.policy(path)?.shape
}
