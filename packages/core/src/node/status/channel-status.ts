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

/** A peer or orderer of a channel, as another node sees it. */
export interface ChannelNode {
  readonly name: string
  readonly mspId: string
  readonly role: 'peer' | 'orderer'
  /** The number of blocks that the node has. Undefined if it is stopped or does not respond. */
  readonly height: number | undefined
  /** Whether an orderer reports that it leads the consensus. */
  readonly isLeader: boolean
  /** When its enrollment certificate expires, in milliseconds since 1970. Undefined if it reports none that the channel accepts. */
  readonly expiresAt: number | undefined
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

/** What one node has found out about a channel. */
export interface ChannelObservation {
  readonly channel: string
  /** The name of that node, if it is among `nodes`. */
  readonly observer: string | undefined
  /** The observer's organization, whose nodes are believed. */
  readonly mspId: string
  /** Under BFT ordering, how many consenters a block needs and how many may lie. Otherwise undefined. */
  readonly bft: { readonly quorum: number; readonly faults: number } | undefined
  readonly nodes: readonly ChannelNode[]
}

/** The kinds of findings, which docs/guides/monitor-a-network.md explains. `other` is a problem that a later release reports. */
export type FindingKind =
  | 'diverged'
  | 'certificate_expired'
  | 'listed_certificate_invalid'
  | 'no_response'
  | 'disk_full'
  | 'halted'
  | 'block_damaged'
  | 'backend_unavailable'
  | 'maintenance'
  | 'cannot_order'
  | 'not_consenter'
  | 'catching_up'
  | 'stalled'
  | 'orderers_behind'
  | 'other'

/** Something that is wrong with a channel or some of its nodes. */
export interface ChannelFinding {
  readonly kind: FindingKind
  readonly nodes: readonly string[]
  /** In a few words, such as `another chain from block 7 on`. */
  readonly problem: string
  /** What an operator should do. */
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

/** A change of a member's MSP that its administrators did not sign. It gives no access to a peer's private data until that peer accepts it. */
export interface MspChange {
  readonly mspId: string
  /** The SHA-256 of the new definition in hex, by which an administrator accepts exactly this one. */
  readonly fingerprint: string
  /** The fields of the MSP that differ from the definition that the peer trusts, such as `rootCerts`. */
  readonly fields: readonly string[]
}

/** Whether a channel can commit transactions and its nodes agree, as one node sees it. */
export interface ChannelStatus {
  readonly channel: string
  /** The node whose view this is. Undefined if a client has asked the nodes itself. */
  readonly observer: string | undefined
  /** The greatest height that the observer has reason to believe. */
  readonly height: number
  /** Whether enough consenters can order, and a peer can commit their blocks. */
  readonly canCommit: boolean
  /** False if a node has another block or commit hash than the observer. Nodes without `chain` were not compared. */
  readonly nodesAgree: boolean
  readonly nodes: readonly AssessedNode[]
  /** Empty only if the channel can commit and its nodes agree. */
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
