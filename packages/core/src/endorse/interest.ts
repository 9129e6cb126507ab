import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { MAX_INTEREST_POLICY_BYTES } from '@heddle/api/internal/endorsement/limits'
import { hashedKey, hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { ChaincodeCall, ChaincodeInterest } from '@heddle/api/model'
import { decoded, KVMetadataWrite, SignaturePolicyEnvelope, sha256Hex } from '@heddle/api/model'
import type { VersionedValue } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import type { NamespaceUse } from './read-write-set.ts'

const KEY_POLICY = 'VALIDATION_PARAMETER'

/**
 * Builds the chaincode interest with which a client asks discovery for a transaction's endorsers: its chaincodes,
 * collections and key-level policies (Fabric: core/endorser/endorser.go, buildChaincodeInterest).
 *
 * @param isSystem identifies system chaincodes, which are omitted
 * @param stored reads a key as it was before the transaction
 * @throws ChaincodeError CHAINCODE_READS_TOO_LARGE
 */
export function interestOf(
  uses: readonly NamespaceUse[],
  isSystem: (namespace: string) => boolean,
  stored: (namespace: string, key: string) => Awaitable<VersionedValue | undefined>,
): Awaitable<ChaincodeInterest> {
  const own = uses.filter(({ namespace }) => !isSystem(namespace))
  const policies = new KeyPolicies()
  const found: Awaitable<SignaturePolicyEnvelope | undefined>[] = []
  const read = (namespace: string, key: string): void => {
    const value = andThen(stored(namespace, key), (entry) => policies.of(entry?.metadata))
    // A later read may throw before this one is awaited.
    if (value instanceof Promise) void handled(value)
    found.push(value)
  }
  for (const { namespace, written, collections } of own) {
    for (const key of written) read(namespace, key)
    for (const { name, written: keys } of collections)
      for (const key of keys) read(hashedNamespace(namespace, name), hashedKey(key))
  }
  // Stay synchronous if the store is, because every endorsement for a client passes through here.
  if (found.some((value) => value instanceof Promise)) return Promise.all(found).then((values) => interestIn(own, values))
  return interestIn(own, found as readonly (SignaturePolicyEnvelope | undefined)[])
}

/** @param values the committed policies of the written keys, in order */
function interestIn(uses: readonly NamespaceUse[], values: readonly (SignaturePolicyEnvelope | undefined)[]): ChaincodeInterest {
  const chaincodes: ChaincodeCall[] = []
  let at = 0
  for (const { namespace: name, written, collections } of uses) {
    const keyPolicies = new Set<SignaturePolicyEnvelope>()
    /** Collects the policies of written keys, and returns whether a key has none. */
    const hasPlainKey = (keys: readonly string[]): boolean => {
      const policies = keys.map(() => values[at++]).filter((policy) => policy !== undefined)
      for (const policy of policies) keyPolicies.add(policy)
      return policies.length < keys.length
    }
    // A transaction that only reads needs the chaincode's policy.
    const isGeneral = hasPlainKey(written) || (written.length === 0 && collections.every((each) => each.written.length === 0))
    // A collection counts if its values are read, or if its policy applies to a written key.
    const needed = collections.filter((each) => hasPlainKey(each.written) || each.isRead)
    // The policies of private keys go with the public entry too.
    if (isGeneral || keyPolicies.size > 0) {
      chaincodes.push({ ...CALL, name, keyPolicies: [...keyPolicies], collectionNames: [], disregardNamespacePolicy: !isGeneral })
    }
    for (const { name: collection, isRead } of needed)
      chaincodes.push({ ...CALL, name, keyPolicies: [], collectionNames: [collection], noPrivateReads: !isRead })
  }
  return { chaincodes }
}

/** Fabric's endorser never sets `noPublicWrites`: discovery takes a collection's policy from its own entry. */
const CALL = { noPrivateReads: false, noPublicWrites: false, disregardNamespacePolicy: false }

/** Decodes each different policy once, up to a total size. Whoever may write a key chooses its policy. */
class KeyPolicies {
  private known: Map<string, SignaturePolicyEnvelope | undefined> | undefined
  private bytes = 0

  of(metadata: Uint8Array | undefined): SignaturePolicyEnvelope | undefined {
    if (metadata === undefined) return undefined
    this.known ??= new Map()
    const id = sha256Hex(metadata)
    if (this.known.has(id)) return this.known.get(id)
    this.bytes += metadata.length
    if (this.bytes > MAX_INTEREST_POLICY_BYTES) {
      const message = `the key-level policies of the written keys exceed the fixed limit of ${MAX_INTEREST_POLICY_BYTES} bytes; write fewer keys`
      throw new ChaincodeError('CHAINCODE_READS_TOO_LARGE', message, { limit: MAX_INTEREST_POLICY_BYTES })
    }
    return this.known.set(id, policyOf(metadata)).get(id)
  }
}

/** Returns undefined if the key has no key-level policy, or a malformed one. */
function policyOf(metadata: Uint8Array): SignaturePolicyEnvelope | undefined {
  return decoded(() => {
    const entry = KVMetadataWrite.decode(metadata).entries.find(({ name }) => name === KEY_POLICY)
    // Removing a policy leaves an entry with an empty value.
    return entry === undefined || entry.value.length === 0 ? undefined : SignaturePolicyEnvelope.decode(entry.value)
  })
}
