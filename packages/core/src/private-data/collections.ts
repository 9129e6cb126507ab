import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { mspIdOf } from '@heddle/api/internal/channel/roles'
import { implicitCollectionOwner } from '@heddle/api/ledger'
import type { SignaturePolicyEnvelope, StaticCollectionConfig } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { cachedDefinition } from '../lifecycle/definitions.ts'

/** A private data collection of a chaincode, named or implicit. */
export interface Collection {
  readonly namespace: string
  readonly name: string
  /** The MSP IDs of the member organizations. */
  readonly members: readonly string[]
  /** An OR of the principals that are members. Undefined for an implicit collection. */
  readonly memberPolicy: SignaturePolicyEnvelope | undefined
  /** The minimum and maximum number of other peers to which an endorser sends the private data. */
  readonly requiredPeerCount: number
  readonly maxPeerCount: number
  /** The number of blocks for which a value lives after the block that wrote it; 0 means forever. */
  readonly blockToLive: number
  readonly memberOnlyRead: boolean
  readonly memberOnlyWrite: boolean
}

/** A member of a channel whom a peer trusts with private data, and the membership that decides on its roles for that purpose. */
export interface TrustedMember {
  readonly identity: Identity
  readonly membership: Membership
}

export function collectionOf(namespace: string, config: StaticCollectionConfig): Collection {
  const { name, requiredPeerCount, maximumPeerCount, blockToLive, memberOnlyRead, memberOnlyWrite } = config
  const memberPolicy = config.memberOrgsPolicy?.signaturePolicy
  return {
    namespace,
    name,
    members: [...new Set(memberPolicy?.identities.flatMap((principal) => mspIdOf(principal) ?? []))],
    memberPolicy,
    requiredPeerCount,
    maxPeerCount: maximumPeerCount,
    // A value beyond 2^53 means forever.
    blockToLive: typeof blockToLive === 'number' ? blockToLive : 0,
    memberOnlyRead,
    memberOnlyWrite,
  }
}

/** Finds a named collection in a chaincode's definition, or builds an implicit one with the settings of Fabric's sample core.yaml. */
export function findCollection(
  configs: readonly StaticCollectionConfig[],
  namespace: string,
  name: string,
): Collection | undefined {
  const owner = implicitCollectionOwner(name)
  if (owner === undefined) {
    const config = configs.find((each) => each.name === name)
    return config && collectionOf(namespace, config)
  }
  return {
    namespace,
    name,
    members: [owner],
    memberPolicy: undefined,
    requiredPeerCount: 0,
    maxPeerCount: 1,
    blockToLive: 0,
    memberOnlyRead: false,
    memberOnlyWrite: false,
  }
}

/**
 * Returns a collection as it is currently defined.
 *
 * @throws DefinitionError DEFINITION_MALFORMED
 */
export async function readCollection(state: StateReader, namespace: string, name: string): Promise<Collection | undefined> {
  const definition = implicitCollectionOwner(name) === undefined ? await cachedDefinition(state, namespace) : undefined
  return findCollection(definition?.collections ?? [], namespace, name)
}

/** Whether an identity, which `membership` has validated, is a member of a collection. */
export function isCollectionMember({ memberPolicy, members }: Collection, identity: Identity, membership: Membership): boolean {
  if (memberPolicy === undefined) return members.includes(identity.mspId)
  return memberPolicy.identities.some((principal) => membership.satisfies(identity, principal))
}
