import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { Reader, Writer } from '@platformatic/kafka'
import { decodeBatches, encodeBatch } from '../src/cluster/record-batch.ts'

const OFFSET_OUT_OF_RANGE = 1
const UNKNOWN_TOPIC_ID = 100
const NODE = 1

type Answer = Writer | Promise<Writer>

/**
 * A broker with one single-partition topic that serves the requests used by ordering over a real socket and injects
 * cluster failures on demand. `npm run test:system -- kafka` checks compatibility with Apache Kafka itself.
 */
export class FakeBroker {
  private readonly server: Server
  private readonly sockets = new Set<Socket>()
  private readonly waiting = new Set<() => void>()
  private topic: { readonly name: string; readonly id: string } | undefined
  private epoch = 0
  /** Records that an earlier leader appended. */
  private inherited = 0
  records: Uint8Array[] = []
  /** The error code and message with which topic creation is rejected. */
  topicCreationError: readonly [code: number, message: string] | undefined
  /** The error code with which the first request of every connection is rejected. */
  refusesConnections = 0
  /** Closes unauthenticated connections after the ApiVersions response, as a broker with SASL does. */
  requiresSasl = false
  /** The authorized operations on the topic, in Kafka's encoding: Read, Write, Describe, DescribeConfigs. */
  operations = (1 << 3) | (1 << 4) | (1 << 8) | (1 << 10)
  /** The number of fetches that get an empty response, as under a quota. */
  throttledFetches = 0
  /** The number of ApiVersions requests. */
  versionRequests = 0
  /** Topic settings that override the correct ones. */
  changed: Readonly<Record<string, string>> = {}
  /** Reports no topics, like a broker that has just restarted. */
  hidesTopics = false
  /** While set, the broker accepts connections and requests but never responds. */
  stalls = false

  private constructor(server: Server) {
    this.server = server
    server.on('connection', (socket) => this.serve(socket))
  }

