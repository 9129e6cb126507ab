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
  const sizeOf = ({ statement, signature }: Signed): number => statement.length + signature.length
  const bindings = others.slice(0, PEER_EXCHANGE_SIZE).map(({ authenticated }) => authenticated!.binding.signed)
  // Bindings may be long or padded, and the neighbor would ban this peer for a message that is too large. The longest are left out.
  bindings.sort((a, b) => sizeOf(a) - sizeOf(b))
  const room = (maxBytes * PEER_EXCHANGE_SIZE) / (PEER_EXCHANGE_SIZE + 1)
  while (bindings.reduce((sum, each) => sum + sizeOf(each), 0) > room) bindings.pop()
  return bindings
}

/** If other organizations have more than their share of the connections, returns the oldest of the one that has the most. */
export function surplusSession(sessions: Iterable<Session>, ownMspId: string, maxConnections: number): Session | undefined {
  const foreign = [...sessions].filter(({ authenticated }) => authenticated!.mspId !== ownMspId)
  if (foreign.length <= Math.ceil(maxConnections * FOREIGN_CONNECTION_SHARE)) return undefined
  const groups = [...Map.groupBy(foreign, ({ authenticated }) => authenticated!.mspId).values()]
  return groups.reduce((most, each) => (each.length > most.length ? each : most))[0]
}
