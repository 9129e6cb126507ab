// The rule that keeps an orderer from deciding a block number twice. It is a pure function of plain data, and imports nothing.

/** What another node has shown of its chain when it was last asked. Only `ahead` and `contradicts` are proved, by the orderers' signatures. */
export type Shown =
  | { readonly kind: 'unasked' }
  /** It does not answer, or proves nothing. With `isPruned`, it says that its chain starts after this orderer's ends. */
  | { readonly kind: 'silent'; readonly isPruned?: boolean }
  /** It says that its chain ends with block `last`, which this orderer has, and whether it `isIntact`, as that function defines it. */
  | { readonly kind: 'agrees'; readonly last: number; readonly isIntact: boolean }
  /** It has a later block. With `isPruned`, it has not shown the next one, so nothing shows that the block belongs to this chain. */
  | { readonly kind: 'ahead'; readonly isPruned: boolean }
  /** It has another block with that number. With `isReplacement`, the block's metadata shows a recovery that this chain lacks. */
  | { readonly kind: 'contradicts'; readonly block: number; readonly isIntact: boolean; readonly isReplacement?: boolean }

/** Another node of the channel, according to the chain that this orderer has so far. */
export interface OtherNode {
  readonly name: string
  /** A `consenter` decides blocks. Any other `orderer` follows the chain. */
  readonly role: 'consenter' | 'orderer' | 'peer'
  /** Whether it belongs to this orderer's organization. */
  readonly isOwn: boolean
  /** Whether the operator has said that it is gone for good, so that nothing waits for it. What it shows anyway still counts. */
  readonly isGivenUp: boolean
  readonly shown: Shown
}

/** How blocks are decided at the end of this orderer's chain. */
export type Ordering =
  /** `sole`: by this orderer alone. `crash`: by a majority of consenters that do not lie. `follower`: by a plugin that it does not run. */
  | { readonly kind: 'sole' | 'crash' | 'follower' }
  /** By an external log, such as Kafka's. */
  | { readonly kind: 'log' }
  /** By a `quorum` of the `consenters`, of which up to `faults` lie. */
  | { readonly kind: 'byzantine'; readonly consenters: number; readonly quorum: number; readonly faults: number }

/** All that an orderer knows when it asks whether it may order. Heights count blocks, so a chain with only the genesis block has height 1. */
export interface Evidence {
  /**
   * Why it may have lost blocks: it has started with an `empty` ledger, was `restored` from a backup, runs from a `copied` folder
   * of unknown age, or an operator has `requested` a recovery. Undefined if it knows of no loss.
   */
  readonly cause: 'empty' | 'restored' | 'copied' | 'requested' | undefined
  /** Its height, including the blocks that it has fetched by now. */
  readonly height: number
  readonly ordering: Ordering
  /** The number of the last handover, which is a block that gives the channel to another plugin. It is 0 if there is none. */
  readonly handover: number
  /** Whether the blocks after that one need a quorum of signatures. */
  readonly needsQuorum: boolean
  /** Whether it has had the verdict `order` at this height, and its plugin has started. */
  readonly hasStarted: boolean
  readonly nodes: readonly OtherNode[]
  /** Which peers may have blocks: Heddle's, also those of Fabric, which give no blocks to orderers, or none, as in a test of a plugin. */
  readonly peers: 'heddle' | 'fabric' | 'none'
  /** Whether a peer that is not given up has claimed a greater height, without proof. That spoils the ground `all-heard` only. */
  readonly hasClaim: boolean
  /** The greatest height of any peer, if the operator has stated it. */
  readonly statedHeight: number | undefined
  /** Whether the operator has said that the channel is new. */
  readonly isCalledNew: boolean
  /** Whether the last handover, or the genesis block, is less than a day old. */
  readonly isFirstDay: boolean
  /** Set while the chain is as it was imported from Fabric. It says whether Fabric's orderers run, or have ordered since the import. */
  readonly imported: 'fabric-stopped' | 'fabric-active' | undefined
}

/**
 * What only an operator can do. Besides stopping Fabric's orderers, and finding blocks that the nodes ahead have pruned, it is to state the
 * peers' height. The reason is that the orderer cannot reach the height that was stated, that a peer claims more than it proves, that
 * Fabric's peers cannot be asked, that no peer has answered, or that all nodes are empty.
 */
