import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { type Clock, systemClock } from '@heddle/api/utilities'

/** The connections that share an uplink take turns with packets of this size. */
const PACKET_BYTES = 1448
const TICK_MS = 5
/** A tick that comes late makes up for at most this much time, so that a busy machine does not slow the link. */
const MAX_BURST_MS = 500
/** Beyond this, a connection's bytes wait in the buffers of its sockets. */
const MAX_QUEUED_BYTES = 64 * 1024

/** One direction of a connection. */
interface Direction {
  readonly from: Socket
  readonly to: Socket
  queued: Buffer
}

/** The link over which one node sends to all others. Its connections share the rate evenly, and lose nothing. */
export class Uplink {
  /** The bytes that have left so far. */
  sentBytes = 0
  bytesPerSecond: number
  private readonly delayMs: number
  private readonly clock: Clock
  /** The directions that have queued bytes, in the order of their turns. */
  private readonly busy = new Set<Direction>()

  constructor(bytesPerSecond: number, delayMs = 0, clock: Clock = systemClock) {
    this.bytesPerSecond = bytesPerSecond
    this.delayMs = delayMs
    this.clock = clock
  }

  /** Whether no bytes wait for the link. */
  get isIdle(): boolean {
    return this.busy.size === 0
  }

  /** Forwards what one socket receives to another. */
  carry(from: Socket, to: Socket): void {
    const direction: Direction = { from, to, queued: Buffer.alloc(0) }
    from.on('data', (data: Buffer) => {
      direction.queued = Buffer.concat([direction.queued, data])
      if (direction.queued.length > MAX_QUEUED_BYTES) from.pause()
      if (this.busy.size === 0) this.tick(0)
      this.busy.add(direction)
    })
  }

  /** @param credit the bytes that the last tick did not use, or used in advance */
  private tick(credit: number): void {
    const since = this.clock.monotonic()
    this.clock.setTimer(TICK_MS, () => {
      let left = credit + (Math.min(MAX_BURST_MS, this.clock.monotonic() - since) * this.bytesPerSecond) / 1000
      const sent = new Map<Socket, Buffer[]>()
      for (const direction of this.busy) {
        if (left <= 0) break
        const { from, to, queued } = direction
        this.busy.delete(direction)
        if (to.destroyed) continue
        const packet = queued.subarray(0, PACKET_BYTES)
        direction.queued = queued.subarray(PACKET_BYTES)
        sent.set(to, [...(sent.get(to) ?? []), packet])
        left -= packet.length
        this.sentBytes += packet.length
        if (direction.queued.length > 0) this.busy.add(direction)
        if (direction.queued.length <= MAX_QUEUED_BYTES) from.resume()
      }
      if (sent.size > 0)
        this.clock.setTimer(this.delayMs, () => {
          for (const [to, packets] of sent) to.write(Buffer.concat(packets))
        })
      if (this.busy.size > 0) this.tick(left)
    })
  }
}

/**
 * Starts a proxy for a port on loopback.
 *
 * @param uplinks the links over which the caller and the server send. A side without one is not limited.
 */
export async function slowProxy(
  port: number,
  uplinks: { readonly caller?: Uplink; readonly server?: Uplink },
): Promise<Disposable & { readonly host: string; readonly port: number }> {
  const host = '127.0.0.1'
  const sockets = new Set<Socket>()
  const listener = createServer({ noDelay: true }, (caller) => {
    const server = connect({ host, port, noDelay: true })
    for (const [from, to, uplink] of [
      [caller, server, uplinks.caller],
      [server, caller, uplinks.server],
    ] as const) {
      sockets.add(from)
      from.on('error', () => {}).on('close', () => sockets.delete(from) && to.destroy())
      if (uplink === undefined) from.pipe(to)
      else uplink.carry(from, to)
    }
  })
  await once(listener.listen(0, host), 'listening')
  return {
    host,
    port: (listener.address() as AddressInfo).port,
    [Symbol.dispose]() {
      for (const socket of sockets) socket.destroy()
      listener.close()
    },
  }
}
