// Orderers that lie to clients and peers. The lies are put to core's own code for combining answers.

import { EnvelopeView } from '@heddle/api/ledger'
import { type Clock, HeddleError } from '@heddle/api/utilities'
import { bftQuorum, OrderError, type Ordered } from '@heddle/consensus-kit'
import { OrdererHeightTracker, QuorumBroadcaster } from '@heddle/sdk/testing'
import { keyedHashSigner } from '../../ordering-conformance/keyed-hash-identity.ts'
import type { World } from '../hooks.ts'
import { NodeClock } from '../node-clock.ts'
import type { SimNode } from '../sim-node.ts'
import type { Attack, Behavior, Behaviors } from './behavior.ts'

const client = keyedHashSigner('ClientMSP', 'client', 'gateway')
const FALSE_HEIGHT = 1_000_000

function clockOf({ scheduler }: World): Clock {
  return new NodeClock(scheduler, { skew: 0, drift: 0 }).mount({ alive: true, pausedUntil: 0, id: -1 }, 0)
}

function consentersOf({ checker }: World) {
  const { consenters } = checker.config.ordering
  return { names: new Set(consenters.map(({ host }) => host)), ...bftQuorum(consenters.length) }
}

/** All faulty nodes give the same false answer to a gateway, before any honest node can answer. */
function answering(lie: (attack: Attack) => Promise<Ordered>): Behavior {
  return {
    start(attack) {
      const { world } = attack
      const broadcaster = new QuorumBroadcaster(clockOf(world))
      const answer = ({ faulty, host }: SimNode, envelope: EnvelopeView): Promise<Ordered> => {
        if (faulty) return lie(attack)
        return host?.broadcast(envelope) ?? Promise.reject(new OrderError('ORDER_UNAVAILABLE', 'the node is down'))
      }
      attack.every(attack.timeoutMs, () => {
        if (world.healed) return
        const record = world.clients.sendAs(client, 0)
        const { bytes, name, blocks } = record
        const orderers = world.nodes.map((node) => ({
          node: node.name,
          mspId: 'OrdererMSP',
          alive: true,
          broadcast: (envelope: EnvelopeView) => answer(node, envelope),
        }))
        const gateway = broadcaster.endpoint({
          orderers,
          consenters: consentersOf(world),
          configSequence: world.checker.sequence,
        })
        // The gateway's copies may be ordered although the client's own copy is refused.
        record.unknown = true
        attack.count()
        gateway.broadcast(new EnvelopeView(bytes)).then(
          ({ blockNumber }) => {
            if (!blocks.includes(blockNumber))
              world.violate('lies are outvoted', `a gateway believes that ${name} is in block ${blockNumber}`)
          },
          (error: unknown) => {
            // Another client may have used the same transaction ID first.
            if (error instanceof HeddleError && error.duty === 'fix-input' && error.code !== 'ORDER_DUPLICATE_TRANSACTION')
              world.violate('lies are outvoted', `a gateway believes that ${name} is refused with ${error.code}`)
          },
        )
      })
      return {}
    },
  }
}

export const falseAnswers: Behaviors = {
  'false successes': answering(async () => ({ blockNumber: FALSE_HEIGHT })),
  'false refusals': answering(() => Promise.reject(new OrderError('ORDER_FORBIDDEN', 'the envelope is not authorized'))),

  'false heights': {
    start(attack) {
      const { world } = attack
      attack.every(attack.timeoutMs, () => {
        if (world.honest.some(({ host }) => host === undefined)) return
        const orderers = world.nodes.map(({ name, faulty, host }) => ({
          name,
          height: () => (faulty ? FALSE_HEIGHT : host!.height),
          deliver: () => host!.deliver(0),
        }))
        const tracker = new OrdererHeightTracker({
          orderers: () => orderers,
          consenters: () => consentersOf(world),
          committed: () => world.checker.height,
          clock: clockOf(world),
        })
        attack.count()
        if (!tracker.isCaughtUp) world.violate('lies are outvoted', 'a peer that has all blocks believes that it is behind')
      })
      return {
        deliver() {
          throw new OrderError('ORDER_BLOCK_NOT_FOUND', 'the block does not exist yet', { height: FALSE_HEIGHT })
        },
      }
    },
  },
}
