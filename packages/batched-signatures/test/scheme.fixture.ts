import { generateKeyPairSync, type KeyObject, sign, verify } from 'node:crypto'
import type { MessageSigner, PublicKey, SignatureCheck, SignatureVerifier } from '@heddle/api/identity'

const SIGNATURE_BYTES = 64

/** An Ed25519 key that records what it signs. */
export class TestKey implements PublicKey, MessageSigner {
  readonly provider = 'test'
  /** It is the same for every key, because a key is opaque. */
  readonly raw = new Uint8Array(0)
  readonly pair: { publicKey: KeyObject; privateKey: KeyObject } = generateKeyPairSync('ed25519')
  readonly signed: Uint8Array[] = []

  sign(message: Uint8Array): Uint8Array {
    this.signed.push(message)
    return sign(null, message, this.pair.privateKey)
  }
}

/** Verifies Ed25519, and counts. Like Fabric's verifier of ECDSA, it ignores bytes after the signature. */
export class TestVerifier implements SignatureVerifier {
  verified = 0

  async verifyAll(items: readonly SignatureCheck[]): Promise<boolean[]> {
    this.verified += items.length
    return items.map(({ key, data, signature }) =>
      verify(null, data, (key as TestKey).pair.publicKey, signature.subarray(0, SIGNATURE_BYTES)),
    )
  }

  isCanonicalSignature(_key: PublicKey, signature: Uint8Array): boolean {
    return signature.length === SIGNATURE_BYTES
  }
}
