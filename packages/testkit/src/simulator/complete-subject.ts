import { listMembers } from '@heddle/consensus-kit'
import { byzantineMinimum } from './byzantine/coverage.ts'
import { voteHooks } from './byzantine/votes/hooks.ts'
import type { SubjectHooks, World } from './hooks.ts'
import { statusOf } from './node-status.ts'
import type { PlanLimits } from './plan.ts'
import type { Rng } from './rng.ts'
import type { SimNode } from './sim-node.ts'
import type { OrderingSubject } from './subject.ts'

/** A subject together with the defaults that its plugin's declarations give it. */
export interface CompleteSubject extends OrderingSubject {
  readonly name: string
  readonly plan: (rng: Rng) => PlanLimits
  readonly prepare: (world: World) => SubjectHooks
  readonly minimum: (seeds: number) => Readonly<Record<string, number>>
}

/**
 * The cluster sizes that are simulated, in their proportions, as far as the plugin supports them. Some wrong quorums, such as half of
 * the nodes rounded up, are right for every odd size.
 */
const CLUSTER_SIZES = { none: [1, 3], crash: [1, 3, 3, 3, 3, 4, 5, 5], byzantine: [4, 5, 7] }

/** Virtual time allowed after healing. Rounds of a Byzantine protocol back off exponentially, so it gets more. */
const SETTLE_TIMEOUT_MS = { none: 60_000, crash: 120_000, byzantine: 400_000 }

/** Adds the defaults to a subject. Pass the result to nothing that completes a subject itself, or the default hooks would run twice. */
export function completeSubject(subject: OrderingSubject): CompleteSubject {
  const { plugin } = subject
  return {
    ...subject,
    name: subject.name ?? plugin.name,
    plan: (rng) => completeLimits(subject, subject.plan?.(rng) ?? {}, rng.fork('defaults')),
    prepare(world) {
      const own = subject.prepare?.(world) ?? {}
      const defaults = [leaderFromStatus(world)]
      // An external log has all that an orderer had, and a Byzantine plan counts a node without its disk among the faulty ones.
      const { faultModel, externalLog } = plugin.capabilities
      if (own.restore === undefined && faultModel === 'crash' && externalLog !== true)
        defaults.push(replaceDisk(world, plugin.genesisMetadata === listMembers))
      if (faultModel === 'byzantine') defaults.push(voteHooks(world))
      return defaults.reduce(mergeHooks, own)
    },
    minimum: (seeds) => ({
      crashes: Math.floor(seeds / 2),
      'config changes': Math.floor(seeds / 20),
      // How often an attack has an effect depends on the protocol, so these counters are listed but not required.
      ...(plugin.capabilities.faultModel === 'byzantine' ? byzantineMinimum(subject, 0) : {}),
      ...subject.minimum?.(seeds),
    }),
  }
}

function completeLimits({ plugin }: OrderingSubject, own: Partial<PlanLimits>, rng: Rng): PlanLimits {
  const { faultModel, nodes } = plugin.capabilities
  const supported = CLUSTER_SIZES[faultModel].filter((size) => size >= nodes.min && size <= (nodes.max ?? size))
  return {
    ...own,
    nodes: own.nodes ?? rng.pick(supported.length > 0 ? supported : [nodes.min]),
    options: own.options,
    settleTimeoutMs: own.settleTimeoutMs ?? SETTLE_TIMEOUT_MS[faultModel],
    lostDisks: own.lostDisks ?? (faultModel === 'none' ? 0 : 1),
    // A Byzantine plan decides by itself whether its faulty nodes leave room for a lasting fault.
    toleratesLastingFault: own.toleratesLastingFault ?? { none: false, crash: undefined, byzantine: true }[faultModel],
    // No port obliges a plugin to detect corruption in its own files.
    without: [...(own.without ?? []), ...(own.lostDisks === undefined ? (['damage'] as const) : [])],
  }
}

/** The hooks that report an event, so that each party must hear of it. */
const LISTENERS = ['sent', 'observe', 'started', 'ended', 'backupRestored', 'heal', 'finish'] as const
/** The hooks that each party can veto. */
const CONDITIONS = ['mayLoseDisk', 'settled'] as const
/** The hooks that give one answer. The second party is asked if the first has none. */
const QUESTIONS = ['describe', 'explain'] as const

type Hook = (...args: unknown[]) => unknown

/** Combines two sets of hooks. Of those that cannot be combined, such as `restore`, the first one's apply. */
function mergeHooks(first: SubjectHooks, second: SubjectHooks): SubjectHooks {
  const merged: Record<string, unknown> = { ...second, ...first }
  const combine = (names: readonly (keyof SubjectHooks)[], both: (a: () => unknown, b: () => unknown) => unknown): void => {
    for (const name of names) {
      const [a, b] = [first[name], second[name]] as (Hook | undefined)[]
      if (a === undefined || b === undefined) continue
      merged[name] = (...args: unknown[]) => both(a.bind(first, ...args), b.bind(second, ...args))
    }
  }
  combine(LISTENERS, (a, b) => [a(), b()])
  combine(CONDITIONS, (a, b) => a() && b())
  combine(QUESTIONS, (a, b) => a() ?? b())
  combine(['buffers'], (a, b) => ({ ...(b() as object), ...(a() as object) }))
  return merged as SubjectHooks
}

/** Lets faults target the leader of a plugin whose `status()` has a `role`. */
function leaderFromStatus(world: World): SubjectHooks {
  // A leader that is cut off may not know yet that it has a successor.
  const termOf = (node: SimNode): number => Number(statusOf(node).term) || 0
  const leader = () =>
    world.nodes.filter((node) => statusOf(node).role === 'leader').sort((a, b) => termOf(b) - termOf(a))[0]?.name
  return {
    started(node) {
      // An attack waits for its node to lead if this hook exists, so it must not exist for a plugin without roles.
      if (statusOf(node).role !== undefined) world.hooks.leader ??= leader
    },
  }
}

/**
 * Replaces a lost disk as `heddle restore` does, from a backup that has only the genesis block. Every crash-tolerant plugin must then make
 * up for its forgotten votes. It need not say when it has, so only one node of a seed ever loses its disk.
 *
 * @param detectsLoss whether a node may also just start on an empty disk, because `orderingFromLeader` then sets `hasLostState`
 */
function replaceDisk(world: World, detectsLoss: boolean): SubjectHooks {
  const rng = world.rng.fork('replaced disks')
  let forgetful: SimNode | undefined
  // A member that has never stored a block may not have joined yet, and then cannot stand in for another.
  const hasJoined = (node: SimNode): boolean => world.checker.durable(node.name) > 1 && statusOf(node).needsReadmission !== true
  return {
    mayLoseDisk: (node) => (forgetful ?? node) === node && world.nodes.every(hasJoined),
    restore(node) {
      forgetful = node
      node.isRestored = !detectsLoss || rng.chance(0.3)
      node.start()
    },
  }
}
