import type { ClockFaults } from './node-clock.ts'
import type { Rng } from './rng.ts'
import type { DiskTraits } from './sim-disk.ts'
import type { NetworkTraits } from './sim-network.ts'

/**
 * A fault that is injected at time `at`. Times are in milliseconds and nodes are indexes. A fault that does not apply
 * at that time is skipped.
 */
export type Fault = { readonly at: number } & (
  | { readonly kind: 'power-failure'; readonly node: number; readonly down: number }
  /** The power fails during the next sync that has unsynced bytes. */
  | { readonly kind: 'power-failure-in-sync'; readonly node: number; readonly down: number }
  /** The power fails right after the node sends a message whose content must be durable. With `vote`, only votes count. */
  | { readonly kind: 'power-failure-on-promise'; readonly node: number; readonly of: 'vote' | 'any'; readonly down: number }
  | { readonly kind: 'power-failure-of-all'; readonly down: number }
  /** The process dies but the machine does not, so unsynced writes survive. */
  | { readonly kind: 'kill'; readonly node: number; readonly down: number }
  | { readonly kind: 'kill-leader'; readonly down: number }
  | { readonly kind: 'orderly-restart'; readonly node: number; readonly down: number }
  | { readonly kind: 'pause'; readonly node: number; readonly time: number }
  /** The nodes in `side` are partitioned from the others. With `oneWay`, only messages from `side` are dropped. */
  | { readonly kind: 'partition'; readonly side: readonly number[]; readonly oneWay: boolean; readonly time: number }
  /** With `held`, the leader's messages are delayed and arrive after it has lost its leadership. */
  | { readonly kind: 'isolate-leader'; readonly oneWay: boolean; readonly held: boolean; readonly time: number }
  /** The leader is partitioned with `envelopes` unreplicated entries until two others have led, for at most `time`. */
  | { readonly kind: 'overthrow'; readonly envelopes: number; readonly reign: number; readonly time: number }
  | AmbushFault
  | { readonly kind: 'stall'; readonly from: number; readonly to: number; readonly time: number }
  | { readonly kind: 'clock-jump'; readonly node: number; readonly by: number }
  /** `part` is a fraction that selects the only folder whose syncs are slow. With `fails`, a power failure follows. */
  | {
      readonly kind: 'slow-disk'
      readonly node: number
      readonly factor: number
      readonly time: number
      readonly part: number | undefined
      readonly fails: boolean
    }
  | { readonly kind: 'sync-failure'; readonly node: number; readonly down: number }
  | { readonly kind: 'write-failure'; readonly node: number; readonly down: number }
  | { readonly kind: 'disk-full'; readonly node: number; readonly time: number }
  /**
   * Bytes are corrupted while the node is down. The fractions in `where` select the file (in `folder`, if given) and
   * the offset.
   */
  | {
      readonly kind: 'damage'
      readonly node: number
      readonly where: readonly [number, number]
      readonly folder?: string
      readonly down: number
    }
  | { readonly kind: 'new-disk'; readonly node: number; readonly down: number }
  /** A disk is lost while all nodes lose power, so no process remembers its node. Half of the others return after `time`. */
  | { readonly kind: 'amnesia'; readonly node: number; readonly time: number }
  | { readonly kind: 'config-update'; readonly limit: 'small' | 'large'; readonly count: number }
  /** A faulty node shows a behavior for `time`, or forever. `number` seeds its choices. */
  | {
      readonly kind: 'attack'
      readonly node: number
      readonly behavior: string
      readonly time: number | undefined
      readonly number: number
    }
  /** Rounds 0 to `rounds` of each height are partitioned, each in its own way. */
  | { readonly kind: 'split'; readonly rounds: number; readonly time: number; readonly number: number }
  /** A consenter of a Byzantine plan is removed, added back, or gets a new certificate. */
  | { readonly kind: 'reconfigure'; readonly number: number }
  /** An action that the subject defines, such as a membership change or a broker failure. */
  | { readonly kind: 'subject'; readonly action: string; readonly number: number }
)

/** A fault that waits for moments in the protocol, each for at most `time`. `number` seeds its choices. */
export interface AmbushFault {
  readonly kind: 'mute-at-commit' | 'blackout-at-commit' | 'blackout-at-election' | 'succession'
  readonly time: number
  readonly number: number
}

/** The name of a kind of fault that a plan can inject. */
export type FaultKind = Fault['kind']

export const LASTING_KINDS = [
  'dead',
  'cut off',
  'deaf',
  'mute',
  'hung disk',
  'hung folder',
  'broken link',
  'one-way link',
  'narrow network',
  'older disk',
] as const

