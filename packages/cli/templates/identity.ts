import { definePlugin, type IdentityProvider } from '@heddle/api/identity'
import { wrapPort } from '@heddle/api/utilities'
import { x509Identity } from '@heddle/identity-x509'

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'identity',
  capabilities: { verifies: true },
  async create(context): Promise<IdentityProvider> {
    const x509 = await x509Identity.create(context, {})
    // The other members decide which transactions are valid, so they must give the same results on every peer.
    return wrapPort(x509, {
      signer(serialized, privateKey) {
        const signer = x509.signer(serialized, privateKey)
        return wrapPort(signer, {
          // To use a key management service or a hardware module, call it here.
          sign(message) {
            context.environment.logger.debug({ mspId: signer.mspId, bytes: message.length }, 'signing')
            return signer.sign(message)
          },
        })
      },
    })
  },
})
