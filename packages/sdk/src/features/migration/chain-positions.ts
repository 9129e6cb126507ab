import { message, uint64 } from '@heddle/api/model'
import type { Environment } from '@heddle/api/utilities'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import { MAX_TIP_BYTES } from '@heddle/core/internal/deliver/limits'
import { CHAIN_POSITION_TIMEOUT_MS } from './limits.ts'

const SERVICE = 'chain-position'
const EMPTY = new Uint8Array(0)

const PositionMessage = message('heddle.ChainPosition', { last: uint64(1), epoch: uint64(2) })

/** What an orderer claims about its chain. Claims only tell the receiver what to fetch; fetched blocks are verified. */
export interface ChainPosition {
  /** The number of the last durable block. */
  readonly last: number
  /** The number of the last durable block that starts an epoch. */
  readonly epoch: number
}

/** Exchanges chain positions between the orderers of a channel. It works under any plugin, and without one. */
export class ChainPositions {
  constructor(
    private readonly channel: string,
    private readonly environment: Environment,
    private readonly orderers: () => readonly string[],
  ) {}

  get others(): readonly string[] {
    return this.orderers().filter((name) => name !== this.environment.transport.self)
  }

  /** @param onAnnounced called when another orderer has stored a handover block */
  serve(position: () => ChainPosition, onAnnounced: () => void): void {
    const { transport } = this.environment
    transport.onRequest(SERVICE, this.channel, async () => PositionMessage.encode(position()))
    transport.onMessage(SERVICE, this.channel, (from) => {
      if (this.others.includes(from.name)) onAnnounced()
    })
  }

  withdraw(): void {
    this.environment.transport.withdraw(SERVICE, this.channel)
  }

  announce(): void {
    const { channel, environment } = this
    for (const to of this.others) environment.transport.send({ to, service: SERVICE, channel, urgent: true }, EMPTY)
  }

  /** Returns the positions of the orderers that respond in time. It returns early with the first that `isAhead` accepts. */
  async query(isAhead: (position: ChainPosition) => boolean, signal: AbortSignal): Promise<readonly ChainPosition[]> {
    const { channel, environment } = this
    const found = new AbortController()
    const positions: ChainPosition[] = []
    const ask = async (to: string, bounded: AbortSignal): Promise<void> => {
      const response = await environment.transport.request(
        { to, service: SERVICE, channel, maxResponseBytes: MAX_TIP_BYTES },
        EMPTY,
        bounded,
      )
      const { last, epoch } = PositionMessage.decode(response)
      const position = { last: Number(last), epoch: Number(epoch) }
      positions.push(position)
      if (isAhead(position)) found.abort()
    }
    const askAll = (bounded: AbortSignal) =>
      Promise.allSettled(this.others.map((to) => ask(to, AbortSignal.any([bounded, found.signal]))))
    await withTimeout(environment.clock, CHAIN_POSITION_TIMEOUT_MS, askAll, { signal })
    return positions
  }
}
