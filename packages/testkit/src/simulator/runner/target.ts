import { loadPlugin } from '@heddle/sdk'
import type { PluginOptions } from '../../conformance/fixture.ts'
import { protocolOf } from '../../fuzzer/fuzz.ts'
import { completeSubject } from '../complete-subject.ts'
import { limitsOf } from '../simulate.ts'
import type { OrderingSubject } from '../subject.ts'

/** Says what to simulate. It is plain data, because each process of a campaign loads the module itself. */
export interface SimulationTarget {
  /** The URL of a module whose default export is an ordering plugin or an `OrderingSubject`. */
  readonly module: string
  /** The options of a plugin. A subject generates its own. */
  readonly options?: Readonly<Record<string, unknown>> | undefined
}

const CHECKED_PLANS = 100

/**
 * Loads a target as a subject.
 *
 * @throws PluginError if the module has no usable ordering plugin, or the options are invalid
 * @throws RangeError if the plugin is not simulable, or a subject is given options or plans an unsupported number of nodes
 */
export async function loadTarget({ module, options }: SimulationTarget, mustBeSimulable = true): Promise<OrderingSubject> {
  // If the import fails, loadPlugin repeats it and reports the failure.
  const exported: Partial<OrderingSubject> | undefined = (await import(module).catch(() => undefined))?.default
  if (exported?.plugin !== undefined) {
    if (options !== undefined) throw new RangeError(`${exported.name ?? module} is a subject, which generates its own options`)
    return checkedSubject(exported as OrderingSubject)
  }
  const { plugin, options: checked } = await loadPlugin('ordering', { use: module, options: options ?? {} })
  if (mustBeSimulable && !plugin.capabilities.simulable)
    throw new RangeError(
      `${plugin.name} does not declare simulable: true; a simulated plugin takes time, randomness, disk and network only from its environment`,
    )
  const consentersPerFault = (await protocolOf(plugin, checked as PluginOptions))?.consentersPerFault
  return { plugin, plan: () => ({ options: checked, consentersPerFault }) }
}

/** Loads the plugin of a target for the fuzzer, which needs nothing from its environment. A subject gives the options of its first seed. */
export async function loadFuzzTarget(
  target: SimulationTarget,
): Promise<{ plugin: OrderingSubject['plugin']; options: PluginOptions }> {
  const subject = await loadTarget(target, false)
  return { plugin: subject.plugin, options: (limitsOf(completeSubject(subject), 0).options ?? {}) as PluginOptions }
}

/** A cluster that the plugin does not support would show up as a violation. A network refuses to start one. */
function checkedSubject(subject: OrderingSubject): OrderingSubject {
  const complete = completeSubject(subject)
  const { min, max = Number.POSITIVE_INFINITY } = subject.plugin.capabilities.nodes
  for (let seed = 0; seed < CHECKED_PLANS; seed++) {
    const { nodes } = limitsOf(complete, seed)
    if (nodes < min || nodes > max)
      throw new RangeError(`${complete.name} plans ${nodes} nodes, but its plugin supports ${min} to ${max}`)
  }
  return subject
}
