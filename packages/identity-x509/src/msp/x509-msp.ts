import type { CryptoProvider, MembershipRules, PublicKey } from '@heddle/api/identity'
import { IdentityError } from '@heddle/api/identity'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { FabricMSPConfig, MSPRoleType, sha256Hex } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { ed25519Crypto } from '../crypto/ed25519-crypto.ts'
import { type Certificate, parseCertificate, type SubjectPublicKey } from './certificate.ts'
import { Oid } from './certificate-fields.ts'
import { keyFor, p256KeyOf } from './certificate-signature.ts'
import { sameBytes } from './chain.ts'
import { certificateOutline } from './fast-certificate-parser.ts'
import { IdentityCheck } from './identity-check.ts'
import type { IssuerSignatures } from './issuer-signatures.ts'
import { badConfig, describe, MspAuthorities, parsePem } from './msp-authorities.ts'
import { NonP256Key } from './non-p256-key.ts'
import { OrganizationalUnits } from './organizational-units.ts'
import { X509Identity } from './x509-identity.ts'

/** Imports a member's key. Throws if members may not have keys of its type. */
export type KeyImporter = (key: SubjectPublicKey) => PublicKey

/** One MSP of a channel, which validates its members and determines their roles. It is immutable. */
export class X509Msp {
  readonly mspId: string
  private readonly importKey: KeyImporter
  private readonly authorities: MspAuthorities
  private readonly units: OrganizationalUnits
  /** The explicitly listed admin certificates, in low-S form. */
  private readonly admins: readonly Certificate[]

  private readonly rules: MembershipRules
  /** The results of `isCertificate`, by the hash of the DER. */
  private readonly variants = new WeakMap<Certificate, Map<string, boolean>>()

  /** Parses an encoded msp.FabricMSPConfig. Throws IdentityError (IDENTITY_BAD_MSP_CONFIG). */
  constructor(configBytes: Uint8Array, importKey: KeyImporter, signatures: IssuerSignatures, rules: MembershipRules) {
    const config = decodeConfig(configBytes)
    if (config.name === '') throw badConfig('', 'the MSP has no identifier')
    this.mspId = config.name
    this.importKey = importKey
    this.rules = rules
    this.authorities = new MspAuthorities(config, signatures)
    this.units = new OrganizationalUnits(config, this.authorities, rules)
    this.admins = config.admins.map((pem, i) => this.loadAdmin(pem, `administrator ${i}`))
    if (this.admins.length === 0 && rules.twoRoles !== true && !(this.units.enforced && this.units.hasAdminUnit))
      throw badConfig(this.mspId, 'it names no administrators and has no organizational unit for them')
  }

  /** The reason why the MSP rejects every identity, if it does. */
  get closed(): string | undefined {
    return this.authorities.closed
  }

  private loadAdmin(pem: Uint8Array, what: string): Certificate {
    try {
      const { certificate, chain } = this.authorities.chainOf(parsePem(this.mspId, pem, what))
      memberKey(this.mspId, certificate, this.importKey)
      const units = certificate.subject.organizationalUnits
      if (this.units.enforced) {
        if ((this.units.roles(units) & ((1 << MSPRoleType.CLIENT) | (1 << MSPRoleType.ADMIN))) === 0)
          throw badConfig(this.mspId, `${what} is neither client nor admin by its organizational units`)
      } else {
        this.checkKey(certificate)
        if (this.authorities.isRevoked(chain)) throw badConfig(this.mspId, `${what} is revoked`)
        this.units.check(units, this.authorities.certifiersOf(chain.slice(1)))
      }
      return certificate
    } catch (error) {
      if (error instanceof IdentityError && error.code === 'IDENTITY_BAD_MSP_CONFIG') throw error
      throw badConfig(this.mspId, `${what} is not valid`, error)
    }
  }

