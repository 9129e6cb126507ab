import { definePlugin, type Identity, type IdentityProvider, type PublicKey } from '@heddle/api/identity'
import { FabricMSPConfig, MSPConfig, SerializedIdentity } from '@heddle/api/model'

/**
 * An identity plugin that accepts every identity and every signature, written as a third party would write it. It
 * isolates the cost of the rest of the flow. A network that uses it has no security at all.
 */
export const trustingIdentity = definePlugin({
  name: 'trusting-identity',
  provides: 'identity',
  api: 1,
  capabilities: { verifies: false },
  create: (): IdentityProvider => {
    const key: PublicKey = { provider: 'trusting-identity', raw: new Uint8Array(65) }
    const signature = new Uint8Array([0x30, 0])
    return {
      name: 'trusting-identity',
      createMembership(configs) {
        // There are few identities, so a linear search is cheaper than a string key for each certificate.
        const identities: Identity[] = []
        return {
          mspIds: configs.map((bytes) => FabricMSPConfig.decode(MSPConfig.decode(bytes).config).name),
          identity(bytes) {
            for (const known of identities) if (Buffer.compare(known.bytes, bytes) === 0) return known
            const identity: Identity = {
              mspId: SerializedIdentity.decode(bytes).mspid,
              bytes: Uint8Array.from(bytes),
              id: `member ${identities.length}`,
              publicKey: key,
              expiresAt: Number.POSITIVE_INFINITY,
              organizationalUnits: [],
              attributes: {},
            }
            identities.push(identity)
            return identity
          },
          satisfies: (identity, { principal }) => Buffer.from(principal).includes(identity.mspId),
        }
      },
      keyOf: () => key,
      verifyAll: (items) => items.map(() => true),
      signer: (serialized) => ({
        mspId: SerializedIdentity.decode(serialized).mspid,
        identity: serialized,
        sign: () => signature,
      }),
      close: async () => {},
    }
  },
})
