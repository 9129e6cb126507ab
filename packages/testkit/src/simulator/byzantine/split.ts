import type { MessagePosition, Phase } from '../hooks.ts'
import type { Rng } from '../rng.ts'
import type { SimNode } from '../sim-node.ts'

/** Decides whether a message from one node reaches another. */
type Links = (from: SimNode, to: SimNode) => boolean

/** The network of one round. */
interface RoundScenario {
  readonly partition: Links
  readonly phases: Readonly<Record<Phase, Links>>
}

const everyLink: Links = () => true

/** The share of the heights that are duels. */
const DUEL_SHARE = 0.3

/**
 * In a duel, only the proposer of a round sees the votes and locks its value, and the next leader does not hear from it. Two
 * values then take turns in being locked, each by several nodes, and neither is decided.
 */
function passesInDuel(proposers: Map<number, string>, from: SimNode, to: SimNode, phase: Phase, round: number): boolean {
  if (phase === 'proposal' && !proposers.has(round)) proposers.set(round, from.name)
  if (phase === 'vote') return to.name === proposers.get(round)
  return phase === 'round-change' ? from.name !== proposers.get(round - 1) : phase === 'proposal'
}

/**
 * A network that is partitioned differently in each round, with the two copies of a twin on opposite sides: the scenarios of
 * Bano et al., "Twins: BFT Systems Made Robust" (2021). Other rounds give each phase its own links, so that single nodes
 * lock or decide a value of which the others learn nothing.
 */
export class Split {
  private readonly nodes: readonly SimNode[]
  private readonly rounds: number
  private readonly rng: Rng
  private readonly scenarios = new Map<string, RoundScenario>()
  /** The latest round of each height. A message without a round shares the scenario of that round. */
  private readonly latest = new Map<number, number>()
  /** For the heights that are duels, the proposer of each round. */
  private readonly duels = new Map<number, Map<number, string>>()
  private current: RoundScenario

  /**
   * @param nodes all nodes, including both copies of each twin
   * @param rounds the number of rounds of each height that are disturbed
   */
  constructor(nodes: readonly SimNode[], rounds: number, rng: Rng) {
    this.nodes = nodes
    this.rounds = rounds
    this.rng = rng
    this.current = this.draw()
  }

  /** Draws a new partition. The adversary calls this periodically for a subject that cannot describe its messages. */
  shuffle(): Links {
    this.current = this.draw()
    return this.current.partition
  }

  /** Returns whether a message that belongs to no height, such as a heartbeat or a forwarded envelope, is delivered. */
  passesOther(from: SimNode, to: SimNode): boolean {
    // Honest nodes must be able to agree on leaving a round. Twins must see different envelopes to propose different blocks.
    return !to.faulty || this.current.partition(from, to)
  }

  /** Returns whether a consensus message is delivered. */
  passes(from: SimNode, to: SimNode, { phase, height, round }: MessagePosition): boolean {
    if (!this.latest.has(height) && this.rng.chance(DUEL_SHARE)) this.duels.set(height, new Map())
    const latest = Math.max(this.latest.get(height) ?? 0, from.faulty ? 0 : (round ?? 0))
    this.latest.set(height, latest)
    if ((round ?? latest) > this.rounds) return true
    const proposers = this.duels.get(height)
    if (proposers !== undefined) return passesInDuel(proposers, from, to, phase, round ?? latest)
    const key = `${height} ${round ?? latest}`
    let scenario = this.scenarios.get(key)
    if (scenario === undefined) {
      scenario = this.draw()
      this.scenarios.set(key, scenario)
      this.current = scenario
    }
    return scenario.phases[phase](from, to)
  }

  private draw(): RoundScenario {
    const rng = this.rng
    const partition = this.partition()
    if (rng.chance(0.4))
      return {
        partition,
        phases: { proposal: partition, vote: partition, commit: partition, seal: partition, 'round-change': partition },
      }
    const few = (): Links => {
      const receivers = rng.shuffle(this.nodes).slice(0, rng.int(0, 2))
      return (_from, to) => receivers.includes(to)
    }
    const voters = rng.pick([few(), few(), everyLink])
    // The next leader misses the report of a node that may hold the only lock.
    const unheard = rng.pick(this.nodes)
    return {
      partition,
      phases: {
        proposal: rng.pick([everyLink, everyLink, partition]),
        vote: voters,
        commit: few(),
        seal: few(),
        'round-change': (from) => from !== unheard,
      },
    }
  }

  private partition(): Links {
    const sides = new Map<string, boolean>()
    const share = this.rng.pick([0.5, 0.5, 0.25])
    for (const { name } of this.nodes) sides.set(name, this.rng.chance(share))
    const sideOf = ({ name, isTwin }: SimNode): boolean => sides.get(name) !== isTwin
    return (from, to) => sideOf(from) === sideOf(to)
  }
}
