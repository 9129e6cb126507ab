import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import type { RemoteTransport, TransportOptions } from '@heddle/api/transport'
import { systemClock, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority, X509IdentityProvider } from '@heddle/identity-x509'
import { HeddleError, serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import { MspAdmission } from '@heddle/sdk/testing'
import { retrying } from '../backend.ts'
import { freePorts } from '../free-ports.ts'
import { needs, type Rules, registerSuite, type TestApi } from '../test-api.ts'
import { transportConformance } from '../transport-conformance/suite.ts'
import { type Fixture, subjectOn, type Target } from './fixture.ts'

const MSP_ID = 'Org1MSP'
const NODES = ['a', 'b', 'c']
const ROUTE = { to: 'b', service: 'echo', channel: 'c' }
const FOREIGN_ROUTE = { ...ROUTE, channel: 'foreign' }
const EMPTY = new Uint8Array(0)

/** Starts node `b`, and returns how to start `a`. */
async function connect(fixture: Fixture, plugin: Target<'transport'>['plugin']) {
  const context = fixture.contexts('peer', ['network'])[0]!
  const provider = await fixture.create(plugin, context)
  const newAuthority = () => CertificateAuthority.createRoot({ commonName: 'ca' }, { clock: systemClock, random: systemRandom() })
  const authority = newAuthority()
  const identities = new X509IdentityProvider(context.signatures)
  const membership = (root = authority) =>
    identities.createMembership([
      mspConfig({ mspId: MSP_ID, roots: [root.certificate], revocationLists: [root.revocationList()] }),
    ])
  const ports = await freePorts(NODES.length)
  const addressOf = (node: string) => ({ host: '127.0.0.1', port: ports[NODES.indexOf(node)]! })

  async function start(self: string, issuer = authority, edit = (options: TransportOptions) => options) {
    const { certificate, privateKey } = issuer.issue({ enrollmentId: self, role: 'peer' })
    const admission = new MspAdmission({
      clock: systemClock,
      base: membership(),
      nodes: (name) => (NODES.includes(name) ? [{ name, mspId: MSP_ID, role: 'peer' }] : []),
    })
    admission.setChannel(ROUTE.channel, membership())
    const identity = serializeIdentity(MSP_ID, certificate)
    const transport: RemoteTransport = provider.open(
      edit({
        ...context.environment,
        self,
        identity,
        credentials: { certificates: certificate, privateKey: privateKey! },
        listen: addressOf(self),
        addressesOf: (node) => (NODES.includes(node) ? [addressOf(node)] : []),
        admission,
      }),
    )
    fixture.defer(() => transport.stop())
    await transport.start()
    return { transport, identity, certificate, admission }
  }

  const b = await start('b')
  const revoke = (certificate: string): void => {
    authority.revoke(certificate)
    b.admission.setChannel(ROUTE.channel, membership())
  }
  /** Gives a node a second channel, whose MSP has the same name and another root. */
  const joinForeign = ({ admission } = b): void => admission.setChannel(FOREIGN_ROUTE.channel, membership(newAuthority()))
  return { b: b.transport, start, joinForeign, authority, newAuthority, revoke, addressOf }
}

type Subject = Awaited<ReturnType<typeof connect>>

/** Makes `b` answer, and returns the callers that its handler has seen. */
function serve({ b }: Subject, route = ROUTE): string[] {
  const callers: string[] = []
  b.onRequest(route.service, route.channel, async ({ name }) => {
    callers.push(name)
    return EMPTY
  })
  return callers
}

/** Checks that a connection for one channel does not carry the requests of another. */
async function assertSeparate(subject: Subject, a: RemoteTransport): Promise<void> {
  serve(subject)
  const callers = serve(subject, FOREIGN_ROUTE)
  await a.request(ROUTE, EMPTY)
  await assert.rejects(a.request(FOREIGN_ROUTE, EMPTY), HeddleError)
  assert.deepEqual(callers, [])
}

const admissionRules: Rules<Subject> = {
  'refuses a caller whose certificate is from another authority': async (subject) => {
    const callers = serve(subject)
    const { transport } = await subject.start('a', subject.newAuthority())
    await assert.rejects(transport.request(ROUTE, EMPTY), HeddleError)
    assert.deepEqual(callers, [])
  },

  'sends nothing to a listener that is not the node that it dialed': async (subject) => {
    const callers = serve(subject)
    const { transport } = await subject.start('a', undefined, (options) => ({
      ...options,
      addressesOf: () => [subject.addressOf('b')],
    }))
    await assert.rejects(transport.request({ ...ROUTE, to: 'c' }, EMPTY), HeddleError)
    const impostor = await subject.start('c', subject.newAuthority())
    const deceived = serve({ ...subject, b: impostor.transport })
    await assert.rejects(subject.b.request({ ...ROUTE, to: 'c' }, EMPTY), HeddleError)
    assert.deepEqual([...callers, ...deceived], [])
  },

  'refuses a caller on a channel that does not accept its certificate': async (subject) => {
    subject.joinForeign()
    await assertSeparate(subject, (await subject.start('a')).transport)
  },

  'sends nothing on a channel that does not accept the certificate of the listener': async (subject) => {
    const a = await subject.start('a')
    subject.joinForeign(a)
    await assertSeparate(subject, a.transport)
  },

  'a client without a listener asks for the addresses at each attempt, and tries all of them': async (subject) => {
    serve(subject)
    const nodes = ['c']
    const addressesOf = () => nodes.map(subject.addressOf)
    const { transport } = await subject.start('a', undefined, ({ listen: _, ...options }) => ({ ...options, addressesOf }))
    await assert.rejects(transport.request(ROUTE, EMPTY), { duty: 'retry' })
    nodes.push('b')
    await retrying(() => transport.request(ROUTE, EMPTY))
  },

  'reaches a node again after it has restarted': async (subject) => {
    serve(subject)
    const { transport } = await subject.start('a')
    await transport.request(ROUTE, EMPTY)
    await subject.b.stop()
    serve({ ...subject, b: (await subject.start('b')).transport })
    await retrying(() => transport.request(ROUTE, EMPTY))
  },

  'refuses a connected caller once its certificate is revoked': async (subject) => {
    const callers = serve(subject)
    const { transport, certificate } = await subject.start('a')
    await transport.request(ROUTE, EMPTY)
    subject.revoke(certificate)
    await assert.rejects(transport.request(ROUTE, EMPTY), HeddleError)
    assert.deepEqual(callers, ['a'])
  },

  'admits the callers of an adopted connection like any other': needs('adopt', async (subject) => {
    const { b } = subject
    const callers = serve(subject)
    const shared = createServer((socket) =>
      socket.once('data', (bytes) => {
        socket.pause().unshift(bytes)
        b.adopt!(socket)
      }),
    )
    await once(shared.listen(0, '127.0.0.1'), 'listening')
    const addressesOf = () => [{ host: '127.0.0.1', port: (shared.address() as AddressInfo).port }]
    const call = async (name: string, issuer?: CertificateAuthority) =>
      (await subject.start(name, issuer, (options) => ({ ...options, addressesOf }))).transport.request(ROUTE, EMPTY)
    try {
      await call('a')
      await assert.rejects(call('c', subject.newAuthority()), HeddleError)
      assert.deepEqual(callers, ['a'])
    } finally {
      shared.close()
    }
  }),

  'connects with the new certificate after rotate': async (subject) => {
    const callers = serve(subject)
    const { transport, certificate } = await subject.start('a')
    const renewed = subject.authority.issue({ enrollmentId: 'a', role: 'peer' })
    subject.revoke(certificate)
    transport.rotate({ certificates: renewed.certificate, privateKey: renewed.privateKey! })
    await transport.request(ROUTE, EMPTY)
    assert.deepEqual(callers, ['a'])
  },
}

/** Registers the rules of the Transport port, and those of admission. */
export function transport(api: TestApi, { plugin, open, suite }: Target<'transport'>): void {
  const pair = async (fixture: Fixture) => {
    const { b, start } = await connect(fixture, plugin)
    const { transport: a, identity } = await start('a')
    return { a, b, identity }
  }
  transportConformance(api, { ...suite, create: () => subjectOn(open, pair) })
  registerSuite<Subject & { dispose(): Promise<void> }>(
    api,
    {
      name: `admission: ${suite.name}`,
      rules: admissionRules,
      features: ({ b }) => ({ adopt: b.adopt !== undefined }),
      create: () => subjectOn(open, (fixture) => connect(fixture, plugin)),
      dispose: (subject) => subject.dispose(),
    },
    suite,
  )
}
