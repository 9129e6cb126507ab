import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { garbageCollector } from '@heddle/sdk/host'
import { expect, it, onTestFinished } from 'vitest'
import { until } from '../../test/attacks/attacker.fixture.ts'
import type { FrameStream } from '../network.ts'
import { resolveOptions } from '../options.ts'
import type { Libp2pLink } from './libp2p-link.ts'
import { Libp2pNetwork } from './libp2p-network.ts'
import { muxerOf } from './muxer.ts'

const MIB = 1024 * 1024
const PROTOCOL = '/test'
const PROPOSALS = Buffer.alloc(4000, '\x03/a\n')
const never = new AbortController().signal

async function start(bufferedBytes: number): Promise<Libp2pNetwork> {
  const { connections, mesh } = resolveOptions({}, 'peer')
  // No timeout may close a connection in the budget's place.
  const limits = { ...connections, bufferedBytes, handshakeTimeout: 3_600_000 }
  const network = await Libp2pNetwork.start({
    seed: randomBytes(32),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    announce: [],
    connections: limits,
    mesh,
  })
  onTestFinished(() => network.stop())
  return network
}

/** Starts a node with a budget of 4 MiB. */
async function setUp(serve: (stream: FrameStream) => Promise<unknown> = async () => {}) {
  const node = await start(4 * MIB)
  await node.serve(PROTOCOL, 8, (_, stream) => void serve(stream).catch(() => {}))
  async function dial(mspId = 'Mallory') {
    const accepted = new Promise<Libp2pLink>((resolve) => node.onLink((link) => resolve(link as Libp2pLink)))
    const remote = await start(Number.POSITIVE_INFINITY)
    const link = (await remote.dial(node.addresses()[0]!, never)) as Libp2pLink
    const inbound = Object.assign(await accepted, { owner: { mspId, id: '' } })
    onTestFinished(() => link.close())
    return { remote, link, inbound, muxer: muxerOf(link.connection)! }
  }
  return { node, dial }
}

/** Returns the start of a yamux data frame that announces 4 GiB. */
const endlessFrame = (bytes: number): Buffer =>
  Buffer.concat([Buffer.from('0000000000000001ffffffff', 'hex'), Buffer.alloc(bytes)])

it('closes a connection of the organization that holds the most incomplete frames', async () => {
  const { dial } = await setUp()
  const [honest, ...hostile] = [await dial('Org1'), await dial(), await dial(), await dial()]
  honest.muxer.maConn.send(endlessFrame(1.5 * MIB))
  for (const { muxer } of hostile) muxer.maConn.send(endlessFrame(MIB))
  await until('a connection is closed', () => [honest, ...hostile].some(({ inbound }) => !inbound.isOpen))
  expect(honest.inbound.isOpen).toBe(true)
})

it('counts the data that queues up behind a busy reader', async () => {
  const { dial } = await setUp((stream) => stream.frames(MIB)[Symbol.asyncIterator]().next())
  const { link, inbound } = await dial()
  const stream = await link.open(PROTOCOL, never)
  await stream.send(...Array(16).fill(Buffer.alloc(MIB)))
  await until('the connection is closed', () => !inbound.isOpen || inbound.received > 15 * MIB)
  expect(inbound.isOpen).toBe(false)
})

it('counts the responses that the remote peer does not read', async () => {
  const { dial } = await setUp(async (stream) => {
    for await (const _ of stream.frames(0)) await stream.send(Buffer.alloc(8 * MIB))
  })
  const { link, inbound } = await dial()
  const stream = await link.connection.newStream(PROTOCOL)
  stream.pause()
  stream.send(Buffer.alloc(4))
  await until('the connection is closed', () => !inbound.isOpen)
  expect(inbound.received).toBeLessThan(MIB)
})

it('stops counting the messages of streams and topics once they have been read, and keeps none of a topic', async () => {
  let read = 0
  const { node, dial } = await setUp(async (stream) => {
    for await (const _ of stream.frames(MIB)) read++
  })
  const { remote, link, inbound } = await dial()
  let last: WeakRef<Uint8Array> | undefined
  const validate = async (_: string, data: Uint8Array) => {
    read++
    last = new WeakRef(data)
    return 'ignore' as const
  }
  const handlers = { identify: (data: Uint8Array) => Uint8Array.of(data[0]!), validate, expects: () => true }
  const [own, topic] = [await node.topic('blocks', handlers), await remote.topic('blocks', handlers)]
  own.admit(inbound)
  topic.admit(link)
  await until('the mesh has formed', () => topic.mesh().length === 1)
  const stream = await link.open(PROTOCOL, never)
  for (let i = 1; i <= 6; i++) {
    await Promise.all([stream.send(Buffer.alloc(MIB)), topic.publish(Buffer.alloc(MIB, i))])
    await until('both messages are read', () => read === 2 * i || !inbound.isOpen)
    expect(inbound.isOpen).toBe(true)
  }
  await until('the last message is freed', () => {
    garbageCollector()!()
    return last!.deref() === undefined
  })
})

it('lets the event loop turn between the messages of one large frame', async () => {
  const readInOneTurn = Promise.withResolvers<number>()
  const { dial } = await setUp(async (stream) => {
    let read = 0
    for await (const _ of stream.frames(0)) if (read++ === 0) setImmediate(() => readInOneTurn.resolve(read))
  })
  const stream = await (await dial()).link.connection.newStream(PROTOCOL)
  stream.send(Buffer.alloc(40_000))
  expect(await readInOneTurn.promise).toBeLessThan(1000)
})

it('ends a socket and a stream that keep proposing protocols', async () => {
  const { node, dial } = await setUp()
  const socket = connect(Number(node.addresses()[0]!.split('/')[4]), '127.0.0.1').on('error', () => {})
  socket.resume().write(PROPOSALS)
  const { muxer, inbound } = await dial()
  const stream = await (muxer as unknown as { createStream(): Promise<typeof muxer.maConn> }).createStream()
  stream.send(PROPOSALS)
  await until('both have ended', () => socket.closed && stream.status === 'reset')
  expect(inbound.isOpen).toBe(true)
})
