import type { Identity } from '@heddle/api'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { implicitCollectionOwner } from '@heddle/api/ledger'
import type { StaticCollectionConfig } from '@heddle/api/model'
import { LifecycleStateData } from '@heddle/api/model'
import type { Awaitable } from '@heddle/api/utilities'
import { staticCollections } from '../lifecycle/definitions.ts'
import { fieldKey, metadataKey, NAMESPACES, RECORDS } from '../lifecycle/state-layout.ts'
import { type Collection, findCollection, isCollectionMember, type TrustedMember } from '../private-data/collections.ts'
import type { EndorserChannel } from './endorser-channel.ts'
import type { TransactionSimulator } from './simulator.ts'

/**
 * What a chaincode does with a collection. Every client may read hashes. `metadata` reads a key's policy, which is in the blocks. `copy`
 * reads a record of a table with parties, which checks the client itself.
 */
export type CollectionUse = 'hash' | 'metadata' | 'copy' | 'read' | 'write' | 'purge'

interface Invoked {
  readonly simulator: TransactionSimulator
  readonly channel: EndorserChannel
  /** The chaincode. */
  readonly namespace: string
  readonly creator: Identity
  readonly isInit: boolean
}

/**
 * Decides whether one invocation may use a private data collection. The rules and messages are those of Fabric's
 * core/chaincode/handler.go: `memberOnlyRead` and `memberOnlyWrite` apply to the client that created the proposal. Unlike in Fabric,
 * the values of an implicit collection are for its owner's clients, unless the owner shares them.
 */
export class CollectionAccess {
  private readonly invoked: Invoked
  private readonly allowed = new Set<string>()
  private configs: Awaitable<readonly StaticCollectionConfig[]> | undefined

  constructor(invoked: Invoked) {
    this.invoked = invoked
  }

  /** @throws ChaincodeError PRIVATE_DATA_NOT_ALLOWED, PRIVATE_DATA_UNKNOWN_COLLECTION, PRIVATE_DATA_ACCESS_DENIED */
  check(name: string, use: CollectionUse): Awaitable<void> {
    const { channel, isInit } = this.invoked
    if (isInit) throw new ChaincodeError('PRIVATE_DATA_NOT_ALLOWED', 'private data APIs are not allowed in chaincode Init()')
    if (use === 'purge' && !channel.config.capabilities.application.has('V2_5')) {
      const message = 'purge private data is not enabled, channel application capability of V2_5 or later is required'
      throw new ChaincodeError('PRIVATE_DATA_NOT_ALLOWED', message)
    }
    // Checks are synchronous once the collection configs are loaded, because a runtime does not await every write.
    this.configs ??= andThen(this.readConfigs(), (configs) => {
      this.configs = configs
      return configs
    })
    if (this.allowed.has(`${use} ${name}`)) return
    return andThen(this.configs, (configs) => {
      this.checkUse(this.find(configs, name), name, use)
      this.allowed.add(`${use} ${name}`)
    })
  }

  private checkUse(collection: Collection, name: string, use: CollectionUse): void {
    const { creator } = this.invoked
    if (use === 'read') this.checkImplicitRead(name)
    const isRead = use === 'read' || use === 'copy' || use === 'metadata'
    const isMemberOnly = isRead ? collection.memberOnlyRead : use !== 'hash' && collection.memberOnlyWrite
    if (!isMemberOnly && !isRead) return
    // Every read needs a trusted creator, because a chaincode may guard an open or implicit collection by the creator's MSP ID.
    const member = this.trustedCreator()
    if (member !== undefined && (!isMemberOnly || isCollectionMember(collection, member.identity, member.membership))) return
    const why =
      member === undefined ? `; its certificate depends on a change of ${creator.mspId} that this peer has not accepted` : ''
    throw this.denied(name, isRead ? 'read' : 'write', why)
  }

  private checkImplicitRead(name: string): void {
    const { channel, namespace, creator } = this.invoked
    const owner = implicitCollectionOwner(name)
    if (owner === undefined || owner === creator.mspId || channel.guardsImplicitCollection?.(namespace, owner) !== true) return
    const remedy = `${owner} can allow that by listing ${namespace} under sharedImplicitCollections of its organization`
    throw this.denied(name, 'read', `; it is a client of ${creator.mspId}, and ${remedy}`)
  }

  private denied(collection: string, access: 'read' | 'write', why: string): ChaincodeError {
    const { namespace, creator } = this.invoked
    const message = `tx creator does not have ${access} access permission on privatedata in chaincodeName:${namespace} collectionName: ${collection}${why}`
    return new ChaincodeError('PRIVATE_DATA_ACCESS_DENIED', message, { namespace, collection, mspId: creator.mspId })
  }

  private trustedCreator(): TrustedMember | undefined {
    const { channel, creator } = this.invoked
    return channel.trustedMember
      ? channel.trustedMember(creator.bytes)
      : { identity: creator, membership: channel.config.membership }
  }

  private find(configs: readonly StaticCollectionConfig[], name: string): Collection {
    const { channel, namespace } = this.invoked
    const owner = implicitCollectionOwner(name)
    const isForeign = owner !== undefined && !channel.config.organizations.application.some(({ mspId }) => mspId === owner)
    const collection = isForeign ? undefined : findCollection(configs, namespace, name)
    if (collection !== undefined) return collection
    const message = `collection ${channel.name}/${namespace}/${name} could not be found`
    throw new ChaincodeError('PRIVATE_DATA_UNKNOWN_COLLECTION', message, { namespace, collection: name })
  }

  /** As in Fabric, the entire definition goes into the read set. */
  private readConfigs(): Awaitable<StaticCollectionConfig[]> {
    const { simulator, namespace } = this.invoked
    const fields = RECORDS.ChaincodeDefinition.map((field) => fieldKey(NAMESPACES, namespace, field))
    return andThen(simulator.getStates(LIFECYCLE_NAMESPACE, [metadataKey(NAMESPACES, namespace), ...fields]), (values) => {
      const packed = values[1 + RECORDS.ChaincodeDefinition.indexOf('Collections')]
      return staticCollections((packed && LifecycleStateData.decode(packed).bytes) ?? new Uint8Array(0))
    })
  }
}
