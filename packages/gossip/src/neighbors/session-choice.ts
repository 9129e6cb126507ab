import type { Random } from '@heddle/api/utilities'
import { FOREIGN_CONNECTION_SHARE, PEER_EXCHANGE_SIZE } from '../limits/limits.ts'
import { type Session, sharesChannel } from '../links/session.ts'
import type { Signed } from '../wire/messages.ts'

/** Returns the bindings of random other neighbors that share a channel with this one. They fit in a message of `maxBytes`. */
export function bindingsFor(session: Session, sessions: Iterable<Session>, random: Random, maxBytes: number): Signed[] {
  const others = [...sessions].filter((other) => other !== session && sharesChannel(other, session))
  for (let i = others.length - 1; i > 0; i--) {
    const j = Math.floor(random.float() * (i + 1))
    ;[others[i], others[j]] = [others[j]!, others[i]!]
  }
  // A member can pad its binding, and the neighbor would ban this peer for a message that is too large.
  return others
    .map(({ authenticated }) => authenticated!.binding.signed)
    .filter(({ statement, signature }) => statement.length + signature.length <= maxBytes / (PEER_EXCHANGE_SIZE + 1))
    .slice(0, PEER_EXCHANGE_SIZE)
}

/** If other organizations have more than their share of the connections, returns the oldest of the one that has the most. */
export function surplusSession(sessions: Iterable<Session>, ownMspId: string, maxConnections: number): Session | undefined {
  const foreign = [...sessions].filter(({ authenticated }) => authenticated!.mspId !== ownMspId)
  if (foreign.length <= Math.ceil(maxConnections * FOREIGN_CONNECTION_SHARE)) return undefined
  const groups = [...Map.groupBy(foreign, ({ authenticated }) => authenticated!.mspId).values()]
  return groups.reduce((most, each) => (each.length > most.length ? each : most))[0]
}
