import { EtcdRaftBlockMetadata, Metadata, OrdererBlockMetadata } from '@heddle/api/model'
import type { SimNode, World } from '@heddle/testkit/simulator'
import type { Entry, Message } from '../src/core/types.ts'

interface KnownEntry {
  readonly kind: string
  readonly payload: Uint8Array
  /** Term of the previous entry, or undefined until it has been seen. */
  before: number | undefined
}

/** A member's log as last observed: the term at each index. */
interface MemberLog {
  readonly terms: number[]
}

/** The only message types that an initial member may send after losing its disk, until it has a new id. */
const PROBING_TYPES: readonly string[] = ['bootstrap-probe', 'bootstrap-probe-result', 'disown']
const LEADER_TYPES: readonly string[] = ['append', 'heartbeat', 'snapshot', 'timeout-now']

/**
 * Checks the safety properties of the Raft paper (figure 3) on the messages between members: election safety, one vote
 * per term, monotonic terms, log matching and leader completeness. It also counts events for coverage.
 */
export class SafetyChecker {
  private readonly world: World
  /** Term → id of its leader. */
  private readonly leaders = new Map<number, number>()
  /** Member and term → candidate that got the vote. */
  private readonly votes = new Map<number, number>()
  /** By id: the highest term of any promise, and its value when the node last started. */
  private readonly terms = new Map<number, { life: number; floor: number; highest: number }>()
  /** Index and term → entry. */
  private readonly entries = new Map<number, KnownEntry>()
  private readonly logs = new Map<number, MemberLog>()
  /** By term: the highest commit index that the leader announced. */
  private readonly committed = new Map<number, number>()
  /** By id: the highest index that it acknowledged to the leader of a term. */
  private readonly acknowledged = new Map<number, { readonly term: number; readonly index: number }>()
  /** By id: the highest index for which it counted its own disk as the leader of a term. */
  private readonly counted = new Map<number, { readonly term: number; readonly index: number }>()
  private readonly snapshots = new Map<number, number>()
  private readonly names = new Map<number, string>()
  /** The nodes whose promises have not been checked since their start. */
  private readonly restarted = new Set<SimNode>()
  /** Ids whose disk was lost, with the incarnation that they had. */
  private readonly losses = new Map<number, number>()
  /** By id: the incarnation in its last message. */
  private readonly incarnations = new Map<number, number>()
  /** By id: the incarnation that the log recorded when it became a voter. */
  private readonly admitted = new Map<number, number>()
  private lastLeader = 0

  constructor(world: World) {
    this.world = world
  }

  sent(node: string, message: Message): void {
    const { type, from, term, reject, to, incarnation } = message
    this.names.set(from, node)
    if (this.isStaleIncarnation(message)) {
      this.world.count('messages from a member that lost its log')
      return
    }
    this.incarnations.set(from, incarnation)
    if (this.losses.has(from) && this.isInitialMember(from) && !PROBING_TYPES.includes(type))
      this.world.violate(
        'no participation after disk loss',
        `${node} (${from}) sends ${type} in term ${term} and has lost its disk`,
      )
    if (LEADER_TYPES.includes(type)) this.leads(node, message)
    if (type === 'vote') this.vote(node, from, term, from)
    else if (type === 'vote-result' && !reject) this.vote(node, from, term, to)
    if (type === 'append') this.append(message)
    if (type === 'append-result') {
      if (reject) this.rejected(node, message)
      else {
        // A leader must have sent a message before a follower acknowledges it.
        if (this.leaders.get(term) !== to)
          this.world.violate('only the leader is followed', `${node} (${from}) acknowledges entries of term ${term} to ${to}`)
        this.recordAck(message)
      }
    }
    // Heartbeat responses promise nothing. A response held for the disk may have an earlier term than later messages.
    if (LEADER_TYPES.includes(type) || type === 'vote' || type === 'vote-result' || type === 'append-result')
      this.term(node, from, term)
    const isVote = type === 'vote' || (type === 'vote-result' && !reject)
    const isEntry = type === 'append-result' && !reject
    if (!isVote && !isEntry) return
    if (this.losses.has(from) && this.losses.get(from) === incarnation)
      this.world.violate('no promises after disk loss', `${node} (${from}) sends ${type} in term ${term} and has lost its disk`)
    this.world.node(node)?.onPromise?.(isVote ? 'vote' : 'entry')
  }

  /**
   * Records that a node lost its disk. An initial member must not participate again. A later member may believe that it
   * is new, and the others must ignore it: its messages are not recorded, so a leader that counts them has too few
   * votes.
   */
  lost(node: SimNode): void {
    for (const id of this.idsOf(node)) if (this.terms.has(id)) this.losses.set(id, this.incarnations.get(id) ?? 0)
    this.forget(node)
  }

