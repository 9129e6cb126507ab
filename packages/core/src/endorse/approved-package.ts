import { LifecycleStateData, sha256 } from '@heddle/api/model'

/**
 * Finds the package that an approval names by the hash in the ledger, so that a peer can run an installed chaincode even
 * if it has not received its organization's private approval.
 *
 * @returns the package ID, which is empty if the approval names none, and the private value that encodes it
 */
export function approvedPackage(
  hash: Uint8Array,
  installed: Iterable<string>,
): { packageId: string; value: Uint8Array } | undefined {
  for (const packageId of ['', ...installed]) {
    const value = LifecycleStateData.encode({ string: packageId })
    if (Buffer.compare(sha256(value), hash) === 0) return { packageId, value }
  }
  return undefined
}
