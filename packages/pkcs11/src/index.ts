import { definePlugin } from '@heddle/api/identity'
import { optionsSchema, type Pkcs11Options } from './options.ts'
import { Pkcs11Provider } from './provider.ts'

export { Pkcs11Error } from './errors.ts'
export type { Pkcs11Options } from './options.ts'

/** X.509 identities whose nodes and CAs keep their signing keys in a PKCS#11 token. */
export const pkcs11 = definePlugin<'identity', Pkcs11Options>({
  name: '@heddle/pkcs11',
  provides: 'identity',
  capabilities: { verifies: true, externalKeys: true },
  options: optionsSchema,
  create: (context, options) => new Pkcs11Provider(context, options),
})

export default pkcs11