  static async start(): Promise<FakeBroker> {
    const server = createServer()
    const broker = new FakeBroker(server)
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    return broker
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  async stop(): Promise<void> {
    this.disconnect()
    await new Promise((resolve) => this.server.close(resolve))
  }

  /** The names of the topics that were created. */
  get names(): string[] {
    return this.topic === undefined ? [] : [this.topic.name]
  }

  /** Simulates a new leader that has these records. All connections are closed. */
  elect(records: readonly Uint8Array[]): void {
    this.epoch++
    this.records = [...records]
    this.inherited = records.length
    this.disconnect()
  }

  /** Makes this broker the leader, with another broker's records. */
  succeed(other: FakeBroker): void {
    this.topic = other.topic
    this.epoch = other.epoch + 1
    this.records = [...other.records]
    this.inherited = other.records.length
  }

  /** Resolves on the next connection. */
  async connected(): Promise<void> {
    await once(this.server, 'connection')
  }

  private disconnect(): void {
    for (const socket of this.sockets) socket.destroy()
  }

  private serve(socket: Socket): void {
    this.sockets.add(socket)
    socket.on('error', () => {})
    socket.on('close', () => this.sockets.delete(socket))
    let bytes = Buffer.alloc(0)
    // Responses are sent in request order.
    let turn = Promise.resolve()
    socket.on('data', (chunk) => {
      bytes = Buffer.concat([bytes, chunk])
      while (bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE()) {
        const request = Reader.from(Buffer.from(bytes.subarray(4, 4 + bytes.readInt32BE())))
        bytes = bytes.subarray(4 + bytes.readInt32BE())
        if (this.stalls) continue
        const key = request.readInt16()
        if (this.requiresSasl && key !== 18) {
          socket.destroy()
          return
        }
        request.readInt16()
        const correlation = request.readInt32()
        request.readString(false)
        request.readTaggedFields()
        const answering = this.answer(key, request)
        turn = turn.then(async () => {
          const head = Writer.create().appendInt32(correlation)
          // Only the ApiVersions response header has no tagged fields.
          if (key !== 18) head.appendTaggedFields()
          socket.write(head.appendFrom(await answering).prependLength().buffer)
        })
      }
    })
  }

  private answer(key: number, request: Reader): Answer {
    const answers: Readonly<Record<number, (request: Reader) => Answer>> = {
      0: (each) => this.produce(each),
      1: (each) => this.fetch(each),
      2: (each) => this.offsets(each),
      3: () => this.metadata(),
      18: () => this.versions(Object.keys(answers).map(Number)),
      19: (each) => this.create(each),
      32: (each) => this.describe(each),
    }
    return answers[key]!(request)
  }

  private versions(keys: number[]): Writer {
    this.versionRequests++
    return Writer.create()
      .appendInt16(this.refusesConnections)
      .appendArray(keys, (w, key) => w.appendInt16(key).appendInt16(0).appendInt16(99))
      .appendInt32(0)
      .appendTaggedFields()
  }

  private metadata(): Writer {
    const { hostname, port } = new URL(`http://${this.address}`)
    const partition = (w: Writer): Writer => {
      w.appendInt16(0).appendInt32(0).appendInt32(NODE).appendInt32(this.epoch)
      for (const nodes of [[NODE], [NODE], []]) w.appendArray(nodes, (each, node) => each.appendInt32(node), true, false)
      return w
    }
    return Writer.create()
      .appendInt32(0)
      .appendArray([NODE], (w) => w.appendInt32(NODE).appendString(hostname).appendInt32(Number(port)).appendString(null))
      .appendString(null)
      .appendInt32(NODE)
      .appendArray(this.topic === undefined || this.hidesTopics ? [] : [this.topic], (w, { name, id }) =>
        w
          .appendInt16(0)
          .appendString(name)
          .appendUUID(id)
          .appendBoolean(false)
          .appendArray([0], partition)
          .appendInt32(this.operations),
      )
      .appendTaggedFields()
  }

  private create(request: Reader): Writer {
    const [name = ''] = request.readArray((each) => each.readString(), true, false)
    const [code, message] = this.topicCreationError ?? [0, null]
    if (code === 0) this.topic = { name, id: randomUUID() }
    return Writer.create()
      .appendInt32(0)
      .appendArray([name], (w) =>
        w
          .appendString(name)
          .appendUUID(null)
          .appendInt16(code)
          .appendString(message)
          .appendInt32(1)
          .appendInt16(1)
          .appendArray([], () => {}),
      )
      .appendTaggedFields()
  }

  private describe(request: Reader): Writer {
    request.readUnsignedVarInt()
    const type = request.readInt8()
    const name = request.readString()
    const settings = Object.entries({
      'min.insync.replicas': '1',
      'unclean.leader.election.enable': 'false',
      'cleanup.policy': 'delete',
      'retention.ms': '-1',
      'retention.bytes': '-1',
      'max.message.bytes': '10000000',
      ...this.changed,
    })
    return Writer.create()
      .appendInt32(0)
      .appendArray([name], (w) =>
        w
          .appendInt16(0)
          .appendString(null)
          .appendInt8(type)
          .appendString(name)
          .appendArray(type === 2 ? settings : [], (each, [setting, value]) => {
            each.appendString(setting).appendString(value).appendBoolean(false).appendInt8(1).appendBoolean(false)
            each
              .appendArray([], () => {})
              .appendInt8(0)
              .appendString(null)
          }),
      )
      .appendTaggedFields()
  }

  private offsets(request: Reader): Writer {
    request.skip(5)
    request.readUnsignedVarInt()
    const name = request.readString()
    request.readUnsignedVarInt()
    request.skip(8)
    const offset = request.readInt64() === -1n ? this.records.length : 0
    return Writer.create()
      .appendInt32(0)
      .appendArray([name], (w) =>
        w
          .appendString(name)
          .appendArray([0], (each) =>
            each.appendInt32(0).appendInt16(0).appendInt64(-1n).appendInt64(BigInt(offset)).appendInt32(this.epoch),
          ),
      )
      .appendTaggedFields()
  }

  private produce(request: Reader): Writer {
    request.readNullableString()
    request.skip(6)
    request.readUnsignedVarInt()
    const name = request.readString()
    request.readUnsignedVarInt()
    request.skip(4)
    const base = BigInt(this.records.length)
    this.records.push(...decodeBatches(request.readBytes(), 0).records.map(({ data }) => data))
    this.grow()
    return Writer.create()
      .appendArray([name], (w) =>
        w.appendString(name).appendArray([0], (each) => {
          each.appendInt32(0).appendInt16(0).appendInt64(base).appendInt64(-1n).appendInt64(0n)
          each.appendArray([], () => {}).appendString(null)
        }),
      )
      .appendInt32(0)
      .appendTaggedFields()
  }

  private async fetch(request: Reader): Promise<Writer> {
    request.skip(4)
    const wait = request.readInt32()
    request.skip(17)
    request.readUnsignedVarInt()
    const id = request.readUUID()
    request.readUnsignedVarInt()
    request.skip(8)
    const offset = Number(request.readInt64())
    if (offset === this.records.length) await this.growth(wait)
    const isHeldBack = this.throttledFetches > 0 && this.throttledFetches-- > 0
    const error = id !== this.topic?.id ? UNKNOWN_TOPIC_ID : offset > this.records.length ? OFFSET_OUT_OF_RANGE : 0
    const batch =
      error === 0 && !isHeldBack && offset < this.records.length
        ? encodeBatch(this.records.slice(offset), 'none')
        : Buffer.alloc(0)
    if (batch.length > 0) {
      batch.writeBigInt64BE(BigInt(offset))
      batch.writeInt32BE(offset < this.inherited ? this.epoch - 1 : this.epoch, 12)
    }
    return Writer.create()
      .appendInt32(isHeldBack ? 10 : 0)
      .appendInt16(0)
      .appendInt32(0)
      .appendArray([id], (w) =>
        w.appendUUID(id).appendArray([0], (each) => {
          each.appendInt32(0).appendInt16(error).appendInt64(0n).appendInt64(0n).appendInt64(0n)
          each
            .appendArray([], () => {})
            .appendInt32(-1)
            .appendBytes(batch)
        }),
      )
      .appendTaggedFields()
  }

  /** Completes the pending fetches. */
  grow(): void {
    for (const each of [...this.waiting]) each()
  }

  private growth(wait: number): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer)
        this.waiting.delete(done)
        resolve()
      }
      const timer = setTimeout(done, wait)
      this.waiting.add(done)
    })
  }
}