/** A fault of one node or link that persists after healing, until the other nodes have ordered some envelopes. */
export interface LastingFault {
  readonly kind: (typeof LASTING_KINDS)[number]
  /** Whether the fault hits the leader. Otherwise it hits the node with the index `node`. */
  readonly leader: boolean
  readonly node: number
  /** A fraction that selects the other end of the link, the folder that hangs, the bandwidth or the time of the backup. */
  readonly part: number
  /** The number of envelopes to order. It exceeds what can be in flight, because those envelopes prove nothing. */
  readonly envelopes: number
}

/** Limited uplinks, and a burst beyond their capacity that clients send after everything else has healed. */
export interface SlowLinks {
  /** What each node can send, in bytes per millisecond. */
  readonly bandwidth: number
  /** The one-way latency during the burst, in milliseconds. */
  readonly latency: number
  /** Whether the bandwidth is also limited while faults are injected, and until the channel has recovered from them. */
  readonly underFaults: boolean
  /** The number of envelopes in the burst, and the bytes of content in each. */
  readonly envelopes: number
  readonly size: number
  /** Unless it is 0, the size of the first envelope, which alone takes the links several seconds. */
  readonly firstSize: number
  /** See `PlanLimits.trafficFactor`. */
  readonly trafficFactor: number
}

/** How clients behave. Times are in milliseconds. */
export interface LoadTraits {
  readonly shape: 'steady' | 'bursts' | 'waves'
  readonly clients: number
  /** The maximum content size in bytes. */
  readonly size: number
  /** The fraction of envelopes that exceed the small size limit. */
  readonly large: number
  /** Retries are aligned to multiples of this interval. With 0 they are not aligned. */
  readonly beat: number
  /** The timeout after which a client resends the same bytes to a random orderer. */
  readonly patience: number
  /** The probability that a client aborts a request that has timed out. */
  readonly aborts: number
  /** The probability that a client abandons an envelope that was definitely not ordered. */
  readonly givesUp: number
  /** The probability that a client resends an envelope after its acknowledgment. */
  readonly repeats: number
  /** The probability that a client sends a different envelope with the previous transaction ID. */
  readonly twins: number
  /** Whether a client tries any orderer, always the same one, or all at once as Fabric's gateway does. Default: `any`. */
  readonly routing?: 'any' | 'one' | 'all'
}

/** The roles of the nodes, by index, in a simulation of a Byzantine fault tolerant plugin. */
export interface ByzantinePlan {
  /** The nodes that the adversary controls. No checker judges them. */
  readonly faulty: readonly number[]
  /** The faulty nodes that run twice with the same key. */
  readonly twins: readonly number[]
  /** The honest nodes that may lose their disk. They count among the f, because they forget their votes. */
  readonly forgetful: readonly number[]
  /** The round timeout in milliseconds. */
  readonly timeoutMs: number
  /** The k of a protocol that needs kf + 1 consenters. Default: 3. */
  readonly consentersPerFault?: number | undefined
}

/** Everything that one seed runs, as plain data. A plan can be printed, edited and replayed. */
export interface Plan {
  readonly subject: string
  readonly seed: number
  readonly nodes: number
  /** The number of peers that validate and commit the blocks. */
  readonly peers: number
  /** Milliseconds during which faults are injected. Afterward everything heals. */
  readonly duration: number
  readonly envelopes: number
  readonly load: LoadTraits
  readonly batch: {
    readonly maxMessageCount: number
    readonly preferredMaxBytes: number
    /** Default: 16,000. */
    readonly absoluteMaxBytes?: number
    readonly batchTimeout: number
  }
  /** The size at which a block store starts a new file. Default: one that the seed picks. */
  readonly segmentBytes?: number
  readonly network: NetworkTraits
  readonly disks: readonly DiskTraits[]
  readonly clocks: readonly ClockFaults[]
  /** The plugin options that the subject generated, or undefined for the plugin's defaults. */
  readonly options: unknown
  /** Milliseconds after healing within which everything must settle. */
  readonly patience: number
  readonly faults: readonly Fault[]
  /** The fault that is injected after healing, if the subject tolerates one. */
  readonly lasting?: LastingFault | undefined
  readonly slowLinks?: SlowLinks | undefined
  /** Present if the plugin declares the fault model `byzantine`. */
  readonly byzantine?: ByzantinePlan
}

