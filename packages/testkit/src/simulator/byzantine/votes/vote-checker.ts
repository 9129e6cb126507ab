import { blockDataHash } from '@heddle/api/model'
import { type Batch, type ChannelHost, OrderError } from '@heddle/consensus-kit'
import { quorumWire, type Value, type VoteMessage } from '@heddle/consensus-kit/quorum'
import type { World } from '../../hooks.ts'
import type { SimNode } from '../../sim-node.ts'
import { nameOf, read } from './wire.ts'

const checkers = new WeakMap<World, VoteChecker>()

/**
 * Checks that honest nodes seal one value for each height, vote once in each step, and accept each other's batches. It also tells attacks what
 * the steps are used for.
 */
export class VoteChecker {
  /** The steps in which honest nodes have voted for a value in round 0. Any other step belongs to a change of rounds. */
  readonly regularSteps = new Set<string>()
  /** The steps by whose votes a node has decided. */
  readonly decidingSteps = new Set<string>()
  private readonly world: World
  private readonly votes = new Map<string, Value | undefined>()
  private readonly sealed = new Map<number, Value>()
  /** What honest leaders have proposed, by data hash and height. */
  private readonly proposed = new Map<string, { readonly leader: string; readonly sequence: number }>()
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
    if (message?.type === 'seal') this.seal(node, message.height, message.value)
    else if (message?.type !== 'vote') return
    else if (message.step === 'decision') this.decidingSteps.add(message.proof[0]!.step)
    else if (!this.forgetful.has(node.index)) this.count(node, message)
    if (message.type !== 'vote' || message.step !== 'proposal' || node.host === undefined) return
    const key = `${quorumWire.fromValue(message.value!).digest} ${message.height}`
    if (!this.proposed.has(key)) this.proposed.set(key, { leader: node.name, sequence: node.host.config.sequence })
  }

  /** Runs `verify` for an honest node. A batch is proposed for the block after the tip or, while that one is being sealed, for the next. */
  async verify(host: ChannelHost, batch: Batch): ReturnType<ChannelHost['verify']> {
    try {
      return await host.verify(batch)
    } catch (error) {
      if (!(error instanceof OrderError) || error.code === 'ORDER_UNAVAILABLE' || error.code === 'ORDER_HANDED_OVER') throw error
      const digest = Buffer.from(blockDataHash(batch.envelopes.map((each) => ('bytes' in each ? each.bytes : each)))).toString(
        'hex',
      )
      for (const height of [host.tip.number + 1, host.tip.number + 2]) {
        const { leader, sequence } = this.proposed.get(`${digest} ${height}`) ?? {}
        if (sequence === host.config.sequence)
          this.world.violate(
            'correct batches are accepted',
            `for block ${height}, ${host.node} rejects the batch of ${leader}, which is correct: ${error.message}`,
          )
      }
      throw error
    }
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
