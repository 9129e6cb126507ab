/** A peer of either kind, as the benchmark drives it. */
export interface Participant {
  readonly address: string
  /** Returns the mesh size. */
  mesh(): number
  /** Creates and sends a block of this size. `at` is a `sharedNow` time. */
  publish(bytes: number): Promise<{ number: number; at: number }>
  /** Returns the numbers of received and duplicate messages. */
  counts(): { received: number; duplicates: number }
  stop(): Promise<void>
}

/** Called when a block arrives. */
export type Arrived = (number: number, at: number) => void

/** Returns the time in milliseconds on a monotonic clock that all processes of this machine share. */
export function sharedNow(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

export interface Start {
  readonly kind: 'heddle' | 'bare'
  readonly index: number
  readonly transport: 'tcp' | 'memory'
  /** The addresses to dial. */
  readonly dial: readonly string[]
}

export async function startParticipant(start: Start, arrived: Arrived): Promise<Participant> {
  // The baseline must not load any Heddle code.
  if (start.kind === 'bare') return (await import('./bare-peer.ts')).startBare(start, arrived)
  return (await import('./heddle-peer.ts')).startHeddle(start, arrived)
}
