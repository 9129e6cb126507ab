import type { Identity } from '@heddle/api'
import type { PolicySubject } from '@heddle/api/internal/channel/policy-failure'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { hashedNamespace, implicitCollectionOwner, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { ChaincodeCall, ChaincodeInterest } from '@heddle/api/model'
import { ChaincodeAction, decoded, decodeTxRwSet, ProposalResponsePayload } from '@heddle/api/model'
import type { Height, StateReader } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import type { Policy } from '../channel/policy/policy.ts'
import { namesParties } from '../endorse/calls/party-records.ts'
import { type LedgerDefinition, readDefinition } from '../lifecycle/definitions.ts'
import { fieldKey, NAMESPACES } from '../lifecycle/state-layout.ts'
import { keyOfHash } from '../validate/block-state.ts'
import { type ChaincodePolicies, EndorsementPolicies, isLifecycle } from '../validate/chaincode-policies.ts'
import { keyPolicy } from '../validate/endorsement.ts'
import { mayHoldCollection, policiesOfCall } from './call-requirements.ts'

/** The work of the search for an unmet policy, in bytes read. A key and a policy that must be compiled count for more than their size. */
const MAX_SEARCHED_BYTES = 16 * 1024 * 1024
const SEARCHED_KEY_BYTES = 4096
const COMPILED_POLICY_FACTOR = 30

/** A collection that a transaction uses. */
export interface CollectionRequirement {
  readonly name: string
  isMember(peer: Identity): boolean
}

/** What a simulated transaction requires of its endorsers. */
export interface Requirements {
  readonly policies: readonly Policy[]
  /** The collections whose values it reads, which only their members have. */
  readonly collections: readonly CollectionRequirement[]
}

interface DefinedChaincode {
  readonly policies: ChaincodePolicies
  /** Undefined for `_lifecycle`. */
  readonly definition: LedgerDefinition | undefined
}

/** The endorsement policies of the currently committed chaincode definitions, which a gateway uses to choose endorsers. */
export class GatewayPolicies {
  private readonly config: ChannelConfig
  private readonly compiled: EndorsementPolicies
  /** By chaincode name. `version` is that of the definition's sequence key. */
  private readonly known = new Map<string, DefinedChaincode & { readonly version: Height }>()

  /** An instance is bound to one channel config. A new config needs a new instance. */
  constructor(config: ChannelConfig) {
    this.config = config
    this.compiled = new EndorsementPolicies(config)
  }

  isBoundTo(config: ChannelConfig): boolean {
    return this.config === config
  }

  /** Returns a chaincode's policy, or undefined if no definition is committed under that name. */
  ofChaincode(state: StateReader, chaincode: string): Awaitable<Policy | undefined> {
    return andThen(this.defined(state, chaincode), (defined) => defined?.policies.chaincode)
  }

  /** Returns the collections that a chaincode's definition declares. */
  declaredCollections(state: StateReader, chaincode: string): Awaitable<CollectionRequirement[]> {
    return andThen(this.defined(state, chaincode), (defined) =>
      (defined?.definition?.collections ?? []).map(({ name }) => this.collection(defined, name)),
    )
  }

  /** Returns the requirements of a transaction of `chaincode`, given the interest that its first endorser reported. */
  ofInterest(state: StateReader, chaincode: string, interest: ChaincodeInterest | undefined): Awaitable<Requirements> {
    const calls = interest?.chaincodes.filter((call) => !namesParties(call)) ?? []
    if (!calls.every((call) => call.name === chaincode && isPlain(call))) return this.ofCalls(state, chaincode, calls)
    return andThen(this.ofChaincode(state, chaincode), (policy) => ({ policies: policy ? [policy] : [], collections: [] }))
  }

  private async ofCalls(state: StateReader, chaincode: string, calls: readonly ChaincodeCall[]): Promise<Requirements> {
    const policies = new Set<Policy>()
    const collections: CollectionRequirement[] = []
    // The policy of the invoked chaincode also applies when the transaction never touches its namespace.
    for (const call of calls.some(({ name }) => name === chaincode) ? calls : [...calls, plainCall(chaincode)]) {
      const defined = await this.defined(state, call.name)
      if (defined !== undefined) for (const policy of policiesOfCall(call, defined.policies, this.compiled)) policies.add(policy)
      if (!call.noPrivateReads) for (const name of call.collectionNames) collections.push(this.collection(defined, name))
    }
    return { policies: [...policies], collections }
  }

  /**
   * Returns every collection that a simulation has touched. An interest lacks those in which it has read only hashes, or written only keys
   * with a policy of their own.
   *
   * @param payload the serialized ProposalResponsePayload
   * @param hasParties whether to leave out the implicit collections, because they hold only the copies of records with parties
   */
  async touchedCollections(state: StateReader, payload: Uint8Array, hasParties: boolean): Promise<CollectionRequirement[]> {
    const touched: CollectionRequirement[] = []
    for (const { namespace, collections } of decoded(() => namespacesOf(payload)) ?? [])
      for (const { name } of collections)
        if (!hasParties || implicitCollectionOwner(name) === undefined)
          touched.push(this.collection(await this.defined(state, namespace), name))
    return touched
  }

  private collection(defined: DefinedChaincode | undefined, name: string): CollectionRequirement {
    return { name, isMember: (peer) => mayHoldCollection(defined?.definition, name, peer, this.config.membership) }
  }

  /**
   * Finds a written key whose policy some endorsers do not satisfy, for an error message. An interest has the policies without their keys.
   *
   * @param payload the serialized ProposalResponsePayload, which a hostile endorser may have filled with expensive keys
   */
  async firstUnmet(
    state: StateReader,
    payload: Uint8Array,
    endorsers: readonly Identity[],
  ): Promise<(PolicySubject & { readonly policy: Policy }) | undefined> {
    const satisfied = new Set<Policy>()
    let remaining = MAX_SEARCHED_BYTES
    for (const { chaincode, collection, key } of decoded(() => writtenKeys(payload)) ?? []) {
      const stored = await state.get(collection === undefined ? chaincode : hashedNamespace(chaincode, collection), key)
      const own = stored?.metadata && keyPolicy(stored.metadata)
      remaining -= SEARCHED_KEY_BYTES + (stored?.value.length ?? 0) + (own?.length ?? 0) * COMPILED_POLICY_FACTOR
      if (remaining < 0) break
      const general = own ? undefined : (await this.defined(state, chaincode))?.policies
      const policy = own
        ? this.compiled.ofKey(own)
        : collection === undefined
          ? general?.chaincode
          : general?.collection(collection)
      if (policy === undefined || satisfied.has(policy)) continue
      if (!policy.evaluate(endorsers)) return { chaincode, collection, key: own && key, policy }
      satisfied.add(policy)
    }
    return undefined
  }

  /** Returns a chaincode's definition with its policies, or undefined if none is committed under that name. */
  defined(state: StateReader, chaincode: string): Awaitable<DefinedChaincode | undefined> {
    if (isLifecycle(chaincode)) return { policies: this.compiled.ofLifecycle(), definition: undefined }
    return andThen(state.get(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, chaincode, 'Sequence')), (sequence) => {
      if (sequence === undefined) return undefined
      const { version } = sequence
      const known = this.known.get(chaincode)
      const isCurrent = known?.version.blockNumber === version.blockNumber && known.version.txNumber === version.txNumber
      return isCurrent ? known : this.load(state, chaincode, version)
    })
  }

  private async load(state: StateReader, chaincode: string, version: Height): Promise<DefinedChaincode | undefined> {
    const definition = await readDefinition(state, chaincode)
    if (definition === undefined) return undefined
    const defined = { version, definition, policies: this.compiled.ofChaincode(definition) }
    this.known.set(chaincode, defined)
    return defined
  }
}