/** A subject's constraints on the plan of one seed. */
export interface PlanLimits {
  readonly nodes: number
  /** They reach the plugin unchecked. Default: the defaults of the plugin's schema. */
  readonly options: unknown
  /** Virtual milliseconds after healing within which everything must settle. */
  readonly settleTimeoutMs: number
  /** For a Byzantine plugin, the milliseconds after which a leader is suspected. The whole plan scales with it. Default: 2,000. */
  readonly roundTimeoutMs?: number
  /** For a Byzantine plugin, the k if it needs kf + 1 consenters. Default: 3, or for the command what the plugin has declared. */
  readonly consentersPerFault?: number | undefined
  /** With 0, no disk is lost. With more, disks are also corrupted. By default they are only lost, if the plugin tolerates faults. */
  readonly lostDisks: number
  /**
   * Whether ordering continues while one node or link stays broken. By default it must if the plugin tolerates faults, but not
   * in a seed that may lose a disk, because the node that has lost it may still be unable to vote.
   */
  readonly toleratesLastingFault?: boolean | undefined
  /** Whether the plugin copes with slow links and a burst beyond their capacity. With `false`, no seed has them. Default: true. */
  readonly toleratesSlowLinks?: boolean
  /**
   * How many copies of a burst the orderers may send each other on slow links, apart from heartbeats, for each node but one. Default: 3.
   */
  readonly trafficFactor?: number
  /** The subject's own actions, each with its mean count per ten minutes in the seeds that have it. */
  readonly actions?: Readonly<Record<string, number>>
  /** The faults that the subject does not tolerate. They are never injected. */
  readonly without?: readonly FaultKind[]
}

/** Biases plans toward the conditions that expose a mutant. */
export interface Focus {
  /**
   * Faults or subject actions that occur in every seed, at three times their usual rate. For a Byzantine plugin, they may
   * also name behaviors, which then replace all others, and the role of the f nodes: `faulty`, `twin`, `forgetful` or `honest`.
   * With `slow links`, every seed has those.
   */
  readonly faults?: readonly string[]
  /** The number of nodes. */
  readonly nodes?: number
  /** Plugin options that override the generated ones. */
  readonly options?: Readonly<Record<string, unknown>>
  /** Restricts corruption to this folder of a node. */
  readonly damaged?: string
  /** The kind of lasting fault. */
  readonly lasting?: LastingFault['kind']
}

const FOCUS_FACTOR = 3

/** The two values of `absoluteMaxBytes` between which config updates switch. */
export const SMALL_LIMIT_BYTES = 4_000
export const LARGE_LIMIT_BYTES = 16_000
const DURATION_MS = 600_000
const ENVELOPES = 1_000

/** Generates the plan of one seed. Each seed chooses which faults occur and how often (swarm testing, Groce et al. 2012). */
export function drawPlan(subject: string, seed: number, limits: PlanLimits, rng: Rng, focus: Focus = {}): Plan {
  const { nodes } = limits
  const each = <T>(make: (own: Rng) => T, label: string): T[] =>
    Array.from({ length: nodes }, (_, i) => make(rng.fork(`${label}${i}`)))
  const faults = drawFaults(limits, rng.fork('faults'), focus.faults ?? []).map((fault) =>
    fault.kind === 'damage' && focus.damaged !== undefined ? { ...fault, folder: focus.damaged } : fault,
  )
  const losesDisk = faults.some(({ kind }) => kind === 'new-disk' || kind === 'amnesia' || kind === 'damage')
  return {
    subject,
    seed,
    nodes,
    peers: drawPeers(rng.fork('peers')),
    duration: DURATION_MS,
    envelopes: ENVELOPES,
    load: drawLoad(rng.fork('load')),
    batch: drawBatch(rng.fork('batch')),
    network: drawNetwork(rng.fork('network')),
    disks: each(drawDisk, 'disk'),
    clocks: each(drawClock, 'clock'),
    options: focus.options === undefined ? limits.options : { ...(limits.options as object), ...focus.options },
    patience: limits.settleTimeoutMs,
    faults,
    ...((limits.toleratesLastingFault ?? !losesDisk) && nodes > 2
      ? { lasting: drawLastingFault(nodes, rng.fork('lasting fault'), focus.lasting) }
      : {}),
  }
}

/** Compresses the same faults into a third of the time, with less load. This finds the violations of mutants sooner. */
export function concentrate(plan: Plan): Plan {
  // A Byzantine plan is short already.
  if (plan.byzantine !== undefined) return plan
  const faults = plan.faults.map((fault) => ({ ...fault, at: Math.round(fault.at / 3) }))
  return { ...plan, faults, duration: Math.round(plan.duration / 3), envelopes: Math.round(plan.envelopes / 3) }
}

