import type { ClientDuplexStream } from '@grpc/grpc-js'
import type { Input } from '@heddle/api/model'
import { pkiIdOf } from '@heddle/sdk/host'
import { Message, Sealed, unseal } from '../../../packages/fabric/dist/bridge/gossip/messages.js'
import { eventually } from '../support/eventually.ts'
import { type StockClient, same } from './stock-client.ts'

/** A stream of Fabric's gossip, on which a test sends what it likes. */
export class GossipStream {
  readonly received: Message[] = []
  readonly ended: Promise<unknown>
  private readonly client: StockClient
  private readonly stream: ClientDuplexStream<Buffer, Buffer>
  private nonce = 0

  constructor(client: StockClient) {
    this.client = client
    this.stream = client.grpc.makeBidiStreamRequest('/gossip.Gossip/GossipStream', same, same)
    this.stream.on('error', () => {}).on('data', (bytes: Buffer) => this.received.push(unseal(bytes).message))
    this.ended = new Promise((resolve) => this.stream.on('status', resolve))
  }

  /** Sends the handshake that `as` would send on its own connection. */
  shakeHands(as = this.client, changes: Input<NonNullable<Message['handshake']>> = {}): Promise<void> {
    const { identity, certificateHash } = as
    return this.send({ handshake: { pkiId: pkiIdOf(identity), identity, certificateHash, ...changes } }, as)
  }

  async send(message: Input<Message> | Uint8Array, signer = this.client): Promise<void> {
    const payload = message instanceof Uint8Array ? message : Message.encode(message)
    this.stream.write(Buffer.from(Sealed.encode({ payload, signature: await signer.sign(payload) })))
  }

  async ask(message: Input<Message>): Promise<Message> {
    const nonce = ++this.nonce
    await this.send({ ...message, nonce })
    return eventually('the peer answers', async () => this.received.find((each) => each.nonce === nonce) ?? false)
  }

  [Symbol.dispose](): void {
    this.stream.cancel()
  }
}
