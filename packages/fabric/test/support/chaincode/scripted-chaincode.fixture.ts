import { ChaincodeID, ChaincodeMessage, ChaincodeMessageType, type Input, Response } from '@heddle/api/model'
import { silentLogger } from '@heddle/api/utilities'
import type { StreamCall } from '../../../src/grpc/method.ts'
import { GrpcServer } from '../../../src/grpc/server.ts'

/** An asynchronous FIFO queue. */
class AsyncQueue<T> {
  private readonly items: T[] = []
  private readonly waiting: ((item: T) => void)[] = []

  put(item: T): void {
    const next = this.waiting.shift()
    if (next === undefined) this.items.push(item)
    else next(item)
  }

  next(): Promise<T> {
    const item = this.items.shift()
    return item === undefined ? new Promise((resolve) => this.waiting.push(resolve)) : Promise.resolve(item)
  }
}

/** One connection from a peer, as seen by a scripted chaincode. */
export class ScriptedConnection {
  private readonly call: StreamCall
  private readonly inbox = new AsyncQueue<ChaincodeMessage>()
  readonly ended: Promise<void>

  constructor(call: StreamCall) {
    this.call = call
    this.ended = new Promise((resolve) => call.signal.addEventListener('abort', () => resolve(), { once: true }))
  }

  receive(bytes: Uint8Array): void {
    this.inbox.put(ChaincodeMessage.decode(bytes))
  }

  next(): Promise<ChaincodeMessage> {
    return this.inbox.next()
  }

  send(message: Input<ChaincodeMessage>): void {
    this.sendBytes(ChaincodeMessage.encode(message))
  }

  sendBytes(bytes: Uint8Array): void {
    this.call.send(bytes)
  }

  /** Registers and returns the payload of READY. */
  async register(id: string): Promise<Uint8Array> {
    this.send({ type: ChaincodeMessageType.REGISTER, payload: ChaincodeID.encode({ name: id }) })
    const registered = await this.next()
    const ready = await this.next()
    if (registered.type !== ChaincodeMessageType.REGISTERED || ready.type !== ChaincodeMessageType.READY)
      throw new Error(`registered was answered with ${registered.type} and ${ready.type}`)
    return ready.payload
  }

  /** Sends a ledger request within a transaction and returns the response. */
  request({ txid, channelId }: ChaincodeMessage, type: number, payload: Uint8Array): Promise<ChaincodeMessage> {
    this.send({ type, payload, txid, channelId })
    return this.next()
  }

  complete({ txid, channelId }: ChaincodeMessage, text = 'done'): void {
    const payload = Response.encode({ status: 200, payload: Buffer.from(text) })
    this.send({ type: ChaincodeMessageType.COMPLETED, payload, txid, channelId })
  }

  disconnect(): void {
    this.call.end()
  }
}

/** A scripted chaincode server. */
export class ScriptedServer {
  private readonly server: GrpcServer
  private readonly connections: AsyncQueue<ScriptedConnection>

  private constructor(server: GrpcServer, connections: AsyncQueue<ScriptedConnection>) {
    this.server = server
    this.connections = connections
  }

  static async listen(): Promise<ScriptedServer> {
    const connections = new AsyncQueue<ScriptedConnection>()
    const server = await GrpcServer.listen({
      host: '127.0.0.1',
      port: 0,
      logger: silentLogger,
      limits: { grace: 0 },
      methods: {
        '/protos.Chaincode/Connect': {
          kind: 'stream',
          open(call) {
            const connection = new ScriptedConnection(call)
            connections.put(connection)
            return { message: (bytes) => connection.receive(bytes), halfClosed: () => {} }
          },
        },
      },
    })
    return new ScriptedServer(server, connections)
  }

  get address(): string {
    return `127.0.0.1:${this.server.port}`
  }

  /** Resolves with the next connection from a peer. */
  connection(): Promise<ScriptedConnection> {
    return this.connections.next()
  }

  stop(): Promise<void> {
    return this.server.stop()
  }
}
