import type { BlockReceiver, CommittedBlocks, Dissemination, PeerChannelHost } from '@heddle/api/dissemination'
import { DeliverClient, type DeliverSink } from '@heddle/api/dissemination'
import type { Block } from '@heddle/api/ledger'

/** The options of the built-in plugin `deliver`. */
export interface DeliverOptions {
  /** The initial delay before reconnecting after a failure, in milliseconds. It doubles up to `maxBackOff`. Default: 50. */
  readonly minBackOff?: number
  /** The maximum delay, in milliseconds. Default: 5,000. */
  readonly maxBackOff?: number
}

/** Dissemination in which each peer pulls its blocks directly from the orderers. */
export class DeliverDissemination implements Dissemination {
  private readonly clients = new Map<string, DeliverClient>()
  private readonly backoff: { readonly min: number; readonly max: number; readonly resetAfter: number }

  constructor({ minBackOff = 50, maxBackOff = 5_000 }: DeliverOptions = {}) {
    this.backoff = { min: minBackOff, max: maxBackOff, resetAfter: maxBackOff }
  }

  async start(): Promise<void> {}

  async join(host: PeerChannelHost): Promise<void> {
    const { channel, environment } = host
    await this.leave(channel)
    const client = new DeliverClient({
      source: host,
      sink: ledgerSink(host),
      clock: environment.clock,
      logger: environment.logger.child({ subsystem: 'dissemination', channel }),
      random: environment.random.fork(`deliver ${channel}`),
      backoff: this.backoff,
    })
    client.start()
    this.clients.set(channel, client)
  }

  async leave(channel: string): Promise<void> {
    const client = this.clients.get(channel)
    if (client === undefined) return
    this.clients.delete(channel)
    await client.stop()
  }

  async stop(): Promise<void> {
    await Promise.all([...this.clients.keys()].map((channel) => this.leave(channel)))
  }

  status(channel: string): Readonly<Record<string, unknown>> {
    const client = this.clients.get(channel)
    return client === undefined ? {} : { source: client.orderer, failures: client.failures, refused: client.refused }
  }
}

/** Passes blocks to the peer, after comparing the first block of each stream with the peer's own copy. */
function ledgerSink(host: BlockReceiver & CommittedBlocks): DeliverSink {
  let last: Block | undefined
  return {
    get height() {
      return host.height
    },
    async lastBlock() {
      last = await host.block(host.height - 1)
      return last?.number
    },
    preverify: (block) => host.preverify(block),
    receive: (block, orderer) => (block.number === last?.number ? compare(host, last, block) : host.receive(block, orderer)),
  }
}

/** Compares an orderer's block with the peer's block of the same number, and reports a fork if they differ and both are validly signed. */
async function compare(host: BlockReceiver & CommittedBlocks, held: Block, other: Block): ReturnType<DeliverSink['receive']> {
  if (Buffer.compare(other.hash(), held.hash()) === 0) return 'known'
  const after = held.number === 0 ? undefined : await host.block(held.number - 1)
  const result = after === undefined ? 'bad' : await host.verifyBlock(other, { after })
  // The histories diverged either at this block (`good`) or earlier (`forked`).
  if (result !== 'good' && result !== 'forked') return 'refused'
  host.reportFork(held, other)
  return 'disconnect'
}