export type Need = 'stop-fabric' | 'pruned-blocks' | 'unreached-height' | 'claim' | 'fabric-peers' | 'no-peer' | 'all-empty'

/** Why an orderer may order. It needs no more than `no-loss` unless it knows of one. `verdictOn` explains the others. */
export type Ground = 'no-loss' | 'new-channel' | 'external-log' | 'all-heard' | 'witnesses'

/** `nodes` are those that have yet to answer or to supply their blocks. For `halt`, they have another chain from `block` on. */
export type Verdict =
  | { readonly kind: 'order'; readonly ground: Ground }
  | { readonly kind: 'wait'; readonly nodes: readonly string[] }
  | { readonly kind: 'ask'; readonly nodes: readonly string[]; readonly need: Need }
  | { readonly kind: 'halt'; readonly nodes: readonly string[]; readonly block: number }

/** What remains of a loss after a provisional verdict. The caller keeps it on disk until a later verdict is not provisional. */
export interface Doubt {
  /** The number of the last handover at that verdict, or 0. */
  readonly handover: number
  /** The orderer's height then, and whether it only followed the chain. */
  readonly height: number
  readonly wasFollower: boolean
  /** A time after the loss, in milliseconds since 1970: the start of the process that found it. */
  readonly lostBefore: number
  readonly isRestored: boolean
}

/** How far the clock of a correct orderer is expected to be ahead of another's. More only makes the other apply the rule again. */
const MAX_CLOCK_SKEW_MS = 60_000

/** On a busy channel, every round of questions finds a further block. After this many, an orderer no longer insists on one that does not. */
const MAX_BUSY_ROUNDS = 3

export const NO_LOSS: Verdict = { kind: 'order', ground: 'no-loss' }

/**
 * Says whether an orderer may order. The caller asks the nodes of the verdict, fetches what they prove, and calls this again.
 *
 * **The danger.** An orderer that has lost blocks would sign other blocks with the same numbers, and the channel would have two chains.
 * A node that is silent may be the one that has those blocks, so neither silence nor time is ever a reason to go on.
 *
 * **The rule.** An orderer that knows of a loss first fetches every block that a node has proved, and halts if it meets two chains. It then
 * needs one of four grounds to believe that no surviving correct node has a further block:
 * - `new-channel`: The channel is new, as the operator says. There is no further block.
 * - `external-log`: A log has all blocks. The plugin refuses one that lacks the chain's last block, so the chain must have one from it.
 * - `all-heard`: Every node has answered, is given up, or is a peer whose height the operator has stated. See also `needsHeight`.
 * - `witnesses`: Enough consenters that have lost nothing have no further block. See `hasWitnesses`.
 *
 * A log and witnesses leave it to the plugin to find further blocks: even BFT's witnesses may have signed one that they have not stored. Those
 * blocks may end in a handover to another plugin, under which this orderer has ordered before its loss. So these verdicts are provisional;
 * see `isLossRenewed`.
 *
 * **What it assumes.** The operator's statements are true, and no more consenters lie than the fault model allows. Any peer may lie. A lie
 * proves no block, so it can only delay the orderer until the liar is given up, or hide blocks that no correct node has.
 * For `all-heard` the caller has asked the nodes together, and none has lost blocks meanwhile that it had passed to one that had answered.
 * The rule guards blocks, and the plugin must make up for forgotten votes.
 *
 * **What it cannot see.** An orderer whose disk was rolled back to a snapshot knows of no loss; `afterStart` catches only some of those.
 * `all-heard` misses the peers of a member that no surviving chain names, and on a channel's first day it does so even if all nodes are empty.
 * An old handover passes for new if its time seems to lie between this orderer's start and the present, by a wrong clock or a lie.
 */
