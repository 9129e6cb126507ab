import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { loadConfigFile, type Network, prepareNetwork, startNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import type { NodeOptions } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { createNetworkFolder, NodeProcesses } from '../support/node-processes.ts'

export const CHANNEL = 'main'
export const CHAINCODE = 'assets'

const PRICES = {
  name: 'prices',
  policy: "OR('Org1MSP.member', 'Org2MSP.member')",
  requiredPeerCount: 1,
  maxPeerCount: 2,
  // Short enough that values expire during most of the run.
  blockToLive: 1000,
}

/** What a client needs to call a peer's gRPC services. Certificates and keys are in PEM. */
export interface Endpoint {
  readonly peer: string
  readonly address: string
  readonly tlsRoot: string
  readonly user: { readonly mspId: string; readonly certificate: string; readonly privateKey: string }
}

/** Four BFT orderers and three gossiping peers, one of them with an explorer. All other settings are the defaults. */
export class SoakNetwork extends NodeProcesses {
  explorerUrl = ''
  /** One for each peer, with a client of the peer's organization. */
  endpoints: readonly Endpoint[] = []
  private connection: Network | undefined

  static async create(): Promise<SoakNetwork> {
    const orderers = [0, 1, 2, 3].map((i) => `orderer${i}.orderer`)
    return new SoakNetwork(await createNetworkFolder('soak'), orderers, ['peer0.org1', 'peer1.org1', 'peer0.org2'])
  }

  /** The network as Heddle's own client sees it. */
  get client(): Network {
    return this.connection!
  }

  async open(): Promise<void> {
    const addresses = await this.assignAddresses()
    const [port] = await freePorts(1)
    this.explorerUrl = `http://127.0.0.1:${port}`
    const assets = {
      module: fileURLToPath(new URL('./chaincode.ts', import.meta.url)),
      version: '1',
      endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')",
      collections: [PRICES],
      indexes: [{ name: 'byOwner', fields: ['owner', 'since'] }],
    }
    const definition = {
      organizations: [{ name: 'Org1', peers: 2 }, 'Org2'],
      orderers: this.orderers.length,
      ordering: 'bft',
      dissemination: 'gossip',
      chaincodes: { [CHAINCODE]: assets },
      peerServices: { explorer: { use: 'explorer', peers: ['peer1.org1'], options: { port } } },
      storage: { folder: './data' },
      ...addresses,
    }
    await writeFile(this.config, JSON.stringify(definition))
    const loaded = await loadConfigFile(this.config)
    const config = { ...loaded, log: { ...loaded.log, level: 'silent' as const } }
    await prepareNetwork(config)
    await this.start(...this.orderers, ...this.peers)
    this.connection = await startNetwork(config, { only: [] })
    await eventually('the chaincode is deployed', () => this.client.deploy())
    await this.settled()
    this.endpoints = await Promise.all(this.peers.map((peer) => this.endpointOf(peer, addresses.services[peer]!)))
  }

  /** Returns the size of a node's heap and buffers after a garbage collection. */
  heapBytes(name: string): Promise<number> {
    return this.servers.get(name)!.request('heap')
  }

  override async close(keep: boolean): Promise<void> {
    await this.connection?.stop()
    await super.close(keep)
  }

  protected override optionsOf(): NodeOptions {
    return { ipc: 'json', execArgv: ['--expose-gc', '--import', new URL('./report-heap.ts', import.meta.url).href] }
  }

  private async endpointOf(peer: string, address: string): Promise<Endpoint> {
    const organization = peer.endsWith('org1') ? 'Org1' : 'Org2'
    const folder = join(this.folder, 'data/organizations/peerOrganizations', organization.toLowerCase(), 'peers', peer)
    const tlsRoot = await readFile(join(folder, 'tls/ca.crt'), 'utf8')
    return { peer, address, tlsRoot, user: this.client.organization(organization).identity('client') }
  }
}
