import type { Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { mspIdOf } from '@heddle/api/internal/channel/roles'
import type { SignaturePolicyEnvelope, StaticCollectionConfig } from '@heddle/api/model'
import { implicitCollectionOwner } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { type LedgerDefinition, readDefinition } from '../lifecycle/definitions.ts'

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
  const definition = implicitCollectionOwner(name) === undefined ? await readDefinition(state, namespace) : undefined
  return findCollection(definition?.collections ?? [], namespace, name)
}

/** The chaincodes whose collections a `CollectionReader` remembers. */
const MAX_REMEMBERED_CHAINCODES = 64

/**
 * Like `readCollection`, but reads a chaincode's definition once for all of its collections. A transaction can name thousands of
 * them, and the store does not cache a large definition. A collection that the remembered definition lacks is looked up afresh.
 */
export class CollectionReader {
  private readonly reads = new BoundedMap<string, Promise<LedgerDefinition | undefined>>(MAX_REMEMBERED_CHAINCODES)

  constructor(private readonly state: StateReader) {}

  async get(namespace: string, name: string): Promise<Collection | undefined> {
    if (implicitCollectionOwner(name) !== undefined) return findCollection([], namespace, name)
    const find = (definition?: LedgerDefinition) => findCollection(definition?.collections ?? [], namespace, name)
    const earlier = this.reads.get(namespace)
    const known = earlier && (await earlier.then(find, () => undefined))
    if (known !== undefined) return known
    // Callers that have missed together share the new read.
    let read = this.reads.get(namespace)
    if (read === undefined || read === earlier) read = readDefinition(this.state, namespace)
    this.reads.set(namespace, read)
    return find(await read)
  }

  /** Forgets the definitions, also those that are being read. */
  clear(): void {
    this.reads.clear()
  }
}

/** Whether an identity, which `membership` has validated, is a member of a collection. */
export function isCollectionMember({ memberPolicy, members }: Collection, identity: Identity, membership: Membership): boolean {
  if (memberPolicy === undefined) return members.includes(identity.mspId)
  return memberPolicy.identities.some((principal) => membership.satisfies(identity, principal))
}
