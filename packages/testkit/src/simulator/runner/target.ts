import type { Plugin } from '@heddle/api/utilities'
import { loadPlugin } from '@heddle/sdk'
import { byzantineMinimum } from '../byzantine/coverage.ts'
import type { SubjectHooks, World } from '../hooks.ts'
import { mutingAtCommit } from '../mute-at-commit.ts'
import { Rng } from '../rng.ts'
import type { SimNode } from '../sim-node.ts'
import type { OrderingSubject } from '../subject.ts'

/** Says what to simulate. It is plain data, because each process of a campaign loads the module itself. */
export interface SimulationTarget {
  /** The URL of a module whose default export is an ordering plugin or an `OrderingSubject`. */
  readonly module: string
  /** The options of a plugin. A subject generates its own. */
  readonly options?: Readonly<Record<string, unknown>> | undefined
}

/** The cluster sizes that are simulated, as far as the plugin supports them. */
const CLUSTER_SIZES = { none: [1, 3], crash: [1, 3, 5], byzantine: [4, 5, 7] }
const CHECKED_PLANS = 100

/** Virtual time allowed after healing. Rounds of a Byzantine protocol back off exponentially, so it gets more. */
const SETTLE_TIMEOUT_MS = { none: 60_000, crash: 120_000, byzantine: 400_000 }

/**
 * Loads a target. A plugin gets the default subject.
 *
 * @throws PluginError if the module has no usable ordering plugin, or the options are invalid
 * @throws RangeError if the plugin is not simulable, or a subject is given options or plans an unsupported number of nodes
 */
export async function loadTarget({ module, options }: SimulationTarget): Promise<OrderingSubject> {
  // If the import fails, loadPlugin repeats it and reports the failure.
  const exported: Partial<OrderingSubject> | undefined = (await import(module).catch(() => undefined))?.default
  if (typeof exported?.plan === 'function') {
    if (options !== undefined) throw new RangeError(`${exported.name} is a subject, which generates its own options`)
    return checkedSubject(exported as OrderingSubject)
  }
  const { plugin, options: checked } = await loadPlugin('ordering', { use: module, options: options ?? {} })
  if (!plugin.capabilities.simulable)
    throw new RangeError(
      `${plugin.name} does not declare simulable: true; a simulated plugin takes time, randomness, disk and network only from its environment`,
    )
  return defaultSubject(plugin, checked)
}

/** A cluster that the plugin does not support would show up as a violation. A network refuses to start one. */
function checkedSubject(subject: OrderingSubject): OrderingSubject {
  const { min, max = Number.POSITIVE_INFINITY } = subject.plugin.capabilities.nodes
  for (let seed = 0; seed < CHECKED_PLANS; seed++) {
    const { nodes } = subject.plan(new Rng(`check ${seed}`))
    if (nodes < min || nodes > max)
      throw new RangeError(`${subject.name} plans ${nodes} nodes, but its plugin supports ${min} to ${max}`)
  }
  return subject
}

/** Derives a subject from what a plugin declares. It knows nothing about the plugin's messages or recovery procedures. */
function defaultSubject(plugin: Plugin<'ordering', never>, options: unknown): OrderingSubject {
  const { faultModel, nodes } = plugin.capabilities
  const supported = CLUSTER_SIZES[faultModel].filter((size) => size >= nodes.min && size <= (nodes.max ?? size))
  const sizes = supported.length > 0 ? supported : [nodes.min]
  return {
    name: plugin.name,
    plugin,
    plan: (rng) => ({
      nodes: rng.pick(sizes),
      options,
      settleTimeoutMs: SETTLE_TIMEOUT_MS[faultModel],
      toleratesLastingFault: faultModel !== 'none',
      actions: faultModel === 'crash' ? { 'mute-at-commit': 4 } : {},
      // Recovery from a lost or corrupt disk is a procedure of the plugin, which only its own subject can perform.
      lostDisks: 0,
      without: ['new-disk', 'damage', 'amnesia'],
    }),
    prepare: leaderFromStatus,
    minimum: (seeds) => ({
      crashes: Math.floor(seeds / 2),
      'config changes': Math.floor(seeds / 20),
      // How often an attack has an effect depends on the protocol, so these counters are listed but not required.
      ...(faultModel === 'byzantine' ? byzantineMinimum({}, 0) : {}),
    }),
  }
}

/** Lets faults target the leader of a plugin whose `status()` has a `role`. */
function leaderFromStatus(world: World): SubjectHooks {
  const roleOf = ({ state, host }: SimNode): unknown =>
    state === 'up' ? (host?.status().consensus as { role?: unknown } | undefined)?.role : undefined
  const hooks: SubjectHooks = {
    started(node) {
      // An attack waits for its node to lead if this hook exists, so it must not exist for a plugin without roles.
      if (roleOf(node) !== undefined) hooks.leader ??= () => world.nodes.find((each) => roleOf(each) === 'leader')?.name
    },
  }
  // The adversary of a Byzantine plan has faults of this kind, and needs the network's probe for them.
  if (world.plan.byzantine !== undefined) return hooks
  const mute = mutingAtCommit(world)
  hooks.act = () => {
    const leader = world.node(hooks.leader?.() ?? '')
    if (leader !== undefined && !world.healed) mute(leader)
  }
  return hooks
}
