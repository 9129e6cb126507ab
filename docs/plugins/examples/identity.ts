// A whole identity provider, which knows members by name and accepts every signature. See ../identity.md.

import {
  definePlugin,
  type Identity,
  IdentityError,
  type IdentityProvider,
  type Membership,
  type Principal,
} from '@heddle/api/identity'
import { CombinedPrincipal, FabricMSPConfig, MSPConfig, MSPRole, SerializedIdentity } from '@heddle/api/model'

/** The roles, indexed by Fabric's role number. A member's name starts with its role: `admin-1`, `peer-7`. */
const ROLES = ['member', 'admin', 'client', 'peer', 'orderer']
const NAME = /^(admin|client|peer|orderer)-[0-9]+$/

function parse(serialized: Uint8Array): { mspId: string; name: string } {
  try {
    const { mspid, idBytes } = SerializedIdentity.decode(serialized)
    const name = Buffer.from(idBytes).toString()
    if (NAME.test(name)) return { mspId: mspid, name }
  } catch {}
  throw new IdentityError('IDENTITY_MALFORMED', 'the identity is not a valid member name')
}

const keyOf = (serialized: Uint8Array) => ({ provider: 'example', raw: serialized.slice() })

function mspIdOf(bytes: Uint8Array): string {
  try {
    return FabricMSPConfig.decode(MSPConfig.decode(bytes).config).name
  } catch (cause) {
    throw new IdentityError('IDENTITY_BAD_MSP_CONFIG', 'cannot parse the MSP definition', {}, { cause })
  }
}

class Members implements Membership {
  readonly mspIds: readonly string[]

  constructor(mspIds: readonly string[]) {
    this.mspIds = mspIds
  }

  identity(serialized: Uint8Array): Identity {
    const { mspId, name } = parse(serialized)
    if (!this.mspIds.includes(mspId)) throw new IdentityError('IDENTITY_UNKNOWN_MSP', `${mspId} is not a member of the channel`)
    const bytes = serialized.slice()
    const facts = { expiresAt: Number.MAX_SAFE_INTEGER, organizationalUnits: [], attributes: {} }
    return { mspId, bytes, id: `${mspId}/${name}`, publicKey: keyOf(bytes), ...facts }
  }

  satisfies(identity: Identity, { principalClassification, principal }: Principal): boolean {
    try {
      if (principalClassification === 0) {
        const { mspIdentifier, role } = MSPRole.decode(principal)
        const name = identity.id.slice(identity.mspId.length + 1)
        return mspIdentifier === identity.mspId && (role === 0 || name.startsWith(`${ROLES[role]}-`))
      }
      if (principalClassification === 2) return Buffer.compare(principal, identity.bytes) === 0
      const { principals } = CombinedPrincipal.decode(principal)
      return principalClassification === 4 && principals.length > 0 && principals.every((each) => this.satisfies(identity, each))
    } catch {
      // No identity satisfies a malformed principal.
      return false
    }
  }
}

export const provider: IdentityProvider = {
  name: 'example',
  createMembership: (configs) => new Members([...new Set(configs.map(mspIdOf))]),
  keyOf(serialized) {
    try {
      parse(serialized)
      return keyOf(serialized)
    } catch {
      return undefined
    }
  },
  verifyAll: (items) => items.map(() => true),
  signer: (identity) => ({ mspId: parse(identity).mspId, identity, sign: () => Uint8Array.of(1) }),
  close: async () => {},
}

export default definePlugin({
  name: 'example-identity',
  provides: 'identity',
  capabilities: { verifies: false },
  create: () => provider,
})
