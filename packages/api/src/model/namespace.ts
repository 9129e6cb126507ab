import { sha256Hex } from './sha256.ts'
import { utf8Bytes } from './utf8.ts'

/** The namespace of the chaincode lifecycle in the world state. */
export const LIFECYCLE_NAMESPACE = '_lifecycle'

const IMPLICIT_PREFIX = '_implicit_org_'
const PRIVATE_INFIX = '$$p'

/**
 * Returns the state namespace for the hashes of a private collection. It cannot collide, because no chaincode name
 * contains U+0000.
 */
export function hashedNamespace(chaincode: string, collection: string): string {
  return `${chaincode}\u0000${collection}`
}

/** Returns the state namespace for the values of a private collection, as Fabric names it. No chaincode name contains `$`. */
export function privateNamespace(chaincode: string, collection: string): string {
  return chaincode + PRIVATE_INFIX + collection
}

/** The inverse of `privateNamespace`. Returns undefined for any other namespace. */
export function splitPrivateNamespace(namespace: string): { chaincode: string; collection: string } | undefined {
  const at = namespace.indexOf(PRIVATE_INFIX)
  if (at < 0 || namespace.includes('\u0000')) return undefined
  return { chaincode: namespace.slice(0, at), collection: namespace.slice(at + PRIVATE_INFIX.length) }
}

/** Whether a state namespace holds private values or a peer's own bookkeeping, and may therefore differ between peers. */
export function isLocalNamespace(namespace: string): boolean {
  return namespace.startsWith('\u0000') || splitPrivateNamespace(namespace) !== undefined
}

/** Returns the key of a private value's hash in its hashed namespace, which is the hex SHA-256 of the value's key. */
export function hashedKey(key: string): string {
  return sha256Hex(utf8Bytes(key))
}

/** Returns the name of the implicit collection that an organization has in every chaincode. */
export function implicitCollection(mspId: string): string {
  return IMPLICIT_PREFIX + mspId
}

/** Returns the MSP ID of an implicit collection, or undefined for any other collection. */
export function implicitCollectionOwner(collection: string): string | undefined {
  return collection.startsWith(IMPLICIT_PREFIX) ? collection.slice(IMPLICIT_PREFIX.length) : undefined
}

/** The decoration in which a peer gives a called chaincode the name of its caller. The name is empty for one on another channel. */
export const CALLER_DECORATION = 'heddle.caller'

/** Parses the target of a chaincode-to-chaincode call, `NAME[:VERSION][/CHANNEL]`. The version is ignored. */
export function calledChaincode(text: string): { name: string; channel: string } {
  const slash = text.indexOf('/')
  const chaincode = slash < 0 ? text : text.slice(0, slash)
  return { name: chaincode.split(':', 1)[0]!, channel: slash < 0 ? '' : text.slice(slash + 1) }
}
