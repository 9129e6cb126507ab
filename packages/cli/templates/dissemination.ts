import { DeliverClient, type Dissemination, definePlugin, type PeerChannelHost } from '@heddle/api/dissemination'

/** Brings blocks to a peer. The host verifies each block in `receive`, so a source need not be trusted. */
class Pull implements Dissemination {
  private readonly clients = new Map<string, DeliverClient>()

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    await Promise.all([...this.clients.keys()].map((channel) => this.leave(channel)))
  }

  async join(host: PeerChannelHost): Promise<void> {
    await this.leave(host.channel)
    const { clock, logger, random } = host.environment
    // DeliverClient pulls from one orderer at a time and fails over. Add your own source of blocks next to it.
    const client = new DeliverClient({ source: host, sink: host, clock, logger, random, backoff: { min: 50, max: 5_000 } })
    this.clients.set(host.channel, client)
    client.start()
  }

  async leave(channel: string): Promise<void> {
    const client = this.clients.get(channel)
    this.clients.delete(channel)
    await client?.stop()
  }

  status(channel: string): Readonly<Record<string, unknown>> {
    return { source: this.clients.get(channel)?.orderer }
  }
}

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'dissemination',
  capabilities: {},
  create: () => new Pull(),
})
