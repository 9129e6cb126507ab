import { silentLogger, systemRandom } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { CertificateAuthority } from '@heddle/identity-x509'
import { systemClock } from '@heddle/sdk'
import { describe, expect, it, onTestFinished } from 'vitest'
import { withCurveParameters } from '../../../identity-x509/test/support/identity/hand-made.fixture.ts'
import { GrpcConnection } from './client-connection.ts'
import { GrpcServer } from './server.ts'

const authority = CertificateAuthority.createRoot({ commonName: 'tlsca' }, { clock: systemClock, random: systemRandom() })
const { privateKey, certificate } = authority.issueTls('peer', ['localhost'])
const key = privateKey!
const crafted = certificate + withCurveParameters()

describe.each([
  ['requires a client certificate', { clientAuthorities: [authority.certificate] }, {}],
  ['only asks for a client certificate', {}, { requestsCertificate: true }],
  [
    'shares its port',
    { clientAuthorities: [authority.certificate] },
    { transport: { sharesPort: true, adopt: () => expect.unreachable() } },
  ],
])('a connection to a server that %s', (_what, clients, options) => {
  async function call(serverChain: string, clientChain: string): Promise<Uint8Array> {
    const [host, tls] = ['127.0.0.1', { key, certificate: serverChain, ...clients }]
    const server = await GrpcServer.listen({ host, port: 0, tls, ...options, logger: silentLogger, methods: {} })
    onTestFinished(() => server.stop())
    const target = { host, port: server.port, servername: 'localhost', ca: authority.certificate, key, cert: clientChain }
    using connection = await GrpcConnection.dial(target, new AbortController().signal)
    return await connection.unary('/test.Test/Unknown', new Uint8Array(0))
  }

  it('carries a call', async () => {
    await expect(call(certificate, certificate)).rejects.toMatchObject({ status: Status.UNIMPLEMENTED })
  })

  it("fails if the server's chain has curve parameters", async () => {
    await expect(call(crafted, certificate)).rejects.toMatchObject({ code: 'CRYPTO_BAD_KEY' })
  })

  it("fails if the client's chain has curve parameters", async () => {
    await expect(call(certificate, crafted)).rejects.toMatchObject({ status: Status.UNAVAILABLE })
  })
})
