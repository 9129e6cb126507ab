// Node handles all that its sockets have received, up to 2 MiB of each, before it runs a timer or accepts a connection. Much of that work
// happens in OpenSSL and in the parsers of HTTP, where no budget sees it, so a flood of tiny records or frames could take minutes. The
// listeners therefore measure how long their reads take, whatever the protocol is, and leave the rest for the next turn of the event loop.

import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers'
import { FairQueue, type Tenant } from '../concurrency/fair-queue.ts'
import { READ_TURN_MS } from './limits.ts'

/** Gives each organization the same time for reading in a turn of the event loop. When it has more to read, its identities take turns. */
export class PacedReads {
  private readonly waiting = new FairQueue<{ readonly mspId: string; readonly pass: () => void }>()
  /** The time that each organization has used in this turn. */
  private readonly spentMs = new Map<string, number>()
  private isTurnDue = false

  /** @param now returns a monotonic time in milliseconds */
  constructor(private readonly now: () => number) {}

  /** Whether any data waits for its turn. */
  get hasBacklog(): boolean {
    return this.waiting.size > 0
  }

  /**
   * Paces a socket that is read through its `data` events. While the socket waits, it holds one chunk of at most 64 KiB.
   *
   * @param tenantOf returns whose turn a chunk waits for, or undefined if it must not wait
   */
  add(socket: Socket, tenantOf: (bytes: number) => Tenant | undefined): void {
    const push = socket.push.bind(socket)
    let held: { readonly chunk: Buffer; readonly tenant: Tenant; dequeue(): void } | undefined
    const passHeld = (): void => {
      if (held === undefined) return
      const { chunk, tenant, dequeue } = held
      held = undefined
      dequeue()
      if (!socket.destroyed) this.timed(tenant, push, chunk)
    }
    socket.once('close', passHeld)
    // A socket stops reading when `push` returns false. Unlike `pause`, this does not interfere with the backpressure of its reader.
    socket.push = (chunk: Buffer | null) => {
      passHeld()
      const tenant = chunk === null ? undefined : tenantOf(chunk.length)
      if (chunk === null || tenant === undefined) return push(chunk)
      if (this.hasTime(tenant)) return this.timed(tenant, push, chunk)
      const handle = this.waiting.push(tenant, { mspId: tenant.mspId, pass: passHeld })
      held = { chunk, tenant, dequeue: () => this.waiting.delete(tenant, handle) }
      return false
    }
  }

  private readonly hasTime = ({ mspId }: Pick<Tenant, 'mspId'>): boolean => (this.spentMs.get(mspId) ?? 0) < READ_TURN_MS

  private timed({ mspId }: Tenant, push: Socket['push'], chunk: Buffer): boolean {
    if (!this.isTurnDue) setImmediate(() => this.nextTurn())
    this.isTurnDue = true
    const began = this.now()
    const hasRoom = push(chunk)
    this.spentMs.set(mspId, (this.spentMs.get(mspId) ?? 0) + this.now() - began)
    return hasRoom
  }

  private nextTurn(): void {
    this.isTurnDue = false
    this.spentMs.clear()
    for (let next = this.waiting.shift(this.hasTime); next !== undefined; next = this.waiting.shift(this.hasTime)) next.pass()
  }
}

/** All listeners of this thread share this, as they share the event loop. */
export const pacedReads: PacedReads = new PacedReads(() => performance.now())
