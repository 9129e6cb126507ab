import type { ByzantinePlan, Fault, Focus, Plan, PlanLimits } from '../plan.ts'
import type { Rng } from '../rng.ts'

/** The length of the fault phase, in round timeouts. Heartbeats make virtual time the main cost of a seed. */
const DURATION_TIMEOUTS = 30
const ENVELOPES = 30
/** The share of an ordinary plan's faults that is kept. */
const FAULT_SHARE = 0.2
/** The round timeout for which the durations of an ordinary plan's faults would be right, in milliseconds. */
const REFERENCE_TIMEOUT_MS = 5_000
const DEFAULT_TIMEOUT_MS = 2_000
/** The roles of the f nodes that may fail, in their proportions. */
const ROLES = ['faulty', 'faulty', 'faulty', 'faulty', 'faulty', 'twin', 'twin', 'twin', 'forgetful', 'honest'] as const

/** The names of the attacks in `votes/forgeries.ts`, and the share of the faulty nodes that play them. */
const FORGERIES = ['two proposals in a round', 'invented votes'] as const
const FORGER_SHARE = 0.3

/** Returns f, the number of faulty consenters that a protocol tolerates among `consenters`: by default, as many as Fabric's peers do. */
export function toleratedFaults(consenters: number, consentersPerFault = 3): number {
  return Math.floor((consenters - 1) / consentersPerFault)
}

/** Returns q, the number of signatures that Fabric requires on a block. It exceeds 2f + 1 unless n is 3f + 1. */
export function quorumOf(consenters: number): number {
  return Math.ceil((consenters + toleratedFaults(consenters) + 1) / 2)
}

/**
 * Turns an ordinary plan into a short one with faulty nodes. At most f nodes are faulty, lose their disk or stay broken,
 * so a quorum of honest nodes remains after healing.
 *
 * @param behaviors the names of the behaviors to choose from
 */
export function withAdversary(base: Plan, limits: PlanLimits, behaviors: readonly string[], rng: Rng, focus: Focus = {}): Plan {
  const timeoutMs = limits.roundTimeoutMs ?? DEFAULT_TIMEOUT_MS
  const duration = DURATION_TIMEOUTS * timeoutMs
  const focused = focus.faults ?? []
  const { consentersPerFault } = limits
  const tolerated = toleratedFaults(base.nodes, consentersPerFault)
  const roles = drawRoles(base.nodes, tolerated, rng.fork('roles'), focused)
  const spare = tolerated - roles.faulty.length - roles.forgetful.length
  const byzantine = { ...roles, timeoutMs, consentersPerFault }
  const faults = [
    ...ordinaryFaults(base, byzantine, duration, rng.fork('ordinary'), focused),
    ...attacks(byzantine, behaviors, duration, rng.fork('attacks'), focused),
    ...forgedVotes(byzantine, behaviors, duration, rng.fork('forgeries'), focused),
    ...splits(byzantine, duration, rng.fork('splits'), focused.includes('split')),
    ...reconfigurations(duration, rng.fork('reconfigurations'), focused.includes('reconfigure')),
  ]
  return {
    ...base,
    byzantine,
    duration,
    envelopes: ENVELOPES,
    peers: rng.fork('peers').chance(0.2) ? 1 : 0,
    load: { ...base.load, routing: rng.fork('routing').pick(['any', 'one', 'all'] as const) },
    faults: faults.sort((a, b) => a.at - b.at),
    lasting: spare > 0 && base.lasting !== undefined ? { ...base.lasting, envelopes: 3 } : undefined,
  }
}

function drawRoles(nodes: number, tolerated: number, rng: Rng, focused: readonly string[]): Omit<ByzantinePlan, 'timeoutMs'> {
  const order = rng.shuffle(Array.from({ length: nodes }, (_, i) => i))
  // The first consenter usually leads first, which saves the time to depose others.
  const candidates = rng.chance(0.5) ? [0, ...order.filter((node) => node !== 0)] : order
  const roles = { faulty: [] as number[], twins: [] as number[], forgetful: [] as number[] }
  for (const node of candidates.slice(0, tolerated)) {
    const drawn = rng.pick(ROLES)
    const role = ROLES.find((each) => focused.includes(each)) ?? drawn
    if (role === 'forgetful') roles.forgetful.push(node)
    else if (role !== 'honest') roles.faulty.push(node)
    if (role === 'twin') roles.twins.push(node)
  }
  return roles
}

