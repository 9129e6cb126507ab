import type { Membership } from '@heddle/api/identity'
import { callerOf } from '@heddle/api/internal/channel/preverify'
import type { CollectionConfigPackage, StaticCollectionConfig } from '@heddle/api/model'
import { MSPPrincipalClassification, MSPRole, OrganizationUnit } from '@heddle/api/model'
import { isAnyOf, isChaincodeName, isChaincodeVersion, isSystemChaincode } from '../definition-rules.ts'
import { LifecycleRefusal } from './refusal.ts'

/** Matches the same names as Fabric's `^[A-Za-z0-9-]+([A-Za-z0-9_-]+)*$`, in linear time. */
const COLLECTION = /^[A-Za-z0-9-][A-Za-z0-9_-]*$/
/** The longest name or version. Fabric has no limit. */
const MAX_NAME_CHARS = 256
/** The most distinct certificates that the collections of a definition name as members. Each takes about a millisecond to validate. */
const MAX_MEMBER_CERTIFICATES = 64

/**
 * Checks name, version and collections of a proposed definition.
 *
 * @throws LifecycleRefusal
 */
export async function checkDefinitionInput(
  name: string,
  version: string,
  collections: CollectionConfigPackage | undefined,
  membership: Membership,
): Promise<StaticCollectionConfig[]> {
  if (name.length > MAX_NAME_CHARS || !isChaincodeName(name)) {
    throw new LifecycleRefusal(
      `invalid chaincode name '${name}'. Names can only consist of alphanumerics, '_', and '-' and can only begin with alphanumerics`,
    )
  }
  if (isSystemChaincode(name)) throw new LifecycleRefusal(`chaincode name '${name}' is the name of a system chaincode`)
  if (version.length > MAX_NAME_CHARS || !isChaincodeVersion(version)) {
    throw new LifecycleRefusal(
      `invalid chaincode version '${version}'. Versions can only consist of alphanumerics, '_', '-', '+', and '.'`,
    )
  }
  const configs = staticConfigs(collections)
  // If the plugin refuses the work, `ownerOf` refuses the certificate.
  for (const certificate of certificatesOf(configs)) await membership.preverify?.(certificate, 'request')?.catch(() => {})
  const seen = new Set<string>()
  for (const config of configs) {
    if (seen.has(config.name)) {
      throw new LifecycleRefusal(`collection-name: ${config.name} -- found duplicate in collection configuration`)
    }
    seen.add(config.name)
    checkCollection(config, membership)
  }
  return configs
}

/**
 * Checks that a new definition retains every committed collection with its `blockToLive`.
 *
 * @throws LifecycleRefusal
 */
export function checkCollectionsRetained(
  proposed: readonly StaticCollectionConfig[],
  committed: CollectionConfigPackage | undefined,
): void {
  const existing = staticConfigs(committed)
  if (existing.length > 0 && proposed.length === 0) {
    throw new LifecycleRefusal('the proposed collection config does not contain previously defined collections')
  }
  for (const { name, blockToLive } of existing) {
    const found = proposed.find((each) => each.name === name)
    if (found === undefined) {
      throw new LifecycleRefusal(`existing collection [${name}] missing in the proposed collection configuration`)
    }
    if (BigInt(found.blockToLive) !== BigInt(blockToLive)) {
      throw new LifecycleRefusal(`the BlockToLive in an existing collection [${name}] modified. Existing value [${blockToLive}]`)
    }
  }
}

function staticConfigs(collections: CollectionConfigPackage | undefined): StaticCollectionConfig[] {
  return (collections?.config ?? []).map(({ staticCollectionConfig }) => {
    if (staticCollectionConfig === undefined) throw new LifecycleRefusal('collection configuration is empty')
    return staticCollectionConfig
  })
}

/** Returns the distinct certificates that are named as members, unless they are too many. */
function certificatesOf(configs: readonly StaticCollectionConfig[]): Iterable<Uint8Array> {
  const certificates = configs
    .flatMap(({ memberOrgsPolicy }) => memberOrgsPolicy?.signaturePolicy?.identities ?? [])
    .filter(({ principalClassification }) => principalClassification === MSPPrincipalClassification.IDENTITY)
  const distinct = new Map(certificates.map(({ principal }) => [Buffer.from(principal).toString('latin1'), principal]))
  if (distinct.size > MAX_MEMBER_CERTIFICATES)
    throw new LifecycleRefusal(
      `the collections name more than ${MAX_MEMBER_CERTIFICATES} certificates as members; name roles instead`,
    )
  return distinct.values()
}

function checkCollection(config: StaticCollectionConfig, membership: Membership): void {
  const { name, maximumPeerCount, requiredPeerCount } = config
  if (name.length > MAX_NAME_CHARS || !COLLECTION.test(name)) {
    throw new LifecycleRefusal(
      `invalid collection name '${name}'. Names can only consist of alphanumerics, '_', and '-' and cannot begin with '_'`,
    )
  }
  if (maximumPeerCount < requiredPeerCount) {
    throw new LifecycleRefusal(
      `collection-name: ${name} -- maximum peer count (${maximumPeerCount}) cannot be less than the required peer count (${requiredPeerCount})`,
    )
  }
  if (requiredPeerCount < 0) {
    throw new LifecycleRefusal(`collection-name: ${name} -- requiredPeerCount (${requiredPeerCount}) cannot be less than zero`)
  }
  const policy = config.memberOrgsPolicy?.signaturePolicy
  if (policy === undefined) throw new LifecycleRefusal(`collection member policy is not set for collection '${name}'`)
  if (policy.rule === undefined || !isAnyOf(policy.rule)) {
    throw new LifecycleRefusal(
      `collection-name: ${name} -- error in member org policy: signature policy is not an OR concatenation`,
    )
  }
  for (const { principalClassification, principal } of policy.identities) {
    const mspId = ownerOf(name, principalClassification, principal, membership)
    if (mspId !== undefined && !membership.mspIds.includes(mspId)) {
      throw new LifecycleRefusal(`collection-name: ${name} -- collection member '${mspId}' is not part of the channel`)
    }
  }
}

function ownerOf(name: string, classification: number, principal: Uint8Array, membership: Membership): string | undefined {
  switch (classification) {
    case MSPPrincipalClassification.ROLE:
      return MSPRole.decode(principal).mspIdentifier
    case MSPPrincipalClassification.ORGANIZATION_UNIT:
      return OrganizationUnit.decode(principal).mspIdentifier
    case MSPPrincipalClassification.IDENTITY:
      try {
        callerOf(membership, principal)
        return undefined
      } catch {
        throw new LifecycleRefusal(`collection-name: ${name} -- contains an identity that is not part of the channel`)
      }
    default:
      throw new LifecycleRefusal(`collection-name: ${name} -- principal type ${classification} is not supported`)
  }
}
