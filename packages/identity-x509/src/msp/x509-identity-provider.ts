import { createPrivateKey } from 'node:crypto'
import type { IdentityProvider } from '@heddle/api'
import { PLUGIN_API, type Plugin } from '@heddle/api'
import type { CryptoProvider, Membership, MembershipRules, PublicKey, SignaturePool, Signer } from '@heddle/api/identity'
import { CryptoError } from '@heddle/api/identity'
import { BytesCache } from '@heddle/api/internal/model/bytes-cache'
import { isCanonicalSignature } from '@heddle/api/internal/model/der-signature'
import { pemBlock } from '@heddle/api/internal/model/pem'
import type { Awaitable } from '@heddle/api/utilities'
import { signingKey } from '../ca/signing-key.ts'
import { ED25519_SIGNATURE_BYTES, ed25519Crypto } from '../crypto/ed25519-crypto.ts'
import { hasSmallOrder } from '../crypto/ed25519-small-order.ts'
import { isBuiltInKeyType } from '../crypto/key-types.ts'
import { normalizePrivateKey, privateKeyType } from '../crypto/private-key.ts'
import { type CryptoChoice, cryptoProvider } from '../crypto/providers.ts'
import { certificateOutline, parsePublicKey } from './fast-certificate-parser.ts'
import { scalarsOf, withoutTrailingBytes } from './lax-signature.ts'
import { MspCache } from './msp-cache.ts'
import { checkMspCost } from './msp-cost.ts'
import { NonP256Key } from './non-p256-key.ts'
import { SchemeKey, type SignatureScheme } from './signature-scheme.ts'
import { DEFAULT_CACHE_SIZE } from './standalone-memberships.ts'
import { decodeSerializedIdentity, X509Membership } from './x509-membership.ts'
import { type KeyImporter, memberKeyOf } from './x509-msp.ts'

/** The options of the built-in plugin `x509`. */
export interface X509IdentityOptions {
  /** The ECDSA implementation. Default: `auto`, which selects OpenSSL if the runtime supports it. */
  readonly crypto?: CryptoChoice
  /** The number of identities whose keys and validation results are cached per channel config. Default: 4,096, about 8 MB. */
  readonly cacheSize?: number
}

/** The number of concurrent verifications outside the signature pool. They share Node's four libuv threads with disk I/O. */
const MAX_CONCURRENT_UNPOOLED = 2

/**
 * X.509 identities, as in Fabric's default MSP. Local identities sign with ECDSA on P-256 or with Ed25519, and ECDSA on
 * Fabric's other curves is verified as well. With a {@link SignatureScheme}, that scheme makes and checks all signatures instead.
 */
export class X509IdentityProvider implements IdentityProvider {
  readonly name = 'x509'
  readonly crypto: CryptoProvider
  declare readonly maxSignatureBytes?: number
  readonly #pool: SignaturePool
  readonly #cacheSize: number
  readonly #scheme: SignatureScheme | undefined
  readonly #importKey: KeyImporter
  readonly #msps: MspCache
  /** Failures are cached too, so that an attacker's bytes are parsed only once. */
  readonly #keys: BytesCache<{ readonly key: PublicKey | undefined }>

  /** The caller owns the pool. Closing the provider does not close it. */
  constructor(pool: SignaturePool, options: X509IdentityOptions = {}, scheme?: SignatureScheme) {
    this.crypto = cryptoProvider(options.crypto ?? 'auto')
    this.#pool = pool
    this.#cacheSize = options.cacheSize ?? DEFAULT_CACHE_SIZE
    this.#keys = new BytesCache(this.#cacheSize)
    this.#scheme = scheme
    if (scheme !== undefined) this.maxSignatureBytes = scheme.maxSignatureBytes
    // Each P-256 key is imported only once across all channel configs.
    const crypto = withKeyCache(this.crypto, this.#cacheSize)
    this.#importKey = (key) => (scheme === undefined ? memberKeyOf(key, crypto) : new SchemeKey(key, scheme))
    this.#msps = new MspCache(crypto, this.#cacheSize, this.#importKey)
  }

  createMembership(mspConfigs: readonly Uint8Array[], rules?: MembershipRules): Membership {
    return new X509Membership(mspConfigs, this.#msps, this.#cacheSize, rules)
  }

  screenMsp(mspConfig: Uint8Array, previous?: Uint8Array, nodeCertificates?: readonly Uint8Array[]): void {
    checkMspCost(mspConfig, previous, nodeCertificates)
  }

  keyOf(serialized: Uint8Array): PublicKey | undefined {
    const known = this.#keys.get(serialized)
    if (known !== undefined) return known.key
    let key: PublicKey | undefined
    try {
      // Only the key is parsed here. The membership check validates the rest of the certificate.
      const outline = certificateOutline(pemBlock(decodeSerializedIdentity(serialized).idBytes).bytes)
      const subject = outline && parsePublicKey(outline.spki)
      key = subject && this.#importKey(subject)
    } catch {
      key = undefined
    }
    if (serialized.length <= MAX_CACHED_IDENTITY_BYTES) this.#keys.set(serialized, { key })
    return key
  }

  verifyAll(
    items: readonly { readonly key: PublicKey; readonly data: Uint8Array; readonly signature: Uint8Array }[],
  ): Awaitable<readonly boolean[]> {
    if (items.some(({ key }) => isUnpooled(key))) return this.#verifyMixed(items)
    return this.#pool.verifyAll(
      items.map(({ key, data, signature }) => ({
        key,
        message: data,
        signature: isEd25519(key) ? signature : withoutTrailingBytes(signature),
      })),
    )
  }

  async #verifyMixed(
    items: readonly { readonly key: PublicKey; readonly data: Uint8Array; readonly signature: Uint8Array }[],
  ): Promise<readonly boolean[]> {
    const pooled = (await this.verifyAll(items.filter(({ key }) => !isUnpooled(key)))).values()
    const verdicts = items.map(({ key }) => !isUnpooled(key) && pooled.next().value === true)
    // `data` may be a getter that builds the message, so read it only where needed.
    const others = items.entries()
    const work = async (): Promise<void> => {
      for (const [index, item] of others)
        if (isUnpooled(item.key)) verdicts[index] = await item.key.verify(item.data, item.signature)
    }
    await Promise.all(Array.from({ length: MAX_CONCURRENT_UNPOOLED }, work))
    return verdicts
  }

