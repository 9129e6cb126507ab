import type { DeliverEndpoint } from '@heddle/api/dissemination'
import type { Block } from '@heddle/api/ledger'
import { Waiters } from '@heddle/api/utilities'

/** How an orderer handles one deliver request. */
export type OrdererBehavior =
  /** Delivers its blocks and then follows the chain. */
  | { readonly kind: 'good' }
  /** Delivers that many blocks and then throws. */
  | { readonly kind: 'fails'; readonly after: number }
  /** Delivers that many blocks and then closes the stream without an error. */
  | { readonly kind: 'ends'; readonly after: number }
  /** Delivers these blocks instead of the chain. */
  | { readonly kind: 'forges'; readonly blocks: readonly Block[] }
  /** Skips the first requested block. */
  | { readonly kind: 'skips' }

/**
 * An in-process orderer with a growing chain. Each request consumes one scripted behavior; after the last one, it
 * behaves correctly.
 */
export class FakeOrderer implements DeliverEndpoint {
  readonly name: string
  readonly chain: Block[]
  readonly behaviors: OrdererBehavior[]
  /** The start block of each request. */
  readonly requests: number[] = []
  /** The number of open requests. */
  open = 0
  /** The number of blocks delivered over all requests. */
  given = 0
  private readonly readers = new Waiters()

  constructor(name: string, chain: readonly Block[], behaviors: readonly OrdererBehavior[] = []) {
    this.name = name
    this.chain = [...chain]
    this.behaviors = [...behaviors]
  }

  append(...blocks: readonly Block[]): void {
    this.chain.push(...blocks)
    this.readers.wakeAll()
  }

  async *deliver(from: number, signal: AbortSignal): AsyncGenerator<Block> {
    const behavior = this.behaviors.shift() ?? { kind: 'good' }
    this.requests.push(from)
    this.open++
    try {
      const chain = behavior.kind === 'forges' ? behavior.blocks : this.chain
      const first = behavior.kind === 'skips' ? from + 1 : from
      for (let number = first; !signal.aborted; number++) {
        if ('after' in behavior && number - from >= behavior.after) {
          if (behavior.kind === 'ends') return
          throw new Error(`${this.name} fails after ${behavior.after} blocks`)
        }
        while (number >= chain.length && !signal.aborted) await this.readers.wait(signal)
        if (signal.aborted) return
        this.given++
        yield chain[number]!
      }
    } finally {
      this.open--
    }
  }
}
