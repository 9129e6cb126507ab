// The public API of `@heddle/ca`: the plugin, and the service for use without a network.

import { definePlugin } from '@heddle/api/certificate-authority'
import { AuthorityOverHttps } from './client.ts'
import { issuedCertificates } from './host-registry.ts'
import { OPTIONS_SCHEMA, type Options } from './options.ts'
import { serveCertificateAuthority } from './service.ts'

export { AuthorityOverHttps } from './client.ts'
export { CaServiceError } from './errors.ts'
export { issuedCertificates } from './host-registry.ts'
export { createToken, type SignedRequest } from './identity/token.ts'
export type { Limits, Options } from './options.ts'
export { SECRET_FILE, serveCertificateAuthority } from './service.ts'

/** The plugin that serves an organization's certificate authority over Fabric CA's REST API. */
export default definePlugin<'certificateAuthority', Options>({
  name: '@heddle/ca',
  provides: 'certificateAuthority',
  capabilities: {},
  options: OPTIONS_SCHEMA,
  create: (_context, options) => ({
    serve: (host) => serveCertificateAuthority(host, options),
    issued: issuedCertificates,
    connect: (address) => new AuthorityOverHttps(address),
  }),
})
