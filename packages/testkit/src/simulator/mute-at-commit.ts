import type { World } from './hooks.ts'
import type { SimNode } from './sim-node.ts'

/** How long a leader stays mute, in milliseconds: for one or several elections. */
const MUTE_MS = [1_000, 20_000] as const

/**
 * Returns a function that makes a leader mute at the moment when it decides its next block, so that no other node learns of the decision
 * and the next leader has to infer it. A partition at a random time rarely hits that moment.
 */
export function mutingAtCommit(world: World): (leader: SimNode) => void {
  const { network, nodes, scheduler, trace } = world
  const rng = world.rng.fork('mute at commit')
  let armed: { readonly leader: SimNode; readonly tip: number } | undefined
  const mute = (leader: SimNode): void => {
    const others = nodes.filter((node) => node !== leader)
    trace.record('network', `nobody hears ${leader.name}, which has just decided block ${leader.host!.tip.number}`)
    world.count('leaders muted at a commit')
    for (const { name } of others) network.cut(leader.name, name)
    scheduler.after(rng.magnitude(...MUTE_MS), undefined, () => {
      if (world.healed) return
      for (const { name } of others) network.heal(leader.name, name)
      trace.record('network', `${leader.name} is back`)
    })
  }
  network.probe = {
    sent(from) {
      if (armed?.leader.name !== from || world.healed || (armed.leader.host?.tip.number ?? 0) <= armed.tip) return
      mute(armed.leader)
      armed = undefined
    },
  }
  return (leader) => {
    armed = { leader, tip: leader.host!.tip.number }
    world.clients.send(leader)
  }
}
