// Each signer creates an Ed448 key, and the member's certified key signs that key. The result is the voucher. A signature has three parts:
// the Ed448 public key, the Ed448 signature and the voucher. See ../identity.md.
import { createPublicKey, generateKeyPairSync, sign, verify } from 'node:crypto'
import { definePlugin, type IdentityProvider } from '@heddle/api/identity'
import { wrapPort } from '@heddle/api/utilities'
import { x509Identity } from '@heddle/identity-x509'

const KEY_END = 69 // an Ed448 public key in SPKI form
const SIGNATURE_END = KEY_END + 114
const MAX_VOUCHER_BYTES = 72 // ECDSA on P-256

/** The prefix keeps a voucher from being valid as a signature over anything else. */
const statement = (publicKey: Uint8Array) => Buffer.concat([Buffer.from('example ed448 key '), publicKey])

function holds(data: Uint8Array, signature: Uint8Array): boolean {
  try {
    const key = createPublicKey({ key: Buffer.from(signature.subarray(0, KEY_END)), format: 'der', type: 'spki' })
    return key.asymmetricKeyType === 'ed448' && verify(null, data, key, signature.subarray(KEY_END, SIGNATURE_END))
  } catch {
    return false
  }
}

export default definePlugin({
  name: 'example-ed448',
  provides: 'identity',
  capabilities: { verifies: true },
  async create(context): Promise<IdentityProvider> {
    const x509 = await x509Identity.create(context, {})
    return wrapPort(x509, {
      maxSignatureBytes: SIGNATURE_END + MAX_VOUCHER_BYTES,
      signer(identity, privateKey) {
        const certified = x509.signer(identity, privateKey)
        const pair = generateKeyPairSync('ed448')
        const publicKey = pair.publicKey.export({ format: 'der', type: 'spki' })
        let voucher: Uint8Array | undefined
        return wrapPort(certified, {
          async sign(message) {
            voucher ??= await certified.sign(statement(publicKey))
            return Buffer.concat([publicKey, sign(null, message, pair.privateKey), voucher])
          },
        })
      },
      async verifyAll(items) {
        const isVouched = await x509.verifyAll(
          items.map(({ key, signature }) => ({
            key,
            data: statement(signature.subarray(0, KEY_END)),
            signature: signature.subarray(SIGNATURE_END),
          })),
        )
        return items.map(({ data, signature }, i) => isVouched[i] === true && holds(data, signature))
      },
      isCanonicalSignature: (key, signature) => x509.isCanonicalSignature!(key, signature.subarray(SIGNATURE_END)),
    })
  },
})
