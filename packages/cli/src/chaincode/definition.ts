import { ApplicationPolicy, DecodeError } from '@heddle/api/model'
import { PolicyError, signaturePolicyToString } from '@heddle/sdk/admin'
import type { DefinitionParameters } from '@heddle/sdk/host'
import { describeChange } from '@heddle/sdk/host'
import type { SettingChange } from '@heddle/sdk/types'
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

export function readable(definition: DefinitionParameters): ReadableDefinition {
  const { name, sequence, version, validationParameter, initRequired } = definition
  const collections = definition.collections.map((each) => each.name)
  return {
    ...{ name, sequence, version, endorsement: policyText(validationParameter), initRequired },
    ...(collections.length === 0 ? {} : { collections }),
  }
}

/** Returns the settings of each collection, under the names that a collections file uses. */
export function readableCollections({ name, collections }: DefinitionParameters) {
  return collections.map(({ name: collection, memberOrgsPolicy, endorsementPolicy, maximumPeerCount, ...settings }) => ({
    name,
    collection,
    policy: policyText(ApplicationPolicy.encode(memberOrgsPolicy ?? {})),
    ...settings,
    maxPeerCount: maximumPeerCount,
    ...(endorsementPolicy && { endorsementPolicy: policyText(ApplicationPolicy.encode(endorsementPolicy)) }),
  }))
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
