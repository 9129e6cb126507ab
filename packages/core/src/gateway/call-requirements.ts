// What one call of a chaincode interest requires of its endorsers. Discovery and the gateway apply the same rules.

import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import type { ChaincodeCall } from '@heddle/api/model'
import { SignaturePolicyEnvelope } from '@heddle/api/model'
import type { Policy } from '../channel/policy/policy.ts'
import type { LedgerDefinition } from '../lifecycle/definitions.ts'
import { findCollection, isCollectionMember } from '../private-data/collections.ts'
import type { ChaincodePolicies, EndorsementPolicies } from '../validate/chaincode-policies.ts'

/**
 * Returns the policies that a call must satisfy: its key-level policies, and those of its collections or, if it names none, that of its
 * chaincode (Fabric: PoliciesByChaincode in discovery/support/chaincode). Collections that do not exist are ignored.
 */
export function policiesOfCall(call: ChaincodeCall, own: ChaincodePolicies, compiler: EndorsementPolicies): readonly Policy[] {
  const { collectionNames, keyPolicies, disregardNamespacePolicy } = call
  return [
    ...(collectionNames.length > 0 || disregardNamespacePolicy ? [] : [own.chaincode]),
    ...collectionNames.flatMap((name) => own.collection(name) ?? []),
    ...keyPolicies.map((policy) => compiler.ofKey(SignaturePolicyEnvelope.encode(policy))),
  ]
}

/** Returns whether a peer may hold the values of a collection. A collection that does not exist has no members. */
export function mayHoldCollection(
  definition: LedgerDefinition | undefined,
  collection: string,
  peer: Identity,
  membership: Membership,
): boolean {
  const found = findCollection(definition?.collections ?? [], definition?.name ?? '', collection)
  return found !== undefined && isCollectionMember(found, peer, membership)
}