function ordinaryFaults(
  base: Plan,
  { timeoutMs, forgetful }: ByzantinePlan,
  duration: number,
  rng: Rng,
  focused: readonly string[],
): Fault[] {
  const scaled = (time: number): number => Math.round((time * timeoutMs) / REFERENCE_TIMEOUT_MS)
  return base.faults.flatMap((fault): Fault[] => {
    const losesVotes = fault.kind === 'damage' || fault.kind === 'new-disk' || fault.kind === 'amnesia'
    if (losesVotes ? forgetful.length === 0 : !rng.chance(FAULT_SHARE) && !focused.includes(fault.kind)) return []
    return [
      {
        ...fault,
        at: Math.round((fault.at * duration) / base.duration),
        ...('down' in fault && { down: scaled(fault.down) }),
        ...('time' in fault && fault.time !== undefined && { time: scaled(fault.time) }),
        ...(losesVotes && { node: rng.pick(forgetful) }),
      } as Fault,
    ]
  })
}

/** Each faulty node shows a few behaviors in turn, and never gives up the last one. Most twins only run the protocol. */
function attacks(
  { faulty, twins, timeoutMs }: ByzantinePlan,
  behaviors: readonly string[],
  duration: number,
  rng: Rng,
  focused: readonly string[],
): Fault[] {
  const wanted = behaviors.filter((name) => focused.includes(name))
  return faulty.flatMap((node) => {
    if (twins.includes(node) && wanted.length === 0 && rng.chance(0.7)) return []
    const count = rng.int(3, 5)
    return Array.from(
      { length: count },
      (_, i): Fault => ({
        at: Math.round((duration * (i + rng.between(0, 0.3))) / (count + 0.5)),
        kind: 'attack',
        node,
        behavior: rng.pick(wanted.length > 0 ? wanted : behaviors),
        time: i === count - 1 ? undefined : Math.round(timeoutMs * rng.between(2, 6)),
        number: rng.next(),
      }),
    )
  })
}

/** In some seeds, one faulty node gets two long attacks with forged votes. */
function forgedVotes(
  { faulty, twins }: ByzantinePlan,
  behaviors: readonly string[],
  duration: number,
  rng: Rng,
  focused: readonly string[],
): Fault[] {
  const wanted = FORGERIES.filter((name) => focused.includes(name))
  const share = wanted.length > 0 ? 1 : behaviors.some((name) => focused.includes(name)) ? 0 : FORGER_SHARE
  const forgers = faulty.filter((node) => !twins.includes(node) && rng.chance(share)).slice(0, 1)
  return forgers.flatMap((node) =>
    [0.02, 0.5].map((start, i) => ({
      at: Math.round(start * duration),
      kind: 'attack' as const,
      node,
      behavior: rng.pick(wanted.length > 0 ? wanted : FORGERIES),
      time: i === 0 ? Math.round(0.47 * duration) : undefined,
      number: rng.next(),
    })),
  )
}

function splits({ twins, timeoutMs }: ByzantinePlan, duration: number, rng: Rng, isFocused: boolean): Fault[] {
  if (!rng.chance(twins.length > 0 ? 0.9 : 0.3) && !isFocused) return []
  const time = Math.round(isFocused ? duration : timeoutMs * rng.between(6, 24))
  return [{ at: Math.round(rng.between(0, duration - time)), kind: 'split', rounds: rng.int(1, 4), time, number: rng.next() }]
}

function reconfigurations(duration: number, rng: Rng, isFocused: boolean): Fault[] {
  const count = rng.chance(0.4) || isFocused ? rng.int(1, 3) : 0
  return Array.from({ length: count }, () => ({
    at: Math.round(rng.between(0, 0.9 * duration)),
    kind: 'reconfigure',
    number: rng.next(),
  }))
}
