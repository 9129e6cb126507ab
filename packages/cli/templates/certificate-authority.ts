import { definePlugin } from '@heddle/api/certificate-authority'
import { AuthorityOverHttps, issuedCertificates, serveCertificateAuthority } from '@heddle/ca'

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'certificateAuthority',
  capabilities: {},
  create: () => ({
    // The server side: runs an organization's CA, and reports what it issued so that a revocation covers those certificates.
    serve: (host) => serveCertificateAuthority(host, {}),
    issued: issuedCertificates,
    // The client side: a node calls it when its certificate is due for renewal.
    connect(address, { logger }) {
      const client = new AuthorityOverHttps(address)
      return {
        async reenroll(request, signal) {
          const certificate = await client.reenroll(request, signal)
          logger.info({ ca: address.name, purpose: request.purpose }, 'renewed a certificate')
          return certificate
        },
      }
    },
  }),
})
