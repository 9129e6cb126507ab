// Small worlds in which the true chain is known. In each, all correct orderers apply the recovery rule, and an operator follows its verdicts.

import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import {
  type Evidence,
  isProvisional,
  type Ordering,
  type OtherNode,
  type Shown,
  type Verdict,
} from '../../../src/features/recovery/recovery-rule.ts'

export type Rule = (evidence: Evidence) => Verdict

/** The heights of a chain: only the genesis block, an old copy, all but the last block, and all blocks. */
const [GENESIS, OLD, BEHIND, TIP] = [1, 2, 3, 4]

interface State {
  readonly height: number
  readonly cause?: Evidence['cause']
  /** A node that is `down` can be started. One that is `gone` has lost its blocks for good. */
  readonly reach?: 'down' | 'gone'
  /** It `hides` its blocks, is `mute`, `withholds` the blocks that it proves, or `boasts` of blocks that do not exist. */
  readonly lie?: 'hides' | 'mute' | 'withholds' | 'boasts'
}

const ORDERERS = {
  intact: { height: TIP },
  behind: { height: BEHIND },
  restored: { height: OLD, cause: 'restored' },
  empty: { height: GENESIS, cause: 'empty' },
  silent: { height: TIP, reach: 'down' },
  destroyed: { height: TIP, reach: 'gone' },
  /** Its disk was rolled back to a snapshot, which it cannot notice. */
  'rolled back': { height: OLD },
  'old copy': { height: OLD, cause: 'copied' },
  moved: { height: TIP, cause: 'copied' },
  hiding: { height: TIP, lie: 'hides' },
  mute: { height: TIP, lie: 'mute' },
  withholding: { height: TIP, lie: 'withholds' },
} as const satisfies Record<string, State>

const PEERS = {
  intact: { height: TIP },
  behind: { height: BEHIND },
  /** A peer that hides its blocks looks the same. */
  empty: { height: GENESIS },
  silent: { height: TIP, reach: 'down' },
  /** A mute one looks the same. */
  destroyed: { height: TIP, reach: 'gone' },
  /** It has only the last block. */
  pruned: { height: TIP },
  /** Its organization was admitted in the block after the old copy. */
  'admitted later': { height: TIP },
  /** It gives no blocks to orderers, which do not know of it. */
  Fabric: { height: TIP },
  /** It has other signed blocks after the old copy, which an earlier recovery has abandoned. */
  forked: { height: TIP },
  withholding: { height: TIP, lie: 'withholds' },
  boasting: { height: GENESIS, lie: 'boasts' },
} as const satisfies Record<string, State>

export interface World {
  readonly model: 'sole' | 'crash' | 'byzantine' | 'log'
  readonly orderers: readonly (keyof typeof ORDERERS)[]
  readonly peers: readonly (keyof typeof PEERS)[]
  /** `request`: the operator starts with a recovery that gives up the destroyed nodes, and may state the peers' `height`. In a `new channel`, no node has a block. */
  readonly start: 'restart' | 'request' | 'height' | 'first day' | 'new channel'
}

/** The forks that the rule is known to allow. Each must occur. */
export const EXCEPTIONS = [
  'a disk was rolled back, and no running peer proves the next block or the orderer vouches for an old copy',
  'only a member that no surviving chain names has the last blocks',
  'all known nodes are empty on the first day of a channel',
] as const

export type Outcome = 'orders' | 'halts' | (typeof EXCEPTIONS)[number]

/** Returns all ways to choose `size` items. Nodes in the same state are interchangeable, so the order does not matter. */
function choices<T>(items: readonly T[], size: number): T[][] {
  if (size === 0) return [[]]
  return items.flatMap((item, i) => choices(items.slice(i), size - 1).map((rest) => [item, ...rest]))
}

/** Yields each world of up to four orderers and three peers in which the fault model holds, the small ones first. */
export function* worlds(): Generator<World> {
  for (let peerCount = 0; peerCount <= 3; peerCount++)
    for (let count = 1; count <= 4; count++)
      for (const model of count === 1 ? (['sole', 'log'] as const) : (['crash', 'byzantine', 'log'] as const))
        for (const orderers of choices(Object.keys(ORDERERS) as World['orderers'], count).filter((each) =>
          isAllowed(model, each),
        ))
          for (const peers of choices(Object.keys(PEERS) as World['peers'], peerCount)) {
            // A third peer next to a copy would double the time of the search.
            if (peerCount === 3 && orderers.some((state) => state === 'old copy' || state === 'moved')) break
            const world = { model, orderers, peers }
            yield { ...world, start: 'restart' }
            // The orderers of an external log take no request.
            if (model !== 'log') for (const start of ['request', 'height'] as const) yield { ...world, start }
            if (!orderers.includes('empty')) continue
            if (orderers.every((state) => ORDERERS[state].height === GENESIS)) yield { ...world, start: 'first day' }
            if ([...orderers, ...peers].every((state) => ['empty', 'silent', 'boasting'].includes(state)))
              yield { ...world, start: 'new channel' }
          }
}