/** Only some seeds have peers, because validation costs more than ordering. */
function drawPeers(rng: Rng): number {
  return rng.chance(0.08) ? rng.int(1, 2) : 0
}

function drawLastingFault(nodes: number, rng: Rng, focus?: LastingFault['kind']): LastingFault {
  const kind = rng.pick(LASTING_KINDS)
  return {
    kind: focus ?? kind,
    leader: rng.chance(0.6),
    node: rng.int(0, nodes - 1),
    part: rng.float(),
    envelopes: rng.int(10, 20),
  }
}

function drawLoad(rng: Rng): LoadTraits {
  return {
    // Bursts fill batches, and simulating a block costs more than simulating an envelope.
    shape: rng.chance(0.8) ? 'bursts' : rng.pick(['steady', 'waves'] as const),
    clients: rng.int(2, 40),
    size: rng.pick([20, 200, 1_000]),
    large: rng.chance(0.5) ? rng.between(0.01, 0.2) : 0,
    beat: rng.pick([0, 500, 1_000, 2_000]),
    patience: rng.magnitude(2_000, 20_000),
    aborts: rng.pick([0, 0.3, 1]),
    givesUp: rng.pick([0, 0.1, 0.5]),
    repeats: rng.pick([0, 0.02, 0.2]),
    twins: rng.pick([0, 0.05]),
  }
}

function drawBatch(rng: Rng): Plan['batch'] {
  return {
    maxMessageCount: rng.pick([1, 5, 20, 50, 500, 500]),
    preferredMaxBytes: rng.pick([2_000, 8_000, LARGE_LIMIT_BYTES]),
    batchTimeout: rng.pick([100, 500, 2_000]),
  }
}

function drawNetwork(rng: Rng): NetworkTraits {
  const calm = rng.chance(0.3)
  return {
    latency: rng.magnitude(0.1, 30),
    jitter: rng.chance(0.7) ? rng.magnitude(0.1, 50) : 0,
    ordered: rng.chance(0.5),
    loss: calm || rng.chance(0.3) ? 0 : rng.magnitude(0.001, 0.3),
    replay: calm || rng.chance(0.4) ? 0 : rng.magnitude(0.001, 0.5),
    replayDelay: rng.magnitude(1, 20_000),
    breaks: calm ? 0 : rng.pick([0, 0.01, 0.1]),
  }
}

function drawDisk(rng: Rng): DiskTraits {
  return {
    syncTime: rng.magnitude(0.05, 20),
    accessTime: rng.magnitude(0.01, 1),
    fates: rng.pick([
      { kept: 0, torn: 0 },
      { kept: 0.5, torn: 0.25 },
      { kept: 0.9, torn: 0.05 },
      { kept: 1, torn: 0 },
    ]),
    journal: rng.chance(0.7),
  }
}

function drawClock(rng: Rng): ClockFaults {
  return {
    skew: rng.pick([0, rng.between(-500, 500), rng.between(-86_400_000, 86_400_000)]),
    drift: rng.pick([0, rng.between(-0.0005, 0.0005), rng.between(-0.05, 0.05)]),
  }
}

/** For each fault: its mean count per ten minutes in the seeds that have it, and the fraction of seeds that have it. */
const FAULT_RATES: Readonly<
  Record<Exclude<FaultKind, 'subject' | 'attack' | 'split' | 'reconfigure'>, readonly [often: number, seeds: number]>
> = {
  'power-failure': [6, 0.6],
  'power-failure-in-sync': [6, 0.7],
  'power-failure-on-promise': [6, 0.5],
  'power-failure-of-all': [1, 0.3],
  kill: [6, 0.4],
  'kill-leader': [5, 0.6],
  'orderly-restart': [3, 0.3],
  pause: [6, 0.4],
  partition: [5, 0.6],
  'isolate-leader': [4, 0.5],
  overthrow: [4, 0.15],
  'mute-at-commit': [4, 0.6],
  'blackout-at-commit': [4, 0.5],
  'blackout-at-election': [6, 0.5],
  succession: [6, 0.6],
  amnesia: [3, 0.1],
  stall: [4, 0.3],
  'clock-jump': [3, 0.3],
  'slow-disk': [4, 0.5],
  'sync-failure': [2, 0.4],
  'write-failure': [2, 0.4],
  'disk-full': [1, 0.3],
  damage: [2, 0.35],
  'new-disk': [3, 0.5],
  'config-update': [4, 0.7],
}

