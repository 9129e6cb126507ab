import type { Clock } from '@heddle/api/utilities'
import { CONFIRM_WAIT_MS_PER_BYTE, MAX_UNCONFIRMED_BLOCKS, MAX_UNCONFIRMED_BYTES } from '../limits/limits.ts'

export interface DirectDeliveryDeps {
  readonly clock: Clock
  /** Returns the peers to which a message would be forwarded. */
  readonly mesh: () => readonly string[]
  /** The time within which a neighbor that has a small block reports it, in milliseconds. */
  readonly wait: number
}

interface Undecided {
  readonly isConfirmed: () => boolean
  readonly end: () => void
}

/**
 * Suppresses redundant forwarding in small organizations, where the leader sends each block to every peer and says so
 * in the message. Forwarding it too would give each peer a copy from every other. This peer therefore waits for the
 * neighbors' regular state updates, and forwards the block only if one of them does not report it in time, because the
 * leader may have crashed midway or lied.
 */
export class DirectDelivery {
  private readonly deps: DirectDeliveryDeps
  /** The verified height that each neighbor reported. */
  private readonly checked = new Map<string, number>()
  private readonly waiting = new Set<Undecided>()
  private waitingBytes = 0

  constructor(deps: DirectDeliveryDeps) {
    this.deps = deps
  }

  onVerifiedHeight(peer: string, checked: number): void {
    this.checked.set(peer, checked)
    for (const { isConfirmed, end } of [...this.waiting]) if (isConfirmed()) end()
  }

  removePeer(peer: string): void {
    this.checked.delete(peer)
  }

  /**
   * Resolves with whether every mesh peer has confirmed a block that its origin claims to have sent to them directly.
   *
   * @param reached the recipients' peer IDs, shortened by `shortPeerId`
   */
  async isConfirmed(from: string, number: number, bytes: number, reached: readonly string[]): Promise<boolean> {
    const { clock, mesh, wait } = this.deps
    // A manual clock may never advance, so do not wait for it.
    if (reached.length === 0 || clock.manual === true) return false
    const others = (): readonly string[] => mesh().filter((peer) => peer !== from)
    if (!others().every((peer) => reached.includes(shortPeerId(peer)))) return false
    if (this.waiting.size >= MAX_UNCONFIRMED_BLOCKS || this.waitingBytes + bytes > MAX_UNCONFIRMED_BYTES) return false
    const isConfirmed = (): boolean => others().every((peer) => (this.checked.get(peer) ?? 0) > number)
    this.waitingBytes += bytes
    await this.until(isConfirmed, wait + bytes * CONFIRM_WAIT_MS_PER_BYTE)
    this.waitingBytes -= bytes
    return isConfirmed()
  }

  /** The number of blocks that may still have to be forwarded. */
  get undecided(): number {
    return this.waiting.size
  }

  stop(): void {
    for (const { end } of [...this.waiting]) end()
  }

  private until(isConfirmed: () => boolean, milliseconds: number): Promise<void> {
    if (isConfirmed()) return Promise.resolve()
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.waiting.delete(undecided)
        resolve()
      }
      const undecided = { isConfirmed, end }
      const timer = this.deps.clock.setTimer(milliseconds, end)
      this.waiting.add(undecided)
    })
  }
}

/** Returns enough of a peer ID to distinguish a few peers. Full IDs would noticeably enlarge a small block's message. */
export function shortPeerId(peer: string): string {
  return peer.slice(-8)
}
