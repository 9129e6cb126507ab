import type { Identity, IdentityProvider } from '@heddle/api'
import { errorFamily } from '@heddle/api'
import type { Membership, Principal, PublicKey, Role, Signer } from '@heddle/api/identity'
import {
  FabricMSPConfig,
  MSPConfig,
  MSPPrincipalClassification,
  MSPRole,
  MSPRoleType,
  SerializedIdentity,
  sha256,
} from '@heddle/api/model'

class PlainIdentityError extends errorFamily('PlainIdentityError', {
  PLAIN_IDENTITY_UNKNOWN: { duty: 'fix-input', meaning: 'A test identity that is not known.' },
}) {}

/** An MSP definition for test identities, in X.509 format but with names instead of certificates. */
export function plainMsp(mspId: string, { revoked = [] as readonly string[], nodeOUs = true } = {}): Uint8Array {
  const config = FabricMSPConfig.encode({
    name: mspId,
    rootCerts: [Buffer.from(`root of ${mspId}`)],
    revocationList: revoked.map((name) => Buffer.from(name)),
    fabricNodeOus: { enable: nodeOUs },
  })
  return MSPConfig.encode({ type: 0, config })
}

/** Signs with an unkeyed hash, which is enough to distinguish signatures. The identity's id is `ROLE:NAME`. */
export function plainSigner(mspId: string, role: Role, name: string = role): Signer {
  const identity = SerializedIdentity.encode({ mspid: mspId, idBytes: Buffer.from(`${role}:${name}`) })
  return { mspId, identity, sign: (message) => sha256(identity, message) }
}

/** Returns an identity for policy evaluation, without a provider. */
export function plainIdentity(mspId: string, role: Role, name: string = role): Identity {
  return identityOf(plainSigner(mspId, role, name).identity)
}

/** A membership that trusts the role that each identity claims. */
export const plainMembership: Membership = {
  mspIds: [],
  identity: identityOf,
  satisfies,
}

export const plainProvider: IdentityProvider = {
  name: 'plain',
  createMembership(configs) {
    const msps = new Map(
      configs.map((bytes) => {
        const msp = FabricMSPConfig.decode(MSPConfig.decode(bytes).config)
        return [msp.name, msp] as const
      }),
    )
    return {
      mspIds: [...msps.keys()],
      satisfies,
      identity(serialized) {
        const identity = identityOf(serialized)
        const msp = msps.get(identity.mspId)
        const revoked = msp?.revocationList.some((name) => identity.id.endsWith(`:${Buffer.from(name)}`))
        if (msp === undefined || revoked)
          throw new PlainIdentityError('PLAIN_IDENTITY_UNKNOWN', `unknown or revoked: ${identity.id}`)
        return identity
      },
    }
  },
  keyOf: (serialized) => keyOf(serialized),
  verifyAll: (items) => items.map(({ key, data, signature }) => Buffer.compare(sha256(key.raw, data), signature) === 0),
  signer: () => {
    throw new TypeError('use plainSigner')
  },
  close: async () => {},
}

function keyOf(serialized: Uint8Array): PublicKey {
  return { provider: 'plain', raw: serialized }
}

function identityOf(serialized: Uint8Array): Identity {
  const { mspid, idBytes } = SerializedIdentity.decode(serialized)
  return {
    mspId: mspid,
    bytes: serialized,
    id: Buffer.from(idBytes).toString(),
    publicKey: keyOf(serialized),
    expiresAt: Number.MAX_SAFE_INTEGER,
    organizationalUnits: [],
    attributes: {},
  }
}

function satisfies(identity: Identity, { principalClassification, principal }: Principal): boolean {
  if (principalClassification === MSPPrincipalClassification.IDENTITY) return Buffer.compare(principal, identity.bytes) === 0
  if (principalClassification !== MSPPrincipalClassification.ROLE) return false
  const { mspIdentifier, role } = MSPRole.decode(principal)
  if (mspIdentifier !== identity.mspId) return false
  return role === MSPRoleType.MEMBER || role === MSPRoleType[identity.id.split(':')[0]!.toUpperCase() as keyof typeof MSPRoleType]
}
