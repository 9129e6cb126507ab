/** How to send one message to a consenter. */
export interface Route {
  /** The consenter that relays the message, or undefined if the direct link is believed to work. */
  readonly via: number | undefined
  /** Whether to test the direct link now, and report the response with `confirmed`. */
  readonly probe: boolean
}

interface Link {
  /** When the first message since the last direct one from the consenter was sent. */
  awaitingSince: number | undefined
  heardAt: number
  confirmedAt: number
  /** Set while messages take a detour. */
  detour: { readonly since: number; via: number | undefined; relayedAt: number; probedAt: number } | undefined
}

const DIRECT: Route = { via: undefined, probe: false }
const NEVER = Number.NEGATIVE_INFINITY

/**
 * Decides when messages to a consenter go through a third one. Raft itself tolerates a broken link between the leader and a follower, but
 * that follower could then serve neither its clients nor its peers. Routing around the link hides the fault from both; see Alfatafta et
 * al., "Toward a Generic Fault Tolerance Technique for Partial Network Partitioning" (OSDI 2020).
 *
 * A link is suspected after half an election timeout without a response, which is before the follower gives up its leader. Only a round
 * trip clears it, because it may be broken in one direction. All times are monotonic milliseconds.
 */
export class Detours {
  private readonly links = new Map<number, Link>()
  private readonly heartbeat: number
  private readonly electionTimeout: number
  private readonly others: () => readonly number[]

  /** @param others returns the ids of the other consenters */
  constructor({ heartbeat, electionTimeout }: { heartbeat: number; electionTimeout: number }, others: () => readonly number[]) {
    this.heartbeat = heartbeat
    this.electionTimeout = electionTimeout
    this.others = others
  }

  /** Records that a message is being sent, and returns its route. */
  route(to: number, now: number): Route {
    const link = this.link(to)
    link.awaitingSince ??= now
    if (link.detour === undefined && now - link.awaitingSince < this.electionTimeout / 2) return DIRECT
    const detour = this.detour(link, now)
    const probe = now - detour.probedAt >= this.heartbeat / 2
    if (probe) {
      detour.probedAt = now
      if (now - detour.relayedAt > this.electionTimeout) detour.via = this.nextRelay(to, detour.via, now)
    }
    return { via: detour.via, probe }
  }

  /**
   * Returns the consenter that relays envelopes to another, if any. A full link delays responses too, and envelopes that overtook those
   * in its backlog would all have to be sent again. They therefore wait for another election timeout before they follow the detour.
   */
  bulkRelay(to: number, now: number, hasBacklog: () => boolean): number | undefined {
    const { detour } = this.link(to)
    return detour === undefined || (now - detour.since < this.electionTimeout && hasBacklog()) ? undefined : detour.via
  }

  /** Records a message that arrived directly. */
  heard(from: number, now: number): void {
    const link = this.link(from)
    link.awaitingSince = undefined
    link.heardAt = now
  }

  /** Records a message that was relayed. Returns whether the direct link has been out of use for an election timeout. */
  relayed(from: number, via: number, now: number): boolean {
    const link = this.link(from)
    // Otherwise two consenters whose link has healed would keep sending each other back to the detour.
    if (now - link.confirmedAt < this.electionTimeout / 2) return false
    const detour = this.detour(link, now)
    detour.via = via
    detour.relayedAt = now
    return now - detour.since >= this.electionTimeout
  }

  /** Records the response to a probe. */
  confirmed(from: number, now: number): void {
    const link = this.link(from)
    link.detour = undefined
    link.confirmedAt = now
  }

  /** Forgets the ids that are no longer consenters. */
  prune(): void {
    const others = this.others()
    for (const id of this.links.keys()) if (!others.includes(id)) this.links.delete(id)
  }

  /** Tries the candidates in turn, until a response comes back through one. */
  private nextRelay(to: number, previous: number | undefined, now: number): number | undefined {
    const all = this.others().filter((id) => id !== to)
    const responsive = all.filter((id) => now - this.link(id).heardAt <= this.electionTimeout)
    // Followers do not exchange messages, so they know nothing about each other.
    const candidates = responsive.length > 0 ? responsive : all
    return candidates[(candidates.indexOf(previous ?? 0) + 1) % candidates.length]
  }

  private detour(link: Link, now: number): NonNullable<Link['detour']> {
    link.detour ??= { since: now, via: undefined, relayedAt: NEVER, probedAt: NEVER }
    return link.detour
  }

  private link(id: number): Link {
    let link = this.links.get(id)
    if (link === undefined) {
      link = { awaitingSince: undefined, heardAt: NEVER, confirmedAt: NEVER, detour: undefined }
      this.links.set(id, link)
    }
    return link
  }
}
