import type { Signer } from '@heddle/api/identity'
import type { Signed } from '../wire/messages.ts'
import { createBinding } from './binding.ts'

/** The node's own binding, which is renewed halfway through its lifetime. */
export class OwnBinding {
  signed: Signed = { statement: new Uint8Array(0), signature: new Uint8Array(0) }
  private readonly signer: Signer
  /** The lifetime of a binding, in milliseconds. */
  private readonly lifetime: number
  private renewAt = 0
  /** The SerializedIdentity that the current binding names. */
  private identity: Uint8Array | undefined

  constructor(signer: Signer, lifetime: number) {
    this.signer = signer
    this.lifetime = lifetime
  }

  /** Returns whether the binding needs renewal. `now` is in milliseconds since the epoch. */
  isDue(now: number): boolean {
    const remaining = this.renewAt - now
    // More than half of the lifetime remains only if the clock was set back, and peers reject a binding from the
    // future.
    if (remaining <= 0 || remaining > this.lifetime / 2) return true
    // Switch to a renewed certificate promptly, because the old one may be revoked at any time.
    return this.identity !== this.signer.identity
  }

  async renew(
    now: number,
    about: { readonly peer: string; readonly node: string; readonly addresses: readonly string[] },
  ): Promise<void> {
    this.renewAt = now + this.lifetime / 2
    this.identity = this.signer.identity
    this.signed = await createBinding(this.signer, { ...about, notAfter: Math.floor(now) + this.lifetime })
  }
}
