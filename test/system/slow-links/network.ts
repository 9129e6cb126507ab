import { createHash, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, Envelope, HeaderType, Payload, SignatureHeader } from '@heddle/api/model'
import { type Network, serializeIdentity } from '@heddle/sdk'
import { type BroadcastEndpoint, hostOf } from '@heddle/sdk/host'
import type { NodeOptions } from '../../../packages/testkit/src/child.ts'
import { createNetworkFolder, NodeProcesses } from '../support/node-processes.ts'
import type { Links, OpenLinks } from './links.ts'

const CHANNEL = 'main'
const PEER = 'peer0.org1'

export interface Layout {
  readonly ordering: 'raft' | 'bft'
  readonly orderers: number
  /** The rate of each node's uplink, in Mbit/s. */
  readonly megabits: number
}

/** Nodes with default options behind slow links, and a client in this process whose links are not limited. No node runs at first. */
export class SlowNetwork extends NodeProcesses {
  links!: Links
  private clients: Network | undefined

  static async open({ ordering, orderers, megabits }: Layout, openLinks: OpenLinks): Promise<SlowNetwork> {
    const names = Array.from({ length: orderers }, (_, i) => `orderer${i}.orderer`)
    const network = new SlowNetwork(await createNetworkFolder('slow-links'), names, [PEER])
    const { nodes, services } = await network.assignAddresses()
    const ports = new Map(Object.entries(nodes).map(([name, { address }]) => [name, Number(address.split(':')[1])]))
    network.links = await openLinks(ports, (megabits * 1e6) / 8)
    const definition = {
      organizations: ['Org1'],
      orderers,
      ordering,
      transport: { use: fileURLToPath(new URL('./transport.ts', import.meta.url)) },
      storage: { folder: './data' },
      nodes: Object.fromEntries(
        [...ports].map(([name, port]) => [name, { ...nodes[name], listen: `${network.links.listenHost}:${port}` }]),
      ),
      services,
    }
    writeFileSync(network.config, JSON.stringify(definition))
    await network.heddle('node', 'prepare', '--config', network.config)
    return network
  }

  /** Returns a client of each orderer. */
  async connect(): Promise<BroadcastEndpoint[]> {
    this.clients = await this.administer()
    return Promise.all(this.orderers.map((name) => hostOf(this.clients!).remoteOrderer(name, CHANNEL, this.identity)))
  }

  /** Returns a signed envelope of about this size. Orderers accept it, although it has no endorsement. */
  async envelope(bytes: number): Promise<EnvelopeView> {
    const { signer, mspId, certificate } = this.identity
    const creator = serializeIdentity(mspId, certificate)
    const nonce = randomBytes(24)
    const txId = createHash('sha256').update(nonce).update(creator).digest('hex')
    const header = {
      channelHeader: ChannelHeader.encode({ type: HeaderType.ENDORSER_TRANSACTION, channelId: CHANNEL, txId }),
      signatureHeader: SignatureHeader.encode({ creator, nonce }),
    }
    const payload = Payload.encode({ header, data: Buffer.alloc(bytes - creator.length, '.') })
    return new EnvelopeView(Envelope.encode({ payload, signature: await signer!.sign(payload) }))
  }

  /** Returns the value of a metric on each orderer. */
  ordererMetrics(metric: string): Promise<number[]> {
    return Promise.all(this.orderers.map((name) => this.metric(name, metric)))
  }

  override async close(keep: boolean): Promise<void> {
    await super.close(keep)
    this.links[Symbol.dispose]()
  }

  protected override optionsOf(): NodeOptions {
    return { env: { ROUTES: JSON.stringify(this.links.routes) } }
  }

  private get identity() {
    return this.clients!.organization('Org1').identity('client')
  }
}
