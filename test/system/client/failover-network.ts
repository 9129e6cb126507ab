import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type ConnectOptions, connect } from '@heddle/client'
import { type Gateway, networkFile } from '@heddle/sdk'
import { TcpProxy } from '@heddle/testkit'
import { createNetworkFolder, NodeProcesses } from '../support/node-processes.ts'

export const CHANNEL = 'main'
export const CHAINCODE = 'kv'
export const FIRST = 'peer0.org1'
export const SECOND = 'peer1.org1'
export const FOREIGN = 'peer0.org2'
const ORDERER = 'orderer0.orderer'
/** Less than an envelope, and more than a heartbeat. */
const MIN_BROADCAST_BYTES = 2 * 1024

/** Org1 with two peers, Org2 with one, and an orderer. Each node is a `heddle node start` process. */
export class FailoverNetwork extends NodeProcesses {
  /** The network file of Org1's clients. */
  readonly clientFile: string
  /** All peers reach the orderer through this. */
  toOrderer!: TcpProxy
  /** The client file gives this as the address of Org2's peer. */
  toForeignPeer!: TcpProxy
  private readonly gateways: Gateway[] = []

  private constructor(folder: string) {
    super(folder, [ORDERER], [FIRST, SECOND, FOREIGN])
    this.clientFile = join(folder, 'client.json')
  }

  static async create(): Promise<FailoverNetwork> {
    return new FailoverNetwork(await createNetworkFolder('failover'))
  }

  async open(): Promise<void> {
    const { nodes, services } = await this.assignAddresses()
    const orderer = nodes[ORDERER]!
    this.toOrderer = await TcpProxy.to(`tcp://${orderer.address}`)
    this.toForeignPeer = await TcpProxy.to(`tcp://${services[FOREIGN]}`)
    const definition = {
      organizations: [{ name: 'Org1', peers: 2 }, 'Org2'],
      channels: { [CHANNEL]: {} },
      dissemination: { use: 'deliver', options: { minBackOff: 20, maxBackOff: 200 } },
      chaincodeRuntime: 'inline',
      chaincodes: {
        [CHAINCODE]: { module: fileURLToPath(new URL('../support/faults/chaincode.ts', import.meta.url)), version: '1' },
      },
      storage: { folder: './data' },
      nodes: { ...nodes, [ORDERER]: { ...orderer, address: new URL(this.toOrderer.url).host, listen: orderer.address } },
      services,
    }
    await this.define(definition)
    const proxied = { ...services, [FOREIGN]: new URL(this.toForeignPeer.url).host }
    await writeFile(this.clientFile, JSON.stringify({ ...definition, services: proxied }))
    await this.start(ORDERER, ...this.peers)
    await (await this.deployChaincodes()).stop()
  }

  /** Returns a gateway of Org1, unless the options say otherwise. It is closed with the network at the latest. */
  async connect(options: ConnectOptions = {}): Promise<Gateway> {
    const gateway = await connect(networkFile(this.clientFile), { organization: 'Org1', ...options })
    this.gateways.push(gateway)
    return gateway
  }

  /** Resolves when envelopes are on their way to the orderer, and before it can have answered. */
  nextBroadcast(): Promise<void> {
    return new Promise((resolve) => {
      this.toOrderer.onData = (data, sender) => {
        if (sender === 'client' && data.length >= MIN_BROADCAST_BYTES) resolve()
      }
    })
  }

  /** Starts peers, and waits until they have caught up. */
  async restart(...names: readonly string[]): Promise<void> {
    await this.start(...names)
    await this.settled()
  }

  override async close(keep: boolean): Promise<void> {
    for (const gateway of this.gateways) await gateway.close()
    await super.close(keep)
    for (const proxy of [this.toOrderer, this.toForeignPeer]) proxy?.[Symbol.dispose]()
  }
}