export function verdictOn(evidence: Evidence): Verdict {
  if (evidence.hasStarted) return afterStart(evidence)
  if (evidence.imported === 'fabric-active') return { kind: 'ask', nodes: [], need: 'stop-fabric' }
  if (!asksOthers(evidence)) return NO_LOSS
  const open = evidence.nodes.filter(({ isGivenUp, shown }) => !isGivenUp && shown.kind !== 'agrees')
  // An orderer that has lost nothing goes on, or a member could stop it with the key of a former orderer.
  const halt = evidence.cause && haltFor(open.filter(({ shown }) => isConflict(shown, evidence)))
  if (halt !== undefined) return halt
  const isFetching = open.some(({ shown }) => shown.kind === 'unasked' || shown.kind === 'ahead')
  const ground = isFetching ? undefined : groundOf(evidence, open)
  if (ground !== undefined) return { kind: 'order', ground }
  const nodes = namesOf(open)
  if (open.some(({ shown }) => 'isPruned' in shown && shown.isPruned)) return { kind: 'ask', nodes, need: 'pruned-blocks' }
  const mayAnswer = isFetching || evidence.cause === undefined || !open.every(isPeer)
  const need = mayAnswer ? undefined : needsHeight(evidence, open)
  return need === undefined ? { kind: 'wait', nodes } : { kind: 'ask', nodes, need }
}

/** Whether a ground holds only for the current plugin, and so leaves a `Doubt`. */
export function isProvisional(ground: Ground): boolean {
  return ground === 'external-log' || ground === 'witnesses'
}

/**
 * Returns the nodes to ask next. None is left once an orderer may act on the verdict `order`.
 *
 * A node that is given up, or whose organization this chain has not admitted yet, may still have the longest chain. It is asked last, and
 * only once if the rule is satisfied, so that it can neither delay nor outvote the others.
 *
 * @param unlisted the peers that are not among the nodes of the evidence
 */
export function nodesToAsk(
  evidence: Evidence,
  verdict: Verdict,
  unlisted: readonly Pick<OtherNode, 'name' | 'shown'>[],
): string[] {
  if (!asksOthers(evidence) || evidence.imported === 'fabric-active') return []
  const all = [...evidence.nodes, ...unlisted]
  if (verdict.kind === 'order') return namesOf(all.filter((node) => node.shown.kind === 'unasked'))
  const mayVouchLater = ({ shown }: OtherNode): boolean =>
    shown.kind === 'agrees' && (!shown.isIntact || shown.last <= evidence.handover)
  const open = verdict.nodes.length > 0 ? verdict.nodes : namesOf(all.filter(({ shown: { kind } }) => kind !== 'agrees'))
  return [...open, ...namesOf(evidence.nodes.filter(mayVouchLater))]
}

/**
 * Returns the nodes on whose word a final verdict rests, unless they have just given it together. One that agreed earlier may since have got
 * blocks from another, which has lost them before it answered.
 *
 * @param askedTogether the nodes of the last round, unless blocks were fetched after it
 * @param busyRounds how many such confirmations have found a further block
 */
export function nodesToConfirm(
  { nodes }: Evidence,
  ground: Ground,
  askedTogether: readonly string[],
  busyRounds: number,
): string[] {
  if (ground === 'no-loss' || isProvisional(ground) || busyRounds >= MAX_BUSY_ROUNDS) return []
  const agreeing = namesOf(nodes.filter((node) => node.shown.kind === 'agrees' && node.isGivenUp === false))
  return agreeing.some((name) => !askedTogether.includes(name)) ? agreeing : []
}

/** Whether a sole orderer that seemed new has fetched all that is proved, and found blocks that only it can have made. It was restored then. */
export function hasFetchedOwnBlocks({ cause, ordering, nodes, height, handover }: Evidence): boolean {
  const isDone = nodes.every(({ shown: { kind } }) => kind !== 'unasked' && kind !== 'ahead')
  return cause === 'empty' && ordering.kind === 'sole' && isDone && height - 1 > handover
}

/**
 * Whether an orderer whose folder may be a copy counts as restored. A folder that was only moved has all votes, and discarding them on
 * every consenter would leave none to learn from. So it takes a block that the copy lacked.
 *
 * @param copiedHeight the height that the votes in the folder are known to belong to. It is 0 if they were copied without the blocks.
 */
export function isLossShown(copiedHeight: number | undefined, height: number): boolean {
  return copiedHeight !== undefined && height > copiedHeight
}

/**
 * Whether a recovery ends with the verdict `order`, because the plugin has no votes to make up for. A follower has forgotten none in any
 * later epoch, since it has the newest chain.
 */
