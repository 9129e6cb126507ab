// The views of chaincode definitions, in the state and in the calls of `_lifecycle`.

import type { StaticCollectionConfig } from '@heddle/api/model'
import {
  ApplicationPolicy,
  ApproveChaincodeDefinitionForMyOrgArgs,
  ChaincodeEndorsementInfo,
  ChaincodeValidationInfo,
  CommitChaincodeDefinitionArgs,
  LifecycleStateData,
  LifecycleStateMetadata,
} from '@heddle/api/model'
import type { PolicyManager, PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { policyText } from '@heddle/core/internal/channel/policy/policy-text'
import { type LedgerDefinition, staticCollections } from '@heddle/core/internal/lifecycle/definitions'
import { clipped } from './field-views.ts'
import { MAX_LIST_ITEMS } from './limits.ts'
import type { DefinitionView } from './views.ts'

export function definitionView(definition: LedgerDefinition, policies: PolicyManager): DefinitionView {
  const { name, version, sequence, initRequired, endorsementPolicy, collections } = definition
  const path = endorsementPolicy?.channelConfigPolicyReference
  const shape = path === undefined ? undefined : policies.policy(path)?.shape
  return {
    name: clipped(name),
    version: clipped(version),
    sequence,
    initRequired,
    endorsement: clipped(policyText(endorsementPolicy)),
    channelPolicy: shape && shapeText(shape),
    ...collectionsView(collections),
  }
}

/**
 * Decodes the argument of a function of `_lifecycle`. Returns undefined unless the function approves or commits a definition.
 *
 * @throws DecodeError
 */
export function lifecycleArgument(name: string, bytes: Uint8Array): unknown {
  if (name === 'CommitChaincodeDefinition') return parametersView(CommitChaincodeDefinitionArgs.decode(bytes))
  if (name !== 'ApproveChaincodeDefinitionForMyOrg') return undefined
  const { source, ...parameters } = ApproveChaincodeDefinitionForMyOrgArgs.decode(bytes)
  return { ...parametersView(parameters), packageId: source?.localPackage?.packageId }
}

/**
 * Decodes a public or private value of `_lifecycle`. Returns undefined for a key that is not part of its layout.
 *
 * @throws DecodeError
 */
export function lifecycleValue(key: string, value: Uint8Array): unknown {
  const [, kind, , field] = key.split('/', 4)
  if (kind === 'metadata') return LifecycleStateMetadata.decode(value)
  if (kind !== 'fields') return undefined
  const { bytes, int64, string } = LifecycleStateData.decode(value)
  if (bytes === undefined) return int64 ?? string
  if (field === 'EndorsementInfo') return ChaincodeEndorsementInfo.decode(bytes)
  if (field === 'ValidationInfo') return withEndorsement(ChaincodeValidationInfo.decode(bytes))
  return field === 'Collections' ? collectionsView(staticCollections(bytes)) : undefined
}

function parametersView({ collections, ...parameters }: CommitChaincodeDefinitionArgs): object {
  const configs = collections?.config.flatMap(({ staticCollectionConfig }) => staticCollectionConfig ?? [])
  return { ...withEndorsement(parameters), ...collectionsView(configs ?? []) }
}

function withEndorsement({ validationParameter: bytes, ...others }: ChaincodeValidationInfo): object {
  return { ...others, endorsement: bytes.length === 0 ? undefined : clipped(policyText(ApplicationPolicy.decode(bytes))) }
}

function collectionsView(all: readonly StaticCollectionConfig[]): Pick<DefinitionView, 'collections' | 'omittedCollections'> {
  const collections = all.slice(0, MAX_LIST_ITEMS).map((each) => ({
    name: clipped(each.name),
    policy: clipped(policyText(each.memberOrgsPolicy)),
    endorsement: each.endorsementPolicy && clipped(policyText(each.endorsementPolicy)),
    requiredPeerCount: each.requiredPeerCount,
    maxPeerCount: each.maximumPeerCount,
    blockToLive: Number(each.blockToLive),
    memberOnlyRead: each.memberOnlyRead,
    memberOnlyWrite: each.memberOnlyWrite,
  }))
  return { collections, omittedCollections: all.length - collections.length || undefined }
}

function shapeText(shape: PolicyShape): string {
  if (shape.kind === 'implicit-meta') return clipped(`OutOf(${[shape.threshold, ...shape.parts.map(shapeText)].join(', ')})`)
  return clipped(shape.kind === 'reject' ? shape.reason : policyText({ signaturePolicy: shape.envelope }))
}
