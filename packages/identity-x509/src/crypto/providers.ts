import type { CryptoProvider } from '@heddle/api/identity'
import { CryptoError } from '@heddle/api/internal/model/crypto-error'
import { ed25519Crypto } from './ed25519-crypto.ts'
import { nobleCrypto } from './noble-crypto.ts'
import { opensslCrypto } from './openssl-crypto.ts'

/** The name of a crypto provider. `auto` selects OpenSSL if the runtime's build supports P-256. */
export type CryptoChoice = 'auto' | 'openssl' | 'noble'

export const cryptoProviders: readonly CryptoProvider[] = [opensslCrypto, nobleCrypto]

/** The providers whose keys a signature pool accepts. A worker relies on OpenSSL's being the first. */
export const poolProviders: readonly CryptoProvider[] = [...cryptoProviders, ed25519Crypto]

let usable: boolean | undefined

/** Returns whether this runtime's OpenSSL can sign and verify with P-256. A few builds cannot. */
function opensslWorks(): boolean {
  if (usable === undefined) {
    try {
      const key = opensslCrypto.generateKeyPair()
      const probe = Uint8Array.of(1)
      usable = opensslCrypto.verify(key.publicKey, probe, opensslCrypto.sign(key, probe))
    } catch {
      usable = false
    }
  }
  return usable
}

/** Returns the provider with this name. Throws CRYPTO_UNKNOWN_PROVIDER. */
export function cryptoProvider(choice: CryptoChoice | (string & {}) = 'auto'): CryptoProvider {
  if (choice === 'auto') return opensslWorks() ? opensslCrypto : nobleCrypto
  const found = cryptoProviders.find((provider) => provider.name === choice)
  if (found === undefined)
    throw new CryptoError('CRYPTO_UNKNOWN_PROVIDER', `there is no crypto provider ${choice}; use auto, openssl or noble`, {
      choice,
    })
  return found
}
