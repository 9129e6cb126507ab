import type { SignaturePolicyEnvelope } from '@heddle/api/model'
import {
  ChaincodeData,
  ChaincodeDeploymentSpec,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  ChaincodeSpecType,
  CollectionConfigPackage,
  decoded,
  type StaticCollectionConfig,
} from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { isAnyOf, isChaincodeName, isChaincodeVersion, isSystemChaincode } from '../lifecycle/definition-rules.ts'
import { collectionsKey, LEGACY_LIFECYCLE_NAMESPACE } from '../lifecycle/definitions.ts'
import type { EndorsedTransaction } from './transaction-structure.ts'

/** A decoded `deploy` or `upgrade` call of `lscc`. */
export interface LegacyDeployment {
  readonly isUpgrade: boolean
  readonly name: string
  readonly version: string
  readonly type: number
  /** The collections argument; undefined if it was omitted. */
  readonly collections: Uint8Array | undefined
  /** The chaincode's definition in the ledger before the block. */
  readonly before: ChaincodeData | undefined
  readonly collectionsBefore: Uint8Array | undefined
}

const COLLECTION = /^[A-Za-z0-9_-]+$/
const TYPES: ReadonlySet<number> = new Set([
  ChaincodeSpecType.GOLANG,
  ChaincodeSpecType.NODE,
  ChaincodeSpecType.CAR,
  ChaincodeSpecType.JAVA,
])
const NONE = new Uint8Array(0)

/**
 * Decodes a transaction's call of `lscc` and reads the existing definition. Returns undefined if the call is not a
 * deployment.
 */
export async function readLegacyDeployment(
  { action }: EndorsedTransaction,
  state: StateReader,
): Promise<LegacyDeployment | undefined> {
  const call = decoded(() => {
    const { input } = ChaincodeProposalPayload.decode(action.chaincodeProposalPayload)
    const args = ChaincodeInvocationSpec.decode(input).chaincodeSpec?.input?.args ?? []
    const wanted = Buffer.from(args[0] ?? NONE).toString()
    if ((wanted !== 'deploy' && wanted !== 'upgrade') || args.length < 3 || args.length > 7) return undefined
    const spec = ChaincodeDeploymentSpec.decode(args[2]!).chaincodeSpec
    const id = spec?.chaincodeId
    return id && { isUpgrade: wanted === 'upgrade', name: id.name, version: id.version, type: spec!.type, collections: args[6] }
  })
  if (call === undefined) return undefined
  const keys = [call.name, collectionsKey(call.name)]
  const [before, collectionsBefore] = await state.getMany(LEGACY_LIFECYCLE_NAMESPACE, keys)
  return {
    ...call,
    before: before && decoded(() => ChaincodeData.decode(before.value)),
    collectionsBefore: collectionsBefore?.value,
  }
}

/**
 * Returns the policies that the creator of a deployment must satisfy, or undefined if the deployment is malformed.
 *
 * Fabric: core/handlers/validation/builtin/v13/lscc_validation_logic.go.
 */
export function instantiationPolicies(
  deployment: LegacyDeployment,
  { rwset }: EndorsedTransaction,
): SignaturePolicyEnvelope[] | undefined {
  const { isUpgrade, name, version, type, before } = deployment
  if (!TYPES.has(type) || !isChaincodeName(name) || isSystemChaincode(name) || !isChaincodeVersion(version)) return undefined
  const writes = rwset.namespaces.find(({ namespace }) => namespace === LEGACY_LIFECYCLE_NAMESPACE)?.kv.writes ?? []
  const [definition, collections, ...others] = writes
  if (definition === undefined || definition.key !== name || others.length > 0) return undefined
  const data = decoded(() => ChaincodeData.decode(definition.value))
  if (data === undefined || data.name !== name || data.version !== version) return undefined
  const writesElsewhere = rwset.namespaces.some(
    ({ namespace, kv }) => namespace !== LEGACY_LIFECYCLE_NAMESPACE && namespace !== name && kv.writes.length > 0,
  )
  if (writesElsewhere || isUpgrade !== (before !== undefined) || before?.version === version) return undefined
  if (collections !== undefined && collections.key !== collectionsKey(name)) return undefined
  if (Buffer.compare(deployment.collections ?? NONE, collections?.value ?? NONE) !== 0) return undefined
  if (!areCollectionsValid(deployment)) return undefined
  const policies = [...(before === undefined ? [] : [before.instantiationPolicy]), data.instantiationPolicy]
  return policies.includes(undefined) ? undefined : (policies as SignaturePolicyEnvelope[])
}

function areCollectionsValid({ isUpgrade, collections, collectionsBefore }: LegacyDeployment): boolean {
  if (!isUpgrade && collectionsBefore !== undefined) return false
  if (collections === undefined) return true
  const next = collectionsIn(collections)
  if (next === undefined || new Set(next.map(({ name }) => name)).size < next.length || !next.every(isCollectionValid))
    return false
  const before = collectionsBefore === undefined ? [] : collectionsIn(collectionsBefore)
  return before?.every(({ name, blockToLive }) => next.find((each) => each.name === name)?.blockToLive === blockToLive) === true
}

/** Returns undefined if the bytes are malformed or a collection is of an unknown kind. */
function collectionsIn(bytes: Uint8Array): StaticCollectionConfig[] | undefined {
  const configs = decoded(() => CollectionConfigPackage.decode(bytes).config.map((each) => each.staticCollectionConfig))
  return configs?.includes(undefined) === false ? (configs as StaticCollectionConfig[]) : undefined
}

function isCollectionValid({ name, maximumPeerCount, requiredPeerCount, memberOrgsPolicy }: StaticCollectionConfig): boolean {
  const counts = requiredPeerCount >= 0 && maximumPeerCount >= requiredPeerCount
  const members = memberOrgsPolicy?.signaturePolicy?.rule
  return COLLECTION.test(name) && counts && (members === undefined || isAnyOf(members))
}
