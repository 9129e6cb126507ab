import type { Identity } from '@heddle/api'
import type { ChainConflict, RecoveryStatus } from '@heddle/core/internal/extension-points/chain-guard'
import type { PeerState } from '@heddle/core/internal/node/peer-state'
import type { MspChange } from '@heddle/core/internal/private-data/distribution/msp-trust'

/** How the chain of a node relates to that of the observer. */
export type ChainAgreement =
  /** `same`: they are equal as far as both go. `longer`: they are, and the node has proved a further block. */
  | { readonly result: 'same' | 'longer' }
  /** `other-commit`: two peers have the same blocks, but derived different results from them. */
  | {
      readonly result: 'other-block' | 'other-commit'
      /** The first block that differs. Undefined if the node did not show it, or either side has pruned it. */
      readonly block: number | undefined
      /** Whether the node has shown that the channel's orderers signed its block. */
      readonly isProved: boolean
    }

/** What a node says about itself beyond its height and its problem. Fabric's nodes say none of it. */
export interface NodeDetails {
  /** Why it has its problem, or does not respond. A node's own words are shown only within its organization. */
  readonly reason?: string | undefined
  /** By how many milliseconds its clock may differ from that of a client. An orderer reports Fabric's default. */
  readonly timeWindow?: number | undefined
  /** The nodes that did not respond when it last assessed the channel. Undefined if it has not done so lately, or they are many. */
  readonly unreachable?: readonly string[] | undefined
  /** The collections in which a peer lacks values, as `CHAINCODE/COLLECTION`. Those of other organizations are not named. */
  readonly missingPrivateData?: readonly string[] | undefined
  /** When its last complete scrub ended, in milliseconds since 1970. */
  readonly scrubbedAt?: number | undefined
  /** The damage that it has found in that scrub or since the one before, joined by semicolons. Other organizations get no details. */
  readonly scrubFindings?: string | undefined
  /** The recovery that an orderer has not completed. */
  readonly recovery?: RecoveryStatus | undefined
  /** Where the chain of a halted orderer parts from that of other nodes. */
  readonly conflict?: ChainConflict | undefined
  /** Whether an orderer knows that it has lost blocks or votes. */
  readonly hasLostState?: boolean | undefined
  /** Whether an orderer builds its blocks from a log in another system, such as Kafka. */
  readonly hasExternalLog?: boolean | undefined
  /** The channel capability of the signature format that its identity plugin provides. */
  readonly pluginCapability?: string | undefined
  /** Whether its settings say that the channel also has nodes of Fabric. */
  readonly isSharedWithFabric?: boolean | undefined
  /** Whether a peer endorses a private value only once two member peers have it. Those of Fabric and of release 0.5 do not. */
  readonly requireTwoPrivateCopies?: boolean | undefined
}

/** A peer or orderer of a channel, as another node sees it. */
export interface ChannelNode extends NodeDetails {
  readonly name: string
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
  /** The number of blocks that the node has. Undefined if it is stopped or does not respond. */
  readonly height: number | undefined
  /** Whether an orderer reports that it leads the consensus. */
  readonly isLeader: boolean
  /** When its enrollment certificate expires, in milliseconds since 1970. Undefined if it reports none that the channel accepts. */
  readonly expiresAt: number | undefined
  /** When that certificate becomes valid. */
  readonly validFrom?: number | undefined
  /** Whether the channel rejects the certificate with which a peer signs, for example because it is revoked. */
  readonly isCertificateInvalid?: boolean
  /** By how many milliseconds its clock is ahead. Undefined if it does not report its time. */
  readonly clockOffset?: number | undefined
  /** Whether its name is also that of an organization, which a command would take it for. */
  readonly isNameAmbiguous?: boolean
  /** Whether it runs in the observer's process. */
  readonly isLocal?: boolean
  /** The worst problem that the node reports, in a few words, such as `cannot order`. */
  readonly problem: string | undefined
  /** Whether an orderer reports that it only follows the chain. */
  readonly isFollower?: boolean
  /** Whether the channel config names an orderer as a consenter. Undefined if the config names none. */
  readonly isConsenter?: boolean | undefined
  /** Undefined if the chains could not be compared. */
  readonly chain?: ChainAgreement | undefined
  /** Whether the channel rejects the certificate by which gateways know a peer, so that they do not ask it for endorsements. */
  readonly isListedCertificateInvalid?: boolean
  /** Whether it has lacked blocks for some time without committing any. */
  readonly isStalled?: boolean
}

/** A node with what only the assessment needs. */
export interface ObservedNode extends ChannelNode {
  /** The identity with which a peer signs, or else the one that its organization lists. Undefined if the channel accepts neither. */
  readonly identity?: Identity | undefined
  /** The chaincodes that a peer runs. Undefined if it has not said. */
  readonly chaincodes?: PeerState['chaincodes'] | undefined
}

