import type { Identity } from '@heddle/api'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { ChaincodeCall, ChaincodeInterest } from '@heddle/api/model'
import type { Height, StateReader } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../../channel/config/channel-config.ts'
import type { Policy } from '../../../channel/policy/policy.ts'
import { type LedgerDefinition, readDefinition } from '../../../flow/lifecycle/definitions.ts'
import { fieldKey, NAMESPACES } from '../../../flow/lifecycle/state-layout.ts'
import { type ChaincodePolicies, EndorsementPolicies, isLifecycle } from '../../../flow/validate/chaincode-policies.ts'
import { mayHoldCollection, policiesOfCall } from '../discovery/call-requirements.ts'

/** A collection that a transaction uses. */
export interface CollectionRequirement {
  readonly name: string
  /** Whether the transaction reads values, and does not only write them or read their hashes. */
  readonly isRead: boolean
  isMember(peer: Identity): boolean
}

/** What a simulated transaction requires of its endorsers. */
export interface Requirements {
  readonly policies: readonly Policy[]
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

  /** Returns the requirements of a transaction of `chaincode`, given the interest that its first endorser reported. */
  ofInterest(state: StateReader, chaincode: string, interest: ChaincodeInterest | undefined): Awaitable<Requirements> {
    const calls = interest?.chaincodes ?? []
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
      for (const name of call.collectionNames) {
        const isMember = (peer: Identity) => mayHoldCollection(defined?.definition, name, peer, this.config.membership)
        collections.push({ name, isRead: !call.noPrivateReads, isMember })
      }
    }
    return { policies: [...policies], collections }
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
