import type { Identity } from '@heddle/api'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import { MAX_KEY_POLICY_EVALUATION_BYTES, MAX_PRELOADED_WRITES } from '@heddle/api/internal/model/protocol-limits'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { NsRwSet, TxRwSet } from '@heddle/api/ledger'
import { KVMetadataWrite, sha256Hex } from '@heddle/api/model'
import type { Namespace } from '@heddle/api/state-db'
import type { Policy } from '../channel/policy/policy.ts'
import type { LimitListener } from '../extension-points/interop-rules.ts'
import { type BlockState, keyOfHash } from './block-state.ts'
import type { ChaincodePolicies, EndorsementPolicies } from './chaincode-policies.ts'

/** Name of the metadata entry that holds a key's endorsement policy. */
export const VALIDATION_PARAMETER = 'VALIDATION_PARAMETER'
const POLICY_BYTES_PER_STEP = 32

/**
 * The keys whose policy was changed by an earlier transaction of the block. A write to such a key fails for the rest of
 * the block, because the policy that it must satisfy is not committed yet. A change counts as soon as the transaction's
 * endorsements for that namespace are valid, even if the transaction fails a later check.
 *
 * Fabric: core/common/validation/statebased/vpmanagerimpl.go.
 */
export class PolicyChanges {
  private readonly keys = new Map<Namespace, Set<string>>()

  has(namespace: Namespace, key: string): boolean {
    return this.keys.get(namespace)?.has(key) === true
  }

  *record({ namespace, kv, collections }: NsRwSet): Steps {
    for (const { key } of kv.metadataWrites) {
      this.add(namespace, key)
      yield 1
    }
    for (const { name, hashed } of collections) {
      const inCollection = hashedNamespace(namespace, name)
      for (const { keyHash } of hashed.metadataWrites) {
        this.add(inCollection, keyOfHash(keyHash))
        yield 1
      }
    }
  }

  private add(namespace: Namespace, key: string): void {
    const keys = this.keys.get(namespace)
    if (keys === undefined) this.keys.set(namespace, new Set([key]))
    else keys.add(key)
  }
}

/**
 * Whether a transaction's endorsers satisfy the policies for its writes to one chaincode.
 *
 * - A key with a key-level policy requires that policy. Any other key requires the policy of its collection or
 * chaincode.
 * - If there are no writes, the chaincode's policy must be satisfied.
 *
 * Fabric: core/common/validation/statebased/validator_keylevel.go and v20.go.
 *
 * @param rwset undefined when the transaction does not touch the chaincode's namespace
 * @param onLimit called with the protocol limit that each step reaches, if any
 */
export function* isEndorsed(
  endorsers: readonly Identity[],
  rwset: NsRwSet | undefined,
  { chaincode, collection }: ChaincodePolicies,
  policies: EndorsementPolicies,
  state: BlockState,
  changes: PolicyChanges,
  onLimit?: LimitListener,
): Steps<boolean> {
  const evaluator = new PolicyEvaluator(endorsers, policies, onLimit)
  const mayWrite = (namespace: Namespace, key: string, fallback: Policy): boolean => {
    const known = state.get(namespace, key)
    if (known?.isMetadataSkipped) onLimit?.('MAX_BLOCK_METADATA_BYTES')
    if (changes.has(namespace, key) || known?.isMetadataSkipped) return false
    return evaluator.satisfiesKeyPolicy(known?.metadata) ?? evaluator.satisfies(fallback)
  }

  if (rwset !== undefined) {
    const { namespace, kv, collections } = rwset
    for (const writes of [kv.writes, kv.metadataWrites])
      for (const { key } of writes) {
        if (!mayWrite(namespace, key, chaincode)) return false
        yield evaluator.takeSteps()
      }
    for (const { name, hashed } of collections) {
      if (hashed.hashedWrites.length + hashed.metadataWrites.length === 0) continue
      const policy = collection(name)
      if (policy === undefined) return false
      const inCollection = hashedNamespace(namespace, name)
      for (const writes of [hashed.hashedWrites, hashed.metadataWrites])
        for (const { keyHash } of writes) {
          if (!mayWrite(inCollection, keyOfHash(keyHash), policy)) return false
          yield evaluator.takeSteps()
        }
    }
  }
  return evaluator.hasEvaluated || evaluator.satisfies(chaincode)
}

/** Whether a transaction writes so many keys that its first write should be checked before the others are loaded. */
export function hasManyWrites({ namespaces }: TxRwSet): boolean {
  let keys = 0
  for (const { kv, collections } of namespaces) {
    keys += kv.writes.length + kv.metadataWrites.length
    for (const { hashed } of collections) keys += hashed.hashedWrites.length + hashed.metadataWrites.length
  }
  return keys > MAX_PRELOADED_WRITES
}

