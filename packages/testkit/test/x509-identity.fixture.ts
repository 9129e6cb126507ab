import { X509IdentityProvider } from '../../identity-x509/src/msp/x509-identity-provider.ts'
import { InlineSignaturePool } from '../../identity-x509/src/signature-pool/inline-signature-pool.ts'
import type { IdentitySubject } from '../src/identity-conformance/subject.ts'
import { x509Organizations } from '../src/identity-conformance/x509-organizations.ts'

/** Returns the built-in provider with the testkit's X.509 organizations. */
export function x509Subject(crypto: 'openssl' | 'noble' = 'openssl'): IdentitySubject {
  const pool = new InlineSignaturePool()
  return { ...x509Organizations(), provider: new X509IdentityProvider(pool, { crypto }), dispose: () => pool.close() }
}
