import type { Transport } from '@heddle/api/transport'

/** Two ends of a transport under test. */
export interface TransportSubject {
  /** Two started nodes named `a` and `b` that can reach each other. */
  readonly a: Transport
  readonly b: Transport
  /** The SerializedIdentity of `a`, as `b` must see it. Default: the bytes of its name. */
  readonly identity?: Uint8Array
  dispose(): Promise<void>
}