/** Returns a read-write set with only the first write, or undefined if there are no writes. */
export function firstWrite(rwset: NsRwSet | undefined): NsRwSet | undefined {
  if (rwset === undefined) return undefined
  const { kv, collections } = rwset
  const none = { reads: [], rangeQueriesInfo: [], writes: [], metadataWrites: [] }
  if (kv.writes.length > 0) return { ...rwset, kv: { ...none, writes: kv.writes.slice(0, 1) }, collections: [] }
  if (kv.metadataWrites.length > 0)
    return { ...rwset, kv: { ...none, metadataWrites: kv.metadataWrites.slice(0, 1) }, collections: [] }
  const collection = collections.find(({ hashed }) => hashed.hashedWrites.length + hashed.metadataWrites.length > 0)
  if (collection === undefined) return undefined
  const { hashedWrites, metadataWrites } = collection.hashed
  const hashed = { hashedReads: [], hashedWrites: hashedWrites.slice(0, 1), metadataWrites: metadataWrites.slice(0, 1) }
  return { ...rwset, kv: none, collections: [{ ...collection, hashed }] }
}

/**
 * Evaluates policies against the endorsers of one transaction, each policy once. Naming a key again takes a few bytes,
 * while evaluating a large policy takes as long as the rest of the transaction.
 */
class PolicyEvaluator {
  private readonly endorsers: readonly Identity[]
  private readonly policies: EndorsementPolicies
  /** The first policy evaluated. Most transactions have only one, and so need no maps. */
  private first: Policy | undefined
  private firstResult = false
  private byPolicy: Map<Policy, boolean> | undefined
  /** The results by a key's metadata object; undefined if the metadata holds no policy. */
  private byMetadata: Map<Uint8Array, boolean | undefined> | undefined
  private byHash: Map<string, boolean> | undefined
  private remainingBytes = MAX_KEY_POLICY_EVALUATION_BYTES
  private unreportedBytes = 0

  constructor(
    endorsers: readonly Identity[],
    policies: EndorsementPolicies,
    private readonly onLimit?: LimitListener,
  ) {
    this.endorsers = endorsers
    this.policies = policies
  }

  get hasEvaluated(): boolean {
    return this.first !== undefined || this.byHash !== undefined
  }

  /** Returns the work for one key, and for the metadata and key-level policies that were evaluated since the last call. */
  takeSteps(): number {
    const bytes = this.unreportedBytes
    this.unreportedBytes = 0
    return 1 + bytes / POLICY_BYTES_PER_STEP
  }

  satisfies(policy: Policy): boolean {
    if (policy === this.first) return this.firstResult
    const known = this.byPolicy?.get(policy)
    if (known !== undefined) return known
    const result = this.evaluate(policy)
    if (this.first === undefined) {
      this.first = policy
      this.firstResult = result
    } else {
      this.byPolicy ??= new Map()
      this.byPolicy.set(policy, result)
    }
    return result
  }

  /** Returns undefined if the key has no key-level policy. */
  satisfiesKeyPolicy(metadata: Uint8Array | undefined): boolean | undefined {
    if (metadata === undefined) return undefined
    this.byMetadata ??= new Map()
    if (this.byMetadata.has(metadata)) return this.byMetadata.get(metadata)
    this.unreportedBytes += metadata.length
    const own = keyPolicy(metadata)
    const result = own && this.satisfiesSerialized(own)
    this.byMetadata.set(metadata, result)
    return result
  }

  private evaluate(policy: Policy): boolean {
    this.onLimit?.(policy.reachedLimit(this.endorsers.length))
    return policy.evaluate(this.endorsers)
  }

  private satisfiesSerialized(bytes: Uint8Array): boolean {
    const hash = sha256Hex(bytes)
    this.byHash ??= new Map()
    let result = this.byHash.get(hash)
    if (result === undefined) {
      this.remainingBytes -= bytes.length * this.endorsers.length
      this.unreportedBytes += bytes.length * this.endorsers.length
      if (this.remainingBytes < 0) this.onLimit?.('MAX_KEY_POLICY_EVALUATION_BYTES')
      result = this.remainingBytes >= 0 && this.evaluate(this.policies.ofKey(bytes, hash))
      this.byHash.set(hash, result)
    }
    return result
  }
}

/** Returns the key-level policy in a key's metadata. The last entry wins, and an empty one means no policy. */
export function keyPolicy(metadata: Uint8Array): Uint8Array | undefined {
  let policy: Uint8Array | undefined
  for (const { name, value } of KVMetadataWrite.decode(metadata).entries) if (name === VALIDATION_PARAMETER) policy = value
  return policy === undefined || policy.length === 0 ? undefined : policy
}