  /** Records that a node's disk was restored from a backup, possibly of a lost disk. Only its votes remain binding. */
  putBack(node: SimNode): void {
    for (const id of this.idsOf(node)) this.losses.delete(id)
    this.forget(node)
  }

  private forget(node: SimNode): void {
    for (const id of this.idsOf(node))
      for (const known of [this.terms, this.acknowledged, this.counted, this.logs, this.snapshots]) known.delete(id)
  }

  private idsOf(node: SimNode): number[] {
    return [...this.names].filter(([, name]) => name === node.name).map(([id]) => id)
  }

  private isInitialMember(id: number): boolean {
    return id <= this.world.plan.nodes
  }

  /** Whether the sender joined later and uses an id that belongs to another incarnation. */
  private isStaleIncarnation({ from, incarnation }: Message): boolean {
    const admitted = this.admitted.get(from)
    if (admitted !== undefined) return admitted !== incarnation
    return this.losses.has(from) && !this.isInitialMember(from)
  }

  started(node: SimNode): void {
    this.restarted.add(node)
    this.observe(node)
  }

  /** Checks that a restarted node still has the term and the entries that it promised. The host may first spend time on a recovery. */
  observe(node: SimNode): void {
    if (!this.restarted.has(node) || node.host === undefined) return
    const { node: id, term, lastIndex } = node.host.status().consensus as { node?: number; term: number; lastIndex: number }
    if (id === undefined) return
    this.restarted.delete(node)
    if (node.impaired || this.losses.has(id)) return
    const promised = this.terms.get(id)?.highest ?? 0
    if (term < promised)
      this.world.violate(
        'promises are durable',
        `${node.name} (${id}) promised in term ${promised} and restarted in term ${term}`,
      )
    for (const known of [this.acknowledged.get(id), this.counted.get(id)])
      if (known?.term === term && lastIndex < known.index)
        this.world.violate(
          'promises are durable',
          `${node.name} (${id}) acknowledged entry ${known.index} in term ${term} and restarted with ${lastIndex}`,
        )
  }

  /** Checks, before a node is killed, that the entries it has compacted are in durable blocks. */
  ended(node: SimNode): void {
    this.restarted.delete(node)
    if (node.host === undefined) return
    const { checker } = this.world
    const { snapshotIndex } = node.host.status().consensus as { snapshotIndex: number }
    const next = checker.durable(node.name)
    const agreed = checker.agreed[next]
    if (agreed === undefined || node.impaired || next === 0) return
    const { consenterMetadata } = OrdererBlockMetadata.decode(agreed.metadata)
    const index = Number(EtcdRaftBlockMetadata.decode(Metadata.decode(consenterMetadata).value).raftIndex)
    if (index <= snapshotIndex)
      this.world.violate(
        'compaction after durable blocks',
        `${node.name} compacted entries up to ${snapshotIndex}, but block ${next} of entry ${index} is not durable`,
      )
  }

  delivered(message: Message): void {
    const { type, to, term, index, logTerm, entries, snapshot } = message
    if (type === 'snapshot' && snapshot !== undefined) this.snapshots.set(to, snapshot.index)
    if (type !== 'append' || term < (this.terms.get(to)?.highest ?? 0)) return
    const { terms } = this.logOf(to)
    if (index > 0 && terms[index] !== undefined && terms[index] !== logTerm) return
    for (const entry of entries) {
      const had = terms[entry.index]
      if (had !== undefined && had !== entry.term) {
        this.world.count('log truncations')
        terms.length = entry.index
      }
      terms[entry.index] = entry.term
    }
  }

  private leads(node: string, { from, term, commit, type }: Message): void {
    const leader = this.leaders.get(term)
    if (leader === undefined) {
      this.leaders.set(term, from)
      this.elected(node, from, term)
    } else if (leader !== from) this.world.violate('election safety', `${leader} and ${from} (${node}) both lead term ${term}`)
    if (type === 'append' || type === 'heartbeat') {
      if (commit <= (this.committed.get(term) ?? 0)) return
      this.committed.set(term, commit)
      this.committedBy(node, from, term, commit)
    }
  }

  /** Handles an announced commit. Without a majority of other members, the leader must have counted its own disk. */
  private committedBy(node: string, id: number, term: number, commit: number): void {
    const leader = this.world.node(node)!
    if (leader.onPromise === undefined) return
    const voters = votersOf(leader)
    const others = voters.filter((voter) => {
      const known = this.acknowledged.get(voter)
      return voter !== id && known?.term === term && known.index >= commit
    })
    if (others.length >= majority(voters.length)) return
    this.counted.set(id, { term, index: commit })
    leader.onPromise('entry')
  }

