import { definePlugin, listMembers, orderingFromLeader } from '@heddle/consensus-kit'
import { type OrderingSubject, type Plan, planOf } from '@heddle/testkit/simulator'

/** Returns a protocol that never elects a leader. Each node saves what `say` returns, shows it in its status, and keeps sending it. */
export function leaderless(say: () => string): OrderingSubject {
  const plugin = definePlugin<'ordering'>({
    name: 'leaderless',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
    genesisMetadata: listMembers,
    create: () =>
      orderingFromLeader<{ type: 'hello'; text: string }, { text: string }>({
        join(host) {
          const text = say()
          const greet = (): void => {
            for (const member of host.members) host.send(member, { type: 'hello', text })
            host.setTimer('greet', 400, greet)
          }
          return { start: () => host.save({ text }).then(greet), propose() {}, receive() {}, status: () => ({ text }) }
        },
      }),
  })
  return { plugin, plan: () => ({ nodes: 3, settleTimeoutMs: 5_000 }) }
}

/** Returns a short plan on a reliable network, in which orderer1 is down for the second second and orderer2 is cut off for the fourth. */
export function shortPlan(subject: OrderingSubject): Plan {
  const plan = planOf(subject, 0)
  return {
    ...plan,
    duration: 5_000,
    envelopes: 2,
    peers: 0,
    load: { ...plan.load, shape: 'steady', givesUp: 0 },
    network: { latency: 1, jitter: 0, ordered: true, loss: 0, replay: 0, replayDelay: 1, breaks: 0 },
    disks: plan.disks.map((disk) => ({ ...disk, syncTime: 1, accessTime: 0.1 })),
    faults: [
      { kind: 'power-failure', at: 1_000, node: 1, down: 1_000 },
      { kind: 'partition', at: 3_000, side: [2], oneWay: false, time: 1_000 },
    ],
  }
}
