/** The state keys of the chaincode lifecycle, as in Fabric (core/chaincode/lifecycle/lifecycle.go, serializer.go). */

export const NAMESPACES = 'namespaces'
export const CHAINCODE_SOURCES = 'chaincode-sources'

/** Returns the key of the entry that lists a record's type and fields. */
export function metadataKey(table: string, name: string): string {
  return `${table}/metadata/${name}`
}

export function fieldKey(table: string, name: string, field: string): string {
  return `${table}/fields/${name}/${field}`
}

/** Returns the name of an organization's approval of one sequence in its implicit collection. */
export function approvalName(chaincode: string, sequence: number): string {
  return `${chaincode}#${sequence}`
}

/** The record types, with their fields in Fabric's order. The order is part of what organizations compare. */
export const RECORDS = {
  ChaincodeDefinition: ['Sequence', 'EndorsementInfo', 'ValidationInfo', 'Collections'],
  ChaincodeParameters: ['EndorsementInfo', 'ValidationInfo', 'Collections'],
  ChaincodeLocalPackage: ['PackageID'],
} as const