/** The kinds of fault that any plugin can get. */
export const ORDINARY_KINDS = Object.keys(FAULT_RATES) as (keyof typeof FAULT_RATES)[]

function drawFaults(limits: PlanLimits, rng: Rng, focused: readonly string[]): Fault[] {
  const faults: Fault[] = []
  for (const kind of ORDINARY_KINDS) {
    const own = rng.fork(kind)
    const [mean, seeds] = FAULT_RATES[kind]
    const isFocused = focused.includes(kind)
    if ((!own.chance(seeds) && !isFocused) || limits.without?.includes(kind) === true) continue
    const rate = mean * own.magnitude(0.5, 2) * (isFocused ? FOCUS_FACTOR : 1)
    for (let at = own.exponential(DURATION_MS / rate); at < DURATION_MS * 0.97; at += own.exponential(DURATION_MS / rate)) {
      const fault = drawFault(kind, Math.round(at), limits, own)
      if (fault !== undefined) faults.push(fault)
    }
  }
  for (const [action, mean] of Object.entries(limits.actions ?? {})) {
    const own = rng.fork(`subject ${action}`)
    const isFocused = focused.includes(action)
    if (!own.chance(0.6) && !isFocused) continue
    const rate = mean * (isFocused ? FOCUS_FACTOR : 1)
    for (let at = own.exponential(DURATION_MS / rate); at < DURATION_MS * 0.97; at += own.exponential(DURATION_MS / rate))
      faults.push({ at: Math.round(at), kind: 'subject', action, number: own.next() })
  }
  return faults.sort((a, b) => a.at - b.at)
}

function drawFault(kind: keyof typeof FAULT_RATES, at: number, { nodes, lostDisks }: PlanLimits, rng: Rng): Fault | undefined {
  const node = rng.int(0, nodes - 1)
  const down = Math.round(rng.magnitude(50, 20_000))
  const time = Math.round(rng.magnitude(100, 30_000))
  const several = nodes > 1
  switch (kind) {
    case 'power-failure':
    case 'power-failure-in-sync':
    case 'kill':
    case 'orderly-restart':
    case 'sync-failure':
    case 'write-failure':
      return { at, kind, node, down }
    case 'power-failure-on-promise':
      return several ? { at, kind, node, of: rng.pick(['vote', 'any'] as const), down: Math.min(down, 2_000) } : undefined
    case 'power-failure-of-all':
    case 'kill-leader':
      return several ? { at, kind, down } : undefined
    case 'pause':
      return { at, kind, node, time: Math.round(rng.magnitude(50, 10_000)) }
    case 'partition': {
      const side = rng.shuffle(Array.from({ length: nodes }, (_, i) => i)).slice(0, rng.int(1, Math.max(1, nodes - 1)))
      return several ? { at, kind, side, oneWay: rng.chance(0.3), time } : undefined
    }
    case 'isolate-leader':
      return several ? { at, kind, oneWay: rng.chance(0.3), held: rng.chance(0.3), time } : undefined
    case 'overthrow':
      return several
        ? { at, kind, envelopes: rng.int(2, 12), reign: Math.round(rng.magnitude(5, 300)), time: Math.max(time, 10_000) }
        : undefined
    case 'mute-at-commit':
    case 'blackout-at-commit':
    case 'blackout-at-election':
    case 'succession':
      return nodes > 2 ? { at, kind, time: Math.round(rng.magnitude(3_000, 20_000)), number: rng.next() } : undefined
    case 'stall': {
      const to = rng.int(0, nodes - 1)
      return several && to !== node ? { at, kind, from: node, to, time } : undefined
    }
    case 'clock-jump':
      return { at, kind, node, by: Math.round(rng.between(-1, 1) * rng.magnitude(10, 3_600_000)) }
    case 'slow-disk':
      return {
        at,
        kind,
        node,
        factor: rng.magnitude(3, 100),
        time,
        part: rng.chance(0.5) ? rng.float() : undefined,
        fails: rng.chance(0.5),
      }
    case 'disk-full':
      return { at, kind, node, time }
    case 'damage':
      return lostDisks > 0 ? { at, kind, node, where: [rng.float(), rng.float()], down } : undefined
    case 'new-disk':
      return lostDisks > 0 ? { at, kind, node, down } : undefined
    case 'amnesia':
      return several && lostDisks > 0 ? { at, kind, node, time: Math.max(time, 5_000) } : undefined
    case 'config-update':
      return { at, kind, limit: rng.pick(['small', 'large'] as const), count: rng.pick([1, 3, 10, 50, 500]) }
  }
}
