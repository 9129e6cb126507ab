import { utf8Bytes } from '@heddle/api/ledger'
import { sha256Hex } from '@heddle/api/model'

/** Returns the package ID of a configured chaincode. It has Fabric's `label:hash` form, but hashes the name and version. */
export function configuredPackageId(name: string, version: string): string {
  const label = packageLabel(name, version)
  return `${label}:${sha256Hex(utf8Bytes(`heddle\u0000${name}\u0000${version}`))}`
}

export function packageLabel(name: string, version: string): string {
  return `${name}_${version}`
}
