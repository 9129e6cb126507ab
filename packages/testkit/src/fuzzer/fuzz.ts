import type { Plugin } from '@heddle/api/utilities'
import type { QuorumConsenter } from '@heddle/consensus-kit/quorum'
import { checked, Fixture, type PluginOptions } from '../conformance/fixture.ts'
import { progress } from '../wait.ts'
import { checkSchedule, type Schedule } from './schedule.ts'
import { type Batch, type BatchResult, type Drawn, type Finding, search } from './search.ts'

/** The numbers of consenters, in their proportions. With 5 and 6, a quorum is more than 2f + 1. With 7, f is more than 1. */
const SIZES = [4, 4, 4, 4, 4, 4, 4, 4, 4, 5, 6, 7]
const DEFAULT_SCHEDULES = 3_000
/** The time of a schedule grows with the cube of this number, and must stay far below the timeout for an endless loop. */
const MAX_CONSENTERS = 13
/** A stall that is easy to find must not hide a fork, so the search goes on for this many schedules. */
const SCHEDULES_AFTER_STALL = 2_000
const BATCH_SCHEDULES = 50

type AnyOrderingPlugin = Plugin<'ordering', never>

/** The options of {@link fuzzProtocol}. The search ends at a violation, soon after a stall, or at the first limit that it reaches. */
export interface FuzzOptions {
  /** The plugin's options. */
  readonly options?: PluginOptions | undefined
  /** The most schedules to run. Default: 3,000, unless `seconds` is given. */
  readonly schedules?: number | undefined
  /** The real time after which no further schedule starts. Shrinking a failure may take 20 s more. */
  readonly seconds?: number | undefined
  /** The same seed gives the same schedules. Default: 0. */
  readonly seed?: number | undefined
  /** The number of consenters, at least 4. Default: mostly 4, and sometimes 5, 6 or 7, as far as the plugin supports them. */
  readonly consenters?: number | undefined
  /** Runs only this schedule, from an earlier finding. Actions that a changed protocol has made impossible are left out. */
  readonly replay?: Schedule | undefined
}

/** The result of {@link fuzzProtocol}. */
export interface FuzzReport<F = Finding> {
  /** The number of schedules that have run. */
  readonly schedules: number
  readonly seconds: number
  /** After a replay without a violation, the number of its actions that were no longer possible. */
  readonly skipped?: number | undefined
  /** The violation that has ended the search, and then the first stall, as far as there are any. */
  readonly violations: readonly F[]
  /** Always empty: every finding is a violation. */
  readonly warnings: readonly never[]
}

/**
 * Searches for bugs in a protocol on `orderingFromQuorum`, on the calling thread. In each schedule, an adversary controls the messages,
 * the timers, the restarts and f faulty consenters for a few rounds. The correct consenters must not decide different values or chains, break a rule
 * of the host or throw, and they must all decide once the adversary has stopped.
 *
 * @example
 * const [violation] = (await fuzzProtocol(plugin)).violations
 * assert.equal(violation, undefined, violation?.explanation)
 *
 * @throws RangeError if the plugin does not give `steps` and `join` to `orderingFromQuorum`, or an option is out of range
 * @throws PluginError if the plugin's options are invalid
 */
export async function fuzzProtocol(plugin: Plugin<'ordering', never>, options: FuzzOptions = {}): Promise<FuzzReport> {
  const protocol = await requireProtocol(plugin, options.options)
  // A conformance rule has a deadline, which each batch extends.
  const worker = (batch: Batch) => search(protocol, batch).finally(progress)
  const report = await searchOn([worker], plugin, protocol, options)
  return { ...report, violations: report.violations.map(withoutDiagram) }
}

export function withoutDiagram({ diagram: _, ...finding }: Drawn): Finding {
  return finding
}

