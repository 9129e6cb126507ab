/** A source of random numbers. Tests and the simulator replace it with a seeded one. */
export interface Random {
  bytes(length: number): Uint8Array
  /** Returns a uniformly distributed number in [0, 1). */
  float(): number
  /** Returns an independent source. A seeded parent always returns the same sequence for the same label. */
  fork(label: string): Random
}
