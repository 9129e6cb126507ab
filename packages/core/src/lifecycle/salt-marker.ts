// A package brings its own contract library, but configured code gets a new one with each upgrade of its peer. If that started to salt
// private records, the peer would disagree with those that are not upgraded yet. So salts start with the first definition that an
// organization has approved on a peer that knows them. That peer leaves a marker, whose hash every peer can see.

import { hashedKey, hashedNamespace, implicitCollection, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { type Height, isAbove } from '@heddle/api/state-db'
import type { TransactionSimulator } from '../endorse/simulator.ts'

const markerKey = (chaincode: string): string => `heddle/salts/${chaincode}`

function findMarker(simulator: TransactionSimulator, chaincode: string, mspId: string) {
  return simulator.peek(hashedNamespace(LIFECYCLE_NAMESPACE, implicitCollection(mspId)), hashedKey(markerKey(chaincode)))
}

/** Adds the marker to an organization's approval. It is written only once, because its version says from when it applies. */
export async function markSalted(simulator: TransactionSimulator, chaincode: string, mspId: string): Promise<void> {
  if ((await findMarker(simulator, chaincode, mspId)) === undefined)
    simulator.putPrivateData(LIFECYCLE_NAMESPACE, implicitCollection(mspId), markerKey(chaincode), Uint8Array.of(1))
}

/**
 * Returns whether a definition was committed before any organization had left a marker. One marker suffices, so that no organization
 * can keep the records of others unsalted.
 */
export async function predatesSalts(
  simulator: TransactionSimulator,
  chaincode: string,
  committed: Height,
  organizations: readonly { readonly mspId: string }[],
): Promise<boolean> {
  for (const { mspId } of organizations) {
    const marker = await findMarker(simulator, chaincode, mspId)
    if (marker !== undefined && isAbove(committed, marker.version)) return false
  }
  return true
}