function isAllowed(model: World['model'], orderers: World['orderers']): boolean {
  const count = (...states: World['orderers']): number => orderers.filter((state) => states.includes(state)).length
  const liars = count('hiding', 'mute', 'withholding')
  if (count('destroyed') + liars === orderers.length) return false
  if (model === 'log') return liars === 0 && orderers.length <= 2
  const { faults, quorum } = quorumOf(model, orderers.length)
  // A quorum has decided the last block. Under BFT, a node that has forgotten its votes without knowing it is a faulty one.
  return count('behind') <= orderers.length - quorum && liars + (model === 'byzantine' ? count('rolled back') : 0) <= faults
}

function quorumOf(model: World['model'], count: number): { readonly faults: number; readonly quorum: number } {
  return model === 'byzantine' ? bftQuorum(count) : { faults: 0, quorum: Math.floor(count / 2) + 1 }
}

interface Node {
  readonly lie: State['lie']
  readonly name: string
  readonly state: string
  readonly role: OtherNode['role']
  height: number
  cause: Evidence['cause']
  reach: State['reach']
  isForked: boolean
  isGivenUp: boolean
  /** Whether the plugin has no votes to rely on, because they were lost or a request has discarded them. */
  hasForgotten: boolean
  verdict: Verdict | undefined
}

const hasStarted = ({ verdict }: Node): boolean => verdict?.kind === 'order'

const UNASKED: Shown = { kind: 'unasked' }
const SILENT: Shown = { kind: 'silent' }
/** More than any world needs: the operator starts, gives up or states something in each. */
const MAX_ROUNDS = 12

/**
 * Plays a world to its end.
 *
 * @throws Error if a block can be decided again, other than by a known exception, or if following the verdicts leads nowhere
 */
export function play(world: World, rule: Rule): Outcome {
  return new Play(world, rule).run()
}

class Play {
  private readonly nodes: readonly Node[]
  /** The correct ones. */
  private readonly orderers: readonly Node[]
  private readonly peers: readonly Node[]
  private readonly ordering: Ordering
  private statedHeight: number | undefined
  private knowsAllMembers = false

  constructor(
    private readonly world: World,
    private readonly rule: Rule,
  ) {
    const { model, orderers, peers, start } = world
    const nodeOf = (role: Node['role'], state: string, i: number, { height, cause, reach, lie }: State): Node => {
      const own = start === 'new channel' ? { height: GENESIS, cause: 'empty' as const } : { height, cause }
      // A copy keeps its votes. It may do so even after it has fetched a block, if they reach that far.
      const hasForgotten = own.cause !== undefined && own.cause !== 'copied'
      const rest = { isForked: state === 'forked', isGivenUp: false, hasForgotten, verdict: undefined }
      return {
        name: role + i,
        state,
        role,
        height: own.height,
        cause: role === 'peer' ? undefined : own.cause,
        reach,
        lie,
        ...rest,
      }
    }
    const all = orderers.map((state, i) => nodeOf('consenter', state, i, ORDERERS[state]))
    this.peers = peers.map((state, i) => nodeOf('peer', state, i, PEERS[state]))
    this.nodes = [...all, ...this.peers]
    this.orderers = all.filter(({ lie, reach }) => lie === undefined && reach !== 'gone')
    const consenters = orderers.length
    this.ordering = model === 'byzantine' ? { kind: model, consenters, ...bftQuorum(consenters) } : { kind: model }
  }

  run(): Outcome {
    const { start } = this.world
    const destroyed = this.nodes.filter(({ reach }) => reach === 'gone')
    if (start === 'request' || start === 'height') this.request(destroyed, start === 'height')
    for (let round = 0; round < MAX_ROUNDS; round++) {
      // An orderer that has started may be the witness that another one needs.
      for (let hasChanged = true; hasChanged; ) {
        hasChanged = false
        for (const orderer of this.orderers) {
          if (orderer.reach !== undefined || hasStarted(orderer)) continue
          hasChanged = this.search(orderer) || hasChanged
          const exception = hasStarted(orderer) ? this.checkSafety() : undefined
          if (exception !== undefined) return exception
        }
      }
      const outcome = this.operate()
      if (outcome !== undefined) return outcome
    }
    throw new Error('following the verdicts does not end')
  }