/** A peer that may endorse. A `stale` one does so on a state that may be outdated, and one that `refuses` has a wrong clock. */
export interface ForecastPeer extends ObservedNode {
  readonly identity: Identity
  readonly condition: 'ready' | 'stale' | 'refuses' | 'unavailable'
}

/** Whether a gateway would get the endorsements for a chaincode, or for a write to one of its collections. */
export interface EndorsementForecast {
  readonly chaincode: string
  readonly collection: string | undefined
  readonly canEndorse: boolean
  /** If it would not, the peers that it misses. If it would, the stale peers that it cannot do without. */
  readonly peers: readonly string[]
  /** Those of `peers` that respond, but lack the chaincode. */
  readonly lackCode: readonly string[]
  /** Those of `peers` that have the chaincode, but cannot start it or reach its server. */
  readonly codeDown: readonly string[]
  /** Set if one of `peers` reaches fewer than this many other members of the collection. */
  readonly requiredPeerCount?: number | undefined
  /** If one of `peers` requires two copies and reaches too few members for that, the members that it misses. */
  readonly missingCopies?: readonly string[] | undefined
}

/** What a peer knows about the transactions that clients submit through its gateway. */
export interface GatewayObservation {
  /** Why the gateway takes no transactions at all. */
  readonly readOnlyReason: string | undefined
  /** Whether `forecast` covers all chaincodes and collections of the channel. */
  readonly isComplete: boolean
  /** Returns the forecast for each chaincode, followed by those for its collections. */
  forecast(peers: readonly ForecastPeer[]): readonly EndorsementForecast[]
}

/** What one node has found out about a channel. */
export interface ChannelObservation {
  readonly channel: string
  /** The name of that node, if it is among `nodes`. */
  readonly observer: string | undefined
  /** The observer's organization, whose nodes are believed. */
  readonly mspId: string
  /** Under BFT ordering, how many consenters a block needs and how many may lie. Otherwise undefined. */
  readonly bft: { readonly quorum: number; readonly faults: number } | undefined
  /** Their clock offsets are relative to the observer's clock. */
  readonly nodes: readonly ObservedNode[]
  /** The MSP IDs of the organizations that may have peers. */
  readonly members?: readonly string[]
  readonly isSharedWithFabric?: boolean | undefined
  /** Undefined unless the observer is a peer that could read the chaincode definitions. */
  readonly gateway?: GatewayObservation | undefined
}

/** The client that asks for a status. */
export interface StatusCaller {
  /** Only the observer's organization learns the reasons of its nodes, which name paths and backends. */
  readonly mspId: string
  /** The client's clock, in milliseconds since 1970. Default: the time on which most organizations agree. */
  readonly time?: number
  /** Returns whether the channel's policies let the client submit transactions. Default: they do. */
  maySubmit?(): boolean
}

/** The kinds of findings, which docs/guides/monitor-a-network.md explains. `other` is a problem that a later release reports. */
export type FindingKind =
  | 'diverged'
  | 'certificate_expired'
  | 'certificate_not_yet_valid'
  | 'certificate_invalid'
  | 'wrong_clock'
  | 'listed_certificate_invalid'
  | 'no_response'
  | 'disk_full'
  | 'starting'
  | 'halted'
  | 'block_damaged'
  | 'backend_unavailable'
  | 'maintenance'
  | 'cannot_order'
  | 'not_consenter'
  | 'busy'
  | 'catching_up'
  | 'stalled'
  | 'no_orderer'
  | 'recovering'
  | 'height_claimed'
  | 'orderers_behind'
  | 'state_lost'
  | 'cannot_endorse'
  | 'read_only'
  | 'other'

/** One step of a remedy. */
export type RemedyStep =
  /** Stop these nodes. */
  | { readonly stop: readonly string[] }
  /** Start those of these nodes that are not running. */
  | { readonly start: readonly string[] }
  /** Run `heddle` with these arguments. With `at`, the command needs the data folder of that node. */
  | { readonly run: readonly string[]; readonly at?: string | undefined }
  /** Something that takes a person, such as a check, a decision or a wait. */
  | { readonly note: string }

/** What an operator should do about a finding. */
export interface Advice {
  /** The recommended steps, in order. None deletes data. */
  readonly steps: readonly RemedyStep[]
  /** Steps to take instead, where the operator has a choice. */
  readonly alternative?: readonly RemedyStep[] | undefined
}

/** Something that is wrong with a channel or some of its nodes. */
export interface ChannelFinding extends Advice {
  readonly kind: FindingKind
  readonly nodes: readonly string[]
  /** In a few words, such as `another chain from block 7 on`. */
  readonly problem: string
  /** The `reason` of these nodes. */
  readonly reason?: string | undefined
  /** The advice as text. */
  readonly remedy: string
  /** Whether it rests only on the word of other organizations' nodes. */
  readonly isClaim: boolean
}

