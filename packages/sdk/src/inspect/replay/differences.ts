import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { calledEventIn } from '@heddle/api/internal/model/called-events'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { TxRwSet } from '@heddle/api/ledger'
import { type KVMetadataEntry, KVMetadataWrite, RangeQueryInfo, sha256Hex } from '@heddle/api/model'
import { textOf } from '@heddle/chaincode-node/internal/debug/ledger-call'
import { LEGACY_LIFECYCLE_NAMESPACE } from '@heddle/core/internal/lifecycle/definitions'
import { keyOfHash } from '@heddle/core/internal/validate/block-state'

/** One way in which a replay differs from the committed transaction. */
export interface ReplayDifference {
  readonly kind: 'response' | 'event' | 'write' | 'policy' | 'read' | 'range'
  readonly chaincode?: string
  readonly collection?: string
  /** The key, or the start of the range. In a collection it is the key's hash, in hex. */
  readonly key?: string
  /** What each side has, as text or hex. Undefined if it has nothing there. */
  readonly committed: string | undefined
  readonly replayed: string | undefined
}

/** What an endorser signs. */
export interface Effects {
  readonly response: ChaincodeResponse
  readonly event: { readonly name: string; readonly payload: Uint8Array } | undefined
  readonly rwset: TxRwSet
}

type Subject = Omit<ReplayDifference, 'committed' | 'replayed'>

export function differencesOf(committed: Effects, replayed: Effects): ReplayDifference[] {
  const [before, after] = [flatten(committed), flatten(replayed)]
  return [...new Set([...before.keys(), ...after.keys()])]
    .map((subject) => ({ ...(JSON.parse(subject) as Subject), committed: before.get(subject), replayed: after.get(subject) }))
    .filter((each) => each.committed !== each.replayed)
}

/** Unlike `textOf`, it tells bytes from text that spells their hex. */
function exactText(bytes: Uint8Array): string {
  const text = textOf(bytes)
  return text.startsWith('0x') && Buffer.byteLength(text) === bytes.length ? `${text} (text)` : text
}

function flatten({ response, event, rwset }: Effects): Map<string, string> {
  const effects = new Map<string, string>()
  const add = (subject: Subject, text: string): void => {
    const id = JSON.stringify(subject)
    effects.set(id, effects.has(id) ? `${effects.get(id)}; ${text}` : text)
  }
  const policy = (entries: KVMetadataEntry[]) => textOf(KVMetadataWrite.encode({ entries }))
  add({ kind: 'response' }, [response.status, response.message, exactText(response.payload)].filter(Boolean).join(' '))
  if (event !== undefined) add({ kind: 'event' }, `${event.name} ${exactText(event.payload)}`)
  for (const { namespace: chaincode, kv, collections } of rwset.namespaces) {
    // These reads are the peer's own.
    if (chaincode === LIFECYCLE_NAMESPACE || chaincode === LEGACY_LIFECYCLE_NAMESPACE) continue
    for (const { key, isDelete, value } of kv.writes)
      add({ kind: 'write', chaincode, key }, isDelete || value.length === 0 ? '(deleted)' : exactText(value))
    for (const write of kv.metadataWrites) {
      const event = calledEventIn(write)
      if (event !== undefined) add({ kind: 'event', chaincode }, `${event.name} ${exactText(event.payload)}`)
      else add({ kind: 'policy', chaincode, key: write.key }, policy(write.entries))
    }
    for (const { key } of kv.reads) add({ kind: 'read', chaincode, key }, '(read)')
    for (const { startKey: key, rawReads, readsMerkleHashes } of kv.rangeQueriesInfo) {
      const digest = readsMerkleHashes && `(results with the hash ${sha256Hex(RangeQueryInfo.encode({ readsMerkleHashes }))})`
      add({ kind: 'range', chaincode, key }, digest ?? JSON.stringify(rawReads?.kvReads.map((read) => read.key) ?? []))
    }
    for (const { name: collection, hashed } of collections) {
      const subject = (kind: Subject['kind'], keyHash: Uint8Array) => ({ kind, chaincode, collection, key: keyOfHash(keyHash) })
      for (const { keyHash, isDelete, isPurge, valueHash } of hashed.hashedWrites)
        add(
          subject('write', keyHash),
          isPurge ? '(purged)' : isDelete ? '(deleted)' : `(a value with the hash ${keyOfHash(valueHash)})`,
        )
      for (const { keyHash, entries } of hashed.metadataWrites) add(subject('policy', keyHash), policy(entries))
      for (const { keyHash } of hashed.hashedReads) add(subject('read', keyHash), '(read)')
    }
  }
  return effects
}
