import type { CryptoProvider, MembershipRules } from '@heddle/api/identity'
import { sha256Hex } from '@heddle/api/model'
import { IssuerSignatures } from './issuer-signatures.ts'
import { type KeyImporter, memberKeyOf, X509Msp } from './x509-msp.ts'

/**
 * A weak cache of the MSPs in use. A config update changes few of them, and parsing one blocks the event loop for
 * several milliseconds. Without the cache, each update of a channel with a thousand organizations would stall it for
 * seconds.
 */
export class MspCache {
  private readonly importKey: KeyImporter
  private readonly signatures: IssuerSignatures
  private readonly msps = new Map<string, WeakRef<X509Msp>>()
  /** The size at which garbage-collected entries are next removed. */
  private pruneAtSize = 100

  /** @param cacheSize the number of certificates whose verified signatures are remembered */
  constructor(crypto: CryptoProvider, cacheSize: number, importKey: KeyImporter = (key) => memberKeyOf(key, crypto)) {
    this.importKey = importKey
    this.signatures = new IssuerSignatures(crypto, cacheSize)
  }

  /** Returns the MSP for an encoded msp.FabricMSPConfig. Throws IdentityError (IDENTITY_BAD_MSP_CONFIG). */
  read(config: Uint8Array, rules: MembershipRules): X509Msp {
    const key = `${rules.ed25519 === true} ${rules.twoRoles === true} ${sha256Hex(config)}`
    const known = this.msps.get(key)?.deref()
    if (known !== undefined) return known
    const msp = new X509Msp(config, this.importKey, this.signatures, rules)
    if (this.msps.size >= this.pruneAtSize) this.prune()
    this.msps.set(key, new WeakRef(msp))
    return msp
  }

  private prune(): void {
    for (const [key, msp] of this.msps) if (msp.deref() === undefined) this.msps.delete(key)
    this.pruneAtSize = 100 + 2 * this.msps.size
  }
}