export function endsWithVerdict(
  { cause, ordering: { kind } }: Pick<Evidence, 'cause' | 'ordering'>,
  mayLackVotes: boolean,
): boolean {
  return kind === 'follower' || kind === 'log' || (cause === 'copied' && !mayLackVotes)
}

/**
 * Whether an orderer knows of its loss again, because it is about to run a plugin that its provisional verdict did not cover, and under
 * which it may have ordered before the loss. It cannot have if the handover to that plugin is later than its own start
 * after the loss. A time in the future shows nothing, since a faulty consenter could then make a handover look new forever. What the operator had stated must be said again.
 *
 * @param handover the last one of the chain, or the genesis block, with the time that its orderer gave to it
 * @param now the present time of this orderer's clock
 */
export function isLossRenewed(
  doubt: Doubt | undefined,
  handover: { readonly number: number; readonly time: number },
  isFollower: boolean,
  now: number,
): boolean {
  if (doubt === undefined || isFollower) return false
  const isNew = doubt.lostBefore < handover.time && handover.time <= now + MAX_CLOCK_SKEW_MS
  return (handover.number > doubt.handover || doubt.wasFollower) && !isNew
}

/**
 * Whether an orderer tells others that it has lost nothing. After a provisional verdict, it does so only once its plugin has added a block.
 * Until then that plugin may have no state, and an orderer that merely follows the chain has not made up for any vote.
 */
export function isIntact(own: Pick<Evidence, 'cause' | 'height'>, doubt: Doubt | undefined, isFollower: boolean): boolean {
  return own.cause === undefined && (doubt === undefined || (!isFollower && own.height > doubt.height))
}

/** Whether an orderer asks anybody before it starts. A ledger without blocks may be a lost one, and no consenter corrects a sole orderer. */
export function asksOthers({ cause, height, ordering }: Pick<Evidence, 'cause' | 'height' | 'ordering'>): boolean {
  return cause !== undefined || height === 1 || ordering.kind === 'sole'
}

/** @param open the nodes that are not given up and have not agreed. None of them has proved a block. */
function groundOf(evidence: Evidence, open: readonly OtherNode[]): Ground | undefined {
  const { cause, height, ordering, nodes, statedHeight } = evidence
  // A follower cannot begin a channel. If the orderers that it knows are gone, the peers may have a handover to a plugin that it runs.
  const needsPeers = ordering.kind === 'follower' && open.length > 0
  if (cause === undefined)
    return !needsPeers || nodes.some((node) => !isPeer(node) && node.shown.kind === 'agrees') ? 'no-loss' : undefined
  if (cause === 'empty' && height === 1 && evidence.isCalledNew && !needsPeers) return 'new-channel'
  if (ordering.kind === 'log' && height > evidence.handover + 1) return 'external-log'
  if (height < (statedHeight ?? 0)) return undefined
  // The blocks of Fabric's stopped orderers bound those of its peers, as a stated height does.
  const arePeersCovered = statedHeight !== undefined || evidence.imported !== undefined
  const hasHeardAll = open.every((node) => arePeersCovered && isPeer(node))
  if (hasHeardAll && needsHeight(evidence, open) === undefined) return 'all-heard'
  // A request makes intact consenters forget their votes too, and a restored or copied follower may get a vote at the next handover.
  const needsAll = cause === 'requested' || (cause !== 'empty' && ordering.kind === 'follower')
  return (hasHeardAll || !needsAll) && hasWitnesses(evidence) ? 'witnesses' : undefined
}

/**
 * Whether consenters that have lost nothing vouch for this height.
 *
 * Under BFT, one of them must be correct and among the signers of any further block. Up to `faults` of them lie, and all but a `quorum` may
 * have missed that block, so it takes more than both together. Under crash faults one is enough even if it is behind. It keeps the plugin
 * from taking the channel for new, and the plugin lets no consenter vote that has lost its votes before it has learned from the others what
 * they have decided. A copy keeps its votes, however, so there the witnesses must include a member of every majority.
 *
 * Without BFT, only a block of the current plugin shows that a witness has any state of it, or that an external log is the right one. A node
 * that lacks even the handover cannot tell yet whether it has lost anything.
 */
