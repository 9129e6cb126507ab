/** An `event` is a fault or its effect, a `block` has been stored, and `client` is a client's request or its answer. */
export type TraceKind = 'event' | 'block' | 'client' | 'log'

/** Receives a transcript line: the virtual time in milliseconds, the actor and what happened. */
export type TraceListener = (time: number, actor: string, text: string, kind: TraceKind) => void

/** A hash of all events, which must be equal for two runs of a seed. With a listener it also produces a transcript. */
export class Trace {
  private readonly listener: TraceListener | undefined
  private low = 0x811c9dc5
  private high = 0x1b873593
  private time: () => number = () => 0

  constructor(listener?: TraceListener) {
    this.listener = listener
  }

  /** @internal */
  useClock(time: () => number): void {
    this.time = time
  }

  /** Whether a transcript is being produced. Without one, building text is wasted work. */
  get hasListener(): boolean {
    return this.listener !== undefined
  }

  mix(value: number): void {
    this.low = Math.imul(this.low ^ (value | 0), 0x01000193)
    this.high = Math.imul((this.high << 13) ^ (this.high >>> 7) ^ (this.low + ((value * 1e-3) | 0)), 0x9e3779b1)
  }

  mixBytes(bytes: Uint8Array): void {
    this.mix(bytes.length)
    // A sample of the bytes is enough to distinguish messages, and hashing all of them would cost more than the
    // message.
    for (let i = 0; i < bytes.length; i += bytes.length <= 64 ? 1 : 1 + (bytes.length >> 5)) this.mix(bytes[i]!)
  }

  mixText(text: string): void {
    for (let i = 0; i < text.length; i++) this.mix(text.charCodeAt(i))
  }

  /** Adds an event to the hash and the transcript. Changing its text changes the digests of all seeds that have the event. */
  record(actor: string, text: string): void {
    this.mixText(actor)
    this.mixText(text)
    this.listener?.(this.time(), actor, text, 'event')
  }

  /** Adds an event to the transcript only. */
  log(actor: string, text: () => string, kind: TraceKind = 'log'): void {
    this.listener?.(this.time(), actor, text(), kind)
  }

  /** The current hash, as 16 hexadecimal digits. */
  get digest(): string {
    const hex = (word: number): string => (word >>> 0).toString(16).padStart(8, '0')
    return hex(this.high) + hex(this.low)
  }
}
