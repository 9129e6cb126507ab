import type { IdentityProvider } from '@heddle/api'
import { PLUGIN_API, type Plugin } from '@heddle/api'
import type { CryptoProvider, Membership, MembershipRules, PublicKey, SignaturePool, Signer } from '@heddle/api/identity'
import { CryptoError } from '@heddle/api/identity'
import { BytesCache } from '@heddle/api/internal/model/bytes-cache'
import { isCanonicalSignature } from '@heddle/api/internal/model/der-signature'
import { pemBlock } from '@heddle/api/internal/model/pem'
import type { Awaitable } from '@heddle/api/utilities'
import { normalizePrivateKey } from '../crypto/private-key.ts'
import { type CryptoChoice, cryptoProvider } from '../crypto/providers.ts'
import { certificateOutline, parsePublicKey } from './fast-certificate-parser.ts'
import { scalarsOf, withoutTrailingBytes } from './lax-signature.ts'
import { MspCache } from './msp-cache.ts'
import { checkMspCost } from './msp-cost.ts'
import { NonP256Key } from './non-p256-key.ts'
import { DEFAULT_CACHE_SIZE } from './standalone-memberships.ts'
import { decodeSerializedIdentity, X509Membership } from './x509-membership.ts'
import { memberKeyOf } from './x509-msp.ts'

/** The options of the built-in plugin `x509`. */
export interface X509IdentityOptions {
  /** The ECDSA implementation. Default: `auto`, which selects OpenSSL if the runtime supports it. */
  readonly crypto?: CryptoChoice
  /** The number of identities whose keys and validation results are cached per channel config. Default: 4,096, about 8 MB. */
  readonly cacheSize?: number
}

/** The number of concurrent verifications of non-P-256 signatures. They share Node's four libuv threads with disk I/O. */
const MAX_CONCURRENT_NON_P256 = 2

/**
 * X.509 identities, as in Fabric's default MSP. Local identities sign with ECDSA P-256. Signatures by other key types
 * are verified as well.
 */
export class X509IdentityProvider implements IdentityProvider {
  readonly name = 'x509'
  readonly crypto: CryptoProvider
  readonly #pool: SignaturePool
  readonly #cacheSize: number
  /** Wraps `crypto` so that each public key is imported only once across all channel configs. */
  readonly #cachingCrypto: CryptoProvider
  readonly #msps: MspCache
  /** Failures are cached too, so that an attacker's bytes are parsed only once. */
  readonly #keys: BytesCache<{ readonly key: PublicKey | undefined }>

  /** The caller owns the pool. Closing the provider does not close it. */
  constructor(pool: SignaturePool, options: X509IdentityOptions = {}) {
    this.crypto = cryptoProvider(options.crypto ?? 'auto')
    this.#pool = pool
    this.#cacheSize = options.cacheSize ?? DEFAULT_CACHE_SIZE
    this.#keys = new BytesCache(this.#cacheSize)
    this.#cachingCrypto = withKeyCache(this.crypto, this.#cacheSize)
    this.#msps = new MspCache(this.#cachingCrypto, this.#cacheSize)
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
      key = subject && memberKeyOf(subject, this.#cachingCrypto)
    } catch {
      key = undefined
    }
    if (serialized.length <= MAX_CACHED_IDENTITY_BYTES) this.#keys.set(serialized, { key })
    return key
  }

  verifyAll(
    items: readonly { readonly key: PublicKey; readonly data: Uint8Array; readonly signature: Uint8Array }[],
  ): Awaitable<readonly boolean[]> {
    if (items.some(({ key }) => key instanceof NonP256Key)) return this.#verifyMixed(items)
    return this.#pool.verifyAll(
      items.map(({ key, data, signature }) => ({ key, message: data, signature: withoutTrailingBytes(signature) })),
    )
  }

  async #verifyMixed(
    items: readonly { readonly key: PublicKey; readonly data: Uint8Array; readonly signature: Uint8Array }[],
  ): Promise<readonly boolean[]> {
    const p256Results = (await this.verifyAll(items.filter(({ key }) => !(key instanceof NonP256Key)))).values()
    const verdicts = items.map(({ key }) => !(key instanceof NonP256Key) && p256Results.next().value === true)
    // `data` may be a getter that builds the message, so read it only where needed.
    const others = items.entries()
    const work = async (): Promise<void> => {
      for (const [index, item] of others)
        if (item.key instanceof NonP256Key) verdicts[index] = await item.key.verify(item.data, item.signature)
    }
    await Promise.all(Array.from({ length: MAX_CONCURRENT_NON_P256 }, work))
    return verdicts
  }

  isCanonicalSignature(key: PublicKey, signature: Uint8Array): boolean {
    if (key instanceof NonP256Key) return key.isCanonical(signature)
    // What is not ECDSA at all is left to `verifyAll`, which a plugin with another scheme may have replaced.
    return isCanonicalSignature(signature) || scalarsOf(signature) === undefined
  }

  /** Throws CRYPTO_BAD_KEY if the private key is invalid or does not match the identity. */
  signer(serialized: Uint8Array, privateKey: Uint8Array): Signer {
    const key = this.crypto.importPrivateKey(normalizePrivateKey(privateKey))
    const { mspid } = decodeSerializedIdentity(serialized)
    const expected = this.keyOf(serialized)
    if (expected !== undefined && Buffer.compare(expected.raw, key.publicKey.raw) !== 0)
      throw new CryptoError('CRYPTO_BAD_KEY', `the private key does not match this identity of MSP ${mspid}`, { mspId: mspid })
    const pool = this.#pool
    return { mspId: mspid, identity: serialized, sign: (message) => pool.sign(key, message) }
  }

  async close(): Promise<void> {}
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