  private elected(node: string, id: number, term: number): void {
    const world = this.world
    world.count('elections')
    world.trace.record(node, `leads term ${term} as ${id}`)
    if (this.lastLeader !== 0 && this.lastLeader !== id && world.clients.waiting > 0) world.count('leader changes under load')
    this.lastLeader = id
    const { lastIndex } = world.node(node)!.host!.status().consensus as { lastIndex: number }
    const voters = votersOf(world.node(node)!)
    const votes = voters.filter((voter) => voter === id || this.votes.get(pair(voter, term)) === id).length
    if (votes < majority(voters.length))
      world.violate('a majority elects', `${node} (${id}) leads term ${term} with ${votes} votes of ${voters.length}`)
    for (const [earlier, commit] of this.committed) {
      if (earlier < term && lastIndex < commit)
        world.violate(
          'leader completeness',
          `${node} leads term ${term} with ${lastIndex} entries; ${commit} were committed in term ${earlier}`,
        )
    }
  }

  private vote(node: string, id: number, term: number, candidate: number): void {
    const key = pair(id, term)
    const before = this.votes.get(key)
    if (before === undefined) this.votes.set(key, candidate)
    else if (before !== candidate)
      this.world.violate('one vote per term', `${node} (${id}) voted in term ${term} for ${before} and for ${candidate}`)
  }

  /** Checks that a node never restarts in a term earlier than one in which it made a promise. */
  private term(node: string, id: number, term: number): void {
    const { incarnations: lives } = this.world.node(node)!
    let known = this.terms.get(id)
    if (known?.life !== lives) {
      known = { life: lives, floor: known?.highest ?? 0, highest: known?.highest ?? 0 }
      this.terms.set(id, known)
    }
    if (term < known.floor)
      this.world.violate(
        'terms are monotonic',
        `${node} (${id}) was in term ${known.floor} before it restarted, and is in term ${term}`,
      )
    else if (term > known.highest) known.highest = term
  }

  private append({ from, index, logTerm, entries }: Message): void {
    const { terms } = this.logOf(from)
    let before = logTerm
    for (const entry of entries) {
      // Initial members have a stricter rule: one that lost its disk must stay silent, not merely be ignored.
      for (const [id, incarnation] of entry.membership?.incarnations ?? [])
        if (!this.isInitialMember(id)) this.admitted.set(id, incarnation)
      this.entry(entry, before)
      terms[entry.index] = entry.term
      before = entry.term
    }
    if (entries.length > 0 && index >= 0) terms.length = Math.max(terms.length, entries.at(-1)!.index + 1)
  }

  /** Log matching: an index and term identify one entry and one preceding entry, regardless of the sender. */
  private entry({ index, term, kind, payload }: Entry, before: number): void {
    const key = pair(index, term)
    const known = this.entries.get(key)
    if (known === undefined) {
      // Copy the payload, because it is a view of a larger message that the sender may reuse.
      this.entries.set(key, { kind, payload: Uint8Array.from(payload), before })
      return
    }
    if (known.kind !== kind || Buffer.compare(known.payload, payload) !== 0)
      this.world.violate('log matching', `entry ${index} of term ${term} is two different entries`)
    if (known.before !== undefined && known.before !== before)
      this.world.violate(
        'log matching',
        `entry ${index} of term ${term} follows entries of both terms ${known.before} and ${before}`,
      )
    known.before = before
  }

  /** Checks that a member never rejects, within a term, entries that it has acknowledged. */
  private rejected(node: string, { from, term, hint }: Message): void {
    const known = this.acknowledged.get(from)
    // A rejection without a hint only reports the term to a stale leader.
    if (known?.term === term && hint > 0 && hint < known.index)
      this.world.violate(
        'acknowledged entries persist',
        `${node} (${from}) acknowledged entry ${known.index} in term ${term}, and has ${hint}`,
      )
  }

  private recordAck({ from, term, index }: Message): void {
    const known = this.acknowledged.get(from)
    if (known === undefined || known.term < term || (known.term === term && known.index < index))
      this.acknowledged.set(from, { term, index })
    const snapshot = this.snapshots.get(from)
    if (snapshot === undefined || index < snapshot) return
    this.snapshots.delete(from)
    this.world.count('snapshot catch-ups')
  }

  private logOf(id: number): MemberLog {
    let log = this.logs.get(id)
    if (log === undefined) {
      log = { terms: [] }
      this.logs.set(id, log)
    }
    return log
  }
}

function votersOf(node: SimNode): number[] {
  const { members } = node.host!.status().consensus as { members: { id: number; votes: boolean }[] }
  return members.filter(({ votes }) => votes).map(({ id }) => id)
}

/** Packs two numbers below 2^26 into one. */
function pair(a: number, b: number): number {
  return a * 2 ** 26 + b
}

function majority(size: number): number {
  return Math.floor(size / 2) + 1
}
