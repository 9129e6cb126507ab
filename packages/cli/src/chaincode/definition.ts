import { PolicyError, type SettingChange, signaturePolicyToString } from '@heddle/core'
import { describeChange, type LedgerSettings } from '@heddle/core/host'
import { ApplicationPolicy, type CollectionConfigPackage, DecodeError } from '@heddle/core/model'
import type { Output } from '../output.ts'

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

/** Returns the settings of a definition that `_lifecycle` has returned. */
export function settingsOf(definition: Omit<LedgerSettings, 'collections'> & Pick<Definition, 'collections'>): LedgerSettings {
  const collections = definition.collections?.config.flatMap(({ staticCollectionConfig }) => staticCollectionConfig ?? []) ?? []
  return { ...definition, collections }
}

/** Prints the changes of an upgrade, indented below the line that reports it. */
export function printChanges(output: Output, changes: readonly SettingChange[]): void {
  for (const change of changes) output.print(`  ${describeChange(change)}\n`)
}

function policyText(bytes: Uint8Array): string {
  try {
    const { signaturePolicy, channelConfigPolicyReference } = ApplicationPolicy.decode(bytes)
    return signaturePolicy === undefined ? (channelConfigPolicyReference ?? '') : signaturePolicyToString(signaturePolicy)
  } catch (error) {
    if (error instanceof DecodeError || error instanceof PolicyError) return `(not readable: ${error.message})`
    throw error
  }
}
