import { EventEmitter } from 'node:events'
import { messageOf } from '@heddle/api/internal/model/errors'
import { ChaincodeID } from '@heddle/api/internal/model/messages/chaincode'
import { ChaincodeMessage, ChaincodeMessageType } from '@heddle/api/internal/model/messages/chaincode-shim'
import type { ShimPackage } from './shim-package.ts'

/** A message as fabric-shim holds it: a plain object up to version 2.4, and a google-protobuf message since. */
interface ShimMessage {
  readonly txid?: string
  readonly channel_id?: string
  serializeBinary?(): Uint8Array
  getTxid?(): string
  getChannelId?(): string
}

/** fabric-shim's ChaincodeServer and the gRPC server in it, which knows how the version encodes its messages. */
interface ShimServer {
  connect(stream: EventEmitter): void
  readonly _server: {
    readonly handlers: Map<string, { serialize(message: ShimMessage): Buffer; deserialize(bytes: Buffer): ShimMessage }>
    forceShutdown(): void
  }
}

/**
 * Connects a chaincode to its own fabric-shim, as if a peer had called the shim's chaincode server. The server never
 * listens; it gets a stream in memory in place of the gRPC call.
 *
 * @param send receives the encoded messages of the shim, beginning with its registration
 * @returns a function that delivers an encoded message to the shim
 */
export function connectShim(
  { require }: ShimPackage,
  name: string,
  chaincode: object,
  send: (message: Uint8Array) => void,
): (message: Uint8Array) => void {
  const Server = require('./lib/server.js') as new (chaincode: object, options: object) => ShimServer
  const server = new Server(chaincode, { ccid: name, address: 'memory' })
  const { serialize, deserialize } = server._server.handlers.get('/protos.Chaincode/Connect')!
  server._server.forceShutdown()
  const encode = (message: ShimMessage): Uint8Array => {
    try {
      // `serialize` would check the class, which fails if a client library has loaded another copy of Fabric's messages.
      return message.serializeBinary?.() ?? serialize(message)
    } catch (error) {
      // An event's payload is encoded only now. Over gRPC, a bad one would break the stream of all transactions.
      return ChaincodeMessage.encode({
        type: ChaincodeMessageType.ERROR,
        payload: Buffer.from(`the event of the transaction cannot be encoded; pass a Buffer: ${messageOf(error)}`),
        txid: message.getTxid?.() ?? message.txid ?? '',
        channelId: message.getChannelId?.() ?? message.channel_id ?? '',
      })
    }
  }
  const stream = Object.assign(new EventEmitter(), { write: (_message: ShimMessage) => {}, end: () => {} })
  // The shim's own registration is dropped, because the server of version 2.5.0 cannot encode it.
  server.connect(stream)
  stream.write = (message) => send(encode(message))
  send(ChaincodeMessage.encode({ type: ChaincodeMessageType.REGISTER, payload: ChaincodeID.encode({ name }) }))
  return (bytes) => void stream.emit('data', deserialize(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)))
}
