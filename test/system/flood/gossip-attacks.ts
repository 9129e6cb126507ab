import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { Block } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import { Mutex } from '@heddle/api/utilities'
import { field, signLow } from '../../../bench/gateway/transaction-bytes.ts'
import { PULL_PROTOCOL } from '../../../packages/gossip/src/anti-entropy/pull-protocol.ts'
import { createBinding } from '../../../packages/gossip/src/binding/binding.ts'
import type { Libp2pLink } from '../../../packages/gossip/src/libp2p/libp2p-link.ts'
import { LINK_PROTOCOL } from '../../../packages/gossip/src/links/session.ts'
import { resolveOptions } from '../../../packages/gossip/src/options.ts'
import { LinkMessage, PullRequest, TopicMessage } from '../../../packages/gossip/src/wire/messages.ts'
import {
  type Approach,
  type Attack,
  CHANNEL,
  CLOSED,
  type Connection,
  type Key,
  KIB,
  MEMBERS,
  MIB,
  POLITE,
  padding,
  piecesOf,
  ROLES,
  SERVED,
  type Shape,
  traffic,
} from './attack.ts'

type Stream = Awaited<ReturnType<Libp2pLink['connection']['newStream']>>

const TOPIC = `heddle/1/${CHANNEL}`
const TOPIC_PROTOCOL = `/heddle/${Buffer.from(sha256(Buffer.from(TOPIC))).toString('hex', 0, 16)}/meshsub/1.2.0`
const HEARTBEAT = LinkMessage.encode({ state: { channels: [{ channel: CHANNEL, height: 1 }] } })
const DRAIN_POLL_MS = 20
const HEARTBEAT_INTERVAL_MS = 1000
/** A peer has room for 300 connections, and each needs a libp2p node of its own here. */
const MAX_CONNECTIONS = 300

/** A peer allows 32 handshakes at a time, so more concurrent dials would only evict each other. */
const dialing = Array.from({ length: 16 }, () => new Mutex())
let dials = 0

const endOf = (stream: Stream): Promise<string> =>
  new Promise((resolve) => stream.addEventListener('close', () => resolve(CLOSED)))
const answerOf = (stream: Stream): Promise<string> =>
  Promise.race([endOf(stream), new Promise<string>((resolve) => stream.addEventListener('message', () => resolve(SERVED)))])
const cancel = (stream: Stream) => (): void => stream.abort(new Error('canceled'))

function prefixed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(4)
  prefix.writeUInt32BE(message.length)
  return Buffer.concat([prefix, message])
}

async function write(stream: Stream, bytes: Uint8Array, shape: Shape): Promise<void> {
  for (const piece of piecesOf(bytes, shape, 64 * KIB)) {
    stream.send(piece)
    traffic.bytes += piece.length
    await nextTurn()
    // libp2p's `onDrain` waits only the first time.
    while (stream.writeBufferLength > 0 && stream.status === 'open') await sleep(DRAIN_POLL_MS)
  }
}

function bindingOf({ mspId, creator, key }: Key, peer: string) {
  const signer = { mspId, identity: creator, sign: async (message: Uint8Array) => signLow(message, key) }
  return createBinding(signer, { peer, node: 'attacker', addresses: [], notAfter: Date.now() + 3_600_000 })
}

interface Neighbor {
  readonly shape: Shape
  readonly control: Stream
  /** The internals of yamux. `maConn` is the encrypted connection. */
  readonly muxer: { createStream(): Promise<Stream>; readonly maConn: Stream }
  /** Opens a stream. Without a protocol, the peer waits for its negotiation. */
  open(protocol?: string): Promise<Stream>
}

/** Connects with a new libp2p key. It then presents its certificate and joins the channel, unless it is an outsider that `hides`. */
function neighbor(begin: (neighbor: Neighbor) => Promise<Connection['send']>, hides = false): Attack['connect'] {
  const connect = async ({ port, role, key, shape }: Approach): Promise<Connection> => {
    // Loading libp2p takes a second, which the other attacks need not wait for.
    const { Libp2pNetwork } = await import('../../../packages/gossip/src/libp2p/libp2p-network.ts')
    const network = await Libp2pNetwork.start({
      ...resolveOptions({}, 'attacker'),
      seed: randomBytes(32),
      listen: [],
      announce: [],
    })
    let heartbeats: NodeJS.Timeout | undefined
    const close = (): void => {
      clearInterval(heartbeats)
      network.stop().catch(() => {})
    }
    try {
      // The peer opens this stream when it admits a neighbor to the topic.
      const admitted = Promise.withResolvers<void>()
      await network.serve(TOPIC_PROTOCOL, 4, () => admitted.resolve())
      const link = (await network.dial(`/ip4/127.0.0.1/tcp/${port}`, AbortSignal.timeout(30_000))) as Libp2pLink
      const closed = new Promise<void>((resolve) => link.onClose(resolve))
      const { muxer } = link.connection as unknown as Pick<Neighbor, 'muxer'>
      const open = (protocol?: string) => (protocol === undefined ? muxer.createStream() : link.connection.newStream(protocol))
      const control = await open(LINK_PROTOCOL)
      if (!hides || role !== 'outsider') {
        const answer = answerOf(control)
        await write(control, prefixed(LinkMessage.encode({ hello: await bindingOf(key, network.self) })), POLITE)
        if ((await answer) === CLOSED) return { closed, close, send: async () => ({ outcome: answer, cancel() {} }) }
        await write(control, prefixed(HEARTBEAT), POLITE)
        heartbeats = setInterval(() => write(control, prefixed(HEARTBEAT), POLITE).catch(close), HEARTBEAT_INTERVAL_MS)
        await Promise.race([admitted.promise, closed])
      }
      return { closed, close, send: await begin({ shape, control, muxer, open }) }
    } catch (error) {
      close()
      throw error
    }
  }
  return (approach) => dialing[dials++ % dialing.length]!.run(() => connect(approach))
}

