import type { Transport } from '@heddle/api/transport'
import { TransportError } from '@heddle/api/transport'

/** The broken links between nodes. A link that is broken one way lets the other node call, and get its responses. */
export class Links {
  /** Each as `FROM>TO`. */
  private readonly cuts = new Set<string>()

  cut(from: readonly string[], to: readonly string[]): void {
    for (const one of from) for (const other of to) this.cuts.add(`${one}>${other}`)
  }

  /** Repairs both directions between two groups of nodes, and returns whether any was broken. */
  heal(some: readonly string[], others: readonly string[]): boolean {
    const before = this.cuts.size
    for (const one of some)
      for (const other of others) for (const link of [`${one}>${other}`, `${other}>${one}`]) this.cuts.delete(link)
    return this.cuts.size < before
  }

  /**
   * Returns the methods that make a node's transport respect the cuts.
   *
   * @param nameOf returns the node that a route leads to
   */
  restrict(transport: Transport, nameOf: (to: string) => string): Partial<Transport> {
    const isCut = (to: string): boolean => this.cuts.has(`${transport.self}>${nameOf(to)}`)
    const unreachable = () => new TransportError('TRANSPORT_UNREACHABLE', 'the link is cut')
    return {
      send: (route, ...rest) => (isCut(route.to) ? undefined : transport.send(route, ...rest)),
      request: (route, ...rest) => (isCut(route.to) ? Promise.reject(unreachable()) : transport.request(route, ...rest)),
      async *stream(route, ...rest) {
        if (isCut(route.to)) throw unreachable()
        for await (const item of transport.stream(route, ...rest)) {
          if (isCut(route.to)) throw unreachable()
          yield item
        }
      },
    }
  }

  toString(): string {
    return [...this.cuts].join(' ') || 'none'
  }
}