  isCanonicalSignature(key: PublicKey, signature: Uint8Array): boolean {
    if (key instanceof SchemeKey) return true
    // Anyone can name a member and send an R of small order, which takes sixteen times as long to refuse.
    if (isEd25519(key)) return signature.length === ED25519_SIGNATURE_BYTES && !hasSmallOrder(signature)
    if (key instanceof NonP256Key) return key.isCanonical(signature)
    // What is not ECDSA at all is left to `verifyAll`, which a plugin with another scheme may have replaced.
    return isCanonicalSignature(signature) || scalarsOf(signature) === undefined
  }

  /** Throws CRYPTO_BAD_KEY if the private key is invalid or does not match the identity. */
  signer(serialized: Uint8Array, privateKey: Uint8Array): Signer {
    const pkcs8 = normalizePrivateKey(privateKey)
    const type = privateKeyType(pkcs8)
    const { mspid: mspId } = decodeSerializedIdentity(serialized)
    const bad = (why: string) =>
      new CryptoError('CRYPTO_BAD_KEY', `the private key of an identity of MSP ${mspId} ${why}`, { mspId })
    const [pool, scheme] = [this.#pool, this.#scheme]
    if (scheme === undefined ? !isBuiltInKeyType(type) : type !== scheme.keyType)
      throw bad(
        `has the type ${type}, but the identity plugin signs with ${scheme?.keyType ?? 'p256 or ed25519'}; configure the plugin for that type, or enroll again`,
      )
    const signerFor = (publicKey: Uint8Array, sign: Signer['sign']): Signer => {
      const expected = this.keyOf(serialized)
      if (expected !== undefined && Buffer.compare(expected.raw, publicKey) !== 0) throw bad('does not match its certificate')
      return { mspId, identity: serialized, sign }
    }
    if (scheme !== undefined) {
      const handle = createPrivateKey({ key: Buffer.from(pkcs8), format: 'der', type: 'pkcs8' })
      return signerFor(signingKey(pkcs8).publicKey.spki, (message) => scheme.sign(handle, message))
    }
    const key = (type === 'ed25519' ? ed25519Crypto : this.crypto).importPrivateKey(pkcs8)
    return signerFor(key.publicKey.raw, (message) => pool.sign(key, message))
  }

  async close(): Promise<void> {}
}

function isUnpooled(key: PublicKey): key is NonP256Key | SchemeKey {
  return key instanceof NonP256Key || key instanceof SchemeKey
}

function isEd25519(key: PublicKey): boolean {
  return key.provider === ed25519Crypto.name
}

function withKeyCache(crypto: CryptoProvider, capacity: number): CryptoProvider {
  const keys = new BytesCache<PublicKey>(capacity)
  return {
    ...crypto,
    importPublicKey(point) {
      const known = keys.get(point)
      if (known !== undefined) return known
      const key = crypto.importPublicKey(point)
      keys.set(point, key)
      return key
    },
  }
}

/** The size of the largest identity whose key is cached. */
const MAX_CACHED_IDENTITY_BYTES = 16 * 1024

/** The default identity plugin. */
export const x509Identity: Plugin<'identity', X509IdentityOptions> = {
  name: 'x509',
  provides: 'identity',
  api: PLUGIN_API,
  capabilities: { verifies: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      crypto: {
        enum: ['auto', 'openssl', 'noble'],
        default: 'auto',
        description: 'The ECDSA implementation. auto selects OpenSSL if the runtime supports it.',
      },
      cacheSize: {
        type: 'integer',
        minimum: 16,
        maximum: 1_000_000,
        default: DEFAULT_CACHE_SIZE,
        description: 'The number of identities cached per channel config. 4,096 use about 8 MB.',
      },
    },
  },
  create: (context, options) => new X509IdentityProvider(context.signatures, options),
}