  /** Applies the rule before the orderer has asked, and before each fetch, which may fail. Returns whether others may see a change. */
  private search(self: Node): boolean {
    const start = self.height
    self.verdict = this.rule(this.evidenceOf(self, false, () => UNASKED))
    while (self.verdict.kind !== 'order') {
      const evidence = this.evidenceOf(self)
      self.verdict = this.rule(evidence)
      const hasConflict = evidence.nodes.some(({ isGivenUp, shown }) => !isGivenUp && shown.kind === 'contradicts')
      if ((self.verdict.kind === 'halt') !== (hasConflict && self.cause !== undefined))
        throw new Error('exactly those orderers must halt that have lost blocks and meet two chains')
      if (self.verdict.kind === 'order') break
      const ahead = this.knownTo(self).filter((node) => this.shownTo(self, node).kind === 'ahead')
      if (ahead.length > 0) self.cause ??= 'empty'
      const source = ahead.find((node) => node.lie === undefined && !this.isPrunedFor(self, node))
      if (source === undefined || self.verdict.kind === 'halt') return self.height > start
      self.height = source.height
      self.isForked = source.isForked
    }
    self.cause = undefined
    return true
  }

  private get isOnlyMoved(): boolean {
    const { orderers, peers } = this.world
    const isRunning = (state: string): boolean => ['intact', 'behind', 'moved'].includes(state)
    return peers.length > 0 && [...orderers, ...peers].every(isRunning)
  }

  private knownTo(self: Node): Node[] {
    const isKnown = ({ state }: Node): boolean =>
      state !== 'Fabric' && (state !== 'admitted later' || self.height > OLD || this.knowsAllMembers)
    return this.nodes.filter((node) => node !== self && isKnown(node))
  }

  private evidenceOf(self: Node, hasStarted = false, shownBy = (node: Node) => this.shownTo(self, node)): Evidence {
    const { start, peers } = this.world
    return {
      cause: self.cause,
      height: self.height,
      ordering: this.ordering,
      handover: 0,
      needsQuorum: this.ordering.kind === 'byzantine',
      hasStarted,
      nodes: this.knownTo(self).map((node) => ({
        name: node.name,
        role: node.role,
        isOwn: false,
        isGivenUp: node.isGivenUp,
        shown: shownBy(node),
      })),
      peers: peers.includes('Fabric') ? 'fabric' : 'heddle',
      hasClaim: this.peers.some(({ lie, isGivenUp }) => lie === 'boasts' && !isGivenUp),
      statedHeight: this.statedHeight,
      isCalledNew: start === 'new channel',
      isFirstDay: start === 'first day',
      imported: undefined,
    }
  }

  private shownTo(self: Node, node: Node): Shown {
    if (node.reach !== undefined || node.lie === 'mute') return SILENT
    // After a provisional verdict, an orderer vouches for nothing until a block is added, and these worlds end before that.
    const isIntact = node.cause === undefined && !(node.verdict?.kind === 'order' && isProvisional(node.verdict.ground))
    if (node.lie === 'hides') return { kind: 'agrees', last: self.height - 1, isIntact }
    if (node.isForked !== self.isForked && Math.min(node.height, self.height) > OLD)
      return { kind: 'contradicts', block: OLD, isIntact }
    if (node.height > self.height) return { kind: 'ahead', isPruned: this.isPrunedFor(self, node) }
    return { kind: 'agrees', last: node.height - 1, isIntact }
  }

  private isPrunedFor(self: Node, node: Node): boolean {
    return node.state === 'pruned' && self.height < BEHIND
  }

  /** Returns the greatest height of those of some nodes that are correct and survive. */
  private heightOf(nodes: readonly Node[]): number {
    return nodes.reduce(
      (most, { height, lie, reach }) => (lie === undefined && reach !== 'gone' ? Math.max(most, height) : most),
      GENESIS,
    )
  }

  /** Returns the known exception by which a block of a surviving correct node can be decided again, if it can be. */
  private checkSafety(): Outcome | undefined {
    // That world has two chains already.
    if (this.world.peers.includes('forked') || !this.canDecideBelow(this.heightOf(this.nodes))) return undefined
    const started = this.orderers.filter(hasStarted)
    const isEmpty = started.some(({ height }) => height === GENESIS)
    const known = this.nodes.filter(({ state }) => state !== 'admitted later' && !(isEmpty && state === 'Fabric'))
    const copy = started.find(({ state, hasForgotten }) => state === 'rolled back' && !hasForgotten)
    const hasRelied = ({ state, verdict }: Node): boolean =>
      state === 'old copy' && verdict?.kind === 'order' && verdict.ground === 'witnesses'
    if (copy !== undefined && (!this.isExposed(copy) || started.some(hasRelied))) return EXCEPTIONS[0]
    if (this.statedHeight === undefined && !this.canDecideBelow(this.heightOf(known))) {
      if (!isEmpty) return EXCEPTIONS[1]
      if (this.world.start === 'first day') return EXCEPTIONS[2]
    }
    throw new Error('a block can be decided again')
  }

