import { quorumWire, type Value, type VoteMessage } from '@heddle/consensus-kit/quorum'
import type { World } from '../../hooks.ts'
import type { SimNode } from '../../sim-node.ts'
import { nameOf, read } from './wire.ts'

const checkers = new WeakMap<World, VoteChecker>()

/** Checks that honest nodes seal one value for each height, and vote once in each step. It also tells attacks what the steps are used for. */
export class VoteChecker {
  /** The steps in which honest nodes have voted for a value in round 0. Any other step belongs to a change of rounds. */
  readonly regularSteps = new Set<string>()
  /** The steps by whose votes a node has decided. */
  readonly decidingSteps = new Set<string>()
  private readonly world: World
  private readonly votes = new Map<string, Value | undefined>()
  private readonly sealed = new Map<number, Value>()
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

  forget(node: SimNode): void {
    this.forgetful.add(node.index)
  }

  sent(node: SimNode, bytes: Uint8Array): void {
    const message = read(this.world, bytes)
    if (message?.type === 'seal') this.seal(node, message.height, quorumWire.toValue(message.value))
    else if (message?.type !== 'vote') return
    else if (message.step === 'decision') this.decidingSteps.add(message.proof[0]!.step)
    else if (!this.forgetful.has(node.index)) this.count(node, message)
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

  private count(node: SimNode, { height, step, round, value }: VoteMessage): void {
    const key = `${node.name} ${height} ${round} ${step}`
    if (this.votes.has(key) && this.votes.get(key) !== value)
      this.world.violate('one vote', `for block ${height}, ${node.name} casts two different votes in ${step} of round ${round}`)
    this.votes.set(key, value)
    if (round === 0 && value !== undefined && step !== 'proposal') this.regularSteps.add(step)
  }
}