  /** Validates a PEM certificate and returns its identity. `bytes` is the serialized identity. Throws IdentityError. */
  identity(bytes: Uint8Array, pem: Uint8Array): X509Identity {
    const parsed = this.parse(pem)
    const publicKey = memberKey(this.mspId, parsed, this.importKey)
    this.checkKey(parsed)
    const { certificate, chain } = this.authorities.chainOf(parsed)
    if (this.authorities.isRevoked(chain))
      throw new IdentityError('IDENTITY_REVOKED', `MSP ${this.mspId} has revoked ${describe(certificate)}`, {
        mspId: this.mspId,
        subject: certificate.subject.commonName,
        serialNumber: certificate.serialNumber,
      })
    const certifiers = this.authorities.certifiersOf(chain.slice(1))
    const units = certificate.subject.organizationalUnits
    this.units.check(units, certifiers)
    let roles = (1 << MSPRoleType.MEMBER) | this.units.roles(units)
    if (this.admins.some((admin) => sameBytes(admin.raw, certificate.raw))) roles |= 1 << MSPRoleType.ADMIN
    const id = `${this.mspId}:${this.authorities.fingerprint(certificate)}`
    return new X509Identity({ mspId: this.mspId, bytes, id, publicKey, certificate, certifiers, roles, chain })
  }

  /** Returns the work that `identity` has with a PEM certificate, or undefined if it is plainly malformed. Throws CRYPTO_BAD_PEM. */
  checkOf(pem: Uint8Array): IdentityCheck | undefined {
    const outline = certificateOutline(pemBlock(pem).bytes)
    return outline && new IdentityCheck(this.authorities, outline)
  }

  /** Parses an identity's PEM certificate. Throws IdentityError (IDENTITY_MALFORMED). */
  private parse(pem: Uint8Array): Certificate {
    try {
      return parseCertificate(pemBlock(pem).bytes, (outline) => this.authorities.isSignedByCa(outline))
    } catch (error) {
      const { mspId } = this
      const message = `an identity of MSP ${mspId} cannot be parsed: ${messageOf(error)}`
      // The ASN.1 library reports its limit only in words.
      const limit = /node count exceeded/.test(message) && { protocolLimit: 'MAX_DER_ELEMENTS' }
      throw new IdentityError('IDENTITY_MALFORMED', message, { mspId, ...limit }, { cause: error })
    }
  }

  private checkKey(certificate: Certificate): void {
    if (this.rules.ed25519 === true || certificate.publicKey.algorithm !== Oid.ED25519) return
    throw new IdentityError(
      'IDENTITY_UNSUPPORTED_KEY',
      `MSP ${this.mspId}: ${describe(certificate)} has an Ed25519 key, which requires the channel capability V3_0; add that to the channel's config, or enroll again with a P-256 key`,
      { mspId: this.mspId, subject: certificate.subject.commonName, serialNumber: certificate.serialNumber },
    )
  }

  /** Whether a PEM certificate with this DER is valid, and is a member's certificate in low-S form. Policies may repeat it any number of times. */
  isCertificate(pem: Uint8Array, der: Uint8Array, member: Certificate): boolean {
    const known = this.variants.get(member) ?? this.variants.set(member, new Map()).get(member)!
    const hash = sha256Hex(der)
    if (!known.has(hash)) known.set(hash, sameBytes(this.certificateIn(pem) ?? new Uint8Array(0), member.raw))
    return known.get(hash)!
  }

  /** Returns the DER of a PEM certificate in low-S form, or undefined if it has no valid chain in this MSP. */
  certificateIn(pem: Uint8Array): Uint8Array | undefined {
    try {
      return this.authorities.chainOf(this.parse(pem)).certificate.raw
    } catch {
      return undefined
    }
  }
}

function decodeConfig(bytes: Uint8Array): FabricMSPConfig {
  try {
    return FabricMSPConfig.decode(bytes)
  } catch (error) {
    throw badConfig('', 'its config cannot be decoded', error)
  }
}

/** Imports a member's key. Throws if Fabric does not accept its type. */
export function memberKeyOf(key: SubjectPublicKey, crypto: CryptoProvider): PublicKey {
  if (key.algorithm === Oid.ED25519) return keyFor(key, ed25519Crypto.name, () => ed25519Crypto.importPublicKey(key.spki))
  return NonP256Key.of(key) ?? p256KeyOf(key, crypto)
}

/** Imports the key of a member's certificate. Throws IdentityError (IDENTITY_UNSUPPORTED_KEY). */
function memberKey(mspId: string, certificate: Certificate, importKey: KeyImporter): PublicKey {
  try {
    return importKey(certificate.publicKey)
  } catch (error) {
    const { algorithm, curve } = certificate.publicKey
    throw new IdentityError(
      'IDENTITY_UNSUPPORTED_KEY',
      `MSP ${mspId}: the key type of ${describe(certificate)} is not one that the identity plugin accepts for members`,
      { mspId, algorithm, curve, subject: certificate.subject.commonName, serialNumber: certificate.serialNumber },
      { cause: error },
    )
  }
}