  /** Whether a running peer proves the next block to an orderer, or proves a later one while no peer agrees with it. */
  private isExposed(self: Node): boolean {
    const shown = this.knownTo(self).flatMap((node) => (node.role === 'peer' ? this.shownTo(self, node) : []))
    const isOutweighed = shown.some(({ kind }) => kind === 'agrees')
    return shown.some((each) => each.kind === 'ahead' && !(each.isPruned && isOutweighed))
  }

  /** Whether the orderers that have started could decide a block below some height. This is all that the worlds know of plugins. */
  private canDecideBelow(height: number): boolean {
    const { model, orderers } = this.world
    const lacking = this.orderers.filter((each) => {
      if (each.verdict?.kind !== 'order' || each.height >= height) return false
      // A proof that comes after the start may come too late, so only a node that had no reason to wait may rely on one.
      return each.hasForgotten || each.state === 'old copy' || this.rule(this.evidenceOf(each, true)).kind === 'order'
    })
    // The log may have been lost too, which the plugin notices unless the chain is empty.
    if (model === 'log') return lacking.some((each) => each.height === GENESIS)
    const { quorum } = quorumOf(model, orderers.length)
    if (model !== 'crash') return lacking.length + this.nodes.filter(({ role, lie }) => role !== 'peer' && lie).length >= quorum
    // Consenters that have forgotten their votes learn from the others. Only if none is left to ask do they rely on their chains.
    const forgetful = lacking.filter(({ hasForgotten }) => hasForgotten).length
    const remaining = this.nodes.filter(({ role, isGivenUp }) => role !== 'peer' && !isGivenUp).length
    return lacking.length - forgetful >= quorum || forgetful === remaining
  }

  /** Does what the first verdict other than `order` asks for. Every statement is true, if need be by retiring nodes. */
  private operate(): Outcome | undefined {
    const waiting = this.orderers.find(({ verdict }) => verdict !== undefined && verdict.kind !== 'order')
    const verdict = waiting?.verdict
    const named = this.nodes.filter(
      ({ name }) => verdict !== undefined && verdict.kind !== 'order' && verdict.nodes.includes(name),
    )
    if (verdict?.kind === 'halt') {
      if (verdict.block === OLD && named.length > 0 && named.every(({ isForked }) => isForked !== waiting!.isForked))
        return 'halts'
      throw new Error('a halt does not name the conflict')
    }
    if (waiting !== undefined && this.world.start === 'restart' && this.isOnlyMoved) throw new Error('a move needs an operator')
    const need = verdict?.kind === 'ask' ? verdict.need : undefined
    const down = (waiting === undefined ? this.orderers : named).filter(({ reach }) => reach === 'down')
    if (down.length > 0 && (need === undefined || need === 'pruned-blocks')) for (const node of down) node.reach = undefined
    else if (waiting === undefined) return this.checkStarted()
    else if (need === undefined || need === 'pruned-blocks') {
      const useless = named.filter(
        (node) => node.lie !== undefined || node.reach === 'gone' || (need && this.isPrunedFor(waiting, node)),
      )
      if (useless.length === 0) throw new Error('an orderer waits, but for no node that is at fault')
      this.request(useless)
    } else if (need === 'claim') this.request(this.peers.filter(({ lie }) => lie === 'boasts'))
    else if (need !== 'unreached-height') this.request([], true)
    else this.findStatedHeight(waiting)
    return undefined
  }

  /** All orderers have started. If one of them still yields to a peer, and no consenter has its blocks, they must recover. */
  private checkStarted(): Outcome | undefined {
    const longest = this.orderers.find(({ height }) => height === this.heightOf(this.orderers))!
    if (this.world.model === 'log' || this.rule(this.evidenceOf(longest, true)).kind === 'order') return 'orders'
    this.request([])
    return undefined
  }

  private findStatedHeight({ height }: Node): void {
    const ahead = this.peers.filter((peer) => peer.height > height && peer.reach !== 'gone')
    if (ahead.some(({ reach }) => reach === 'down')) for (const peer of ahead) peer.reach = undefined
    else if (!this.knowsAllMembers) this.knowsAllMembers = true
    else
      this.request(
        ahead.filter(({ state }) => state === 'Fabric'),
        true,
      )
  }

  /** Restarts all orderers with a request. A node that is given up stays off, unless it is a liar. */
  private request(lost: readonly Node[], statesHeight = false): void {
    for (const node of lost) {
      node.isGivenUp = true
      if (node.lie === undefined) node.reach = 'gone'
    }
    if (statesHeight) this.statedHeight = this.heightOf(this.peers)
    for (const orderer of this.orderers) {
      orderer.cause = 'requested'
      orderer.hasForgotten = true
      orderer.verdict = undefined
    }
  }
}
