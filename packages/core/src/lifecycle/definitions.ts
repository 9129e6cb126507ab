import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import {
  ApplicationPolicy,
  ChaincodeData,
  ChaincodeEndorsementInfo,
  ChaincodeValidationInfo,
  CollectionConfigPackage,
  DecodeError,
  decoded,
  LifecycleStateData,
  LifecycleStateMetadata,
  type StaticCollectionConfig,
} from '@heddle/api/model'
import type { Height, StateReader, VersionedValue } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { DefinitionError } from './definition-errors.ts'
import { fieldKey, metadataKey, NAMESPACES } from './state-layout.ts'

/** The namespace of the definitions of Fabric's legacy lifecycle. Upgraded channels still have them. */
export const LEGACY_LIFECYCLE_NAMESPACE = 'lscc'

/** Returns the key of a chaincode's private data collections in the legacy namespace. */
export function collectionsKey(chaincode: string): string {
  return `${chaincode}~collection`
}

/** The definition of a chaincode that is committed on a channel. */
export interface LedgerDefinition {
  readonly name: string
  /** 1 for the first definition; 0 for a definition of the legacy lifecycle. */
  readonly sequence: number
  readonly version: string
  readonly initRequired: boolean
  readonly endorsementPlugin: string
  readonly validationPlugin: string
  /** The serialized ApplicationPolicy; empty if the definition names none. */
  readonly validationParameter: Uint8Array
  /** The decoded `validationParameter`. It is undefined if that is empty or malformed, and then no endorsement is valid. */
  readonly endorsementPolicy: ApplicationPolicy | undefined
  readonly collections: readonly StaticCollectionConfig[]
  readonly isLegacy: boolean
}

const DEFINITION_TYPE = 'ChaincodeDefinition'
const NONE = new Uint8Array(0)

/**
 * Reads the committed definition of a chaincode, undefined when there is none. `_lifecycle` itself has no definition.
 *
 * Fabric: core/chaincode/lifecycle/lifecycle.go, ChaincodeDefinitionIfDefined.
 *
 * @throws DefinitionError DEFINITION_MALFORMED
 */
export async function readDefinition(
  reader: Pick<StateReader, 'getMany'>,
  chaincode: string,
): Promise<LedgerDefinition | undefined> {
  const keys = [
    metadataKey(NAMESPACES, chaincode),
    fieldKey(NAMESPACES, chaincode, 'Sequence'),
    fieldKey(NAMESPACES, chaincode, 'EndorsementInfo'),
    fieldKey(NAMESPACES, chaincode, 'ValidationInfo'),
    fieldKey(NAMESPACES, chaincode, 'Collections'),
  ]
  const [metadata, sequence, endorsement, validation, collections] = await reader.getMany(LIFECYCLE_NAMESPACE, keys)
  if (metadata === undefined) return readLegacyDefinition(reader, chaincode)
  return decoding(chaincode, () => {
    const { datatype } = LifecycleStateMetadata.decode(metadata.value)
    if (datatype !== DEFINITION_TYPE) throw malformed(chaincode, `it is a ${datatype}`)
    const { version, initRequired, endorsementPlugin } = ChaincodeEndorsementInfo.decode(bytesOf(chaincode, endorsement))
    const { validationPlugin, validationParameter } = ChaincodeValidationInfo.decode(bytesOf(chaincode, validation))
    return {
      name: chaincode,
      sequence: integerOf(chaincode, sequence),
      version,
      initRequired,
      endorsementPlugin,
      validationPlugin,
      validationParameter,
      endorsementPolicy: policyOf(validationParameter),
      collections: staticCollections(bytesOf(chaincode, collections)),
      isLegacy: false,
    }
  })
}

const MAX_CACHED_DEFINITIONS = 256
const cachedReads = new WeakMap<
  StateReader,
  BoundedMap<string, { version: Height; read: Promise<LedgerDefinition | undefined> }>
>()

/**
 * Like {@link readDefinition}, but reads only the sequence while that is unchanged. A request can name a definition thousands of times, and
 * decoding one with many collections takes milliseconds. Validation must not use this, because its result may not depend on a cache.
 */
export async function cachedDefinition(state: StateReader, chaincode: string): Promise<LedgerDefinition | undefined> {
  const { version } =
    (await state.get(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, chaincode, 'Sequence'))) ??
    (await state.get(LEGACY_LIFECYCLE_NAMESPACE, chaincode)) ??
    {}
  if (version === undefined) return undefined
  if (!cachedReads.has(state)) cachedReads.set(state, new BoundedMap(MAX_CACHED_DEFINITIONS))
  const reads = cachedReads.get(state)!
  const known = reads.get(chaincode)
  if (known?.version.blockNumber === version.blockNumber && known.version.txNumber === version.txNumber) return known.read
  const read = readDefinition(state, chaincode)
  reads.set(chaincode, { version, read })
  read.catch(() => reads.delete(chaincode))
  return read
}

async function readLegacyDefinition(
  reader: Pick<StateReader, 'getMany'>,
  chaincode: string,
): Promise<LedgerDefinition | undefined> {
  const [data, collections] = await reader.getMany(LEGACY_LIFECYCLE_NAMESPACE, [chaincode, collectionsKey(chaincode)])
  if (data === undefined) return undefined
  return decoding(chaincode, () => {
    const { version, escc, vscc, policy } = ChaincodeData.decode(data.value)
    const endorsementPolicy = policy && { signaturePolicy: policy, channelConfigPolicyReference: undefined }
    return {
      name: chaincode,
      sequence: 0,
      version,
      initRequired: false,
      endorsementPlugin: escc,
      validationPlugin: vscc,
      validationParameter: endorsementPolicy === undefined ? NONE : ApplicationPolicy.encode(endorsementPolicy),
      endorsementPolicy,
      collections: staticCollections(collections?.value ?? NONE),
      isLegacy: true,
    }
  })
}

/**
 * Decodes a CollectionConfigPackage.
 *
 * @throws DecodeError
 */
export function staticCollections(bytes: Uint8Array): StaticCollectionConfig[] {
  return CollectionConfigPackage.decode(bytes).config.flatMap(({ staticCollectionConfig }) => staticCollectionConfig ?? [])
}

function policyOf(bytes: Uint8Array): ApplicationPolicy | undefined {
  return bytes.length === 0 ? undefined : decoded(() => ApplicationPolicy.decode(bytes))
}

function bytesOf(chaincode: string, field: VersionedValue | undefined): Uint8Array {
  if (field === undefined) return NONE
  const { bytes, int64, string } = LifecycleStateData.decode(field.value)
  if (int64 !== undefined || string !== undefined) throw malformed(chaincode, 'a field that should hold bytes does not')
  return bytes ?? NONE
}

function integerOf(chaincode: string, field: VersionedValue | undefined): number {
  if (field === undefined) return 0
  const { bytes, int64, string } = LifecycleStateData.decode(field.value)
  if (bytes !== undefined || string !== undefined) throw malformed(chaincode, 'a field that should hold a number does not')
  return Number(int64 ?? 0)
}

function decoding<T>(chaincode: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof DecodeError) throw malformed(chaincode, error.message, { cause: error })
    throw error
  }
}

function malformed(chaincode: string, reason: string, options?: ErrorOptions): DefinitionError {
  return new DefinitionError('DEFINITION_MALFORMED', `definition of chaincode ${chaincode}: ${reason}`, { chaincode }, options)
}
