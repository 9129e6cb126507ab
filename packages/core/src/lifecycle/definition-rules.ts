import type { SignaturePolicy } from '@heddle/api/model'

// The rules for definitions that both of Fabric's lifecycles share (core/chaincode/lifecycle/scc.go,
// core/scc/lscc/lscc.go).

const NAME = /^[a-zA-Z0-9]+([-_][a-zA-Z0-9]+)*$/
const VERSION = /^[A-Za-z0-9_.+-]+$/
const SYSTEM: ReadonlySet<string> = new Set(['cscc', 'escc', 'lscc', 'qscc', 'vscc'])

export function isChaincodeName(name: string): boolean {
  return NAME.test(name)
}

export function isChaincodeVersion(version: string): boolean {
  return VERSION.test(version)
}

/** Whether a name is reserved for a system chaincode. `_lifecycle` is not listed, because it is not a valid chaincode name. */
export function isSystemChaincode(name: string): boolean {
  return SYSTEM.has(name)
}

/** Whether a policy uses only OR, as the member policy of a collection must. */
export function isAnyOf({ nOutOf }: SignaturePolicy): boolean {
  return nOutOf === undefined || (nOutOf.n === 1 && nOutOf.rules.every(isAnyOf))
}
