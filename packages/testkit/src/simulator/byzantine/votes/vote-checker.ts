import { findConsenter } from '@heddle/consensus-kit'
import { quorumWire, type Value, type VoteMessage } from '@heddle/consensus-kit/quorum'
import type { World } from '../../hooks.ts'
import type { SimNode } from '../../sim-node.ts'
import { quorumOf, toleratedFaults } from '../plan.ts'
import { nameOf, read } from './wire.ts'

/** The votes of the honest nodes in one step of one round. */
interface Ballot {
  readonly step: string
  readonly round: number
  readonly votes: Map<SimNode, Value | undefined>
}

/** A value that some node may have decided. */
interface Decidable {
  readonly value: Value
  readonly step: string
  readonly round: number
  readonly voters: readonly SimNode[]
}

/** Some protocols have a fast path, with another threshold, in their first round only. */
const ruleOf = (step: string, round: number): string => `${round === 0 ? 'first' : 'later'} ${step}`

const checkers = new WeakMap<World, VoteChecker>()

/**
 * Checks agreement on the votes that honest nodes send. It learns from their decisions which step decides, and by how many votes. Once
 * enough honest nodes have voted in that step, f faulty ones could complete the decision at any node and at any time, so no other value may
 * get that far. This finds a bug as soon as a fork is possible, instead of when the adversary has also happened to complete it.
 */
export class VoteChecker {
  private readonly world: World
  private readonly heights = new Map<number, Map<string, Ballot>>()
  private readonly sealed = new Map<number, Value>()
  /** The fewest votes by which a node has decided, beyond a quorum. */
  private readonly margins = new Map<string, number>()
  /** The steps in which honest nodes have voted for a value in round 0. Any other step belongs to a change of rounds. */
  readonly regularSteps = new Set<string>()
  /** Whether a node has decided by a vote of its own that it never sent, as the leader does if votes go only to it. */
  missesVotes = false
  /** The nodes that may forget their votes. They count among the f. */
  private readonly forgetful: Set<number>

  private constructor(world: World) {
    this.world = world
    this.forgetful = new Set(world.plan.byzantine!.forgetful)
  }

  static of(world: World): VoteChecker {
    if (!checkers.has(world)) checkers.set(world, new VoteChecker(world))
    return checkers.get(world)!
  }

  /** Whether any node has decided yet. Until then, the deciding step is unknown. */
  get hasLearned(): boolean {
    return this.margins.size > 0
  }

  decides(step: string): boolean {
    return this.margins.has(ruleOf(step, 0)) || this.margins.has(ruleOf(step, 1))
  }

  forget(node: SimNode): void {
    this.forgetful.add(node.index)
    for (const ballots of this.heights.values()) for (const { votes } of ballots.values()) votes.delete(node)
  }

  sent(node: SimNode, bytes: Uint8Array): void {
    const message = read(this.world, bytes)
    if (message?.type === 'seal') this.seal(node, message.height, quorumWire.toValue(message.value))
    else if (message?.type !== 'vote') return
    else if (message.step === 'decision') this.learn(node, message)
    else if (!this.forgetful.has(node.index)) this.count(node, message)
  }

  /** Returns the first votes for a value that look as if f faulty ones would complete a decision. */
  nearlyDecided(height: number, value: Value): Decidable | undefined {
    return this.decidable(height, (step) => (this.decides(step) ? 0 : undefined)).find((each) => each.value === value)
  }

  /** Returns the values of a height that the honest votes and f faulty ones would decide, in the order of their rounds. */
  private decidable(height: number, marginOf: (step: string, round: number) => number | undefined): Decidable[] {
    const size = this.sizeAt(height)
    const found = [...(this.heights.get(height)?.values() ?? [])].flatMap(({ step, round, votes }) => {
      const needed = quorumOf(size) + (marginOf(step, round) ?? size) - toleratedFaults(size)
      return [...Map.groupBy(votes.keys(), (node) => votes.get(node))].flatMap(([value, voters]) =>
        value !== undefined && voters.length >= needed ? [{ value, step, round, voters }] : [],
      )
    })
    return found.sort((a, b) => a.round - b.round)
  }

  private seal(node: SimNode, height: number, value: Value): void {
    const earlier = this.sealed.get(height) ?? value
    this.sealed.set(height, earlier)
    if (earlier !== value)
      this.world.violate(
        'one decision',
        `for block ${height}, ${node.name} decides ${nameOf(value)} and another ${nameOf(earlier)}`,
      )
  }

  private learn(node: SimNode, { height, round, proof }: VoteMessage): void {
    const self = findConsenter(this.world.checker.config.ordering, node.identity)?.id
    const isCounted =
      this.forgetful.has(node.index) || this.heights.get(height)?.get(`${round} ${proof[0]!.step}`)?.votes.has(node)
    this.missesVotes ||= isCounted !== true && proof.some(({ signer }) => signer === self)
    const [rule, margin] = [ruleOf(proof[0]!.step, round), proof.length - quorumOf(this.sizeAt(height))]
    if (margin >= (this.margins.get(rule) ?? Number.POSITIVE_INFINITY)) return
    this.margins.set(rule, margin)
    for (const each of this.heights.keys()) this.check(each)
  }

  private count(node: SimNode, { height, step, round, value }: VoteMessage): void {
    const ballots = this.heights.get(height) ?? new Map<string, Ballot>()
    const ballot = ballots.get(`${round} ${step}`) ?? { step, round, votes: new Map() }
    this.heights.set(height, ballots.set(`${round} ${step}`, ballot))
    if (ballot.votes.has(node)) {
      if (ballot.votes.get(node) !== value)
        this.world.violate('one vote', `for block ${height}, ${node.name} casts two different votes in ${step} of round ${round}`)
      return
    }
    ballot.votes.set(node, value)
    if (round === 0 && value !== undefined && step !== 'proposal') this.regularSteps.add(step)
    this.check(height)
  }

  private check(height: number): void {
    const [first, ...others] = this.decidable(height, (step, round) => this.margins.get(ruleOf(step, round)))
    const rival = others.find(({ value }) => value !== first!.value)
    const describe = ({ value, step, round, voters }: Decidable): string =>
      `${nameOf(value)} (${step} of ${voters.map(({ name }) => name).join(' ')} in round ${round})`
    if (rival !== undefined)
      this.world.violate(
        'one decision',
        `for block ${height}, f faulty votes would decide both ${describe(first!)} and ${describe(rival)}`,
      )
    // With a single step, a faulty leader can split the votes, and the protocol must then need more than a quorum.
    if (this.regularSteps.size < 2) return
    for (const { step, round, votes } of this.heights.get(height)!.values()) {
      const values = [...new Set(votes.values())].filter((value) => value !== undefined)
      if (values.length > 1 && this.margins.get(ruleOf(step, round)) === 0)
        this.world.violate(
          'one value per round',
          `for block ${height}, honest nodes cast the deciding ${step} of round ${round} for ${values.map(nameOf).join(' and ')}; ` +
            'the step before it must admit only one',
        )
    }
  }

  /** A height that is opened early follows no config block, so it has the latest config. */
  private sizeAt(height: number): number {
    const { checker } = this.world
    return (checker.configBefore(height) ?? checker.config).ordering.consenters.length
  }
}