/** Returns the consenter of a plugin, or undefined if it has no protocol that can be fuzzed. The consenter is never started. */
export async function protocolOf(plugin: AnyOrderingPlugin, options: PluginOptions = {}): Promise<QuorumConsenter | undefined> {
  if (plugin.capabilities.faultModel !== 'byzantine') return undefined
  const fixture = new Fixture(options)
  try {
    let consenter: Partial<QuorumConsenter> | undefined
    const create: AnyOrderingPlugin['create'] = async (...args) => (consenter = await plugin.create(...args))
    await checked({ ...plugin, create }).create(fixture.contexts('orderer', ['orderer0'])[0]!, options as never)
    return consenter?.detach === undefined ? undefined : (consenter as QuorumConsenter)
  } finally {
    await fixture.dispose()
  }
}

/** @throws RangeError if the plugin has no protocol that can be fuzzed */
export async function requireProtocol(plugin: AnyOrderingPlugin, options: PluginOptions | undefined): Promise<QuorumConsenter> {
  const protocol = await protocolOf(plugin, options)
  if (protocol !== undefined) return protocol
  throw new RangeError(
    `${plugin.name} cannot be fuzzed: its consenter must come from orderingFromQuorum({ steps, join }) of @heddle/consensus-kit/quorum, ` +
      'and a wrapper must keep its members. Test other ordering plugins with `heddle plugin simulate`',
  )
}

/** Divides a search between workers, each of which runs one batch at a time. */
export async function searchOn(
  workers: readonly ((batch: Batch) => Promise<BatchResult>)[],
  plugin: AnyOrderingPlugin,
  { consentersPerFault }: Pick<QuorumConsenter, 'consentersPerFault'>,
  options: FuzzOptions,
): Promise<FuzzReport<Drawn>> {
  const { seed = 0, seconds = Number.MAX_SAFE_INTEGER, replay } = options
  let limit = replay ? 1 : (options.schedules ?? (options.seconds === undefined ? DEFAULT_SCHEDULES : Number.MAX_SAFE_INTEGER))
  if (!(limit >= 1 && seconds > 0)) throw new RangeError('the limits of the search must be positive')
  if (replay !== undefined) checkSchedule(replay, consentersPerFault)
  const sizes = sizesOf(plugin, consentersPerFault, options.consenters)
  const started = performance.now()
  const timeLeftMs = (): number => seconds * 1000 - (performance.now() - started)
  let [next, schedules] = [0, 0]
  let skipped: number | undefined
  let violation: Drawn | undefined
  let stall: Drawn | undefined
  const work = async (worker: (typeof workers)[number]): Promise<void> => {
    while (next < limit && violation === undefined && timeLeftMs() > 0) {
      const from = next
      next = Math.min(limit, from + BATCH_SCHEDULES)
      const result = await worker({ seed, from, to: next, timeLeftMs: timeLeftMs(), sizes, heals: stall === undefined, replay })
      schedules += result.schedules
      skipped = result.skipped
      if (result.violation?.checker !== 'progress') violation ??= result.violation
      else [stall, limit] = [stall ?? result.violation, Math.min(limit, next + SCHEDULES_AFTER_STALL)]
    }
  }
  await Promise.all(workers.map(work))
  const elapsed = Math.round(performance.now() - started) / 1000
  return {
    schedules,
    seconds: elapsed,
    ...(skipped !== undefined && { skipped }),
    violations: [violation, stall].filter((each) => each !== undefined),
    warnings: [],
  }
}

function sizesOf({ name, capabilities }: AnyOrderingPlugin, consentersPerFault: number, wanted: number | undefined): number[] {
  const [min, max] = [
    Math.max(consentersPerFault + 1, capabilities.nodes.min),
    Math.min(MAX_CONSENTERS, capabilities.nodes.max ?? MAX_CONSENTERS),
  ]
  const sizes = (wanted === undefined ? SIZES : [wanted]).filter((size) => Number.isInteger(size) && size >= min && size <= max)
  if (sizes.length === 0 && wanted !== undefined)
    throw new RangeError(`${name} can be fuzzed with ${min} to ${max} consenters, not ${wanted}`)
  return sizes.length > 0 ? sizes : [min]
}
