import { errorFamily } from '@heddle/api'
import type { Identity, IdentityProvider, Membership, Role, Signer } from '@heddle/api/identity'
import {
  FabricMSPConfig,
  MSPConfig,
  MSPPrincipalClassification,
  MSPRole,
  MSPRoleType,
  SerializedIdentity,
  sha256,
} from '@heddle/api/model'

class KeyedHashError extends errorFamily('KeyedHashError', {
  KEYED_HASH_UNKNOWN: { duty: 'fix-input', meaning: 'A simulated identity belongs to no organization of the channel.' },
}) {}

const DOMAIN = Buffer.from('heddle testkit\0')

// These signatures can be forged. They distinguish valid from invalid in a test and provide no security.
function hash(identity: Uint8Array, message: Uint8Array): Uint8Array {
  return sha256(DOMAIN, identity, message)
}

/** Returns whether a signature is the keyed hash of a message by a SerializedIdentity. */
export function isSignedBy(identity: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
  return Buffer.compare(hash(identity, message), signature) === 0
}

/** Returns the MSP config of an organization whose members sign with keyed hashes. */
export function keyedHashMsp(mspId: string): Uint8Array {
  const config = FabricMSPConfig.encode({ name: mspId, rootCerts: [Buffer.from(mspId)], fabricNodeOus: { enable: true } })
  return MSPConfig.encode({ type: 0, config })
}

/** Returns a signer for an organization defined by `keyedHashMsp`. It needs no secret and provides no security. */
export function keyedHashSigner(mspId: string, role: Role, name: string): Signer {
  const identity = SerializedIdentity.encode({ mspid: mspId, idBytes: Buffer.from(`${role}:${name}`) })
  return { mspId, identity, sign: (message) => hash(identity, message) }
}

/**
 * An identity provider without cryptography, for conformance suites and simulation. It is not a plugin, so a network
 * rejects it.
 */
export const keyedHashProvider: IdentityProvider = {
  name: 'testkit-keyed-hash',
  createMembership(configs): Membership {
    const mspIds = configs.map((bytes) => FabricMSPConfig.decode(MSPConfig.decode(bytes).config).name)
    const known = new Map<string, Identity>()
    return {
      mspIds,
      identity(serialized) {
        const key = Buffer.from(serialized).toString('latin1')
        const identity = known.get(key) ?? read(serialized, mspIds)
        known.set(key, identity)
        return identity
      },
      satisfies(identity, { principalClassification, principal }) {
        if (principalClassification === MSPPrincipalClassification.IDENTITY)
          return Buffer.compare(principal, identity.bytes) === 0
        if (principalClassification !== MSPPrincipalClassification.ROLE) return false
        const { mspIdentifier, role } = MSPRole.decode(principal)
        const own = identity.id.split(':')[0]?.toUpperCase() as keyof typeof MSPRoleType
        return mspIdentifier === identity.mspId && (role === MSPRoleType.MEMBER || role === MSPRoleType[own])
      },
    }
  },
  keyOf: (serialized) => ({ provider: 'testkit-keyed-hash', raw: serialized }),
  verifyAll: (items) => items.map(({ key, data, signature }) => Buffer.compare(hash(key.raw, data), signature) === 0),
  signer() {
    throw new KeyedHashError('KEYED_HASH_UNKNOWN', 'keyed hashes have no private keys; use keyedHashSigner')
  },
  close: async () => {},
}

function read(serialized: Uint8Array, mspIds: readonly string[]): Identity {
  const { mspid, idBytes } = SerializedIdentity.decode(serialized)
  const id = Buffer.from(idBytes).toString()
  if (!mspIds.includes(mspid)) throw new KeyedHashError('KEYED_HASH_UNKNOWN', `unknown identity ${mspid} ${id}`)
  return {
    mspId: mspid,
    bytes: serialized,
    id,
    publicKey: { provider: 'testkit-keyed-hash', raw: serialized },
    expiresAt: Number.MAX_SAFE_INTEGER,
    organizationalUnits: [],
    attributes: {},
  }
}
