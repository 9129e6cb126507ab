import { randomBytes, randomInt } from 'node:crypto'
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2'
import { CommitStatusRequest, CommitStatusResponse, EndorseResponse, RpcStatus } from '@heddle/api/model'
import { field, type Member, memberOf, proposalMaker, signLow } from '../../../bench/gateway/transaction-bytes.ts'
import type { Journal } from './journal.ts'
import { OWNERS } from './mixed-load.ts'
import { CHAINCODE, CHANNEL, type Endpoint } from './network.ts'
import { pace } from './pace.ts'

/** A peer allows 2,500 calls on a connection. With fewer connections, the excess would wait in the client. */
const CONNECTIONS_PER_PEER = 8
/** The size of a gRPC message prefix. */
const PREFIX_BYTES = 5
const CHANNEL_ID = Buffer.from(CHANNEL)

interface Connection {
  readonly session: ClientHttp2Session
  readonly member: Member
  readonly propose: ReturnType<typeof proposalMaker>
}

/** A transaction that is ready to be sent. */
interface Prepared {
  readonly connection: Connection
  readonly txId: string
  readonly endorseRequest: Buffer
}

/**
 * Submits transactions to the Gateway services of all peers. A client library needs about as much CPU per transaction as a
 * peer, so it cannot overload one from the same machine. This client builds the messages by hand and signs proposals in advance.
 */
export class Flood {
  private readonly journal: Journal
  private readonly connections: readonly Connection[]
  private prepared = 0

  constructor(endpoints: readonly Endpoint[], journal: Journal) {
    this.journal = journal
    this.connections = Array.from({ length: CONNECTIONS_PER_PEER * endpoints.length }, (_, i) => {
      const { address, peer, tlsRoot, user } = endpoints[i % endpoints.length]!
      const session = connect(`https://${address}`, { ca: tlsRoot, servername: peer, maxSessionMemory: 1000 })
      const member = memberOf(user)
      session.on('error', (error) => journal.failed('connection', error))
      return { session, member, propose: proposalMaker(CHANNEL, CHAINCODE, member) }
    })
  }

  /** Returns the valid transactions per second that the network sustains with a fixed number in flight. */
  async measureCapacity(concurrency: number, seconds: number): Promise<number> {
    const { committed } = this.journal
    const startedAt = performance.now()
    const client = async (): Promise<void> => {
      while (performance.now() - startedAt < seconds * 1000) await this.submit(this.prepare())
    }
    await Promise.all(Array.from({ length: concurrency }, client))
    return ((this.journal.committed - committed) / (performance.now() - startedAt)) * 1000
  }

  /** Starts transactions at a fixed rate, waits for their outcomes, and returns how many it started per second. */
  async offer(perSecond: number, seconds: number): Promise<number> {
    const ready: Prepared[] = []
    // The pauses let the connections of the other clients answer heartbeats.
    while (ready.length < perSecond * seconds) if (ready.push(this.prepare()) % 100 === 0) await new Promise(setImmediate)
    return (
      (await pace(perSecond, AbortSignal.timeout(seconds * 1000), () => this.submit(ready.pop() ?? this.prepare()))) / seconds
    )
  }

  [Symbol.dispose](): void {
    for (const { session } of this.connections) session.destroy()
  }

  private prepare(): Prepared {
    const connection = this.connections[this.prepared++ % this.connections.length]!
    const args = ['create', randomBytes(12).toString('hex'), `owner${randomInt(OWNERS)}`]
    const { txId, bytes } = connection.propose(...args.map((arg) => Buffer.from(arg)))
    return { connection, txId, endorseRequest: request(txId, bytes) }
  }

  private async submit({ connection: { session, member }, txId, endorseRequest }: Prepared): Promise<void> {
    const signed = (bytes: Uint8Array): Buffer => Buffer.concat([field(1, bytes), field(2, signLow(bytes, member.key))])
    let step = 'endorse'
    try {
      const { preparedTransaction } = EndorseResponse.decode(await call(session, 'Endorse', endorseRequest, 15))
      step = 'submit'
      await call(session, 'Submit', request(txId, signed(preparedTransaction!.payload)), 15)
      this.journal.ordered(txId)
      step = 'status'
      const asked = CommitStatusRequest.encode({ transactionId: txId, channelId: CHANNEL, identity: member.creator })
      this.journal.validated(txId, CommitStatusResponse.decode(await call(session, 'CommitStatus', signed(asked), 60)).result)
    } catch (error) {
      this.journal.failed(step, error)
    }
  }
}

/** Encodes an EndorseRequest or a SubmitRequest, which have the same layout. */
function request(txId: string, message: Uint8Array): Buffer {
  return Buffer.concat([field(1, Buffer.from(txId)), field(2, CHANNEL_ID), field(3, message)])
}

/** Makes a unary call, whose timeout the server enforces. It rejects with the `code`, `message` and `details` of the status. */
function call(session: ClientHttp2Session, method: string, message: Buffer, timeoutSeconds: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const stream = session.request({
      ':method': 'POST',
      ':path': `/gateway.Gateway/${method}`,
      'content-type': 'application/grpc',
      'grpc-timeout': `${timeoutSeconds}S`,
      te: 'trailers',
    })
    const chunks: Buffer[] = []
    let headers: IncomingHttpHeaders = {}
    for (const event of ['response', 'trailers']) stream.on(event, (received: IncomingHttpHeaders) => (headers = received))
    stream.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', reject)
    stream.on('close', () => {
      const code = Number(headers['grpc-status'])
      if (code === 0) return resolve(Buffer.concat(chunks).subarray(PREFIX_BYTES))
      const { details } = RpcStatus.decode(Buffer.from(String(headers['grpc-status-details-bin'] ?? ''), 'base64'))
      const text = decodeURIComponent(String(headers['grpc-message'] ?? `the stream was reset with code ${stream.rstCode}`))
      reject({ code, message: text, details: details.map(({ value }) => Buffer.from(value).toString()) })
    })
    const prefix = Buffer.alloc(PREFIX_BYTES)
    prefix.writeUInt32BE(message.length, 1)
    stream.end(Buffer.concat([prefix, message]))
  })
}
