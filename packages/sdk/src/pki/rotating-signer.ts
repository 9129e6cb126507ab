import type { Signer } from '@heddle/api/identity'
import type { Awaitable } from '@heddle/api/utilities'

/**
 * A signer whose certificate can be replaced while the node runs. To get a matching identity and signature, a caller
 * must read `identity` and call `sign` without awaiting in between.
 */
export class RotatingSigner implements Signer {
  private current: Signer

  constructor(signer: Signer) {
    this.current = signer
  }

  get mspId(): string {
    return this.current.mspId
  }

  get identity(): Uint8Array {
    return this.current.identity
  }

  sign(message: Uint8Array): Awaitable<Uint8Array> {
    return this.current.sign(message)
  }

  rotate(signer: Signer): void {
    this.current = signer
  }
}
