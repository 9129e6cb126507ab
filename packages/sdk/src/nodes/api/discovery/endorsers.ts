import type { Identity } from '@heddle/api'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { implicitCollectionOwner } from '@heddle/api/ledger'
import type { ChaincodeCall, ChaincodeInterest } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { mayHoldCollection, policiesOfCall } from '@heddle/core/internal/gateway/call-requirements'
import { cachedDefinition, type LedgerDefinition } from '@heddle/core/internal/lifecycle/definitions'
import { NodeError } from '@heddle/core/internal/node/errors'
import { findRunning, type PeerState } from '@heddle/core/internal/node/peer-state'
import { EndorsementPolicies } from '@heddle/core/internal/validate/chaincode-policies'
import { combinedPrincipalSets, type Principal, type PrincipalSet } from './principal-sets.ts'

/** A peer of a channel and the state that it reports. */
export interface KnownPeer {
  readonly identity: Identity
  readonly state: PeerState
}

/** The possible endorsers, in groups. Each layout gives the number needed from each group, and any one layout is sufficient. */
export interface EndorsementDescriptor {
  readonly chaincode: string
  readonly groups: ReadonlyMap<string, readonly KnownPeer[]>
  readonly layouts: readonly ReadonlyMap<string, number>[]
}

/** The inputs of a search for endorsers on a channel. */
export interface EndorserSearch {
  readonly config: ChannelConfig
  readonly state: StateReader
  readonly peers: readonly KnownPeer[]
}

/** One chaincode call of an interest, with the chaincode's definition. `_lifecycle` has no definition. */
interface ChaincodeUse {
  readonly call: ChaincodeCall
  readonly definition: LedgerDefinition | undefined
}

/**
 * Returns the endorsers that can satisfy all policies that apply to a transaction (Fabric: discovery/endorsement).
 *
 * @throws NodeError NODE_DISCOVERY_FAILED
 */
export async function endorsersFor(interest: ChaincodeInterest, search: EndorserSearch): Promise<EndorsementDescriptor> {
  const called = await definitionsOf(interest, search)
  const sets = principalSetsFor(called, search)
  if (sets.length === 0) throw failed('endorsement policy cannot be satisfied')
  const members = search.peers.filter((peer) => called.every((each) => mayRead(each, peer, search)))
  const groups = groupsOf(sets)
  const satisfying = (known: readonly KnownPeer[]) =>
    new Map(
      [...groups].map(([group, { principal }]) => [
        group,
        known.filter(({ identity }) => search.config.membership.satisfies(identity, principal)),
      ]),
    )
  const names = new Map([...groups].map(([group, { id }]) => [id, group]))
  const possible = layoutsWithin(sets, names, satisfying(members))
  if (possible.length === 0) throw failed('no peer combination can satisfy the endorsement policy')
  const running = satisfying(members.filter((peer) => called.every((each) => runs(peer, each))))
  const layouts = layoutsWithin(sets, names, running)
  if (layouts.length === 0) throw failed('required chaincodes are not installed on sufficient peers')
  const used = new Set(layouts.flatMap((layout) => [...layout.keys()]))
  return {
    chaincode: interest.chaincodes[0]!.name,
    groups: new Map([...running].filter(([group]) => used.has(group))),
    layouts,
  }
}

/**
 * Returns the peers that run all chaincodes of an interest and may read its collections.
 *
 * @throws NodeError NODE_DISCOVERY_FAILED
 */
export async function peersFor(interest: ChaincodeInterest | undefined, search: EndorserSearch): Promise<readonly KnownPeer[]> {
  if (interest === undefined || interest.chaincodes.length === 0) return search.peers
  const called = await definitionsOf(interest, search)
  return search.peers.filter((peer) => called.every((each) => runs(peer, each) && mayRead(each, peer, search)))
}

function definitionsOf({ chaincodes }: ChaincodeInterest, { state }: EndorserSearch): Promise<readonly ChaincodeUse[]> {
  return Promise.all(
    chaincodes.map(async (call) => {
      if (call.name === LIFECYCLE_NAMESPACE) return { call, definition: undefined }
      const definition = await cachedDefinition(state, call.name)
      if (definition === undefined) throw failed(`No metadata was found for chaincode ${call.name}`)
      return { call, definition }
    }),
  )
}

function principalSetsFor(called: readonly ChaincodeUse[], { config }: EndorserSearch): readonly PrincipalSet[] {
  const policies = new EndorsementPolicies(config)
  const shapes: PolicyShape[] = []
  for (const { call, definition } of called) {
    const own = definition === undefined ? policies.ofLifecycle() : policies.ofChaincode(definition)
    const { name, disregardNamespacePolicy, keyPolicies, collectionNames } = call
    if (disregardNamespacePolicy && keyPolicies.length === 0 && collectionNames.length === 0)
      throw failed(`requested to disregard chaincode ${name}'s policy but key and collection policies are missing`)
    for (const each of collectionNames)
      if (own.collection(each) === undefined)
        throw failed(`collection ${each} doesn't exist in collection config for chaincode ${name}`)
    shapes.push(...policiesOfCall(call, own, policies).map(({ shape }) => shape))
  }
  return combinedPrincipalSets(shapes)
}

/** Returns whether a peer may see the private data that the client will read. */
function mayRead({ call, definition }: ChaincodeUse, { identity }: KnownPeer, { config }: EndorserSearch): boolean {
  if (call.noPrivateReads) return true
  return call.collectionNames.every((name) => {
    if (implicitCollectionOwner(name) === undefined && definition?.collections.some((each) => each.name === name) !== true)
      throw failed(`collection ${name} doesn't exist in collection config for chaincode ${call.name}`)
    return mayHoldCollection(definition, name, identity, config.membership)
  })
}

function runs({ state }: KnownPeer, { definition }: ChaincodeUse): boolean {
  return definition === undefined || findRunning(state.chaincodes, definition) !== undefined
}

/** Assigns a group name to each distinct principal. */
function groupsOf(sets: readonly PrincipalSet[]): ReadonlyMap<string, Principal> {
  const known = new Map<string, Principal>()
  for (const set of sets) for (const principal of set) known.set(principal.id, principal)
  return new Map([...known.values()].map((principal, index) => [`G${index}`, principal]))
}

/** Returns the layouts for which there are enough peers. A layout is the number of endorsers needed from each group. */
function layoutsWithin(
  sets: readonly PrincipalSet[],
  names: ReadonlyMap<string, string>,
  peers: ReadonlyMap<string, readonly KnownPeer[]>,
): readonly ReadonlyMap<string, number>[] {
  const layouts: ReadonlyMap<string, number>[] = []
  for (const set of sets) {
    const layout = new Map<string, number>()
    for (const { id } of set) {
      const group = names.get(id)!
      layout.set(group, (layout.get(group) ?? 0) + 1)
    }
    if ([...layout].every(([group, count]) => peers.get(group)!.length >= count)) layouts.push(layout)
  }
  return layouts
}

function failed(reason: string): NodeError {
  return new NodeError('NODE_DISCOVERY_FAILED', reason)
}