function hasWitnesses({ cause, ordering, nodes, handover }: Evidence): boolean {
  const needed = ordering.kind === 'byzantine' || ordering.kind === 'follower' ? handover : handover + 1
  const vouches = ({ shown }: OtherNode): boolean => shown.kind === 'agrees' && shown.isIntact && shown.last >= needed
  const intact = nodes.filter((node) => !isPeer(node) && vouches(node))
  const consenters = intact.filter(({ role }) => role === 'consenter').length
  if (ordering.kind === 'byzantine') return consenters > ordering.faults + ordering.consenters - ordering.quorum
  const others = nodes.filter((node) => node.role === 'consenter').length
  if (cause === 'copied' && ordering.kind === 'crash') return consenters > others / 2
  return ordering.kind === 'follower' ? intact.length > 0 : ordering.kind !== 'sole' && consenters > 0
}

/** Says why the answers of all known nodes would not show the peers' height. Undefined if they would. */
function needsHeight(evidence: Evidence, open: readonly OtherNode[]): Need | undefined {
  const { cause, height, statedHeight, peers, nodes } = evidence
  if (statedHeight !== undefined) return height < statedHeight ? 'unreached-height' : undefined
  if (evidence.hasClaim) return 'claim'
  if (evidence.imported !== undefined) return undefined
  if (peers === 'fabric' && (height > 1 || open.length > 0)) return 'fabric-peers'
  if (peers === 'none' || open.length > 0) return undefined
  if (!nodes.some((node) => isPeer(node) && node.shown.kind === 'agrees')) return 'no-peer'
  // A member that was admitted later may have the chain, and cannot connect to an orderer that has only the genesis block.
  // A copy still has its ledger, so it has no more reason to suspect that than at any other height.
  return height > 1 || cause === 'copied' || (cause === 'empty' && evidence.isFirstDay) ? undefined : 'all-empty'
}

/**
 * An orderer that has started may have a loss that it does not know of, so it still yields to proofs until its chain grows. Afterward, a node
 * that is ahead has merely been quicker, and the caller no longer asks.
 */
function afterStart({ ordering, nodes }: Evidence): Verdict {
  // A recovery has given up this orderer's last blocks. Another organization's peer shows nothing, since that may have been undone.
  const isReplaced = ({ shown }: OtherNode): boolean =>
    shown.kind === 'contradicts' && shown.isIntact && shown.isReplacement === true
  const halt = haltFor(nodes.filter((node) => (node.isOwn || !isPeer(node)) && isReplaced(node)))
  if (halt !== undefined) return halt
  // What another consenter has, the plugin fetches by itself.
  const heard = nodes.filter((node) => !node.isGivenUp && (isPeer(node) || ordering.kind === 'sole'))
  const ahead = heard.filter(({ shown }) => shown.kind === 'ahead')
  if (ahead.some(({ shown }) => shown.kind === 'ahead' && !shown.isPruned)) return { kind: 'wait', nodes: namesOf(ahead) }
  // A pruned peer may have an abandoned chain, so any other that agrees outweighs it.
  const isOutweighed = ahead.length === 0 || heard.some(({ shown }) => shown.kind === 'agrees')
  return isOutweighed ? NO_LOSS : { kind: 'ask', nodes: namesOf(ahead), need: 'pruned-blocks' }
}

/**
 * A quorum that has built on a block outweighs another signature from before its time, which one member can make. A chain with another genesis
 * block is that of another channel.
 */
function isConflict(shown: Shown, { needsQuorum, handover, height }: Evidence): boolean {
  return shown.kind === 'contradicts' && shown.block > (needsQuorum && height > handover + 1 ? handover : 0)
}

function haltFor(nodes: readonly OtherNode[]): Verdict | undefined {
  const blocks = nodes.flatMap(({ shown }) => (shown.kind === 'contradicts' ? shown.block : []))
  return nodes.length === 0 ? undefined : { kind: 'halt', nodes: namesOf(nodes), block: Math.min(...blocks) }
}

function isPeer({ role }: OtherNode): boolean {
  return role === 'peer'
}

function namesOf(nodes: readonly Pick<OtherNode, 'name'>[]): string[] {
  return nodes.map(({ name }) => name)
}
