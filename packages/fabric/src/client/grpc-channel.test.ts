import { silentLogger } from '@heddle/api/utilities'
import { CertificateAuthority, systemClock, systemRandom } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'
import { withCurveParameters } from '../../../identity-x509/test/support/identity/hand-made.fixture.ts'
import { GrpcServer } from '../grpc/server.ts'
import { Status } from '../grpc/status.ts'
import { GrpcChannel } from './grpc-channel.ts'

const createRoot = () => CertificateAuthority.createRoot({ commonName: 'tlsca' }, { clock: systemClock, random: systemRandom() })
const authority = createRoot()
const { privateKey, certificate } = authority.issueTls('peer', ['peer.test'])

async function call({ chain = '', roots = authority.certificate, serverName = 'peer.test' }): Promise<Uint8Array> {
  const tls = { key: privateKey!, certificate: certificate + chain }
  const server = await GrpcServer.listen({ host: '127.0.0.1', port: 0, tls, logger: silentLogger, methods: {} })
  const channel = new GrpcChannel({
    name: 'peer',
    address: `127.0.0.1:${server.port}`,
    tls: { roots: Buffer.from(roots), serverName, verify: {} },
    proxy: undefined,
  })
  onTestFinished(() => {
    channel.destroy()
    return server.stop()
  })
  return channel.unary('/test.Test/Unknown', new Uint8Array(0), 60_000)
}

it('reaches a peer that has a certificate of its CA', async () => {
  await expect(call({})).rejects.toMatchObject({ code: Status.UNIMPLEMENTED })
})

it.each([
  ['a certificate of another CA', { roots: createRoot().certificate }, /certificate/],
  ['a certificate for another name', { serverName: 'other.test' }, /altnames/],
  ['curve parameters in its chain, which could stall OpenSSL', { chain: withCurveParameters() }, /parameters/],
])('refuses a peer with %s', async (_what, settings, reason) => {
  await expect(call(settings)).rejects.toMatchObject({ code: Status.UNAVAILABLE, details: expect.stringMatching(reason) })
})