/** Returns the MSP IDs that are parties of all the records that a simulation has used, if its tables have `visibleTo`. */
export function partiesOf(interest: ChaincodeInterest | undefined): readonly string[] | undefined {
  return interest?.chaincodes.find(namesParties)?.collectionNames.flatMap((name) => implicitCollectionOwner(name) ?? [])
}

function namespacesOf(payload: Uint8Array) {
  return decodeTxRwSet(ChaincodeAction.decode(ProposalResponsePayload.decode(payload).extension).results).namespaces
}

/** Returns the keys whose value or metadata a response writes. A private key is given as its hash. */
function writtenKeys(payload: Uint8Array): (PolicySubject & { readonly key: string })[] {
  return namespacesOf(payload).flatMap(({ namespace: chaincode, kv, collections }) => [
    ...[...kv.writes, ...kv.metadataWrites].map(({ key }) => ({ chaincode, key })),
    ...collections.flatMap(({ name: collection, hashed }) =>
      [...hashed.hashedWrites, ...hashed.metadataWrites].map(({ keyHash }) => ({
        chaincode,
        collection,
        key: keyOfHash(keyHash),
      })),
    ),
  ])
}

/** Whether a call needs just its chaincode's policy, as most do. */
function isPlain({ collectionNames, keyPolicies, disregardNamespacePolicy }: ChaincodeCall): boolean {
  return collectionNames.length + keyPolicies.length === 0 && !disregardNamespacePolicy
}

function plainCall(name: string): ChaincodeCall {
  return {
    name,
    collectionNames: [],
    keyPolicies: [],
    noPrivateReads: false,
    noPublicWrites: false,
    disregardNamespacePolicy: false,
  }
}
