// Turns what an orderer knows of its chain, its plugin and its operator into the plain data of the recovery rule.

import { bftQuorum, consenterNode } from '@heddle/api/internal/channel/consenters'
import { parsePeerAt } from '@heddle/api/internal/model/address'
import type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
import type { Consenter } from '@heddle/api/ordering-service'
import type { ChainSurvey, ChainSurveyDeps } from './chain-survey.ts'
import type { Ordering, OtherNode } from './recovery-rule.ts'

export interface EvidenceDeps extends ChainSurveyDeps {
  readonly consenter: Pick<Consenter, 'isConsenter' | 'generationOf'>
  /** Returns the channel's orderers, including this one. */
  readonly members: () => readonly string[]
  /** Returns the channel's orderers and peers, as far as this orderer knows them. */
  readonly nodes: () => readonly string[]
  /** Returns the SerializedIdentity of a node, if it is known. That of this node is. */
  readonly identityOf: (node: string) => Uint8Array | undefined
  /** Returns whether this node runs the plugin for a consensus type. */
  readonly runs: (consensusType: string) => boolean
  readonly capabilitiesOf?: (consensusType: string) => OrderingCapabilities | undefined
}

export function orderingOf(deps: EvidenceDeps): Ordering {
  const { chain, runs, capabilitiesOf, environment } = deps
  const { consensusType, consenters, quorum } = chain.config.ordering
  const capabilities = capabilitiesOf?.(consensusType)
  if (!runs(consensusType)) return { kind: 'follower' }
  if (capabilities?.externalLog === true) return { kind: 'log' }
  const [first, ...others] = consentersOf(deps)
  if (capabilities?.faultModel === 'none' || (first === environment.transport.self && others.length === 0))
    return { kind: 'sole' }
  if (!chain.isBft) return { kind: 'crash' }
  const { faults } = bftQuorum(consenters.length)
  return { kind: 'byzantine', consenters: consenters.length, quorum, faults }
}

/**
 * Describes the other nodes.
 *
 * @param lost the names of the nodes that the operator has given up
 * @param unlisted further peers, which the chain does not name
 */
export function otherNodes(
  deps: EvidenceDeps,
  survey: ChainSurvey,
  lost: readonly string[],
  unlisted: readonly string[] = [],
): OtherNode[] {
  const { chain, nodes, identityOf, mspIdOf, environment } = deps
  const { self } = environment.transport
  const members = deps.members()
  // Under BFT, witnesses are counted, so each consenter must have one name.
  const consenters = chain.isBft
    ? chain.config.ordering.consenters.map((each) => consenterNode(each, members, identityOf))
    : consentersOf(deps)
  return [...new Set([...nodes(), ...unlisted])]
    .filter((name) => name !== self)
    .map((name) => ({
      name,
      role: consenters.includes(name) ? 'consenter' : members.includes(name) ? 'orderer' : 'peer',
      isOwn: mspIdOf(name) === mspIdOf(self),
      isGivenUp: lost.includes(name),
      shown: survey.findings.get(name) ?? { kind: 'unasked' },
    }))
}

/** Describes those of some peers that the chain does not name. */
export function unlistedPeers(
  deps: EvidenceDeps,
  survey: ChainSurvey,
  peers: readonly string[] = [],
): Pick<OtherNode, 'name' | 'shown'>[] {
  const listed = new Set(deps.nodes())
  return peers.flatMap((name) => (listed.has(name) ? [] : { name, shown: survey.findings.get(name) ?? { kind: 'unasked' } }))
}

/** Replaces `@MSPID` by all nodes of that organization. It exists because a member can list any number of nodes under any names. */
export function expandLost({ nodes, mspIdOf }: Pick<EvidenceDeps, 'nodes' | 'mspIdOf'>, lost: readonly string[]): string[] {
  const isOf = (node: string, mspId: string): boolean => mspIdOf(node) === mspId || parsePeerAt(node)?.mspId === mspId
  return lost.flatMap((name) => (name.startsWith('@') ? nodes().filter((node) => isOf(node, name.slice(1))) : name))
}

/** Returns the orderers that may decide blocks. One whose identity is unknown may. */
function consentersOf({ chain, consenter, members, identityOf }: EvidenceDeps): string[] {
  return members().filter((node) => {
    const identity = identityOf(node)
    return identity === undefined || consenter.isConsenter(chain.config.ordering, identity)
  })
}