/** Opens a stream for each request. */
const streams =
  (protocol?: string) =>
  async ({ shape, open }: Neighbor) =>
  async (request: Uint8Array) => {
    const stream = await open(protocol)
    const outcome = answerOf(stream)
    if (shape.manner === 'unread') stream.pause()
    await write(stream, request, shape)
    return { outcome, cancel: cancel(stream) }
  }

/** Sends all requests on one stream, which has no answers. */
function messages(stream: Stream, shape: Shape): Connection['send'] {
  const outcome = endOf(stream)
  return async (request) => {
    await write(stream, request, shape)
    // The next request would complete this one.
    if (shape.manner === 'incomplete') await outcome
    return { outcome, cancel() {} }
  }
}

/** Writes to the encrypted connection itself, starting with some bytes. */
const belowStreams =
  (first: Uint8Array) =>
  async ({ muxer: { maConn }, shape }: Neighbor) => {
    // Otherwise yamux would close the connection, at the answer to a ping that it has not sent.
    maConn.pause()
    maConn.send(first)
    return messages(maConn, shape)
  }

/** Headers of yamux: version, type, flags, stream and length. */
const PING = Buffer.from('00 02 0001 00000000 00000000'.replaceAll(' ', ''), 'hex')
const ENDLESS_DATA = Buffer.from('00 00 0000 00000001 ffffffff'.replaceAll(' ', ''), 'hex')

/** Returns a gossipsub RPC that publishes a message. A field without its tag is a message with a length prefix. */
const publish = (message: Uint8Array): Buffer => field(1, field(2, field(2, message), field(4, Buffer.from(TOPIC)))).subarray(1)

/** The number is far ahead of the chain, so the peer cannot tell yet that the block is forged. */
function earlyBlock(_: Key, bytes: number): Buffer {
  const header = { number: 2 ** 20, previousHash: randomBytes(32), dataHash: randomBytes(32) }
  return publish(TopicMessage.encode({ block: Block.of(header, [padding(bytes)], []).encode() }))
}

/** The peer reads only the request, and not the padding after it. */
function pull(_: Key, bytes: number): Buffer {
  return Buffer.concat([
    prefixed(PullRequest.encode({ channel: CHANNEL, from: 0, count: 128, maxBytes: 2 * MIB })),
    padding(bytes),
  ])
}

/** Proposes unknown protocols in multistream-select, each of which the peer declines. */
const proposals = (_: Key, bytes: number): Buffer => Buffer.alloc(4 * Math.ceil(bytes / 4), '\x03/a\n')

const gossip = {
  listeners: ['gossip'],
  serves: MEMBERS,
  refusal: /^closed/,
  maxConnections: MAX_CONNECTIONS,
  maxBytes: 3.4 * MIB,
} as const
const topic = {
  ...gossip,
  connect: neighbor(async ({ open, shape }) => messages(await open(TOPIC_PROTOCOL), shape)),
  isNeverAnswered: true,
}

export const GOSSIP_ATTACKS: readonly Attack[] = [
  { name: 'negotiate', ...gossip, connect: neighbor(streams(), true), request: proposals, serves: ROLES, isMultiplexed: true },
  {
    name: 'pings',
    ...topic,
    connect: neighbor(belowStreams(PING), true),
    request: (_, bytes) => Buffer.alloc(PING.length * Math.ceil(bytes / PING.length), PING),
    serves: ROLES,
  },
  {
    name: 'endless-frame',
    ...topic,
    connect: neighbor(belowStreams(ENDLESS_DATA), true),
    request: (_, bytes) => padding(bytes),
    serves: ROLES,
  },
  { name: 'pull', ...gossip, connect: neighbor(streams(PULL_PROTOCOL)), request: pull, isMultiplexed: true },
  { name: 'blocks', ...topic, request: earlyBlock },
  { name: 'unknown-messages', ...topic, request: (_, bytes) => publish(field(15, randomBytes(8), padding(bytes))) },
  {
    name: 'control',
    ...gossip,
    connect: neighbor(async ({ control, shape }) => messages(control, shape)),
    // A list of peers, all of whose entries are empty.
    request: (_, bytes) => prefixed(field(3, Buffer.alloc(2 * Math.ceil(bytes / 2), field(1)))),
    maxBytes: 63 * KIB,
    isNeverAnswered: true,
  },
]
