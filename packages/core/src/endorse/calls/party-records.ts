import { implicitCollection, implicitCollectionOwner } from '@heddle/api/internal/model/namespace'
import type { ChaincodeCall } from '@heddle/api/model'

/** The use of one key by one invocation. */
interface RecordUse {
  readonly collections: Set<string>
  /** False if the invocation has only read hashes. */
  hasValue: boolean
}

/**
 * Finds the organizations that may see a transaction whose tables have `visibleTo`. Such a table keeps a copy of a record in the implicit
 * collection of each party, so the collections in which a key is used are its parties.
 */
export class PartyRecords {
  private readonly invocations: Map<string, RecordUse>[] = []
  /** Whether the transaction has also used an implicit collection as an ordinary one, which only its organization may see. */
  private hasOtherUse = false

  /** Returns a function with which one invocation reports each use of a collection. The key is undefined for any other than a copy. */
  observe(): (collection: string, key: string | undefined, hasValue: boolean) => void {
    const uses = new Map<string, RecordUse>()
    this.invocations.push(uses)
    return (collection, key, hasValue) => {
      if (implicitCollectionOwner(collection) === undefined) return
      this.hasOtherUse ||= key === undefined
      if (key === undefined) return
      const use = uses.get(key) ?? { collections: new Set(), hasValue }
      use.collections.add(collection)
      use.hasValue ||= hasValue
      uses.set(key, use)
    }
  }

  /**
   * Returns the entry of a chaincode interest that names the parties of every record, unless there are none.
   *
   * @param mspId the client's organization
   */
  interest(chaincode: string, mspId: string): ChaincodeCall | undefined {
    const own = implicitCollection(mspId)
    // To look up a key in the client's own collection shows nothing of a record.
    const isLookup = ({ collections, hasValue }: RecordUse) => !hasValue && collections.size === 1 && collections.has(own)
    const [first, ...others] = this.invocations.flatMap((uses) => [...uses.values()]).filter((use) => !isLookup(use))
    const collectionNames = [...(first?.collections ?? [])].filter((name) => others.every((use) => use.collections.has(name)))
    if (this.hasOtherUse || collectionNames.length === 0) return undefined
    return {
      name: chaincode,
      collectionNames,
      keyPolicies: [],
      noPrivateReads: true,
      noPublicWrites: false,
      disregardNamespacePolicy: true,
    }
  }
}

/** Returns whether an entry of an interest names parties. In Fabric, no entry with a collection disregards the chaincode's policy. */
export function namesParties({ collectionNames, disregardNamespacePolicy }: ChaincodeCall): boolean {
  return disregardNamespacePolicy && collectionNames.length > 0
}
