// A second signature scheme for tests. Its signatures are long, and neither it nor the built-in plugin accepts those of the other.
// Node loads this file by its path, so it imports only packages.
import { createHash } from 'node:crypto'
import { definePlugin, type IdentityProvider } from '@heddle/api/identity'
import { wrapPort } from '@heddle/api/utilities'
import { x509Identity } from '@heddle/identity-x509'

/** More than a ninth of a gossip message, and than an update's framing for one organization. */
const PADDING_BYTES = 9_000
const DOMAIN = Buffer.from('long signatures')

const paddingFor = (ecdsa: Uint8Array): Buffer => createHash('shake256', { outputLength: PADDING_BYTES }).update(ecdsa).digest()
const isPadded = (signature: Uint8Array): boolean =>
  paddingFor(signature.subarray(PADDING_BYTES)).equals(signature.subarray(0, PADDING_BYTES))

/** `declares` replaces the true size, and 0 declares none. */
export default definePlugin<'identity', { readonly declares?: number }>({
  name: 'long-signatures',
  provides: 'identity',
  capabilities: { verifies: true },
  options: { type: 'object', additionalProperties: false, properties: { declares: { type: 'number' } } },
  async create(context, { declares = PADDING_BYTES + 72 }): Promise<IdentityProvider> {
    const inner = await x509Identity.create(context, {})
    return wrapPort(inner, {
      ...(declares !== 0 && { maxSignatureBytes: declares }),
      signer(identity, privateKey) {
        const signer = inner.signer(identity, privateKey)
        return wrapPort(signer, {
          async sign(message) {
            const ecdsa = await signer.sign(Buffer.concat([DOMAIN, message]))
            return Buffer.concat([paddingFor(ecdsa), ecdsa])
          },
        })
      },
      verifyAll: (items) =>
        inner.verifyAll(
          items.map(({ key, data, signature }) => ({
            key,
            data: Buffer.concat([DOMAIN, data]),
            signature: isPadded(signature) ? signature.subarray(PADDING_BYTES) : new Uint8Array(0),
          })),
        ),
      isCanonicalSignature: (key, signature) => inner.isCanonicalSignature!(key, signature.subarray(PADDING_BYTES)),
    })
  },
})
