import { Rng } from '@heddle/testkit/simulator'
import { type Attack, LISTENERS, type Listener, MANNERS, MIB, ROLES, type Role, type Shape } from './attack.ts'
import { GOSSIP_ATTACKS } from './gossip-attacks.ts'
import { GRPC_ATTACKS } from './grpc-attacks.ts'
import { HTTP_ATTACKS } from './http-attacks.ts'
import { SOCKET_ATTACKS } from './socket-attacks.ts'
import { TRANSPORT_ATTACKS } from './transport-attacks.ts'

export const ATTACKS: readonly Attack[] = [
  ...GRPC_ATTACKS,
  ...TRANSPORT_ATTACKS,
  ...GOSSIP_ATTACKS,
  ...HTTP_ATTACKS,
  ...SOCKET_ATTACKS,
]

/** More than any listener accepts. */
const MAX_CONNECTIONS = 5000
/** These two bound the attacker's own memory: the number of its callers, and the size of the different requests that they hold. */
const MAX_CALLERS = 10_000
const MAX_REQUESTS_BYTES = 256 * MIB

/** One flood. */
export interface Plan {
  readonly seed: number
  readonly listener: Listener
  readonly attack: string
  readonly role: Role
  readonly shape: Shape
}

/** The parts of a plan that are not left to the seed. */
export interface Choice {
  readonly listener?: string | undefined
  readonly attack?: string | undefined
  readonly role?: Role | undefined
  readonly shape?: Partial<Shape> | undefined
}

export function attacksOn(listener: Listener, name?: string): Attack[] {
  return ATTACKS.filter((attack) => attack.listeners.includes(listener) && attack.name === (name ?? attack.name))
}

/**
 * Draws a plan. Even seeds take the listeners in turn, so that a short campaign covers all. Odd seeds prefer those with many attacks.
 *
 * @throws RangeError if no attack fits the choice
 */
export function planOf(seed: number, choice: Choice = {}): Plan {
  const rng = new Rng(`flood ${seed}`)
  const weighted = (Object.keys(LISTENERS) as Listener[])
    .filter((listener) => listener === (choice.listener ?? listener))
    .flatMap((listener) => attacksOn(listener, choice.attack).map(() => listener))
  if (weighted.length === 0) throw new RangeError('there is no such listener, or it has no such attack')
  const distinct = [...new Set(weighted)]
  const listener = seed % 2 === 0 ? distinct[(seed / 2) % distinct.length]! : rng.pick(weighted)
  const attack = rng.pick(attacksOn(listener, choice.attack))
  const shape = { ...shapeOf(new Rng(`shape ${seed}`), attack), ...choice.shape }
  return { seed, listener, attack: attack.name, role: choice.role ?? rng.pick(ROLES), shape }
}

function shapeOf(rng: Rng, { maxBytes, maxConnections = MAX_CONNECTIONS, isMultiplexed }: Attack): Shape {
  const upTo = (most: number, least = 1): number => Math.ceil(rng.magnitude(least, most))
  const connections = upTo(maxConnections, rng.pick([1, 16]))
  const callers = upTo(Math.min(1000, MAX_CALLERS / connections))
  const bytes = rng.pick([upTo(maxBytes), upTo(maxBytes), upTo(maxBytes, maxBytes / 32), Math.floor(maxBytes)])
  const canBeFresh = connections * (isMultiplexed ? callers : 1) * bytes <= MAX_REQUESTS_BYTES
  return {
    connections,
    callers,
    identities: upTo(Math.min(64, connections, MAX_REQUESTS_BYTES / bytes)),
    bytes,
    frameBytes: rng.chance(0.75) ? MIB : upTo(16_384),
    content: rng.chance(0.2) ? 'garbage' : canBeFresh && rng.chance(0.7) ? 'fresh' : 'replayed',
    manner: rng.pick([...MANNERS, 'pipeline', 'unread']),
    pauseMs: rng.chance(0.75) ? 0 : upTo(1000),
  }
}
