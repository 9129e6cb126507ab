import type { Plugin } from '@heddle/api/utilities'
import type { Behaviors } from './byzantine/behavior.ts'
import type { SubjectHooks, World } from './hooks.ts'
import type { Focus, PlanLimits } from './plan.ts'
import type { Rng } from './rng.ts'

/** A source change that removes a safety check, to verify that the simulator detects the resulting bug. */
export interface Mutant {
  readonly name: string
  /** The source file, relative to the repository root. */
  readonly file: string
  /** The text to replace. It must occur in the file exactly once. */
  readonly find: string
  readonly replace: string
  /** A second change, in another file, if that has the same check. */
  readonly also?: Pick<Mutant, 'file' | 'find' | 'replace'>
  /** The subject whose simulation must detect the mutant. Default: the subject that lists it. */
  readonly subject?: string
  /** Biases the plans so that the mutant is detected sooner. */
  readonly focus?: Focus
  /** A seed that is known to detect it. It is tried first; if it no longer does, the search starts at seed 0. */
  readonly seed?: number
  /** The number of seeds within which it must be detected. Default: 400. */
  readonly seeds?: number
}

/**
 * An ordering plugin under simulation, as the default export of a module. Each member adds to the defaults that the simulator derives
 * from the plugin's capabilities.
 */
export interface OrderingSubject {
  /** Default: the plugin's name. */
  readonly name?: string
  // biome-ignore lint/suspicious/noExplicitAny: a simulator takes plugins of all option types
  readonly plugin: Plugin<'ordering', any>
  /** Generates the settings of one seed that differ from the defaults, as plain data. */
  readonly plan?: ((rng: Rng) => Partial<PlanLimits>) | undefined
  /** Called once for each seed, before its nodes start. Its hooks run in addition to the default ones. */
  readonly prepare?: ((world: World) => SubjectHooks) | undefined
  /**
   * Returns the minimum coverage for this many seeds. The keys are names passed to `World.count`, and are the keys of
   * the report.
   */
  readonly minimum?: ((seeds: number) => Readonly<Record<string, number>>) | undefined
  /** For a Byzantine plugin, attacks that need its message format. They are played in addition to the built-in ones. */
  readonly behaviors?: Behaviors
  readonly mutants?: readonly Mutant[]
}