/** A node with the result of its assessment. */
export interface AssessedNode extends ChannelNode {
  /** The blocks that it lacks. Undefined if it does not respond. */
  readonly behind: number | undefined
  /** Its worst problem, reported or observed. */
  readonly problem: string | undefined
  /** Whether `problem` is only the word of another organization. */
  readonly isClaim: boolean
}

/** Whether the transactions of a chaincode would commit. */
export interface ChaincodeStatus {
  readonly name: string
  readonly canCommit: boolean
  /** The same for the transactions that write to each of its private data collections. */
  readonly collections: readonly { readonly name: string; readonly canCommit: boolean }[]
}

/** Whether a channel can commit transactions and its nodes agree, as one node sees it. */
export interface ChannelStatus {
  readonly channel: string
  /** The node whose view this is. Undefined if a client has asked the nodes itself. */
  readonly observer: string | undefined
  /** The greatest height that the observer has reason to believe. */
  readonly height: number
  /**
   * Whether a transaction that a client submits through the observer would commit: it can be ordered, the observer can commit its block,
   * and one of `chaincodes`, if there are any, can be endorsed, at least for writes to one of its collections.
   */
  readonly canCommit: boolean
  /** The answer for each chaincode that is defined on the channel. Only a peer's view has them. */
  readonly chaincodes: readonly ChaincodeStatus[]
  /** Why a transaction may fail although `canCommit` is true, such as what this view could not check. */
  readonly caveats: readonly string[]
  /** False if a node has another block or commit hash than the observer. Nodes without `chain` were not compared. */
  readonly nodesAgree: boolean
  readonly nodes: readonly AssessedNode[]
  /** Empty only if every chaincode can commit and the nodes agree. */
  readonly findings: readonly ChannelFinding[]
  /** The changes that await acceptance by the observer's administrator. Absent unless the observer is a peer. */
  readonly mspChanges?: readonly MspChange[]
  /** The problems of the observer itself that only other nodes reveal. No unproved claim of another organization causes one. */
  readonly ownFindings: readonly (Pick<ChannelFinding, 'problem' | 'remedy'> & {
    readonly kind: 'diverged' | 'not_consenter' | 'stalled'
  })[]
}

/** Returns how a node differs from the observer; undefined if it does not, or was not compared. */
export function differenceOf({ chain }: ChannelNode): Extract<ChainAgreement, { isProved: boolean }> | undefined {
  return chain?.result === 'other-block' || chain?.result === 'other-commit' ? chain : undefined
}

/** Returns the observer's description of itself. */
export function selfOf({ nodes, observer }: ChannelObservation): ChannelNode | undefined {
  return nodes.find(({ name }) => name === observer)
}

/** Whether a node takes part in consensus. A follower cannot make itself one by saying so, if the config names the consenters. */
export function orders({ role, isFollower, isConsenter }: ChannelNode): boolean {
  return role === 'orderer' && isFollower !== true && isConsenter !== false
}

/**
 * Returns those of some nodes that remain if as many lie as the channel tolerates: any peer or follower of another organization, and under
 * BFT f of their consenters. What all of `nodes` say is true if one remains, and holds for at least as many nodes as remain.
 */
export function credible(nodes: readonly ChannelNode[], { mspId, bft }: ChannelObservation): ChannelNode[] {
  const foreign = nodes.filter((node) => node.mspId !== mspId && orders(node))
  return [...nodes.filter((node) => node.mspId === mspId), ...foreign.slice(bft?.faults ?? 0)]
}

/**
 * Whether a chain that these nodes show cannot be the work of one other organization. Its signatures do not settle that, because the key of
 * a former orderer can still sign blocks of its time.
 */
export function isWitnessed(nodes: readonly ChannelNode[], observation: ChannelObservation): boolean {
  return credible(nodes, observation).length > 0 || new Set(nodes.map(({ mspId }) => mspId)).size > 1
}

export function isSilent({ height }: ChannelNode): boolean {
  return height === undefined
}

export function namesOf(nodes: readonly ChannelNode[]): string[] {
  return nodes.map(({ name }) => name)
}

/** Returns the names of those of `others` that have a broken link to one of `nodes`. If it is broken in one direction, only the caller knows. */
export function cutOffFrom(nodes: readonly ChannelNode[], others: readonly ChannelNode[]): string[] {
  const misses = (from: ChannelNode, to: ChannelNode): boolean => from.unreachable?.includes(to.name) === true
  return namesOf(others.filter((other) => nodes.some((each) => misses(each, other) || misses(other, each))))
}
