import { X509Certificate } from 'node:crypto'
import { type Input, SerializedIdentity, sha256 } from '@heddle/api/model'
import { FairPool, systemRandom } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { CertificateAuthority } from '@heddle/identity-x509'
import { systemClock } from '@heddle/sdk'
import { type BridgeHost, pkiIdOf, requestScheduler } from '@heddle/sdk/host'
import { expect, it, onTestFinished, vi } from 'vitest'
import { GrpcConnection } from '../../grpc/client-connection.ts'
import type { Method } from '../../grpc/method.ts'
import { GrpcServer } from '../../grpc/server.ts'
import type { Connections } from '../connections.ts'
import { Gossip } from './gossip.ts'
import { channelMac, IDENTITIES, Message, Sealed, unseal } from './messages.ts'

const MIB = 1024 * 1024
const PATH = '/gossip.Gossip/GossipStream'
const authority = CertificateAuthority.createRoot({ commonName: 'tlsca' }, { clock: systemClock, random: systemRandom() })
const issued = authority.issueTls('peer', ['localhost'])
const tls = { key: issued.privateKey!, certificate: issued.certificate }
const logger = { debug() {}, error() {}, child: () => logger } as never

const sealed = (message: Input<Message>) => Sealed.encode({ payload: Message.encode(message) })
const identityOf = (name: string) => SerializedIdentity.encode({ mspid: 'Org2MSP', idBytes: Buffer.from(tls.certificate + name) })

async function connectTo(method: Method, memory: number): Promise<GrpcConnection> {
  const options = { host: '127.0.0.1', port: 0, tls, requestsCertificate: true, logger }
  const server = await GrpcServer.listen({ ...options, methods: { [PATH]: method }, limits: { memory, grace: 0 } })
  const target = { host: '127.0.0.1', port: server.port, servername: 'localhost', ca: authority.certificate }
  const connection = await GrpcConnection.dial({ ...target, key: tls.key, cert: tls.certificate }, new AbortController().signal)
  onTestFinished(async () => {
    connection[Symbol.dispose]()
    await server.stop()
  })
  return connection
}

/** Starts a peer that accepts every signature and never finishes storing a write set. Returns a function that links another peer to it. */
async function busyPeer(memory: number) {
  const channel = { config: { channel: 'main' }, settings: { follow: false } }
  const host = {
    environment: { logger },
    setFound() {},
    signer: { identity: identityOf('own'), sign: async () => new Uint8Array(0) },
    channels: () => new Map([['main', channel]]),
    isPeer: () => true,
    verify: async () => true,
    state: () => new Promise(() => {}),
    store: () => new Promise(() => {}),
  } as unknown as BridgeHost
  const gossip = new Gossip({ host, address: 'localhost:1', tls: () => tls, connections: {} as Connections })
  onTestFinished(() => gossip.stop())
  const connection = await connectTo({ kind: 'stream', open: (call) => gossip.accept(call) }, memory)
  return async (identity = identityOf('other')) => {
    const stream = connection.open(PATH)
    const certificateHash = sha256(new X509Certificate(tls.certificate).raw)
    stream.send(sealed({ handshake: { identity, pkiId: pkiIdOf(identity), certificateHash } }))
    await stream.messages.next()
    return stream
  }
}

it('counts the messages that wait on an inbound stream against the memory for requests', async () => {
  // Members get half of the memory, which has room for one of these messages and not for two.
  const link = await busyPeer(20 * MIB)
  const stream = await link()
  const push = sealed({ channel: 'main', push: { set: { rwset: new Uint8Array(6 * MIB) } } })
  stream.send(push)
  stream.send(push)
  await expect(stream.messages.next()).rejects.toMatchObject({ status: Status.RESOURCE_EXHAUSTED })
})

it('stops counting a message once it has been handled', async () => {
  const link = await busyPeer(20 * MIB)
  const stream = await link()
  for (let i = 0; i < 4; i++) stream.send(sealed({ ack: { error: 'x'.repeat(3 * MIB) } }))
  stream.send(sealed({ hello: { type: IDENTITIES } }))
  expect((await stream.messages.next()).done).toBe(false)
})

it('counts the messages of an outbound stream until the next one is requested', async () => {
  const open: (Method & { kind: 'stream' })['open'] = (call) => {
    for (let i = 0; i < 2; i++) call.send(new Uint8Array(MIB))
    return { message() {}, halfClosed() {} }
  }
  const connection = await connectTo({ kind: 'stream', open }, 20 * MIB)
  const memory = new FairPool(20 * MIB)
  connection.reserve = (bytes) => memory.take({ mspId: 'Org2MSP', id: 'peer' }, bytes)
  const { messages } = connection.open(PATH)
  await messages.next()
  await vi.waitFor(() => expect(memory.used).toBe(2 * MIB), 10_000)
  await messages.next()
  expect(memory.used).toBe(MIB)
  await messages.return!(undefined)
  await vi.waitFor(() => expect(memory.used).toBe(0), 10_000)
})

it('charges a peer for the size of the list of members that it asks for', async () => {
  const link = await busyPeer(20 * MIB)
  const aliveOf = (name: string, size: number) =>
    sealed({ alive: { membership: { pkiId: pkiIdOf(identityOf(name)), endpoint: `${name}:1`, metadata: new Uint8Array(size) } } })
  const large = await link(identityOf('large'))
  const pkiId = pkiIdOf(identityOf('large'))
  large.send(sealed({ state: { pkiId, channelMAC: channelMac(pkiId, 'main') } }))
  large.send(sealed({ membersRequest: { self: aliveOf('large', 60_000) } }))
  await large.messages.next()

  const asker = await link(identityOf('asker'))
  const turns = vi.spyOn(requestScheduler, 'run')
  onTestFinished(() => turns.mockRestore())
  asker.send(sealed({ membersRequest: { self: aliveOf('asker', 0) } }))
  const { value } = await asker.messages.next()
  expect(unseal(value!).message.members?.alive).toHaveLength(1)
  expect(turns.mock.calls.map(([, bytes]) => bytes)).toContain(aliveOf('large', 60_000).length)
})
