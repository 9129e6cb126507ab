import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { systemRandom } from '@heddle/api/utilities'
import { serveConfigured } from '@heddle/fabric'
import { CertificateAuthority } from '@heddle/identity-x509'
import { createNetwork, systemClock } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { freePorts } from '@heddle/testkit'
import { expect, it, onTestFinished, vi } from 'vitest'
import { authority, pems, times } from '../../identity-x509/test/support/identity/hand-made.fixture.ts'

it("keeps accepting clients under mutual TLS when the names of a member's TLS roots do not fit in a handshake", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-roots-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const [port, ...ports] = await freePorts(4)
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    storage: { folder },
    stateDb: 'memory',
    nodes: Object.fromEntries(['peer0.org1', 'peer0.org2', 'orderer0.orderer'].map((node, i) => [node, `127.0.0.1:${ports[i]}`])),
    services: { 'peer0.org1': { address: `127.0.0.1:${port}`, mutualTls: true } },
    base: import.meta.url,
    log: { level: 'silent' },
  })
  const services = await serveConfigured(network)
  const added = CertificateAuthority.createRoot({ commonName: 'tlsca2.org2' }, { clock: systemClock, random: systemRandom() })
  const { privateKey: key, certificate: cert } = added.issueTls('client.org2', [])
  const long = pems(times(7, (i) => authority({ name: `${i}`.repeat(10_000) })))
  const tlsRoots = [...long, added.certificate].map((pem) => Buffer.from(pem))
  try {
    await network.channel('main').update((config) => configEdits.renewAuthorities(config, 'Org2MSP', { roots: [], tlsRoots }))
    await vi.waitFor(async () => {
      const socket = connect({ host: '127.0.0.1', port: port!, key, cert, rejectUnauthorized: false, ALPNProtocols: ['h2'] })
      const refused = once(socket, 'close').then(() => Promise.reject(new Error('the server closed the connection')))
      // The server sends its HTTP/2 settings only to a client that it has accepted.
      await expect(Promise.race([once(socket, 'data'), refused]).finally(() => socket.destroy())).resolves.toBeDefined()
    }, 10_000)
  } finally {
    await services.stop()
  }
})
