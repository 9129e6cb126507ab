import { parseSignaturePolicy, signaturePolicyToString } from '@heddle/core'
import { collectionConfigs, collectionPackage, readCollectionsFile } from '@heddle/core/host'
import { ApplicationPolicy, type CollectionConfigPackage, DecodeError } from '@heddle/core/model'

/** A chaincode definition in readable form. */
export interface ReadableDefinition {
  readonly name: string
  readonly sequence: number
  readonly version: string
  readonly endorsement: string
  readonly initRequired: boolean
  /** The names of the private data collections; absent if there are none. */
  readonly collections?: readonly string[]
}

interface Definition {
  readonly sequence: number | bigint
  readonly version: string
  readonly validationParameter: Uint8Array
  readonly initRequired: boolean
  readonly collections: CollectionConfigPackage | undefined
}

export function readable(name: string, definition: Definition): ReadableDefinition {
  const { sequence, version, validationParameter, initRequired } = definition
  const collections =
    definition.collections?.config.flatMap(({ staticCollectionConfig }) => staticCollectionConfig?.name ?? []) ?? []
  return {
    ...{ name, sequence: Number(sequence), version, endorsement: policyText(validationParameter), initRequired },
    ...(collections.length === 0 ? {} : { collections }),
  }
}

/** Reads the collections of a definition from a collections_config.json. @throws ConfigError */
export function collectionsIn(file: string | undefined): CollectionConfigPackage | undefined {
  return file === undefined ? undefined : collectionPackage(collectionConfigs(readCollectionsFile(file)))
}

/** Encodes a signature policy or a reference to a channel policy. @throws PolicyError */
export function policyBytes(text = '/Channel/Application/Endorsement'): Uint8Array {
  const trimmed = text.trim()
  return ApplicationPolicy.encode(
    trimmed.startsWith('/')
      ? { signaturePolicy: undefined, channelConfigPolicyReference: trimmed }
      : { signaturePolicy: parseSignaturePolicy(trimmed), channelConfigPolicyReference: undefined },
  )
}

function policyText(bytes: Uint8Array): string {
  try {
    const { signaturePolicy, channelConfigPolicyReference } = ApplicationPolicy.decode(bytes)
    return signaturePolicy === undefined ? (channelConfigPolicyReference ?? '') : signaturePolicyToString(signaturePolicy)
  } catch (error) {
    if (error instanceof DecodeError) return `(not readable: ${error.message})`
    throw error
  }
}
